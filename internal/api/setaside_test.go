package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

func TestRemovingSetAsideDataNeedsAlter(t *testing.T) {
	s := cluster(t)
	createTopic(t, s, newTestTopic("orders", 1), 0)
	if err := s.Logs.SetAside(topic.Partition{Topic: "orders"}, discard.Diverged, ""); err != nil {
		t.Fatal(err)
	}
	f := func(allowed acl.Operation, remaining int) {
		t.Helper()
		s.Authorizer = newAuthorizer(allowAnyone(allowed, acl.Cluster, acl.ClusterName))
		req := &kmsg.AlterReplicaLogDirsRequest{Version: 2}
		req.UnknownTags.Set(extension.SetAsideTag, []byte(s.Logs.SetAsideEntries()[0].Path))
		responseTo(t, s, "operator", req)
		if got := len(s.Logs.SetAsideEntries()); got != remaining {
			t.Fatalf("with %v: %d directories remain, want %d", allowed, got, remaining)
		}
	}
	f(acl.Describe, 1)
	f(acl.Alter, 0)
}
