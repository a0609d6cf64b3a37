package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

const (
	// promptInterval is the time after which changed metadata and log start offsets are stored. It is short, because a
	// restore brings back the topics and records whose deletion is not stored yet.
	promptInterval = 2 * time.Second

	overdue          = 30 * time.Second
	roundTimeout     = 5 * time.Minute
	concurrentWrites = 8
)

// Options configure a Writer. All fields but Schemas must be set.
type Options struct {
	Storage  *remote.Storage
	NodeID   int32
	Interval time.Duration

	Image     func() *metadata.Image
	Groups    func(ctx context.Context, partition int32) (Groups, error)
	Positions iter.Seq[Position]
	Config    func() *config.Broker
	Schemas   SchemaSource

	// Permitted returns an error while this broker must not write a backup. It is called before each round.
	Permitted func(context.Context) error
	// Current reports whether Image has all changes of the cluster's metadata, apart from the usual delay.
	Current func() bool

	// Moved reports whether an error of Groups only means that the coordinator is loading or has moved.
	Moved func(error) bool

	Now    func() time.Time
	Logger *slog.Logger
}

// A Writer stores one broker's part of the backup.
type Writer struct {
	o Options

	source   Source
	metadata series
	settings series
	logs     series
	schemas  schemaSeries
	groups   map[int32]*shard // the coordinator partitions that this broker leads

	image       *metadata.Image // the last one that was compared with the store
	previous    previous
	audited     time.Time
	active      []int32 // the active brokers at the last call of reencrypt; nil before the first
	tieredStart int64   // sum of the stored log start offsets of the tiered replicas

	failure   atomic.Pointer[error] // of the last round
	skipped   atomic.Pointer[error] // why the last round has left out a part without failing
	completed atomic.Int64          // when the last full round without an error began, in ms
}

// A shard is the series of a coordinator partition, which was listed in the given leader epoch.
type shard struct {
	series
	epoch int32
}

// previous is what the next copy of the metadata takes over from the newest one.
type previous struct {
	version           version
	topics            []uuid.UUID
	deleted, replaces []ID
}

// NewWriter returns a Writer. It sends no request.
func NewWriter(o Options) *Writer {
	w := &Writer{o: o}
	w.completed.Store(o.Now().UnixMilli())
	return w
}

