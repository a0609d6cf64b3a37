package api

import (
	"context"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/extension/audit"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// serveMirror answers extension.MirrorTag.
func (s *Server) serveMirror(ctx context.Context, r *Request, request mirroring.Request) (none mirroring.Response, _ error) {
	if s.Mirrors == nil {
		return none, errNotServed
	}
	operation := acl.Alter
	switch {
	case request.Local != nil:
		operation = acl.ClusterAction
	case request.Action.Reads():
		operation = acl.Describe
	}
	if !s.authorize(r, operation, acl.Cluster, acl.ClusterName) {
		return none, kerr.ClusterAuthorizationFailed
	}
	if request.Batches != nil && !s.authorize(r, acl.Write, acl.Topic, request.Batches.Topic) {
		return none, errTopicDenied
	}
	if denied := s.missingRestoreRights(r, request); denied != nil {
		return mirroring.Response{Plan: &mirroring.Plan{Problems: denied}}, nil
	}
	if reason := s.mirrorDeletionDenial(ctx, r, request); reason != "" {
		return mirroring.Response{Error: reason}, nil
	}
	response := s.Mirrors(ctx, request)
	changes := describeMirrorCommand(request, response)
	switch request.Action {
	case mirroring.Promote, mirroring.Failover, mirroring.Drill, mirroring.KeepDrill, mirroring.EndDrill:
		s.auditPolled(ctx, r, changes...)
	default:
		s.audit(ctx, r, changes...)
	}
	return response, nil
}

// mirrorDeletionDenial returns why the caller may not delete the topics that the request would delete, or "".
func (s *Server) mirrorDeletionDenial(ctx context.Context, r *Request, request mirroring.Request) string {
	if s.Authorizer == nil || request.Action != mirroring.Delete || !request.DeleteTopics {
		return ""
	}
	current := s.Mirrors(ctx, mirroring.Request{Action: mirroring.Copies, Name: request.Name})
	for name, mirror := range current.Copies {
		if mirror == request.Name && !s.authorize(r, acl.Delete, acl.Topic, name) {
			return fmt.Sprintf("cannot delete the topics of mirror %s: you need Delete on topic %q", mirror, name)
		}
	}
	return current.Error
}

// describeMirrorCommand returns the changes of a user's command. It leaves out the definition, which has credentials.
func describeMirrorCommand(request mirroring.Request, response mirroring.Response) []audit.Change {
	action := request.Action
	alwaysExecutes := action == mirroring.Pause || action == mirroring.Resume
	isCommand := request.Local == nil && !action.Reads() && action != mirroring.Append
	executed := (request.Execute || alwaysExecutes) && response.Error == ""
	if !isCommand || !executed {
		return nil
	}
	mirror := "mirror " + request.Name
	changes := []audit.Change{{Action: "mirror command executed", Item: mirror, New: strings.TrimSpace(string(action) + " " + request.Topics)}}
	for _, t := range request.Restored {
		changes = append(changes, audit.Change{Action: "restore started", Topic: t.Name, Item: mirror})
	}
	if d := response.Deletion; d != nil {
		for _, name := range d.Deleted {
			changes = append(changes, audit.Change{Action: "topic deleted", Topic: name, Item: mirror})
		}
	}
	return changes
}

// restoreDenialsMax limits the missing permissions that one response lists.
const restoreDenialsMax = 100

// missingRestoreRights lists the permissions that the caller lacks for the later steps of a restore, so that it fails before any
// topic is created. Those steps look up the leaders of the topics, write their records, and commit the offsets of the groups.
func (s *Server) missingRestoreRights(r *Request, request mirroring.Request) (denied []string) {
	need := func(op acl.Operation, on acl.ResourceType, name, right string) {
		if len(denied) < restoreDenialsMax && !s.authorize(r, op, on, name) {
			denied = append(denied, fmt.Sprintf("you need %s %.255q", right, name))
		}
	}
	for _, t := range request.Restored {
		need(acl.Describe, acl.Topic, t.Name, "Describe on topic")
		need(acl.Read, acl.Topic, t.Name, "Read on topic")
		need(acl.Write, acl.Topic, t.Name, "Write on topic")
	}
	for _, id := range request.Groups {
		need(acl.Read, acl.Group, id, "Read on group")
	}
	return denied
}
