package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const (
	// fetchWaitMax is fetch.max.wait.ms. It is short so that a broker's silence is noticeable, and because a long fetch
	// for the partitions that the client discovered first would delay the others.
	fetchWaitMax = 500 * time.Millisecond

	// fetchSizeMax is fetch.max.bytes. The consumer holds about two responses of each broker.
	fetchSizeMax = 4 << 20

	// lateOffsetsNotice is the number of offsets after the end of a time range from which reading them takes noticeable time.
	lateOffsetsNotice = 1_000_000

	// unknownTopicMax is how long fetches may fail because a topic is unknown, before the topic counts as deleted.
	unknownTopicMax = 3 * time.Second
)

// ConsumeOptions select the records to read.
type ConsumeOptions struct {
	Brokers    admin.Brokers
	Topics     []string       // with Pattern, only used in messages
	Pattern    *regexp.Regexp // optional; selects the topics, including ones that are created later
	Partitions []int32        // nil for all
	From       admin.Position
	To         *admin.Position // stop before this position, and at the latest at the current end; nil to wait for new records
	Count      int64           // stop after this many records; 0 for no limit
	Tail       int64           // start with only the last records between From and To, or the current end; 0 for all

	// With To and without Group, a time in From or To selects records by their timestamps, which can be in any order. The
	// consumer therefore reads to the current end, unless AssumeOrdered stops it at the first record that is not before To.
	AssumeOrdered bool
	times         *admin.TimeRange // set by Consume

	// Filter, if set, must accept a record. A record for which it fails is not delivered, and is passed once to
	// OnFilterError if that is set. A group stops before that record instead.
	Filter        func(*kgo.Record) (bool, error)
	OnFilterError func(*kgo.Record, error)

	// Group is a consumer group to join. The consumer commits the offsets of the records that it has processed. A group
	// cannot be combined with Partitions and Tail. With To, the consumer stops when the whole group has reached that position.
	Group       string
	FromIsGiven bool // the user chose From, and is told if the offsets of Group override it

	// ReadCommitted leaves out the records of aborted transactions, and ends at the last stable offset. Without it, those
	// records are delivered with a mark; see Uncommitted.
	ReadCommitted bool

	Timeout     time.Duration // limits connecting, and the wait for records that exist; 0 for no limit
	IdleTimeout time.Duration // without To, stop when no record has arrived for this long; 0 for no limit

	OnCorrupt func(CorruptRange) // optional; called for each range that is skipped
	Notify    func(string)       // optional; called on any goroutine with a line about a wait or a position

	onLeaders func(map[topic.Partition]int32) // optional; called on any goroutine with the leaders of the selected partitions
}

// Consume passes the records of each fetch to deliver, until it reaches a limit in the options or ctx ends. Neither is an
// error. It commits offsets only after deliver has returned nil, or as far as its *DeliveryError allows. Without a group, Consume
// skips offsets that the broker reports as corrupt, and then returns ErrCorrupt at the end. deliver may keep the records, but not
// the slice.
func Consume(ctx context.Context, o ConsumeOptions, deliver func([]*kgo.Record) error) error {
	if o.Group != "" && o.From.IsLocalStart() {
		return errors.New("a group cannot start at earliest-local by itself: set its offsets first with gregor groups reset --to earliest-local")
	}
	if o.To != nil && o.Group == "" {
		o.times = admin.TimeRangeOf(o.From, *o.To)
	}
	corrupt, report := false, o.OnCorrupt
	o.OnCorrupt = func(r CorruptRange) {
		corrupt = true
		if report != nil {
			report(r)
		}
	}
	err := consume(ctx, o, deliver)
	if ctx.Err() != nil && errors.Is(err, context.Cause(ctx)) {
		err = nil
	}
	if err == nil && corrupt {
		err = ErrCorrupt
	}
	return err
}

func consume(ctx context.Context, o ConsumeOptions, deliver func([]*kgo.Record) error) error {
	c, err := newConsumer(ctx, o, deliver)
	if err != nil {
		return err
	}
	defer c.close()
	logs, err := await(ctx, c.session, "the offsets of "+o.subject(), c.locate)
	if err != nil {
		return c.withUnavailable(err)
	}
	err = c.checkPositions(logs)
	found := o.spans(logs)
	switch {
	case err != nil:
		return err
	case len(found) == 0 && o.Pattern != nil && o.To != nil:
		return fmt.Errorf("no topic matches %s; a pattern must match the whole name, as orders.* does", strings.Join(o.Topics, ", "))
	case len(found) == 0 && o.Pattern != nil:
		c.say("no topic matches %s yet; a pattern must match the whole name, as orders.* does", strings.Join(o.Topics, ", "))
	}
	if o.Tail > 0 {
		if err := tail(ctx, o, found, deliver); err != nil || o.To != nil {
			return err
		}
		for p, s := range found {
			found[p] = span{s.end, s.end}
		}
		c.told = true
	}
	if o.Group != "" && o.FromIsGiven {
		c.reportResume(ctx, logs)
	}
	if o.Group != "" && o.To != nil {
		if err := c.limitGroup(ctx, logs); err != nil {
			return err
		}
	}
	err = c.run(ctx, found)
	c.complete = err == nil && ctx.Err() == nil
	return err
}

