package clustertest

import (
	"testing"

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

		from := source.New(source.Options{Bootstrap: s.addresses(), Dial: s.Dial})
		defer from.Close()
		result, err := create.Run(s.Context(), create.Options{Cluster: from, Repository: repository})
		s.Must(err)
		s.want("the state of the backup", result.State, archive.Partial)

		s.Must(s.deleteBefore("t", 2))
		s.want("the records after the loss was accepted", s.committed("t"), "c")
		s.backUp(repository)
	})
}
