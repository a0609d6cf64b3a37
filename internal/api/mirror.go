package api

import (
	"context"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/errcode"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/mirror/state"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// serveMirror answers extension.MirrorTag.
func (s *Server) serveMirror(ctx context.Context, r *Request, encoded []byte, resp *kmsg.DescribeClusterResponse) {
	var request mirroring.Request
	if json.Unmarshal(encoded, &request) != nil {
		resp.ErrorCode = kerr.InvalidRequest.Code
		return
	}
	operation := acl.Alter
	switch {
	case request.Local != nil:
		operation = acl.ClusterAction
	case request.Action.Reads():
		operation = acl.Describe
	}
	if !s.authorize(r, operation, acl.Cluster, acl.ClusterName) {
		resp.ErrorCode = kerr.ClusterAuthorizationFailed.Code
		return
	}
	r.Account.Waiting(true)
	defer r.Account.Waiting(false)
	encoded, _ = json.Marshal(s.Mirrors(ctx, request)) // its types cannot fail
	resp.UnknownTags.Set(extension.MirrorTag, encoded)
}

// changeMirror answers extension.MirrorChangeTag with the result and an error code.
func (s *Server) changeMirror(ctx context.Context, encoded []byte) ([]byte, int16) {
	var change state.Change
	if json.Unmarshal(encoded, &change) != nil {
		return nil, kerr.InvalidRequest.Code
	}
	result, err := s.Controller.ChangeMirror(ctx, change)
	encoded, _ = json.Marshal(result) // its types cannot fail
	return encoded, errcode.Of(err)
}
