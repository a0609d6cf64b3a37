package api

import (
	"context"
	"encoding/json"
	"fmt"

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
	if denied := s.missingRestoreRights(r, request); denied != nil {
		encoded, _ = json.Marshal(mirroring.Response{Plan: &mirroring.Plan{Problems: denied}}) // its types cannot fail
		resp.UnknownTags.Set(extension.MirrorTag, encoded)
		return
	}
	r.Account.Waiting(true)
	defer r.Account.Waiting(false)
	encoded, _ = json.Marshal(s.Mirrors(ctx, request)) // its types cannot fail
	resp.UnknownTags.Set(extension.MirrorTag, encoded)
}

// restoreDenialsMax limits the missing permissions that one response lists.
const restoreDenialsMax = 100

// missingRestoreRights lists the permissions that the caller lacks for the later steps of a restore, so that it fails before any
// topic is created. Those steps look up the leaders of the topics, and commit the offsets of the groups.
func (s *Server) missingRestoreRights(r *Request, request mirroring.Request) (denied []string) {
	need := func(op acl.Operation, on acl.ResourceType, name, right string) {
		if len(denied) < restoreDenialsMax && !s.authorize(r, op, on, name) {
			denied = append(denied, fmt.Sprintf("you need %s %.255q", right, name))
		}
	}
	for _, t := range request.Restored {
		need(acl.Describe, acl.Topic, t.Name, "Describe on topic")
		need(acl.Read, acl.Topic, t.Name, "Read on topic")
	}
	for _, id := range request.Groups {
		need(acl.Read, acl.Group, id, "Read on group")
	}
	return denied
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
