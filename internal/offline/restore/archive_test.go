package restore

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/random"
	"github.com/gregor-kafka/gregor/vfs"
)

const archivedProducer = 1 << 50

// archiveFixture has a partition from offset 6 to 19 with one batch, of an open transaction at the offsets 5 and 6.
func archiveFixture(t *testing.T, changes ...func(*archive.Manifest)) (*storetest.Store, Options) {
	store := storetest.New()
	r, err := archive.Open(archive.Options{URL: "s3://backups", Store: store})
	must(t, err)
	b := record.NewBuilder(record.BuilderOptions{BaseOffset: 5, Producer: &record.Producer{ID: archivedProducer}, Transactional: true})
	must(t, errors.Join(b.Append(record.Record{Offset: 5, Timestamp: 1}), b.Append(record.Record{Offset: 6, Timestamp: 1})))
	m := &archive.Manifest{
		ClusterID: "cluster", Time: time.Now(), Brokers: []int32{1},
		Topics: []*archive.Topic{{Name: "orders", Configs: map[string]string{"retention.ms": "1000"}, Partitions: []*archive.Partition{{Start: 6, End: 20}}}},
		Groups: []archive.Group{{ID: "billing", Offsets: []archive.Offset{{Topic: "orders", Offset: 99}}}},
	}
	for _, change := range changes {
		change(m)
	}
	must(t, r.Write(t.Context(), m, func(string, int32) []byte { return b.Build() }))
	return store, Options{Archive: r, FS: vfs.NewMem(), Dir: "/data", KeepAll: true, Random: random.Host("restore"), Now: time.Now}
}

func TestArchiveKeepsOffsetsAndProducerIDs(t *testing.T) {
	_, o := archiveFixture(t)
	p, err := newArchivePlan(t.Context(), &o)
	must(t, err)
	if p.image.NextProducerID <= archivedProducer {
		t.Errorf("new producers start at ID %d", p.image.NextProducerID)
	}
	report, err := Run(t.Context(), o)
	must(t, err)
	if len(report.MovedOffsets) != 1 || report.MovedOffsets[0].To != 20 || report.Partitions[0].AbortedTransactions != 1 {
		t.Errorf("report: %+v", report)
	}
	segment, err := vfs.ReadFile(o.FS, "/data/orders-0/00000000000000000007.log", 1<<20) // segment.ms has rolled the first one
	must(t, err)
	var last record.Batch
	for b := range record.Batches(segment) {
		last = b
	}
	kind, isMarker := last.ControlType()
	if !isMarker || kind != record.ControlAbort || last.BaseOffset() != 20 {
		t.Errorf("the log ends with offset %d, want an abort marker at 20", last.BaseOffset())
	}
	_, err = Run(t.Context(), o)
	wantError(t, err, "never overwrites")
}

func TestArchiveKeepsThePartitionCountOfGroups(t *testing.T) {
	_, o := archiveFixture(t, func(m *archive.Manifest) { m.InternalPartitions = map[string]int32{"__consumer_offsets": 2} })
	p, err := newArchivePlan(t.Context(), &o)
	must(t, err)
	if got := len(p.image.Topic("__consumer_offsets").Partitions); got != 2 {
		t.Errorf("got %d partitions, want 2", got)
	}
}

func TestArchiveKeepsTheTopicPolicy(t *testing.T) {
	const valid, invalid, other = "gregor.topic.policy.max.partitions", "gregor.topic.policy.max.retention.ms", "max.connections"
	_, o := archiveFixture(t, func(m *archive.Manifest) { m.TopicPolicy = map[string]string{valid: "4", invalid: "long", other: "1"} })
	p, err := newArchivePlan(t.Context(), &o)
	must(t, err)
	got := p.image.Configs(metadata.ConfigResource{Type: metadata.ResourceBroker})
	if got[valid] != "4" || got[invalid] != "" || got[other] != "" {
		t.Errorf("got the cluster's configs %v", got)
	}
}

func TestArchiveNeedsConsentToExpiry(t *testing.T) {
	_, o := archiveFixture(t)
	o.KeepAll = false
	_, err := Run(t.Context(), o)
	_, missing := o.FS.Stat(o.Dir)
	if !errors.Is(err, archive.ErrNoConsent) || missing == nil {
		t.Errorf("got %v, and %v for the directory", err, missing)
	}
}

func TestFailedArchiveRestoreIsIncomplete(t *testing.T) {
	store, o := archiveFixture(t)
	key := store.Keys("data/")[0]
	intact, _ := store.Bytes(key)
	store.Remove(key)
	_, err := Run(t.Context(), o)
	wantError(t, err, key)
	wantError(t, checkpoint.CheckRestored(o.FS, o.Dir, ""), "interrupted")
	store.Set(key, intact)
	for _, name := range []string{"notes.txt", "rescued/meta.properties", "2/meta.properties"} {
		path := filepath.Join(o.Dir, name)
		must(t, errors.Join(vfs.MkdirAll(o.FS, filepath.Dir(path), 0o755), vfs.WriteFileAtomic(o.FS, path, nil)))
		_, err = Run(t.Context(), o)
		added := filepath.Join(o.Dir, strings.Split(name, "/")[0])
		wantError(t, err, added)
		must(t, errors.Join(o.FS.Remove(path), vfs.RemoveAll(o.FS, added)))
	}
	_, err = Run(t.Context(), o)
	must(t, errors.Join(err, checkpoint.CheckRestored(o.FS, o.Dir, "")))
}

func TestExcludedSchemasAreNamed(t *testing.T) {
	_, o := archiveFixture(t, func(m *archive.Manifest) { m.Topics[0].Name = "_schemas" })
	o.Exclude = []string{"_schemas"}
	report, err := Run(t.Context(), o)
	must(t, err)
	if !slices.Contains(report.Warnings, archive.NoSchemas) {
		t.Errorf("got the warnings %q", report.Warnings)
	}
}
