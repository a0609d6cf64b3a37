package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/registry/host"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// serveReadableSubjects answers extension.ReadableSubjectsTag.
func (s *Server) serveReadableSubjects(ctx context.Context, r *Request, body []byte) ([]byte, error) {
	const decodedPerByte = 16 // for a list of empty strings, while it grows
	if len(body) > extension.ReadableSubjectsBytesMax {
		return nil, kerr.InvalidRequest
	}
	if err := r.Reserve(decodedPerByte * int64(len(body))); err != nil {
		return nil, err
	}
	return callJSON(ctx, body, func(_ context.Context, subjects []string) ([]string, error) {
		return slices.DeleteFunc(subjects, func(subject string) bool { return !s.mayReadSubject(r, subject) }), nil
	})
}

func (s *Server) mayReadSubject(r *Request, subject string) bool {
	img := s.Metadata()
	p := host.Permissions{Authorizer: s.Authorizer, Caller: &r.Caller, HasTopic: func(name string) bool { return img.Topic(name) != nil }}
	standing, _ := p.On(subject, acl.Describe, host.UnknownRecord)
	return host.Allows(standing)
}
