package clustertest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/backup/create"
	"github.com/gregor-kafka/gregor/internal/mirror/source"
)

// wantBackedUp checks the end of a topic's first partition in a backup.
func (s *site) wantBackedUp(r *archive.Repository, id, name string, end int64) {
	s.Helper()
	m, err := r.Load(s.Context(), id)
	s.Must(err)
	if m.Topic(name) == nil {
		s.Fatalf("the backup lacks topic %s", name)
	}
	s.want("the end of "+name+" in the backup", m.Topic(name).Partitions[0].End, end)
}

// The former leader is the only bootstrap server. It still serves its old log, and does not know the new topic.
func TestBackupIgnoresIsolatedLeader(t *testing.T) {
	withSites(t, 3, 1, func(s, _ *site) {
		s.create("t", 1)
		s.write("t", "a")
		former, others, _ := s.isolateLeader()
		others.write("t", "b")
		others.create("later", 1)
		others.write("later", "x")
		repository := s.newRepository()
		id := former.backUp(repository).ID
		s.wantBackedUp(repository, id, "t", 2)
		s.wantBackedUp(repository, id, "later", 1)
	})
}

// The broker leads no partition, so its leader epochs are the same as those of the other brokers.
func TestBackupIgnoresIsolatedFollower(t *testing.T) {
	withSites(t, 3, 1, func(s, _ *site) {
		s.create("t", 1)
		follower, others := &site{s.testCluster, s.nodes[:1]}, &site{s.testCluster, s.nodes[1:]}
		s.leadWith("t", int32(others.running()))
		s.Cleanup(follower.cutFrom(others))
		s.awaitISR(others.running(), "t", 2, time.Minute)
		others.create("later", 1)
		others.write("later", "x")
		repository := s.newRepository()
		s.wantBackedUp(repository, follower.backUp(repository).ID, "later", 1)
	})
}

func TestBackupOfOnlyAnIsolatedLeaderIsPartial(t *testing.T) {
	withSites(t, 3, 1, func(s, _ *site) {
		s.create("t", 1)
		s.write("t", "a")
		former, others, _ := s.isolateLeader()
		others.write("t", "b")
		s.Stop(others.nodes...)
		from := source.New(source.Options{Bootstrap: former.addresses(), Dial: s.Dial})
		defer from.Close()
		repository := s.newRepository()
		result, err := create.Run(s.Context(), create.Options{Cluster: from, Repository: repository, SkipGroups: true})
		s.Must(err)
		if result.State != archive.Partial || !strings.Contains(fmt.Sprint(result.Unread), "only one broker responds") {
			s.Errorf("the backup is %s and lacks %v, want it to name the brokers that did not respond", result.State, result.Unread)
		}
		s.wantBackedUp(repository, result.ID, "t", 1)
	})
}
