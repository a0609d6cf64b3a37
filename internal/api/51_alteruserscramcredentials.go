package api

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// alterUserSCRAM sets and removes SCRAM credentials. The response has one result per user, even if the request names a
// user several times.
func (s *Server) alterUserSCRAM(ctx context.Context, r *Request, req *kmsg.AlterUserSCRAMCredentialsRequest) (*kmsg.AlterUserSCRAMCredentialsResponse, error) {
	if value, found := extension.Find(&req.UnknownTags, extension.AppliedTag); found {
		return s.storeApplied(ctx, r, value), nil
	}
	changes := userChanges(req)
	users, err := []controller.ChangedUser(nil), s.require(r, acl.Alter, acl.Cluster, acl.ClusterName)
	if err == nil {
		users, err = s.Controller.AlterUsers(ctx, changes)
	}
	if err != nil {
		slices.SortFunc(changes, func(a, b controller.UserChange) int { return strings.Compare(a.Name, b.Name) })
		for _, c := range slices.CompactFunc(changes, func(a, b controller.UserChange) bool { return a.Name == b.Name }) {
			users = append(users, controller.ChangedUser{UserChange: c, Err: err})
		}
	}
	resp := kmsg.NewPtrAlterUserSCRAMCredentialsResponse()
	for _, u := range users {
		result := kmsg.AlterUserSCRAMCredentialsResponseResult{User: u.Name, ErrorCode: errcode.Of(u.Err), ErrorMessage: errcode.Message(u.Err)}
		if u.Err == nil && u.EndSessions {
			result.UnknownTags.Set(extension.EndSessionsTag, nil)
		}
		resp.Results = append(resp.Results, result)
	}
	return resp, nil
}

// storeApplied serves extension.AppliedTag. An error is the result of a user without a name.
func (s *Server) storeApplied(ctx context.Context, r *Request, value []byte) *kmsg.AlterUserSCRAMCredentialsResponse {
	var change extension.AppliedRequest
	var items []string
	err := s.require(r, acl.Alter, acl.Cluster, acl.ClusterName)
	if err == nil && json.Unmarshal(value, &change) != nil {
		err = errcode.New(kerr.InvalidRequest, "The list of applied users and ACLs is malformed.")
	}
	if err == nil {
		items, err = s.Controller.StoreApplied(ctx, change)
	}
	resp := kmsg.NewPtrAlterUserSCRAMCredentialsResponse()
	if err != nil {
		resp.Results = []kmsg.AlterUserSCRAMCredentialsResponseResult{{ErrorCode: errcode.Of(err), ErrorMessage: errcode.Message(err)}}
		return resp
	}
	resp.UnknownTags.Set(extension.AppliedTag, []byte(strings.Join(items, " ")))
	return resp
}

func userChanges(req *kmsg.AlterUserSCRAMCredentialsRequest) []controller.UserChange {
	changes := make([]controller.UserChange, 0, len(req.Deletions)+len(req.Upsertions))
	for _, d := range req.Deletions {
		_, endSessions := extension.Find(&d.UnknownTags, extension.EndSessionsTag)
		changes = append(changes, controller.UserChange{Name: d.Name, Mechanism: scram.Mechanism(d.Mechanism), Remove: true, EndSessions: endSessions})
	}
	for _, u := range req.Upsertions {
		_, endSessions := extension.Find(&u.UnknownTags, extension.EndSessionsTag)
		changes = append(changes, controller.UserChange{
			Name: u.Name, Mechanism: scram.Mechanism(u.Mechanism), Iterations: int(u.Iterations), Salt: u.Salt, SaltedPassword: security.Hide(string(u.SaltedPassword)),
			EndSessions: endSessions,
		})
	}
	return changes
}