// A consumer reads a set of partitions once, with its own client.
type consumer struct {
	*session
	o        ConsumeOptions
	deliver  func([]*kgo.Record) error
	client   *kgo.Client
	next     map[topic.Partition]int64 // the offset after the last record consumed
	ends     map[topic.Partition]int64 // of the unfinished partitions; empty without To
	count    int64                     // records delivered
	data     []*kgo.Record             // reused by accept
	last     []*kgo.Record             // reused by accept
	complete bool                      // it has reached a limit of the options, without an error or an interrupt
	waits
}

// newConsumer connects. The caller must close the consumer.
func newConsumer(ctx context.Context, o ConsumeOptions, deliver func([]*kgo.Record) error) (c *consumer, err error) {
	c = &consumer{session: newSession(ctx, o.Brokers, o.Timeout, o.Notify), o: o, deliver: deliver,
		next: map[topic.Partition]int64{}, ends: map[topic.Partition]int64{}}
	c.o.onLeaders = c.setLeaders
	// CORRUPT_MESSAGE is retriable, so the client would retry a corrupt offset forever unless it returns such errors.
	opts := []kgo.Opt{kgo.KeepControlRecords(), kgo.KeepRetryableFetchErrors(), kgo.FetchMaxWait(fetchWaitMax), kgo.FetchMaxBytes(fetchSizeMax)}
	if o.ReadCommitted {
		opts = append(opts, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	if o.Group != "" {
		// From applies only to partitions without an offset. If a committed offset is deleted, the client resumes at the log start.
		opts = append(opts, kgo.ConsumerGroup(o.Group), kgo.DisableAutoCommit(), kgo.ConsumeStartOffset(o.From.ResetOffset()),
			kgo.MetadataMaxAge(discoveryInterval))
		if o.Pattern != nil {
			opts = append(opts, kgo.ConsumeRegex(), kgo.ConsumeTopics(o.Pattern.String()),
				kgo.ConsumeExcludeTopics("^("+strings.Join(topic.Irregular(), "|")+")$"))
		} else {
			opts = append(opts, kgo.ConsumeTopics(o.Topics...))
		}
	}
	if c.client, err = c.open(ctx, opts...); err != nil {
		c.session.close()
		return nil, err
	}
	return c, nil
}

// leaveMax is how long a consumer that has completed its work waits to leave its group. If it had nothing to read, its
// JoinGroup request must first wait for group.initial.rebalance.delay.ms.
const leaveMax = 15 * time.Second

// close leaves the group, so that the other members need not wait for the session timeout.
func (c *consumer) close() {
	if c.o.Group != "" {
		limit := farewellMax
		if c.complete {
			limit = leaveMax
		}
		leaving, cancel := context.WithTimeout(c.life, limit)
		defer cancel()
		_ = c.client.LeaveGroupContext(leaving)
	}
	c.session.close()
}

// locate returns the offsets of the selected partitions. A group resolves its start itself, so it gets only the partitions,
// unless it has an end or a start that may be implausible.
func (c *consumer) locate(ctx context.Context) (logs, error) {
	if c.o.Group == "" || c.o.To != nil || c.o.From.MayBeOutside(time.Now()) {
		return c.o.locate(ctx, c.client)
	}
	list, err := retry(ctx, func() ([]topic.Partition, error) { return c.o.partitions(ctx, c.admin()) })
	found := logs{}
	for _, p := range list {
		found[p] = logOffsets{}
	}
	return found, err
}

// checkPositions rejects a number that seems to be a time, and tells the user about positions that do not select what they
// seem to.
func (c *consumer) checkPositions(found logs) error {
	var ranges []admin.LogRange
	var late int64
	for p, l := range found {
		ranges = append(ranges, admin.LogRange{Partition: p, Start: l.first, End: l.watermark, At: l.from})
		if c.o.readsPastTo() && l.to >= 0 {
			late += max(l.last-l.to, 0)
		}
	}
	now := time.Now()
	if err := cmp.Or(c.o.From.Check(ranges, now), cmp.Or(c.o.To, new(admin.End())).Check(ranges, now)); err != nil {
		return err
	}
	if warning := c.o.From.StartWarning(ranges, now); warning != "" {
		c.say("warning: %s", warning)
	}
	if c.o.To != nil {
		c.reportHidden(c.o, found)
	}
	if late >= lateOffsetsNotice {
		c.say("also reading %s after the first record at --to, because they may have earlier timestamps; --assume-ordered skips them", human.Count(late, "offset"))
	}
	return nil
}

// reportResume tells the user if committed offsets override From. It leaves errors to the attempt to join the group.
func (c *consumer) reportResume(ctx context.Context, found logs) {
	committed, _ := within(ctx, c.checkLimit(), c.committed)
	for p, offset := range committed {
		if _, ok := found[p]; ok && offset >= 0 {
			c.say(`group %s resumes at its committed offsets, which override the start position; to move them, run "gregor groups reset %[1]s TOPIC --to POSITION"`, c.o.Group)
			return
		}
	}
}

// assign starts to fetch partitions.
func (c *consumer) assign(found spans) {
	starts := map[string]map[int32]kgo.Offset{}
	for p, s := range found {
		if c.o.To != nil {
			if s.start >= s.end {
				continue
			}
			c.ends[p] = s.end
		}
		if starts[p.Topic] == nil {
			starts[p.Topic] = map[int32]kgo.Offset{}
		}
		starts[p.Topic][p.Partition], c.next[p] = kgo.NewOffset().At(s.start), s.start
	}
	c.client.AddConsumePartitions(starts)
}

func (c *consumer) run(ctx context.Context, found spans) error {
	if c.o.Group == "" {
		c.assign(found)
	}
	c.idleSince, c.discovered = time.Now(), time.Now()
	for !c.finished() {
		polling, cancel := context.WithTimeout(ctx, tick)
		fetches := c.client.PollFetches(polling)
		cancel()
		if ctx.Err() != nil {
			return nil
		}
		if !fetches.Empty() {
			if err := c.process(ctx, fetches); err != nil || c.finished() {
				return err
			}
			c.idleSince, c.failingSince = time.Now(), time.Time{} // the time that deliver took is not a wait
		}
		if err := c.handleErrors(ctx, fetches.Errors()); err != nil {
			return err
		}
		if stop, err := c.checkWait(ctx); stop {
			return err
		}
	}
	return nil
}

// process delivers the records and commits their offsets.
func (c *consumer) process(ctx context.Context, fetches kgo.Fetches) error {
	unfiltered := c.accept(fetches)
	defer clear(c.data)
	if len(c.data) > 0 {
		c.told = true
		if !c.o.ReadCommitted {
			MarkUncommitted(c.data, committedFetch(ctx, c.client))
		}
		if ctx.Err() != nil { // the marks may be due to the interrupt
			return nil
		}
		if err := c.deliver(c.data); err != nil {
			return c.commitDelivered(ctx, err)
		}
	}
	if c.o.Group == "" {
		return nil
	}
	return cmp.Or(c.commit(ctx), unfiltered)
}

// commitDelivered commits the records that deliver has confirmed before its failure, and returns that failure.
func (c *consumer) commitDelivered(ctx context.Context, failure error) error {
	partly, ok := errors.AsType[*DeliveryError](failure)
	if !ok || partly.Delivered == 0 || c.o.Group == "" {
		return failure
	}
	c.last = slices.Clone(c.data[:partly.Delivered])
	if err := c.commit(ctx); err != nil {
		c.say("%v", err)
	}
	return failure
}

// commit commits the offsets that accept has passed. After an interrupt it still has farewellMax to do so. If the group
// is rebalancing and there is more to read, the next commit or the new owner of the partition makes up for a failure.
func (c *consumer) commit(ctx context.Context) error {
	committing, cancel := context.WithCancel(c.life)
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = backoff.Sleep(committing, farewellMax); cancel() })()
	last := c.last
	c.last = nil
	_, err := await(committing, c.session, "group "+c.o.Group+" to commit the offsets", func(ctx context.Context) (struct{}, error) {
		return struct{}{}, c.client.CommitRecords(ctx, last...)
	})
	rebalancing := errors.Is(err, kerr.RebalanceInProgress) || errors.Is(err, kerr.IllegalGeneration) || errors.Is(err, kerr.UnknownMemberID)
	switch {
	case err == nil:
		return nil
	case rebalancing && !c.finished():
		c.say("group %s is rebalancing, so the last records may be read again", c.o.Group)
		return nil
	case errors.Is(err, context.Canceled):
		err = errExpired
	}
	return fmt.Errorf("group %s did not commit the offsets of the last records, and will read them again: %w", c.o.Group, err)
}

