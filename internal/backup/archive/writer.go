package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
)

// A Writer writes one backup. Several of them, also in different processes, may use a repository at once.
type Writer struct {
	ID string

	// Baselines has the finished backups with which the cluster must be compared, the newest first: the newest one of each scope,
	// back to one that includes the scope of this backup. They are of the cluster's own history if it has any.
	Baselines []*Manifest
	// Previous is that last baseline, or the newest one if none includes the scope. It is nil without baselines.
	Previous *Manifest
	// Earlier has the baselines and any interrupted backups among them, the newest first. The new manifest may use their
	// objects. Each partition ends before its first object that is missing, has a wrong size or has other encryption.
	Earlier []*Manifest
	// Warnings names what could not be used for Earlier.
	Warnings []string

	r       *Repository
	subject Subject
	starts  map[string]time.Time // see historyStarts
	holds   []Hold               // of the earlier backups
	follows Predecessor
	objects atomic.Int64
	pending renewable
}

// A Subject says what a backup copies.
type Subject struct {
	ClusterID string
	HistoryID string // empty if it is unknown
	Scope     Scope
}

// Begin starts a backup. It writes nothing if the repository holds the backups of another cluster, encrypted backups
// whose key is missing, or only objects that are not backups.
func (r *Repository) Begin(ctx context.Context, of Subject, now time.Time) (*Writer, error) {
	list, err := r.List(ctx)
	if err != nil {
		return nil, err
	}
	if len(list) == 0 {
		if _, err := r.dataSizes(ctx, true); err != nil {
			return nil, err
		}
	}
	w := &Writer{ID: newID(now), r: r, subject: of, holds: holdsIn(finished(list)), follows: predecessorIn(finished(list))}
	w.pending.base = keyOf(w.ID, pendingSuffix)
	if err := w.loadEarlier(ctx, list); err != nil {
		return nil, err
	}
	sizes, err := r.sizesOf(ctx, w.Earlier...)
	if err != nil {
		return nil, err
	}
	for _, m := range w.Earlier {
		w.dropUnusable(m, sizes)
	}
	first := &Manifest{Time: now}
	if len(w.Earlier) > 0 {
		first.Topics = w.Earlier[0].Topics
	}
	return w, w.Checkpoint(ctx, first)
}

// dataSizes returns the sizes of the data objects. If exclusive is set, it rejects objects of anything but a backup.
func (r *Repository) dataSizes(ctx context.Context, exclusive bool) (map[string]int64, error) {
	dir, sizes := dataDir, map[string]int64{}
	if exclusive {
		dir = ""
	}
	var foreign error
	err := r.list(ctx, dir, func(o objectstore.Object) error {
		switch {
		case writerOf(o.Key) != "":
			sizes[o.Key] = o.Size
		case exclusive && !documentKey().MatchString(o.Key) && !lockKey().MatchString(o.Key) && o.Key != "" && !strings.HasSuffix(o.Key, "/"):
			foreign = fmt.Errorf("%s is not empty and holds no backup: it has %.300q; choose an empty folder or prefix", r.URL(), o.Key)
		}
		return foreign
	})
	if foreign != nil {
		return nil, foreign
	}
	return sizes, err
}

// sizesOf is like dataSizes for the objects of some manifests, so that its memory does not grow with the number of backups.
func (r *Repository) sizesOf(ctx context.Context, manifests ...*Manifest) (map[string]int64, error) {
	sizes := map[string]int64{}
	for _, m := range manifests {
		for o := range m.objects {
			sizes[o.Key] = 0
		}
	}
	return sizes, r.list(ctx, dataDir, func(o objectstore.Object) error {
		if _, wanted := sizes[o.Key]; wanted {
			sizes[o.Key] = o.Size
		}
		return nil
	})
}

