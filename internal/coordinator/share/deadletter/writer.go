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

	shareVersionMin = 2
	topicKey        = "errors.deadletterqueue.group.enable"
)

// Errors of Options.Produce and Options.Read that the Writer handles. Any other error of Produce is permanent, and
// applies to all records.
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

// Write produces one record for each offset of the letters, which are of one share partition and in offset order. It
// retries for as long as the topic is unavailable. A record that the topic rejects does not affect the others. Write logs a
// failure before it returns it.
func (w *Writer) Write(ctx context.Context, letters []share.DeadLetter) error {
	if len(letters) == 0 {
		return nil
	}
	first := &letters[0]
	job := &job{rest: cursor{letters, first.First}, stats: w.stats.of(first.Group), batchMax: batchTarget, countMax: math.MaxInt32}
	job.stats.Pending.Add(job.rest.count())
	defer func() { job.stats.Pending.Add(-job.rest.count()) }()
	delays, failingSince := backoff.Exponential(backoffMin, backoffMax), time.Time{}
	for !job.rest.done() {
		err := w.attempt(ctx, job)
		switch {
		case err == nil:
			delays.Reset()
			failingSince = time.Time{}
			continue
		case ctx.Err() != nil:
			return ctx.Err()
		case !errors.Is(err, ErrUnavailable):
			w.reportDropped(job, job.rest.count(), err)
			return err
		case failingSince.IsZero():
			failingSince = time.Now()
		case time.Since(failingSince) >= warnAfter && job.stats.waitingLog.allow():
			w.o.Logger.Warn("dead letters have not been written yet; retrying, and the share group may stall until they are",
				"group", first.Group, "partition", first.Partition, "first_offset", job.rest.offset, "err", err)
		}
		if err := delays.Wait(ctx); err != nil {
			return err
		}
	}
	return job.rejection
}

// reportDropped counts and logs that the job's next records get no dead letters.
func (w *Writer) reportDropped(j *job, count int64, err error) {
	j.stats.Dropped.Add(count)
	if j.stats.droppedLog.allow() {
		l := &j.rest.letters[0]
		w.o.Logger.Error("share group records are archived without dead letters", "group", l.Group, "partition", l.Partition,
			"first_offset", j.rest.offset, "records", count, "err", err)
	}
}

// A job is the progress of one Write.
type job struct {
	rest  cursor
	stats *counters

	// The leader's limit on batches may be lower than the one that this broker knows. These adapt to its rejections.
	batchMax  int // of a batch with several records
	recordMax int // of a batch with one record; 0 if the leader has not rejected one

	countMax  int   // of a batch; it is halved until an invalid record is alone, and doubles after a success
	rejection error // of the last record that was dropped alone
}

// attempt produces the next batch of a job. It returns nil if the job can continue without a backoff.
func (w *Writer) attempt(ctx context.Context, j *job) error {
	to, limits, err := w.resolve(ctx, &j.rest.letters[0])
	if err != nil {
		return err
	}
	if j.recordMax > 0 {
		limits.record = min(limits.record, j.recordMax)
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
	count, size := b.builder.Count(), b.builder.Size()
	j.stats.Requests.Add(1)
	if err = w.o.Produce(ctx, to, b.builder.Build()); err == nil {
		j.rest, j.countMax = b.rest, max(j.countMax, 2*count)
		j.stats.Written.Add(int64(count))
		j.stats.Pending.Add(-int64(count))
		j.stats.Uncopied.Add(int64(b.uncopied))
		return nil
	}
	j.stats.FailedRequests.Add(1)
	err = fmt.Errorf("cannot produce to %v: %w", to.Partition, err)
	switch tooLarge, invalid := errors.Is(err, ErrTooLarge), errors.Is(err, ErrInvalidRecord); {
	case tooLarge && count > 1:
		j.batchMax = size / 2
	case tooLarge && b.copied > 0:
		j.recordMax = size - 1
	case invalid && count > 1:
		j.countMax = count / 2
	case invalid, tooLarge:
		w.reportDropped(j, 1, err)
		j.stats.Pending.Add(-1)
		j.rest, j.rejection = b.rest, err
	default:
		return err
	}
	return nil
}

// resolve checks the current configuration of a letter's group and returns where to write it. It creates the topic if that
// is allowed.
func (w *Writer) resolve(ctx context.Context, l *share.DeadLetter) (to Destination, _ limits, err error) {
	c, img := w.o.Config(), w.o.Metadata()
	settings := c.ShareDelivery(groupConfigs(img, l.Group))
	name, prefix := settings.DeadLetterTopic, c.String("errors.deadletterqueue.topic.name.prefix")
	t, overrides := img.Topic(name), img.TopicConfigs(name)
	switch {
	case img.TopicByID(l.TopicID) == nil:
		err = errors.New("the records' topic has been deleted")
	case name == "":
		err = errors.New("the group no longer has an errors.deadletterqueue.topic.name")
	case strings.HasPrefix(name, "__"):
		err = fmt.Errorf("the name of the dead letter topic %.250q must not start with __", name)
	case !strings.HasPrefix(name, prefix):
		err = fmt.Errorf("the name of the dead letter topic %.250q does not start with %q (errors.deadletterqueue.topic.name.prefix)", name, prefix)
	case t == nil && !c.Bool("errors.deadletterqueue.auto.create.topics.enable"):
		err = fmt.Errorf("the dead letter topic %.250q does not exist; create it with %s=true, or set errors.deadletterqueue.auto.create.topics.enable", name, topicKey)
	case t == nil:
		err = w.create(ctx, name)
	case !strings.EqualFold(strings.TrimSpace(overrides[topicKey]), "true"):
		err = fmt.Errorf("topic %s does not accept dead letters; run gregor configs set topic:%[1]s %s=true", name, topicKey)
	default:
		index := l.Partition.Partition % int32(len(t.Partitions))
		if to = (Destination{topic.Partition{Topic: name, Partition: index}, t.ID, t.Partitions[index].Leader}); to.Leader == metadata.NoLeader {
			err = fmt.Errorf("%w: %v has no leader", ErrUnavailable, to.Partition)
		}
		return to, limits{copies: settings.DeadLetterCopy, record: c.TopicInt(overrides, "max.message.bytes")}, err
	}
	return to, limits{}, err
}

// create creates a dead letter topic. If that succeeds or may still succeed, it returns ErrUnavailable, because the caller
// must wait until the topic is in the metadata.
func (w *Writer) create(ctx context.Context, name string) error {
	err := w.o.CreateTopic(ctx, controller.NewTopic{
		Name: name, Partitions: -1, ReplicationFactor: -1,
		Configs: map[string]*string{topicKey: new("true"), "message.timestamp.type": new("CreateTime")},
	})
	switch controller.KindOf(err) {
	case controller.InvalidReplicationFactor:
		if slices.ContainsFunc(w.o.Metadata().Brokers(), func(b *metadata.Broker) bool { return b.Fenced }) {
			break // the topic may fit once that broker is back
		}
		fallthrough
	case controller.InvalidTopic, controller.InvalidConfig, controller.PolicyViolation,
		"TOPIC_AUTHORIZATION_FAILED", "CLUSTER_AUTHORIZATION_FAILED":
		return fmt.Errorf("cannot create the dead letter topic %.250q: %w", name, err)
	}
	return errors.Join(fmt.Errorf("%w: topic %s is being created", ErrUnavailable, name), err)
}