// handleErrors skips corrupt ranges and backs off after retriable errors. It returns any other error.
func (c *consumer) handleErrors(ctx context.Context, list []kgo.FetchError) error {
	retry := false
	for _, e := range list {
		p, err := topic.Partition{Topic: e.Topic, Partition: e.Partition}, e.Err
		if _, unfinished := c.ends[p]; errors.Is(err, context.DeadlineExceeded) || c.o.To != nil && !unfinished && p.Partition >= 0 {
			continue
		}
		if errors.Is(err, kerr.CorruptMessage) {
			err, c.idleSince = c.skipCorrupt(ctx, p), time.Now()
		}
		session, _ := errors.AsType[*kgo.ErrGroupSession](err)
		switch {
		case err == nil || ctx.Err() != nil:
		case session != nil && !permanent(session.Err): // the client joins again
			c.failing(fmt.Errorf("group %s: %w", c.o.Group, session.Err))
		case session != nil:
			return fmt.Errorf("cannot join group %s: %w", c.o.Group, session.Err)
		case errors.As(err, new(*kgo.ErrDataLoss)):
			c.say("%v", err)
		case !kerr.IsRetriable(err):
			return fmt.Errorf("%s: %w", describe(p), err)
		case c.failing(fmt.Errorf("%s: %w", describe(p), err)) < unknownTopicMax || !unknownTopic(err):
			retry = true
		case c.o.Pattern != nil && c.o.To == nil:
			c.forget(p.Topic)
		default:
			return explained{fmt.Sprintf("topic %s has been deleted", p.Topic), err}
		}
	}
	if retry {
		_ = backoff.Sleep(ctx, tick)
	}
	return nil
}

