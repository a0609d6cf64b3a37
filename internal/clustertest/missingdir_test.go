package clustertest

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/backup/create"
	"github.com/gregor-kafka/gregor/internal/mirror/source"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/vfs"
)

// If the lost records looked expired, the next backup would be complete, and a prune would delete their last copy.
func TestMissingDirectoryOfTheOnlyReplicaIsALoss(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newCluster(t).startSite(1, 1, "")
		s.create("t", 1)
		s.write("t", "a", "b")
		repository := s.newRepository()
		s.backUp(repository)
		s.Stop(1)
		s.Must(vfs.RemoveAll(s.Node(1).Disk, "/data/t-0"))
		s.Start(1)
		s.write("t", "c")
		s.wantProblem("t-0")

		s.wantPartialBackup(repository, "offsets 0 to 1 of t-0")

		s.Must(s.deleteBefore("t", 2))
		s.want("the records after the loss was accepted", s.committed("t"), "c")
		s.backUp(repository)
	})
}

func TestLostGroupOffsetsMakeABackupPartial(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newCluster(t).startSite(1, 1, "offsets.topic.num.partitions=1")
		s.create("t", 1)
		s.write("t", "a", "b")
		s.commitAt("billing", "t", 1)
		repository := s.newRepository()
		s.backUp(repository)
		s.Stop(1)
		s.Must(vfs.RemoveAll(s.Node(1).Disk, "/data/__consumer_offsets-0"))
		s.Start(1)
		s.wantPartialBackup(repository, `the offsets of 1 group, such as "billing"`)
	})
}

// The group still exists, because it has committed an offset for another topic since the loss.
func TestPartlyLostGroupOffsetsMakeABackupPartial(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newCluster(t).startSite(1, 1, "offsets.topic.num.partitions=1")
		for _, name := range []string{"t", "u"} {
			s.create(name, 1)
			s.write(name, "a", "b")
			s.commitAt("billing", name, 1)
		}
		repository := s.newRepository()
		s.backUp(repository)
		s.Stop(1)
		s.Must(vfs.RemoveAll(s.Node(1).Disk, "/data/__consumer_offsets-0"))
		s.Start(1)
		s.commitAt("billing", "u", 2)
		s.wantPartialBackup(repository, `the offsets of 1 group, such as "billing"`)
	})
}

func TestDeletedGroupIsNoLossBesideACorruptTopic(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newCluster(t).startSite(1, 1, "offsets.topic.num.partitions=1")
		for _, name := range []string{"t", "scratch"} {
			s.create(name, 1)
			s.write(name, "a", "b")
		}
		s.commitAt("billing", "t", 1)
		repository := s.newRepository()
		s.backUp(repository)
		s.admin(func(adm *kadm.Client) {
			deleted, err := adm.DeleteGroup(s.Context(), "billing")
			s.Must(errors.Join(err, deleted.Err))
		})
		s.Stop(1)
		s.Must(vfs.RemoveAll(s.Node(1).Disk, "/data/scratch-0"))
		s.Start(1)
		s.wantProblem("affected partitions: scratch-0")

		if gaps := s.wantPartialBackup(repository, "offsets 0 to 1 of scratch-0"); strings.Contains(gaps, "billing") {
			t.Errorf("the backup reports a deleted group as lost: %s", gaps)
		}
	})
}

func (s *site) wantPartialBackup(r *archive.Repository, lacking string) (gaps string) {
	s.Helper()
	from := source.New(source.Options{Bootstrap: s.addresses(), Dial: s.Dial})
	defer from.Close()
	result, err := create.Run(s.Context(), create.Options{Cluster: from, Repository: r})
	s.Must(err)
	if result.State != archive.Partial || !strings.Contains(fmt.Sprint(result.Unread), lacking) {
		s.Errorf("the backup is %s and lacks %v, want it to lack %s", result.State, result.Unread, lacking)
	}
	return fmt.Sprint(result.Unread)
}
