package api

import (
	"context"
	"slices"
	"strings"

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
		what := "SCRAM credential set"
		if u.Remove {
			what = "SCRAM credential removed"
		}
		if u.Err == nil && u.EndSessions {
			what = "SCRAM credential set, and its sessions and the user's delegation tokens ended"
			result.UnknownTags.Set(extension.EndSessionsTag, nil)
		}
		resp.Results = append(resp.Results, result)
		if u.Err == nil {
			s.audit(r, what, "user", u.Name, "mechanism", u.Mechanism.String())
		}
	}
	return resp, nil
}

func userChanges(req *kmsg.AlterUserSCRAMCredentialsRequest) []controller.UserChange {
	changes := make([]controller.UserChange, 0, len(req.Deletions)+len(req.Upsertions))
	for _, d := range req.Deletions {
		changes = append(changes, controller.UserChange{Name: d.Name, Mechanism: scram.Mechanism(d.Mechanism), Remove: true})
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
