package repair

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/offline/startup"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/quorum/lineage"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

var (
	orders   = topic.Partition{Topic: "orders"}
	ordersID = uuid.UUID{1, 2, 3}
)

// A history is the script of a log, with one word for each batch of one offset: "a" is a record, "7:a" one in a
// transaction of producer 7, and "7+" and "7-" commit and abort that. "|" starts a segment, and "^" a leader epoch.
// "!" raises the epoch as a restore does.
type history string

// standard has the segments 0, 4, 9 and 13.
const standard history = "a b 7:c 8:d | e 7:f 7- g 8+ | ^ 7:h i 7+ j | k l"

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func mustDo(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// batches calls visit for each batch, and with nil where a segment starts.
func (h history) batches(visit func(record.Batch)) {
	offset, epoch, sequences := int64(0), int32(0), map[int64]int32{}
	for word := range strings.FieldsSeq(string(h)) {
		timestamp, id := 1_700_000_000_000+offset, int64(word[0]-'0')
		o := record.BuilderOptions{BaseOffset: offset, LeaderEpoch: &epoch}
		switch {
		case word == "|":
			visit(nil)
			continue
		case word == "^":
			epoch++
			continue
		case word == "!":
			epoch += restoredEpoch
			continue
		case word[1:] == "+" || word[1:] == "-":
			kind := map[string]record.ControlType{"+": record.ControlCommit, "-": record.ControlAbort}[word[1:]]
			visit(record.EndTxnMarker(record.EndTxn{Type: kind, ProducerID: id, Timestamp: timestamp, BaseOffset: offset, LeaderEpoch: &epoch}))
			offset++
			continue
		case strings.Contains(word, ":"):
			o.Transactional, o.Producer, word = true, &record.Producer{ID: id, BaseSequence: sequences[id]}, word[2:]
			sequences[id]++
		}
		b := record.NewBuilder(o)
		_ = b.Append(record.Record{Offset: offset, Timestamp: timestamp, Key: []byte(word), Value: bytes.Repeat([]byte("value"), 20)})
		visit(b.Build())
		offset++
	}
}

// write creates a log directory with the partition orders-0, as a clean shutdown leaves it.
func (h history) write(t *testing.T, fsys vfs.FS, dir string) {
	t.Helper()
	l := must(openLog(commitlog.Options{FS: fsys, Dir: filepath.Join(dir, "orders-0"), Partition: orders, TopicID: ordersID, Config: commitlog.DefaultConfig(), Clean: true}))
	h.batches(func(b record.Batch) {
		if b == nil {
			mustDo(t, l.Roll())
		} else {
			must(l.AppendAsFollower(b, b.LeaderEpoch()))
		}
	})
	ends := startup.Offsets{orders: l.Offsets().End}
	mustDo(t, errors.Join(l.close(),
		checkpoint.WriteMetaProperties(fsys, filepath.Join(dir, checkpoint.MetaPropertyFile), checkpoint.MetaProperties{ClusterID: "cluster", NodeID: 1}, time.Now()),
		checkpoint.WriteOffsets(fsys, filepath.Join(dir, checkpoint.RecoveryPoints), ends),
		checkpoint.WriteOffsets(fsys, filepath.Join(dir, checkpoint.HighWatermarks), ends),
		checkpoint.WriteOffsets(fsys, filepath.Join(dir, checkpoint.LogStartOffsets), nil),
		checkpoint.WriteOffsets(fsys, filepath.Join(dir, checkpoint.CleanerOffsets), nil),
		checkpoint.WriteCleanShutdown(fsys, filepath.Join(dir, checkpoint.CleanShutdown), 5)))
}

func (h history) inMemory(t *testing.T) *vfs.Mem {
	t.Helper()
	m := vfs.NewMem()
	h.write(t, m, "data")
	return m
}

func (h history) asSource(t *testing.T) []Source {
	t.Helper()
	m := vfs.NewMem()
	h.write(t, m, "copy")
	return must(DirSources(m, "copy"))
}

func logPath(base int64) string {
	return segmentPath(filepath.Join("data", "orders-0"), base, segment.LogFile)
}

func readFile(fsys vfs.FS, path string) []byte { return must(vfs.ReadFile(fsys, path, 1<<20)) }

// corrupt overwrites the end of a batch, so that it cannot be reconstructed, and returns the batch.
func corrupt(t *testing.T, fsys vfs.FS, base, offset int64) []byte {
	t.Helper()
	data := readFile(fsys, logPath(base))
	for b := range record.Batches(data) {
		if b.BaseOffset() == offset {
			copy(b[len(b)-9:], "corrupted")
			mustDo(t, vfs.WriteFileAtomic(fsys, logPath(base), data))
			return b
		}
	}
	panic("no such batch")
}

func removeSegment(t *testing.T, fsys vfs.FS, base int64) {
	t.Helper()
	dir := filepath.Dir(logPath(base))
	for _, kind := range []segment.Kind{segment.LogFile, segment.IndexFile, segment.TimeIndexFile, segment.TxnIndexFile} {
		mustDo(t, readFailure(fsys.Remove(segmentPath(dir, base, kind))))
	}
	mustDo(t, fsys.SyncDir(dir))
}

func execute(fsys vfs.FS, o Options) (*Report, error) {
	o.FS = fsys
	r, err := New(context.Background(), []string{"data"}, o)
	if err != nil {
		return nil, err
	}
	report, err := r.Execute(context.Background())
	return report, errors.Join(err, r.Close())
}

// describe returns the log as Kafka would recover it, in the words of a history. "_" is an offset without a batch.
func describe(t *testing.T, fsys vfs.FS) string {
	t.Helper()
	var words []string
	for _, e := range must(fsys.ReadDir(filepath.Dir(logPath(0)))) {
		base, kind, suffix, ok := segment.ParseName(e.Name())
		if !ok || kind != segment.LogFile || suffix != "" {
			continue
		}
		for int64(len(words)) < base {
			words = append(words, "_")
		}
		for b, err := range record.Batches(readFile(fsys, logPath(base))) {
			if err != nil || b.Verify() != nil || b.BaseOffset() != int64(len(words)) {
				return strings.Join(append(words, "CORRUPT"), " ")
			}
			words = append(words, wordOf(b))
		}
	}
	return strings.Join(words, " ")
}

func wordOf(b record.Batch) (word string) {
	if kind, ok := b.ControlType(); ok {
		return fmt.Sprint(b.ProducerID()) + map[record.ControlType]string{record.ControlCommit: "+", record.ControlAbort: "-"}[kind]
	}
	if b.IsTransactional() {
		word = fmt.Sprint(b.ProducerID()) + ":"
	}
	for r := range b.Records() {
		word += string(r.Key)
	}
	return word
}

// isSetAside reports whether a file of the partition with the suffix .aside contains the bytes.
func isSetAside(fsys vfs.FS, data []byte) bool {
	dir := filepath.Dir(logPath(0))
	return slices.ContainsFunc(must(fsys.ReadDir(dir)), func(e os.DirEntry) bool {
		return strings.HasSuffix(e.Name(), ".aside") && bytes.Contains(readFile(fsys, filepath.Join(dir, e.Name())), data)
	})
}

// writeMetadata gives a log directory the metadata of a cluster in which a topic has the ID of orders and one partition.
func writeMetadata(t *testing.T, fsys vfs.FS, dir, historyID, name string, epoch int32, replicas []int32, formerNames ...string) {
	t.Helper()
	var more []metadata.Record
	if len(formerNames) > 0 {
		more = append(more, undeletestate.Record(undeletestate.UndeletedKey(ordersID), &undeletestate.Undeleted{FormerNames: formerNames}))
	}
	writeMetadataWith(t, fsys, dir, historyID, name, epoch, replicas, more...)
}

func writeMetadataWith(t *testing.T, fsys vfs.FS, dir, historyID, name string, epoch int32, replicas []int32, more ...metadata.Record) {
	t.Helper()
	records := append(quorum.DefaultRecords(&metadata.RegisterBrokerRecord{BrokerID: 1, BrokerEpoch: 5, Features: metadata.BrokerFeatures()}),
		&metadata.TopicRecord{Name: name, TopicID: ordersID},
		&metadata.PartitionRecord{
			TopicID: ordersID, Replicas: replicas, ISR: replicas, Leader: 1, LeaderEpoch: epoch,
			Directories: slices.Repeat([]uuid.UUID{uuid.Unassigned}, len(replicas)),
		},
		lineage.History{ID: historyID}.Record())
	records = append(records, more...)
	image, _, err := metadata.NewImage("cluster").Apply(records, int64(len(records))-1, 1)
	mustDo(t, err)
	mustDo(t, metalog.WriteRestored(fsys, dir, image, 1_700_000_000_000))
}

// asBackup returns a backup in which the topic has a name, and the partition at least a leader epoch. It may have a history ID.
func (h history) asBackup(t *testing.T, name string, epoch int32, historyID ...string) []Source {
	t.Helper()
	return h.asBackupWith(t, name, epoch, strings.Join(historyID, ""), nil)
}

func (h history) asBackupWith(t *testing.T, name string, epoch int32, historyID string, gaps []archive.Gap) []Source {
	t.Helper()
	repository := must(archive.Open(archive.Options{URL: filepath.Join(t.TempDir(), "backups")}))
	t.Cleanup(repository.Close)
	var batches []byte
	h.batches(func(b record.Batch) { batches = append(batches, b...) })
	manifest := &archive.Manifest{ClusterID: "cluster", HistoryID: historyID, Gaps: gaps, Time: time.Now(), Topics: []*archive.Topic{
		{Name: name, ID: ordersID.String(), Partitions: []*archive.Partition{{Replicas: []int32{1}, LeaderEpoch: epoch}}},
	}}
	mustDo(t, repository.Write(t.Context(), manifest, func(string, int32) []byte { return batches }))
	return []Source{must(BackupSource(t.Context(), repository, ""))}
}
