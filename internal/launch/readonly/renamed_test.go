package readonly

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/quorum/lineage"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/golden"
	"github.com/gregor-kafka/gregor/vfs"
)

// renamedDir returns a directory that has diverged-0 from offset 100 on, and metadata in which that topic is called renamed.
// Another topic has taken its name.
func renamedDir(t *testing.T, formerName string) string {
	dir, _, _ := nodeDirs(unpack(t, threeNodes))
	id, err := uuid.Parse(golden.Topics(t, threeNodes)["diverged"].TopicID)
	must(t, err)
	records := quorum.DefaultRecords(&metadata.RegisterBrokerRecord{BrokerID: 1, BrokerEpoch: 1, Features: metadata.BrokerFeatures()},
		lineage.History{ID: "stored"}.Record())
	for name, id := range map[string]uuid.UUID{"renamed": id, "diverged": uuid.New()} {
		records = append(records, &metadata.TopicRecord{Name: name, TopicID: id},
			&metadata.PartitionRecord{TopicID: id, Replicas: []int32{1}, ISR: []int32{1}, Directories: []uuid.UUID{uuid.Unassigned}, Leader: 1})
	}
	records = append(records, undeletestate.Record(undeletestate.UndeletedKey(id), &undeletestate.Undeleted{FormerNames: []string{formerName}}))
	image, _, err := metadata.NewImage("").Apply(records, int64(len(records))-1, 1)
	must(t, errors.Join(err, os.RemoveAll(filepath.Join(dir, metadataLogName))))
	must(t, metalog.WriteRestored(vfs.OS, dir, image, 1))
	must(t, checkpoint.WriteOffsets(vfs.OS, filepath.Join(dir, checkpoint.LogStartOffsets), map[topic.Partition]int64{{Topic: "diverged"}: 100}))
	return dir
}

func TestRenamedTopic(t *testing.T) {
	t.Parallel()
	dir, renamed := renamedDir(t, "diverged"), topic.Partition{Topic: "renamed"}
	earlier := filepath.Join(dir, renamed.String()) // of a topic that had the new name before
	must(t, os.CopyFS(earlier, os.DirFS(filepath.Join(dir, "diverged-0"))))
	must(t, checkpoint.WritePartitionMetadata(vfs.OS, filepath.Join(earlier, checkpoint.PartitionMetadataFile), uuid.New()))
	offsets := filepath.Join(dir, topic.ConsumerOffsets+"-0")
	must(t, errors.Join(os.Mkdir(offsets, 0o755), os.WriteFile(filepath.Join(offsets, "00000000000000000000.log"), nil, 0o644)))
	keepUnchanged(t, dir)
	s := serve(t, dir)
	if records, err := s.read(renamed, 100, false); err != nil || len(records) != 15 {
		t.Errorf("got %d records and %v, want 15", len(records), err)
	}
	if _, err := s.read(renamed, 0, false); !errors.Is(err, kerr.OffsetOutOfRange) {
		t.Errorf("got %v below the log start offset", err)
	}
	if !strings.Contains(fmt.Sprint(s.Problems), "diverged-0 as renamed-0") {
		t.Errorf("got %v, want a notice of the rename", s.Problems)
	}
	s.wantWarning("another topic with the same name: 1.*renamed-0")
	s.wantWarning("no leader.*: 1.*diverged-0")
	s.wantWarning("groups have no offsets for its new name.*__consumer_offsets")
}

// Only the metadata tells a rename from a directory that was copied by hand.
func TestSameTopicIDUnderAnotherName(t *testing.T) {
	t.Parallel()
	dir := renamedDir(t, "other")
	s := serve(t, dir)
	if len(s.topics["renamed"].served) > 0 || len(s.ofOtherTopics) > 0 {
		t.Errorf("got the replicas %v, and %v of other topics", s.topics["renamed"].served, s.ofOtherTopics)
	}
	s.wantWarning("same topic ID.*diverged and renamed")
}
