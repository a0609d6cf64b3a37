package checkpoint

import (
	"errors"
	"testing"

	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

func TestLogStartInMissingSegmentSurvivesCrash(t *testing.T) {
	fsys, p := vfs.NewMem(), topic.Partition{Topic: "t"}
	err := errors.Join(fsys.Mkdir("/t-0", 0o755), vfs.WriteFileAtomic(fsys, "/t-0/00000000000000000098.log", nil))
	if err != nil {
		t.Fatal(err)
	}
	table := LogStartTable{Entries: map[topic.Partition]LogStart{p: {Offset: 60}}}
	got, err := table.Resolve(fsys, FoundLog{Partition: p, Dir: "/t-0"})
	if got != 60 || err != nil {
		t.Errorf("got log start offset %d, %v, want 60", got, err)
	}
}