// withOwnPartitions returns a copy whose partitions can be shortened without changing m.
func (m *Manifest) withOwnPartitions() *Manifest {
	own := *m
	own.Topics = nil
	for _, t := range m.Topics {
		copied := *t
		copied.Partitions = nil
		for _, p := range t.Partitions {
			copied.Partitions = append(copied.Partitions, new(*p))
		}
		own.Topics = append(own.Topics, &copied)
	}
	return &own
}

func (w *Writer) dropUnusable(m *Manifest, sizes map[string]int64) {
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			i := slices.IndexFunc(p.Objects, func(o Object) bool { return sizes[o.Key] != o.Size || o.KeyID != w.r.keyID })
			if i < 0 {
				continue
			}
			o := p.Objects[i]
			if sizes[o.Key] != o.Size {
				w.Warnings = append(w.Warnings, w.r.objectError(o.Key, fmt.Errorf("backup %s needs this object, but it is missing or has a wrong size", m.ID)).Error())
			}
			p.Objects, p.End = p.Objects[:i], max(p.Start, min(p.End, o.First))
		}
	}
}

// Checkpoint records the objects that have been written, so that a prune keeps them and a later backup can resume.
// It must not be called concurrently.
func (w *Writer) Checkpoint(ctx context.Context, m *Manifest) error {
	m.ID, m.ClusterID = w.ID, w.subject.ClusterID
	if err := m.validate(); err != nil {
		return fmt.Errorf("cannot store the manifest: %w", err)
	}
	document, err := w.r.encodeDocument(m, true)
	if err != nil {
		return err
	}
	return w.r.renew(ctx, &w.pending, document)
}

// KeepsCheckpoints reports whether the store has refused to replace a checkpoint, so that each one takes space.
func (w *Writer) KeepsCheckpoints() bool { return w.pending.number > 0 }

