package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// deleteTopics deletes topics by name or, in version 6 and later, by ID. A topic that is listed twice gets a single
// error.
func (s *Server) deleteTopics(ctx context.Context, r *Request, req *kmsg.DeleteTopicsRequest) (*kmsg.DeleteTopicsResponse, error) {
	ctx, cancel := withTimeout(ctx, req.TimeoutMillis)
	defer cancel()
	refs, twice := deletions(req)
	results := make([]controller.DeletedTopic, len(refs))
	var allowed []controller.TopicRef
	for i, ref := range refs {
		results[i] = controller.DeletedTopic{Name: ref.Name, ID: ref.ID}
		switch {
		case !s.Config().Bool("delete.topic.enable"):
			results[i].Err = deletionDisabled(r.Version)
			s.logDisabled(r, results[i].Err)
		case twice[ref]:
			results[i].Err = errcode.New(kerr.InvalidRequest, "Duplicate topic name.")
		case s.mayDelete(r, &results[i]):
			allowed = append(allowed, ref)
		}
	}
	deleted, err := s.Controller.DeleteTopics(withMutationQuota(ctx, r, 5), allowed)
	resp := kmsg.NewPtrDeleteTopicsResponse()
	for _, result := range results {
		if result.Err == nil {
			result.Err = err // the error of the whole request, if any
			if err == nil {
				result, deleted = deleted[0], deleted[1:]
			}
		}
		resp.Topics = append(resp.Topics, deletedTopic(result))
	}
	return resp, nil
}

// deletions returns the distinct topics of a request, and reports which of them are listed more than once.
func deletions(req *kmsg.DeleteTopicsRequest) (refs []controller.TopicRef, twice map[controller.TopicRef]bool) {
	twice = make(map[controller.TopicRef]bool)
	add := func(ref controller.TopicRef) {
		_, known := twice[ref]
		if !known {
			refs = append(refs, ref)
		}
		twice[ref] = known
	}
	for _, name := range req.TopicNames {
		add(controller.TopicRef{Name: name})
	}
	for _, t := range req.Topics {
		ref := controller.TopicRef{ID: t.TopicID}
		if t.Topic != nil {
			ref.Name = *t.Topic
		}
		add(ref)
	}
	return refs, twice
}

func deletionDisabled(version int16) error {
	code := kerr.TopicDeletionDisabled
	if version < 3 {
		code = kerr.InvalidRequest
	}
	return errcode.New(code, "topic deletion is disabled: delete.topic.enable is false")
}

func deletedTopic(d controller.DeletedTopic) kmsg.DeleteTopicsResponseTopic {
	t := kmsg.NewDeleteTopicsResponseTopic()
	if d.Name != "" {
		t.Topic = &d.Name
	}
	t.TopicID, t.ErrorCode, t.ErrorMessage = d.ID, errcode.Of(d.Err), errcode.Message(d.Err)
	return t
}

// mayDelete reports whether the caller may delete a topic, and sets the topic's error if not. Only a caller with
// Describe or Delete permission learns the topic's name or that it exists.
func (s *Server) mayDelete(r *Request, d *controller.DeletedTopic) bool {
	if s.authorizeSilently(r, acl.Delete, acl.Cluster, acl.ClusterName) {
		return true
	}
	if d.Name != "" && !d.ID.IsZero() {
		d.Err = errcode.New(kerr.InvalidRequest, "specify either the topic name or the topic ID, not both")
		return false
	}
	t, missing := findTopic(s.Metadata(), !d.ID.IsZero(), d.Name, d.ID)
	if t != nil && d.Name == "" && s.authorizeSilently(r, acl.Delete, acl.Topic, t.Name) { // Kafka does not require Describe for a deletion by ID
		return true
	}
	if d.Err = s.requireTopic(r, acl.Describe, d.Name, d.ID); d.Err != nil {
		return false
	}
	d.Err = kerr.ErrorForCode(missing)
	if t != nil {
		d.Name, d.Err = t.Name, s.require(r, acl.Delete, acl.Topic, t.Name)
	}
	return d.Err == nil
}
