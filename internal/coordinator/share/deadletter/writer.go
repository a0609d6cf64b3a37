package deadletter

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/coordinator/share"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

const (
	attemptsMax = 16      // in progress at one time
	batchTarget = 1 << 20 // bytes in a batch, unless a single record is larger

	backoffMin = 5 * time.Millisecond
	backoffMax = 2 * time.Second

	// Many rejected letters make a pass slow, because each needs its own request. The wait after it grows accordingly.
	restFactor = 10
	restMax    = 30 * time.Second

	shareVersionMin = 2
	topicKey        = "errors.deadletterqueue.group.enable"
)

// Errors of Options.Produce and Options.Read that the Writer handles. Any other error of Produce lasts until an
// operator acts, and applies to all records.
var (
	ErrUnavailable   = errors.New("the partition is unavailable")
	ErrTooLarge      = errors.New("the batch is too large for the dead letter topic")
	ErrInvalidRecord = errors.New("the dead letter topic rejects a record")
)

// A Destination is a partition of a dead letter topic.
type Destination struct {
	Partition topic.Partition
	TopicID   uuid.UUID
	Leader    int32
}

// Options configure a Writer. All fields except Now are required.
type Options struct {
	Config   func() *config.Broker
	Metadata func() *metadata.Image

	// Read returns whole batches from the one that has offset, in a new buffer. After an error other than ErrUnavailable,
	// the record counts as lost.
	Read func(p topic.Partition, offset int64) ([]byte, error)
	// Produce makes one attempt to append a batch with acks=all. It may modify the batch.
	Produce func(ctx context.Context, to Destination, batch []byte) error
	// CreateTopic makes one attempt to create a topic. It is not an error if the topic exists.
	CreateTopic func(ctx context.Context, t controller.NewTopic) error

	Now    func() time.Time
	Logger *slog.Logger
}

// A Writer implements share.DeadLetters. It has no goroutines, and its methods may be called concurrently.
type Writer struct {
	o        Options
	attempts chan struct{} // holds one token for each attempt in progress
	stats    statsTable
	blocked  blockedTable
}

// New returns a Writer.
func New(o Options) *Writer {
	if o.Now == nil {
		o.Now = time.Now
	}
	return &Writer{o: o, attempts: make(chan struct{}, attemptsMax)}
}

// Enabled reports whether the group has a dead letter topic and share.version allows it.
func (w *Writer) Enabled(group string) bool {
	img := w.o.Metadata()
	return strings.TrimSpace(groupConfigs(img, group)["errors.deadletterqueue.topic.name"]) != "" && img.Feature(metadata.ShareVersion) >= shareVersionMin
}

func groupConfigs(img *metadata.Image, group string) map[string]string {
	return img.Configs(metadata.ConfigResource{Type: metadata.ResourceGroup, Name: group})
}

// Groups returns the groups for which Enabled is true.
func (w *Writer) Groups() (list []string) {
	for resource := range w.o.Metadata().ConfigResources() {
		if resource.Type == metadata.ResourceGroup && w.Enabled(resource.Name) {
			list = append(list, resource.Name)
		}
	}
	slices.Sort(list)
	return list
}

// Write implements share.DeadLetters. Each pass tries all letters that are due, so one that the topic rejects holds up no other.
func (w *Writer) Write(ctx context.Context, q share.LetterQueue) {
	letters := q.Due()
	if len(letters) == 0 {
		return
	}
	j := &job{group: letters[0].Group, source: letters[0].Partition, stats: w.stats.of(letters[0].Group), countMax: math.MaxInt32}
	defer w.blocked.remove(j)
	defer j.setPending(0)
	delays := backoff.Exponential(backoffMin, backoffMax)
	for ; len(letters) > 0; letters = q.Due() {
		began := time.Now()
		obstacle := w.pass(ctx, j, letters)
		if ctx.Err() != nil {
			return
		}
		w.report(j, obstacle)
		q.Finish(j.finished, obstacle != nil)
		if obstacle == nil {
			delays.Reset()
			continue
		}
		delay := delays.Next()
		if !errors.Is(obstacle, ErrUnavailable) {
			delay = max(delay, min(restFactor*time.Since(began), restMax))
		}
		if backoff.Sleep(ctx, delay) != nil {
			return
		}
	}
}