// Commit finishes the backup. It waits while a prune is running, and fails if an object of m does not exist.
func (w *Writer) Commit(ctx context.Context, m *Manifest) (Summary, error) {
	r := w.r
	slices.SortFunc(m.Topics, compareTopics)
	m.Holds, m.Follows = slices.Clone(w.holds), w.follows
	m.Scope, m.HistorySince = &w.subject.Scope, w.starts[m.HistoryID]
	for _, g := range m.Gaps {
		if g.HeldBy != "" {
			m.Holds = append(m.Holds, Hold{ID: g.HeldBy, ReportedBy: w.ID})
		}
	}
	m.Holds = sortHolds(m.Holds)
	if err := r.awaitPrunes(ctx, &w.pending, func() error { return w.Checkpoint(ctx, m) }); err != nil {
		return Summary{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, pendingLife/2) // until then, each prune keeps the objects
	defer cancel()
	sizes, err := r.sizesOf(ctx, m)
	if err != nil {
		return Summary{}, err
	}
	for o := range m.objects {
		if sizes[o.Key] != o.Size {
			return Summary{}, r.objectError(o.Key, errors.New("the object was deleted or changed during the backup; run the backup again"))
		}
	}
	s := m.summary(r.keyID)
	if err := r.putDocument(ctx, keyOf(w.ID, summarySuffix), s, false); err != nil {
		return Summary{}, err
	}
	if err := r.putDocument(ctx, keyOf(w.ID, manifestSuffix), m, true); err != nil {
		return Summary{}, err
	}
	deleteInOrder(ctx, r.delete, w.pending.keys()...) // the backup is complete; a prune deletes them if this fails
	r.reserveLocks()
	return s, nil
}

// An Appender stores the batches of one partition as objects. It is not safe for concurrent use.
type Appender struct {
	Compacted bool // makes it set Object.Tombstone

	w         *Writer
	topic     string
	partition int32
	stored    func(Object)

	buffer []byte
	next   Object
	last   int // the position of the last batch in buffer
}

// Append returns an Appender, which passes each object that it has written to stored. The caller must close it.
func (w *Writer) Append(topic string, partition int32, stored func(Object)) *Appender {
	return &Appender{w: w, topic: topic, partition: partition, stored: stored}
}

// Add copies a verified batch, which must follow the previous one.
func (a *Appender) Add(ctx context.Context, b record.Batch) error {
	if len(a.buffer)+b.Size() > ObjectSize {
		if err := a.Flush(ctx); err != nil {
			return err
		}
	}
	if a.buffer == nil {
		a.buffer = a.w.r.memory.get()
	}
	o := &a.next
	if len(a.buffer) == 0 {
		first, err := b.FirstOffset()
		if err != nil {
			return err
		}
		*o = Object{First: first, MinTimestamp: -1, MaxTimestamp: -1, ProducerIDMax: -1}
	}
	if b.MaxTimestamp() >= 0 && (o.MinTimestamp < 0 || b.MaxTimestamp() < o.MinTimestamp) {
		o.MinTimestamp = b.MaxTimestamp()
	}
	o.Last, o.MaxTimestamp, o.ProducerIDMax = b.LastOffset(), max(o.MaxTimestamp, b.MaxTimestamp()), max(o.ProducerIDMax, b.ProducerID())
	o.Transactional = o.Transactional || b.IsTransactional()
	if a.Compacted && o.Tombstone.Digest == "" && hasTombstone(b) {
		o.Tombstone = Mark{b.LastOffset(), Digest(b)}
	}
	a.last, a.buffer = len(a.buffer), append(a.buffer, b...)
	return nil
}

func hasTombstone(b record.Batch) bool {
	for r, err := range b.Records() {
		if err == nil && r.Value == nil {
			return true
		}
	}
	return false
}

// Flush stores the batches that are not in an object yet.
func (a *Appender) Flush(ctx context.Context) (err error) {
	if len(a.buffer) == 0 {
		return nil
	}
	r, o, data := a.w.r, a.next, a.buffer
	o.Key, o.LastBatch = newDataKey(a.topic, a.partition, o.First, a.w.ID, a.w.objects.Add(1)), Digest(data[a.last:])
	o.LastEpoch = record.Batch(data[a.last:]).LeaderEpoch()
	if r.keyID != "" {
		if data, err = remote.Seal(r.memory.get(), data, r.keyID, r.keys[r.keyID]); err != nil {
			return err
		}
		defer r.memory.put(data)
	}
	o.Size, o.CRC, o.KeyID = int64(len(data)), crc32.Checksum(data, castagnoli), r.keyID
	if err := r.put(ctx, o.Key, data); err != nil {
		return err
	}
	a.buffer = a.buffer[:0]
	a.stored(o)
	return nil
}

// Close discards the batches that were not flushed.
func (a *Appender) Close() {
	a.w.r.memory.put(a.buffer)
	a.buffer = nil
}

// Write stores a whole backup from memory. batches returns the batches of each partition of m, whose Objects and End are
// set from them. It is meant for tests.
func (r *Repository) Write(ctx context.Context, m *Manifest, batches func(topic string, partition int32) []byte) error {
	w, err := r.Begin(ctx, Subject{m.ClusterID, m.HistoryID, *cmp.Or(m.Scope, new(Scope))}, m.Time)
	if err != nil {
		return err
	}
	for _, t := range m.Topics {
		for i, p := range t.Partitions {
			p.Objects, p.End = nil, max(p.Start, p.End)
			a := w.Append(t.Name, int32(i), func(o Object) { p.Objects, p.End = append(p.Objects, o), max(p.End, o.Last+1) })
			for b, invalid := range record.Batches(batches(t.Name, int32(i))) {
				if invalid != nil {
					return invalid
				}
				p.LeaderEpoch, err = max(p.LeaderEpoch, b.LeaderEpoch()), errors.Join(err, a.Add(ctx, b))
			}
			err = errors.Join(err, a.Flush(ctx))
			a.Close()
		}
	}
	if err == nil {
		_, err = w.Commit(ctx, m)
	}
	return err
}
