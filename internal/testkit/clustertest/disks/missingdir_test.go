package disks

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/backup/create"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

// If the lost records looked expired, the next backup would be complete, and a prune would delete their last copy.
func TestMissingDirectoryOfTheOnlyReplicaIsALoss(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := harness.New(t).StartSite(1, 1, "")
		s.Create("t", 1)
		s.Write("t", "a", "b")
		repository := s.NewRepository()
		first := s.BackUp(repository)
		s.Stop(1)
		s.Must(vfs.RemoveAll(s.Node(1).Disk, "/data/t-0"))
		s.Start(1)
		s.Write("t", "c")
		s.WantHealth(1, true, "offsets 0-1 of t-0")

		wantPartialBackup(s, repository, "offsets 0 to 1 of t-0")

		s.Must(s.DeleteBefore("t", 2))
		s.Want("the records after the loss was accepted", s.Committed("t"), "c")
		wantHeld(s, repository, first.ID)
	})
}

// wantHeld takes a complete backup, and checks that a prune keeps the one before the loss.
func wantHeld(s *harness.Site, r *archive.Repository, id string) {
	s.Helper()
	time.Sleep(time.Second)
	s.BackUp(r)
	pruning, err := r.Prune(s.Context(), archive.Policy{Keep: 1}, false)
	s.Must(err)
	if len(pruning.Held) != 1 || pruning.Held[0].ID != id || !slices.Contains(pruning.Kept, id) {
		s.Errorf("got %+v, want the prune to keep %s", pruning, id)
	}
}

func TestRecordsOfAnOlderDiskStayInTheirBackup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := harness.New(t).StartSite(1, 1, "")
		s.Create("t", 1)
		s.Write("t", "a", "b")
		s.Stop(1)
		old := s.Node(1).Disk.CrashClone(nil)
		s.Start(1)
		s.Write("t", "c", "d")
		repository := s.NewRepository()
		first := s.BackUp(repository)
		s.Stop(1)
		s.Node(1).Disk = old
		s.Start(1)
		wantPartialBackup(s, repository, "offsets 2 to 3 of t-0")
		wantHeld(s, repository, first.ID)
	})
}

// The backup during the outage has no groups, so the next one must be compared with the one before it.
func TestGroupsThatAreLostDuringAnOutageAreReported(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := harness.New(t).StartSite(1, 3, "offsets.topic.num.partitions=1 offsets.topic.replication.factor=1 min.insync.replicas=1")
		s.Create("t", 1)
		s.Write("t", "a", "b")
		s.CommitAt("billing", "t", 1)
		repository := s.NewRepository()
		first := s.BackUp(repository)
		coordinator := int(s.FirstPartition(1, topic.ConsumerOffsets).Leader)
		s.Stop(coordinator)
		wantPartialBackup(s, repository, "some groups")
		s.Must(vfs.RemoveAll(s.Node(coordinator).Disk, "/data/__consumer_offsets-0"))
		s.Start(coordinator)
		wantPartialBackup(s, repository, `the offsets of 1 group, such as "billing"`)
		wantHeld(s, repository, first.ID)
	})
}

func TestCorruptRecordOfACompactedTopicStaysInItsBackup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := harness.New(t).StartSite(1, 1, "")
		s.Create("table", 1, "cleanup.policy=compact")
		s.Write("table", "a=1", "b=1")
		repository := s.NewRepository()
		first := s.BackUp(repository)
		corruptLastBatch(s, "table-0")
		s.Write("table", "c=1")
		wantPartialBackup(s, repository, "offsets 1 to 1 of table-0")
		wantPartialBackup(s, repository, "offsets 1 to 1 of table-0")
		list, err := repository.List(s.Context())
		s.Must(err)
		s.Want("the holds of the newest backup", list[2].Holds, []archive.Hold{{ID: first.ID, ReportedBy: list[1].ID}})
	})
}

// corruptLastBatch restarts node 1, and changes the last batch of a partition meanwhile.
func corruptLastBatch(s *harness.Site, partition string) {
	s.Stop(1)
	path := "/data/" + partition + "/00000000000000000000.log"
	data, err := vfs.ReadFile(s.Node(1).Disk, path, 1<<20)
	s.Must(err)
	data[len(data)-2] ^= 0xff
	s.Must(vfs.WriteFileAtomic(s.Node(1).Disk, path, data))
	s.Start(1)
}

