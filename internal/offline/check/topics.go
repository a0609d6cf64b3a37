package check

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/offline/files"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

const metadataDir = topic.ClusterMetadata + "-0"

// topics holds the topic information from the metadata log.
type topics struct {
	ids     map[string]uuid.UUID
	compact map[string]bool
	tiered  map[string]bool
	image   *metadata.Image // at the end of the log; nil if it cannot be replayed
}

// readTopics reads the topics from the metadata log, snapshots first. It skips corrupt batches, which the check of that
// partition reports.
func (c *checkRun) readTopics(ctx context.Context, dir string, t *topics) error {
	entries, err := c.o.FS.ReadDir(dir)
	if err != nil {
		return err
	}
	t.ids = map[string]uuid.UUID{}
	t.compact = map[string]bool{}
	t.tiered = map[string]bool{}
	names := map[uuid.UUID]string{}
	b := imageBuilder{image: metadata.NewImage("")}
	for _, want := range []files.Kind{files.KRaftSnapshot, files.LogFile} {
		for _, e := range files.Sorted(entries) {
			kind, base := files.Classify(e.Name())
			if kind != want || e.IsDir() {
				continue
			}
			if kind == files.KRaftSnapshot {
				b.begin(base)
			}
			path := filepath.Join(dir, e.Name())
			err := c.eachBatch(ctx, path, func(batch record.Batch, records []metadata.Record) {
				for _, r := range records {
					t.apply(r, names)
				}
				b.add(kind, batch, records)
			})
			if err != nil {
				return err
			}
		}
	}
	t.image = b.end()
	return nil
}

func (t *topics) apply(r metadata.Record, names map[uuid.UUID]string) {
	switch r := r.(type) {
	case *metadata.TopicRecord:
		t.ids[r.Name] = r.TopicID
		names[r.TopicID] = r.Name
	case *metadata.RemoveTopicRecord:
		delete(t.ids, names[r.TopicID])
		delete(t.tiered, names[r.TopicID])
	case *metadata.ConfigRecord:
		if r.ResourceType != topicResource {
			return
		}
		if r.Name == "remote.storage.enable" {
			t.tiered[r.ResourceName] = r.Value != nil && strings.EqualFold(strings.TrimSpace(*r.Value), "true")
		}
		if r.Name == "cleanup.policy" && r.Value != nil && strings.Contains(*r.Value, "compact") {
			t.compact[r.ResourceName] = true // never cleared, because a log that was once compacted keeps its gaps
		}
	}
}

// leaderEpoch returns the latest leader epoch of a partition, or unknown.
func (t *topics) leaderEpoch(p topic.Partition) int32 {
	if t.image != nil {
		if mp := t.image.Partition(p); mp != nil {
			return mp.LeaderEpoch
		}
	}
	return unknown
}

// topicResource is the resource type of topics.
const topicResource = 2

// An imageBuilder builds the metadata image from the newest snapshot and the log after it.
type imageBuilder struct {
	image        *metadata.Image
	transactions metadata.Transactions
	from         int64 // end offset of the snapshot
	next         int64 // next expected log offset
	broken       bool
}

// begin restarts with a newer snapshot.
func (b *imageBuilder) begin(end int64) {
	*b = imageBuilder{image: metadata.NewImage(""), from: end, next: end}
}

func (b *imageBuilder) add(kind files.Kind, batch record.Batch, records []metadata.Record) {
	switch {
	case b.broken:
		return
	case kind == files.KRaftSnapshot && b.from == 0: // the log repeats the records of a bootstrap snapshot
		return
	case kind == files.LogFile && batch.NextOffset() <= b.from: // the snapshot has these records
		return
	case kind == files.LogFile && batch.BaseOffset() != b.next: // later records depend on the missing ones
		b.broken = true
		return
	}
	offset := b.from - 1
	if kind == files.LogFile {
		b.next = batch.NextOffset()
		offset = batch.LastOffset()
	}
	ready, err := b.transactions.Next(records)
	if err == nil {
		b.image, _, err = b.image.Apply(ready, offset, batch.LeaderEpoch())
	}
	b.broken = err != nil
}

func (b *imageBuilder) end() *metadata.Image {
	if b.broken || b.next == 0 {
		return nil
	}
	return b.image
}

// eachBatch calls visit for each valid batch of a file, with its metadata records. A control batch has none.
func (c *checkRun) eachBatch(
	ctx context.Context, path string, visit func(record.Batch, []metadata.Record),
) (err error) {
	scan, err := files.OpenScanner(c.o.FS, path, 0)
	if errors.Is(err, fs.ErrNotExist) { // a newer snapshot has replaced it
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, scan.Close()) }()
	for {
		sp, err := scan.Next()
		if err == io.EOF || errors.Is(err, io.ErrUnexpectedEOF) {
			return nil
		}
		if err = errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		if sp.Err == nil {
			visit(sp.Batch, metadataRecords(sp.Batch))
		}
	}
}

func metadataRecords(b record.Batch) (list []metadata.Record) {
	if b.IsControl() {
		return nil
	}
	for r, err := range b.Records() {
		if err != nil {
			break
		}
		if m, err := metadata.Decode(r.Value); err == nil {
			list = append(list, m)
		}
	}
	return list
}