// Failure returns the error of the last round, or nil. It is safe for concurrent use.
func (w *Writer) Failure() error {
	if err := w.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// Age returns the time since this broker's part of the backup was last complete, or since startup. It is safe for
// concurrent use.
func (w *Writer) Age() time.Duration { return w.o.Now().Sub(time.UnixMilli(w.completed.Load())) }

// Problems describes the failure of a backup that is overdue. It is safe for concurrent use.
func (w *Writer) Problems() []problem.Problem {
	err := w.Failure()
	if skipped := w.skipped.Load(); err == nil && skipped != nil {
		err = *skipped
	}
	if err != nil && w.Age()-w.o.Interval > overdue {
		return []problem.Problem{problem.TierBackupFailing.New(fmt.Sprintf("tiered storage cannot store the backup of the cluster's state: %v", err),
			"check the store and the group coordinators; until a backup succeeds, a restore has older configs and group offsets")}
	}
	return nil
}

// Run writes until ctx ends. A round that has failed or was incomplete is repeated after the short interval.
func (w *Writer) Run(ctx context.Context) {
	var due time.Time
	for backoff.Sleep(ctx, min(promptInterval, w.o.Interval)) == nil {
		full := !time.Now().Before(due)
		within, cancel := context.WithTimeout(ctx, roundTimeout)
		complete, err := w.Write(within, full)
		cancel()
		if ctx.Err() != nil {
			return
		}
		switch failing := w.Failure() != nil; {
		case err != nil && !failing:
			w.o.Logger.Warn("cannot store the backup of the metadata and group offsets in the tier; retrying", "err", err)
		case err == nil && failing:
			w.o.Logger.Info("the backup of the metadata and group offsets is stored in the tier again")
		}
		w.failure.Store(&err)
		if !complete {
			due = time.Time{}
		} else if full {
			due = time.Now().Add(w.o.Interval)
		}
	}
}

// Write stores what has changed. Unless full is set, that is only the settings, the metadata, the schemas and the log start offsets.
// complete is false if some part was not available yet or was skipped. Write must not run concurrently with itself or
// with Run.
func (w *Writer) Write(ctx context.Context, full bool) (complete bool, err error) {
	complete, err = w.round(ctx, full)
	if errors.Is(err, errSuperseded) || errors.Is(err, errNoGeneration) || errors.Is(err, ErrLoading) {
		w.skipped.Store(new(err))
		return false, nil
	}
	w.skipped.Store(nil)
	return complete, err
}

var errNoGeneration = errors.New("topic " + topic.RemoteLogMetadata + " does not exist; the backup resumes when it has been created")

func (w *Writer) round(ctx context.Context, full bool) (complete bool, err error) {
	now := w.o.Now() // before the image, so that a topic that the image lacks has no earlier upload
	img := w.o.Image()
	catalog := img.Topic(topic.RemoteLogMetadata)
	if catalog == nil {
		for p := range w.o.Positions {
			if p.Tiered {
				return false, errNoGeneration
			}
		}
		w.completed.Store(now.UnixMilli()) // no topic has been tiered yet
		return false, nil
	}
	if err := w.o.Permitted(ctx); err != nil {
		w.audited = time.Time{} // another writer may be using the tier
		return false, err
	}
	if source := (Source{img.ClusterID, catalog.ID}); source != w.source {
		w.begin(source)
		full = true
	}
	if err := w.audit(ctx); err != nil {
		return false, fmt.Errorf("list of the copies: %w", err)
	}
	if err := w.writeSettings(ctx, img, now); err != nil {
		return false, fmt.Errorf("settings: %w", err)
	}
	if !w.metadata.listed || img != w.image && (full || w.writesFirst(img)) {
		if err := w.writeMetadata(ctx, img, now); err != nil {
			w.image = nil
			return false, fmt.Errorf("metadata: %w", err)
		}
		w.image = img
	}
	if err := w.writePositions(ctx, full, now); err != nil {
		return false, fmt.Errorf("log start offsets: %w", err)
	}
	schemasErr := w.writeSchemas(ctx, img, now) // its failure must not hold up the groups
	if schemasErr != nil {
		schemasErr = fmt.Errorf("schemas: %w", schemasErr)
	}
	if !full {
		return schemasErr == nil, schemasErr
	}
	complete, err = w.writeGroups(ctx, img, now)
	complete, err = complete && schemasErr == nil, cmp.Or(err, schemasErr)
	if err := w.reencrypt(ctx, img); err != nil {
		return false, fmt.Errorf("encryption with the active key: %w", err)
	}
	if complete {
		w.completed.Store(now.UnixMilli())
	}
	return complete, err
}

// begin resets the Writer for a generation.
func (w *Writer) begin(source Source) {
	node := strconv.Itoa(int(w.o.NodeID))
	w.source, w.groups, w.image, w.previous, w.audited, w.active = source, map[int32]*shard{}, nil, previous{}, time.Now(), nil
	w.metadata, w.settings, w.logs = w.series(metadataSeries), w.series(settingsSeries+node), w.series(logsSeries+node)
	w.schemas = schemaSeries{series: w.series(schemasSeries)}
}

func (w *Writer) series(name string) series {
	s := w.source.series(w.o.Storage, name)
	s.current = w.o.Current
	return s
}

// writesFirst reports whether this broker has the lowest ID of the active brokers.
func (w *Writer) writesFirst(img *metadata.Image) bool {
	return !slices.ContainsFunc(img.Brokers(), func(b *metadata.Broker) bool { return b.Active() && b.ID < w.o.NodeID })
}

func (w *Writer) writeMetadata(ctx context.Context, img *metadata.Image, now time.Time) error {
	m := MetadataOf(img, w.o.Storage.Encrypts())
	if w.metadata.has(w.previous.complete(m, img).digest()) {
		return nil // the change does not concern the backup
	}
	w.metadata.listed = false // all brokers write this series
	if err := w.metadata.refresh(ctx); err != nil {
		return err
	}
	if err := w.readPrevious(ctx, img); err != nil {
		return err
	}
	at, before := origin{img.Epoch, img.Offset}, w.previous
	if at.before(w.metadata.head.origin) {
		before.topics = nil // those that img lacks were not deleted
	}
	next := before.complete(m, img)
	if err := w.metadata.write(ctx, at, next, now); err != nil {
		return err
	}
	w.previous = previousOf(w.metadata.newest(), next)
	return nil
}

// readPrevious updates w.previous from the newest readable copy of the metadata.
func (w *Writer) readPrevious(ctx context.Context, img *metadata.Image) error {
	newest, known := w.metadata.newest(), w.previous.version != version{}
	if known && newest == w.previous.version {
		return nil
	}
	var stored Metadata
	at, _, err := w.metadata.read(ctx, &stored)
	switch {
	case err != nil:
	case !at.IsZero():
		w.previous = previousOf(newest, &stored)
	case !known:
		w.previous, err = w.predecessor(ctx, img)
	}
	return err
}

func previousOf(v version, m *Metadata) previous {
	p := previous{version: v, deleted: m.Deleted, replaces: m.Replaces}
	for _, value := range m.Records {
		if r, err := metadata.Decode(value); err == nil {
			if t, ok := r.(*metadata.TopicRecord); ok {
				p.topics = append(p.topics, t.TopicID)
			}
		}
	}
	return p
}

// complete adds the history to m, which is the Metadata of img.
func (p *previous) complete(m Metadata, img *metadata.Image) *Metadata {
	m.Deleted, m.Replaces = slices.Clone(p.deleted), p.replaces
	m.Deleted = slices.DeleteFunc(m.Deleted, func(id ID) bool { return img.TopicByID(uuid.UUID(id)) != nil }) // undeleted
	for _, id := range p.topics {
		if img.TopicByID(id) == nil {
			m.Deleted = append(m.Deleted, ID(id))
		}
	}
	m.Deleted = m.Deleted[max(len(m.Deleted)-deletedMax, 0):]
	return &m
}

func (w *Writer) writePositions(ctx context.Context, full bool, now time.Time) error {
	if !full && tieredStart(w.o.Positions) == w.tieredStart {
		return nil
	}
	list := slices.SortedFunc(w.o.Positions, func(a, b Position) int {
		return cmp.Or(uuid.Compare(uuid.UUID(a.TopicID), uuid.UUID(b.TopicID)), cmp.Compare(a.Partition, b.Partition))
	})
	if err := w.logs.next(ctx, 0, list, now); err != nil {
		return err
	}
	w.tieredStart = tieredStart(slices.Values(list))
	return nil
}

func tieredStart(positions iter.Seq[Position]) (sum int64) {
	for p := range positions {
		if p.Tiered {
			sum += p.LogStart
		}
	}
	return sum
}

func (w *Writer) writeGroups(ctx context.Context, img *metadata.Image, now time.Time) (complete bool, _ error) {
	offsets := img.Topic(topic.ConsumerOffsets)
	if offsets == nil {
		return true, nil
	}
	errs, slots := make([]error, len(offsets.Partitions)), make(chan struct{}, concurrentWrites)
	var writing sync.WaitGroup
	for i, p := range offsets.Partitions {
		index := int32(i)
		if p.Leader != w.o.NodeID {
			delete(w.groups, index)
			continue
		}
		if w.groups[index] == nil {
			w.groups[index] = &shard{w.series(groupsSeries + strconv.Itoa(i)), -1}
		}
		s := w.groups[index]
		slots <- struct{}{}
		writing.Go(func() {
			errs[i] = w.writeShard(ctx, s, index, p.LeaderEpoch, now)
			<-slots
		})
	}
	writing.Wait()
	for i, err := range errs {
		if err != nil && !w.o.Moved(err) {
			return false, fmt.Errorf("offsets of the groups in %s-%d: %w", topic.ConsumerOffsets, i, err)
		}
	}
	return errors.Join(errs...) == nil, nil
}

func (w *Writer) writeShard(ctx context.Context, s *shard, index, epoch int32, now time.Time) error {
	groups, err := w.o.Groups(ctx, index)
	if s.epoch != epoch {
		s.epoch, s.listed = epoch, false
	}
	if err == nil {
		err = s.refresh(ctx)
	}
	if err == nil && len(groups)+len(s.versions) > 0 {
		err = s.next(ctx, epoch, groups, now)
	}
	return err
}