func TestGroupOffsetThatFallsBackIsALoss(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := harness.New(t).StartSite(1, 1, "offsets.topic.num.partitions=1")
		s.Create("t", 1)
		s.Write("t", "a", "b")
		s.CommitAt("billing", "t", 1)
		s.CommitAt("billing", "t", 2)
		repository := s.NewRepository()
		first := s.BackUp(repository)
		corruptLastBatch(s, "__consumer_offsets-0")
		wantPartialBackup(s, repository, `the offsets of 1 group, such as "billing"`)

		s.CommitAt("billing", "t", 0) // an ordinary reset, while the corrupt range stays
		wantHeld(s, repository, first.ID)
	})
}

func TestGroupOffsetsThatAnUncleanElectionDropsAreALoss(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := harness.New(t).StartSite(1, 3, "offsets.topic.num.partitions=1 offsets.topic.replication.factor=2 min.insync.replicas=1 unclean.leader.election.enable=true")
		s.Create("t", 1)
		s.Write("t", "a", "b")
		s.CommitAt("billing", "t", 1)
		replicas := s.FirstPartition(1, topic.ConsumerOffsets).Replicas
		ahead, behind := int(replicas[0]), int(replicas[1])
		s.Stop(behind)
		s.CommitAt("billing", "t", 2)
		repository := s.NewRepository()
		first := s.BackUp(repository)
		s.Stop(ahead)
		s.Start(behind)
		time.Sleep(6 * time.Minute) // until the periodic unclean election
		wantPartialBackup(s, repository, "__consumer_offsets-0 has been truncated")
		s.Start(ahead)
		s.WantHealth(ahead, true, "[records-kept]")
		wantHeld(s, repository, first.ID)
	})
}

func TestLostGroupOffsetsMakeABackupPartial(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := harness.New(t).StartSite(1, 1, "offsets.topic.num.partitions=1")
		s.Create("t", 1)
		s.Write("t", "a", "b")
		s.CommitAt("billing", "t", 1)
		repository := s.NewRepository()
		s.BackUp(repository)
		s.Stop(1)
		s.Must(vfs.RemoveAll(s.Node(1).Disk, "/data/__consumer_offsets-0"))
		s.Start(1)
		wantPartialBackup(s, repository, `the offsets of 1 group, such as "billing"`)
	})
}

// The group still exists, because it has committed an offset for another topic since the loss.
func TestPartlyLostGroupOffsetsMakeABackupPartial(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := harness.New(t).StartSite(1, 1, "offsets.topic.num.partitions=1")
		for _, name := range []string{"t", "u"} {
			s.Create(name, 1)
			s.Write(name, "a", "b")
			s.CommitAt("billing", name, 1)
		}
		repository := s.NewRepository()
		s.BackUp(repository)
		s.Stop(1)
		s.Must(vfs.RemoveAll(s.Node(1).Disk, "/data/__consumer_offsets-0"))
		s.Start(1)
		s.CommitAt("billing", "u", 2)
		wantPartialBackup(s, repository, `the offsets of 1 group, such as "billing"`)
	})
}

func TestDeletedGroupIsNoLossBesideACorruptTopic(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := harness.New(t).StartSite(1, 1, "offsets.topic.num.partitions=1")
		for _, name := range []string{"t", "scratch"} {
			s.Create(name, 1)
			s.Write(name, "a", "b")
		}
		s.CommitAt("billing", "t", 1)
		repository := s.NewRepository()
		s.BackUp(repository)
		s.Admin(func(adm *kadm.Client) {
			deleted, err := adm.DeleteGroup(s.Context(), "billing")
			s.Must(errors.Join(err, deleted.Err))
		})
		s.Stop(1)
		s.Must(vfs.RemoveAll(s.Node(1).Disk, "/data/scratch-0"))
		s.Start(1)
		s.WantHealth(1, true, "affected partitions: scratch-0")

		if gaps := wantPartialBackup(s, repository, "offsets 0 to 1 of scratch-0"); strings.Contains(gaps, "billing") {
			t.Errorf("the backup reports a deleted group as lost: %s", gaps)
		}
	})
}

func wantPartialBackup(s *harness.Site, r *archive.Repository, lacking string) (gaps string) {
	s.Helper()
	time.Sleep(time.Second) // backups are sorted by time
	from := source.New(source.Options{Bootstrap: s.Addresses(), Dial: s.Dial})
	defer from.Close()
	result, err := create.Run(s.Context(), create.Options{Cluster: from, Repository: r})
	s.Must(err)
	if result.State != archive.Partial || !strings.Contains(fmt.Sprint(result.Unread), lacking) {
		s.Errorf("the backup is %s and lacks %v, want it to lack %s", result.State, result.Unread, lacking)
	}
	return fmt.Sprint(result.Unread)
}