// A job is the progress of one Write.
type job struct {
	group   string
	source  topic.Partition
	stats   *counters
	pending int64 // the job's part of stats.Pending

	failingSince time.Time // zero after a pass that has finished all letters

	// These describe the current pass.
	rest      cursor
	finished  []share.Range
	rejection error // of a letter that was passed over

	batchMax int // of a batch with several records; it adapts if the leader has a lower limit than this broker knows
	countMax int // of a batch; it is halved until an invalid record is alone, and doubles after a success
}

func (j *job) setPending(count int64) {
	j.stats.Pending.Add(count - j.pending)
	j.pending = count
}

// pass tries each letter once, and sets j.finished. It returns why some are left, or nil.
func (w *Writer) pass(ctx context.Context, j *job, letters []share.DeadLetter) error {
	j.rest, j.finished, j.rejection, j.batchMax = cursor{letters, letters[0].First}, nil, nil, batchTarget
	j.setPending(j.rest.count())
	if !w.Enabled(j.group) {
		w.giveUp(j, letters)
		return nil
	}
	for !j.rest.done() {
		if err := w.attempt(ctx, j); err != nil {
			return err
		}
	}
	return j.rejection
}

// giveUp finishes letters without writing them, which an operator asks for by removing the group's dead letter topic.
func (w *Writer) giveUp(j *job, letters []share.DeadLetter) {
	for _, l := range letters {
		j.finished = append(j.finished, share.Range{First: l.First, Last: l.Last})
	}
	j.stats.Dropped.Add(j.pending)
	if j.stats.droppedLog.allow() {
		w.o.Logger.Warn("share group records are archived without dead letters, because the group no longer has a dead letter topic",
			"group", j.group, "partition", j.source, "first_offset", letters[0].First, "records", j.pending)
	}
	j.setPending(0)
}

// attempt produces the next batch of a job. It returns nil if the pass can continue.
func (w *Writer) attempt(ctx context.Context, j *job) error {
	to, limits, err := w.resolve(ctx, &j.rest.letters[0])
	if err != nil {
		return err
	}
	limits.batch, limits.count = min(limits.record, j.batchMax), j.countMax
	select {
	case w.attempts <- struct{}{}:
		defer func() { <-w.attempts }()
	case <-ctx.Done():
		return ctx.Err()
	}
	b := newBatch(j.rest, limits, w.o.Now().UnixMilli())
	if err := w.fill(b); err != nil {
		return err
	}
	if b.oversized.size > 0 {
		j.rejection = tooLarge(to.Partition.Topic, b.oversized)
	}
	count, size := b.builder.Count(), b.builder.Size()
	if count == 0 {
		j.rest = b.rest
		return nil
	}
	j.stats.Requests.Add(1)
	if err = w.o.Produce(ctx, to, b.builder.Build()); err == nil {
		j.rest, j.finished, j.countMax = b.rest, append(j.finished, b.ranges...), max(j.countMax, 2*count)
		j.setPending(j.pending - int64(count))
		j.stats.Written.Add(int64(count))
		j.stats.Uncopied.Add(int64(b.uncopied))
		return nil
	}
	j.stats.FailedRequests.Add(1)
	switch isTooLarge, isInvalid := errors.Is(err, ErrTooLarge), errors.Is(err, ErrInvalidRecord); {
	case isTooLarge && count > 1:
		j.batchMax = size / 2
	case isTooLarge:
		j.rest, j.rejection = b.rest, tooLarge(to.Partition.Topic, oversized{b.ranges[0].First, size})
	case isInvalid && count > 1:
		j.countMax = count / 2
	case isInvalid:
		j.rest, j.rejection = b.rest, invalid(to.Partition.Topic, b.ranges[0].First, err)
	default:
		return fmt.Errorf("cannot produce to %v: %w", to.Partition, err)
	}
	return nil
}
