package errcode

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
)

// uncoded lists the errors of the lower layers that have no row in the table, each with the reason.
var uncoded = map[string]string{
	"coordinator.ErrBatchTooLarge":  "UNKNOWN_SERVER_ERROR, as in Kafka, except in an offset commit",
	"coordinator.ErrUncertain":      "always joined with its cause, which has a code",
	"coordinator.ErrIncomplete":     "only becomes the status of a transaction in an inquiry",
	"group.ErrOtherType":            "only appears in the status of a mirror",
	"replica.ErrIneligibleReplica":  "only received in AlterPartition responses",
	"replica.ErrInvalidRequest":     "only received in AlterPartition responses",
	"replica.ErrNewLeaderElected":   "only received in AlterPartition responses",
	"logdir.ErrDuplicate":           "fails the startup",
	"logdir.ErrWrongDirectory":      "fails the startup",
	"logdir.ErrNotSetAside":         "is sent as text in a tagged field",
	"logdir.ErrSkipped":             "the partition is offline",
	"commitlog.ErrClosed":           "the cause of a StorageError, which matches ErrStorage",
	"commitlog.ErrMessageTooLarge":  "record.ErrTooLarge",
	"commitlog.ErrGap":              "only from segment repair, which clients do not request",
	"commitlog.ErrNotRepaired":      "only from segment repair, which clients do not request",
	"commitlog.ErrNoLeaderEpoch":    "only from uploads, which clients do not request",
	"commitlog.ErrNotUndecided":     "only returned on gregor.sock",
	"commitlog.ErrStopped":          "only from a load that shutdown interrupts",
	"commitlog.ErrSegmentsChanged":  "only from compaction and repair, which retry",
	"commitlog.ErrUnexpectedOffset": "only from appends by a follower, and from checkpoints of the remote log metadata",

	"replica.ErrOnlyDiskMissing":       "only explains ErrOffline in health checks",
	"replica.ErrTransactionResolved":   "only for the markers of marker.Resolver, which no request carries",
	"replica.ErrInvalidUpdateVersion":  "only received in AlterPartition responses",
	"replica.ErrOperationNotAttempted": "only received in AlterPartition responses",
	"commitlog.ErrInconsistentTopicID": "only from creating or loading a log, which leaves the partition offline",
	"commitlog.ErrNoOffsets":           "UNKNOWN_SERVER_ERROR: there is no code for offset overflow",
	"commitlog.ErrOffsetsOutOfOrder":   "only from appends by a follower",
}

// Every exported error of the lower layers has a code, or a stated reason for having none.
func TestErrorsHaveCodes(t *testing.T) {
	table, err := os.ReadFile("errcode.go")
	if err != nil {
		t.Fatal(err)
	}
	sentinel := regexp.MustCompile(`(?m)^(?:\t|var )(Err[A-Z]\w*) +(?:error )?= `)
	found := map[string]bool{}
	for _, dir := range []string{"coordinator", "coordinator/group", "replica", "storage/logdir", "storage/commitlog"} {
		files, err := filepath.Glob(filepath.Join("../..", filepath.FromSlash(dir), "*.go"))
		if err != nil || len(files) == 0 {
			t.Fatalf("%s: %d files, %v", dir, len(files), err)
		}
		for _, file := range files {
			source, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range sentinel.FindAllSubmatch(source, -1) {
				found[filepath.Base(dir)+"."+string(m[1])] = true
			}
		}
	}
	for name := range found {
		coded := strings.Contains(string(table), "{"+name+",")
		if _, exempt := uncoded[name]; coded == exempt {
			t.Errorf("%s must be either in codes or in uncoded; it is in codes: %v, in uncoded: %v", name, coded, exempt)
		}
	}
	for name := range uncoded {
		if !found[name] {
			t.Errorf("%s does not exist", name)
		}
	}
}

// Every controller.Kind is the name of a Kafka error code.
func TestKindsHaveCodes(t *testing.T) {
	source, err := os.ReadFile("../../controller/errors.go")
	if err != nil {
		t.Fatal(err)
	}
	kinds := regexp.MustCompile(`Kind = "(\w+)"`).FindAllStringSubmatch(string(source), -1)
	if len(kinds) < 10 {
		t.Fatalf("found %d kinds", len(kinds))
	}
	for _, kind := range kinds {
		got := Of(&controller.Error{Kind: controller.Kind(kind[1])})
		if k := kerr.TypedErrorForCode(got); got <= 0 || k.Message != kind[1] {
			t.Errorf("%s has code %d", kind[1], got)
		}
	}
}

// An offset commit that does not fit in a batch has its own code, whichever layer finds that out.
func TestKAFKA21583(t *testing.T) {
	for _, cause := range []error{coordinator.TooLargeError("t", 1), commitlog.ErrMessageTooLarge, commitlog.ErrRecordListTooLarge} {
		if got := OfCommit(&group.AppendError{Err: cause}); got != kerr.InvalidCommitOffsetSize.Code {
			t.Errorf("%v: got code %d", cause, got)
		}
	}
	if got := OfCommit(coordinator.ErrNotCoordinator); got != kerr.NotCoordinator.Code {
		t.Errorf("another error: got code %d", got)
	}
}
