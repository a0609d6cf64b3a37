package features

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/backup/create"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// wantBackedUp checks the end of a topic's first partition in a backup.
func wantBackedUp(s *harness.Site, r *archive.Repository, id, name string, end int64) {
	s.Helper()
	m, err := r.Load(s.Context(), id)
	s.Must(err)
	if m.Topic(name) == nil {
		s.Fatalf("the backup lacks topic %s", name)
	}
	s.Want("the end of "+name+" in the backup", m.Topic(name).Partitions[0].End, end)
}

// The former leader is the only bootstrap server. It still serves its old log, and does not know the new topic.
func TestBackupIgnoresIsolatedLeader(t *testing.T) {
	harness.WithSites(t, 3, 1, func(s, _ *harness.Site) {
		s.Create("t", 1)
		s.Write("t", "a")
		former, others, _ := s.IsolateLeader()
		others.Write("t", "b")
		others.Create("later", 1)
		others.Write("later", "x")
		repository := s.NewRepository()
		id := former.BackUp(repository).ID
		wantBackedUp(s, repository, id, "t", 2)
		wantBackedUp(s, repository, id, "later", 1)
	})
}

// The broker leads no partition, so its leader epochs are the same as those of the other brokers.
func TestBackupIgnoresIsolatedFollower(t *testing.T) {
	harness.WithSites(t, 3, 1, func(s, _ *harness.Site) {
		s.Create("t", 1)
		follower, others := &harness.Site{TestCluster: s.TestCluster, Nodes: s.Nodes[:1]}, &harness.Site{TestCluster: s.TestCluster, Nodes: s.Nodes[1:]}
		s.LeadWith("t", int32(others.Running()))
		s.Cleanup(follower.CutFrom(others))
		s.AwaitISR(others.Running(), "t", 2, time.Minute)
		others.Create("later", 1)
		others.Write("later", "x")
		repository := s.NewRepository()
		wantBackedUp(s, repository, follower.BackUp(repository).ID, "later", 1)
	})
}

func TestBackupOfOnlyAnIsolatedLeaderIsPartial(t *testing.T) {
	harness.WithSites(t, 3, 1, func(s, _ *harness.Site) {
		s.Create("t", 1)
		s.Write("t", "a")
		former, others, _ := s.IsolateLeader()
		others.Write("t", "b")
		s.Stop(others.Nodes...)
		from := source.New(source.Options{Bootstrap: former.Addresses(), Dial: s.Dial})
		defer from.Close()
		repository := s.NewRepository()
		result, err := create.Run(s.Context(), create.Options{Cluster: from, Repository: repository, SkipGroups: true})
		s.Must(err)
		if result.State != archive.Partial || !strings.Contains(fmt.Sprint(result.Unread), "only one broker responds") {
			s.Errorf("the backup is %s and lacks %v, want it to name the brokers that did not respond", result.State, result.Unread)
		}
		wantBackedUp(s, repository, result.ID, "t", 1)
	})
}