// permanent reports whether joining a group again would fail in the same way.
func permanent(err error) bool {
	code, ok := errors.AsType[*kerr.Error](err)
	return ok && !code.Retriable && code != kerr.UnknownMemberID && code != kerr.IllegalGeneration && code != kerr.RebalanceInProgress
}

func describe(p topic.Partition) string {
	if p.Partition < 0 {
		return "topic " + p.Topic
	}
	return fmt.Sprintf("topic %s partition %d", p.Topic, p.Partition)
}

func (c *consumer) countReached() bool { return c.o.Count > 0 && c.count >= c.o.Count }

func (c *consumer) finished() bool { return c.countReached() || c.o.To != nil && len(c.ends) == 0 }

// accept advances past the fetched records that are within the limits. It sets c.data to the records to deliver, and
// c.last to the last record that it passed in each partition. It stops before a record for which selects fails.
func (c *consumer) accept(fetches kgo.Fetches) (failure error) {
	c.data, c.last = c.data[:0], c.last[:0]
	fetches.EachPartition(func(fetched kgo.FetchTopicPartition) {
		p := topic.Partition{Topic: fetched.Topic, Partition: fetched.Partition}
		end := c.ends[p] // 0 if the partition is finished
		var last *kgo.Record
		pastEnd := false
		for _, r := range fetched.Records {
			if pastEnd = c.o.To != nil && r.Offset >= end; pastEnd || c.countReached() || failure != nil {
				break
			}
			var selected bool
			if selected, failure = c.selects(r); failure != nil {
				break
			}
			last = r
			if selected {
				c.data = append(c.data, r)
				c.count++
			}
		}
		if last != nil {
			c.last = append(c.last, last)
			c.advance(p, last.Offset+1)
		}
		if pastEnd { // a group must not commit that record
			c.advance(p, max(end, c.next[p]))
		}
	})
	return failure
}

// selects reports whether a record is to be delivered. It fails only for a group, which must not commit a record that may match.
func (c *consumer) selects(r *kgo.Record) (bool, error) {
	switch {
	case r.Attrs.IsControl() || !c.o.times.Contains(r.Timestamp.UnixMilli()):
		return false, nil
	case c.o.Group == "" || c.o.Filter == nil:
		return c.o.matches(r), nil
	}
	matched, err := c.o.Filter(r)
	if err != nil {
		p := topic.Partition{Topic: r.Topic, Partition: r.Partition}
		return false, fmt.Errorf("%s: the filter failed for offset %d: %w\ngroup %s stays before that record; fix the cause, or skip it with: %s",
			describe(p), r.Offset, err, c.o.Group, c.skipCommand(p, r.Offset+1))
	}
	return matched, nil
}

// skipCommand returns the command that moves the group to an offset.
func (c *consumer) skipCommand(p topic.Partition, offset int64) string {
	return fmt.Sprintf("gregor groups reset %s %s:%d --to %d --execute", c.o.Group, p.Topic, p.Partition, offset)
}

// advance records the next offset of a partition, and stops fetching the partition at its end.
func (c *consumer) advance(p topic.Partition, next int64) {
	c.next[p] = next
	if end, ok := c.ends[p]; ok && next >= end {
		delete(c.ends, p)
		c.client.PauseFetchPartitions(map[string][]int32{p.Topic: {p.Partition}})
	}
}
