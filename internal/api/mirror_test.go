package api

import (
	"context"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

func TestDeletingCopiedTopicsNeedsDelete(t *testing.T) {
	s, deleted := cluster(t), false
	s.Mirrors = func(_ context.Context, r mirroring.Request) mirroring.Response {
		deleted = deleted || r.Action == mirroring.Delete
		return mirroring.Response{Copies: map[string]string{"a": "m", "secret": "m", "b": "other"}}
	}
	deny := allowAnyone(acl.Delete, acl.Topic, "secret")
	deny.Permission = acl.Deny
	s.Authorizer = newAuthorizer(allowAnyone(acl.Alter, acl.Cluster, acl.ClusterName), allowAnyone(acl.Delete, acl.Topic, "*"), deny)
	for name, allowed := range map[string]bool{"m": false, "other": true} {
		deleted = false
		request := mirroring.Request{Action: mirroring.Delete, Name: name, DeleteTopics: true, Execute: true}
		resp, err := s.serveMirror(t.Context(), requestBy("operator", new(kmsg.DescribeClusterRequest)), request)
		if err != nil || deleted != allowed || strings.Contains(resp.Error, `Delete on topic "secret"`) == allowed {
			t.Errorf("mirror %s: deleted is %v, with the errors %q and %v", name, deleted, resp.Error, err)
		}
	}
}
