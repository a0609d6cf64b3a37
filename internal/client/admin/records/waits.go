package records

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const (
	// endCheckInterval is how long a consumer waits for the records before its end offset until it checks that there are any.
	endCheckInterval = time.Second

	// silenceMax is the longest time between two responses of a healthy cluster. A group member without partitions sends
	// only heartbeats, which are 3 seconds apart.
	silenceMax = 5 * time.Second

	// discoveryInterval is the time between searches for new topics and partitions.
	discoveryInterval = 10 * time.Second

	// checkMax limits the requests that a consumer makes while it waits for records.
	checkMax = 5 * time.Second
)

// waits is what a consumer remembers about waiting, to limit each wait and to report it once.
type waits struct {
	idleSince    time.Time // when the last fetched records had been processed
	failingSince time.Time // of the first retriable error since then; zero if there was none
	endChecked   time.Time
	discovered   time.Time
	told         bool // the user has seen records, or has been told that the consumer waits for them
	toldStall    bool // the user has been told about the current silence
	toldFailure  bool
	hiddenAsked  time.Time // when the consumer last looked for an open transaction
	toldHidden   bool
}

func (c *consumer) admin() *kadm.Client { return kadm.NewClient(c.client) }

// checkLimit returns the time limit of a request that is made while the consumer waits.
func (c *consumer) checkLimit() time.Duration {
	if c.timeout > 0 {
		return min(c.timeout, checkMax)
	}
	return checkMax
}

// failing records a retriable error, reports it if errors persist, and returns for how long they have.
func (c *consumer) failing(err error) time.Duration {
	if c.failingSince.IsZero() {
		c.failingSince, c.toldFailure = time.Now(), false
	}
	d := time.Since(c.failingSince)
	if d >= noticeDelay && !c.toldFailure && !unknownTopic(err) {
		c.say("retrying: %v", err)
		c.toldFailure = true
	}
	return d
}

// checkWait runs after each poll. It tells the user what the consumer waits for, and decides whether to stop.
func (c *consumer) checkWait(ctx context.Context) (stop bool, _ error) {
	if c.o.To != nil {
		err := c.checkBounded(ctx)
		return err != nil, err
	}
	idle := time.Since(c.idleSince)
	if c.o.IdleTimeout > 0 && idle >= c.o.IdleTimeout {
		return true, c.idleResult(ctx)
	}
	if c.o.Group == "" && time.Since(c.discovered) >= discoveryInterval && c.silence() < silenceMax {
		c.discover(ctx)
	}
	mayWaitForTransaction := c.o.ReadCommitted && !c.toldHidden
	hiddenCheckDue := min(idle, time.Since(c.hiddenAsked)) >= silenceMax
	if mayWaitForTransaction && hiddenCheckDue && c.silence() < silenceMax {
		c.checkHidden(ctx)
	}
	silent := idle >= silenceMax && c.silence() >= silenceMax && !c.joining()
	noticeDue := idle >= noticeDelay && !c.told
	switch {
	case silent && !c.toldStall:
		c.say("waiting for a response from the brokers of %s", c.o.subject())
	case noticeDue && c.joining():
		c.say("waiting to join group %s", c.o.Group)
		c.told = true
	case noticeDue && c.o.Group == "" && c.o.From == admin.End():
		c.say("waiting for new records in %s; --from-beginning also prints the existing ones", c.o.subject())
		c.told = true
	case noticeDue:
		c.say("waiting for new records in %s", c.o.subject())
		c.told = true
	}
	c.toldStall = silent
	return false, nil
}

// checkHidden tells the user once if the consumer waits for an open transaction. After a failure the next call tries again.
func (c *consumer) checkHidden(ctx context.Context) {
	o := c.o
	o.From, o.To = admin.Position{}, new(admin.End())
	found, _ := within(ctx, c.checkLimit(), func(ctx context.Context) (logs, error) { return o.locate(ctx, c.client) })
	c.hiddenAsked, c.toldHidden = time.Now(), c.reportHidden(o, found)
}

// reportHidden tells the user about the selected offsets that are past a last stable offset, and reports whether there are any.
func (c *consumer) reportHidden(o ConsumeOptions, found logs) bool {
	var hidden int64
	var first topic.Partition
	for _, p := range slices.SortedFunc(maps.Keys(found), topic.Partition.Compare) {
		if hidden == 0 {
			first = p
		}
		hidden += o.hidden(found[p])
	}
	if hidden > 0 {
		c.say(`an open transaction hides %s, from offset %d of %v; see "gregor transactions list", or read them with --read-committed=false`,
			human.Count(hidden, "offset"), found[first].last, first)
	}
	return hidden > 0
}

func (c *consumer) joining() bool {
	_, generation := c.client.GroupMetadata()
	return c.o.Group != "" && generation < 0
}

// idleResult returns the result of a consumer whose IdleTimeout has passed. That is a success only if the records that
// were asked for have arrived, and the leaders still respond.
func (c *consumer) idleResult(ctx context.Context) error {
	what := "a response from the brokers of " + c.o.subject()
	switch _, err := within(ctx, c.checkLimit(), func(ctx context.Context) (logs, error) { return c.o.locate(ctx, c.client) }); {
	case ctx.Err() != nil:
		return nil
	case err != nil:
	case c.joining():
		what = "an assignment from group " + c.o.Group
	case c.o.Count > 0:
		what = fmt.Sprintf("record %d of %d", c.count+1, c.o.Count)
	default:
		c.say("no record has arrived for %v; stopping after %s", c.o.IdleTimeout, human.Count(c.count, "record"))
		return nil
	}
	return c.withUnavailable(timeoutError{c.o.IdleTimeout, what})
}

// checkBounded handles the wait for records that should exist.
func (c *consumer) checkBounded(ctx context.Context) error {
	idle := time.Since(c.idleSince)
	expired := c.timeout > 0 && idle >= c.timeout
	if expired || min(idle, time.Since(c.endChecked)) >= endCheckInterval {
		if c.o.Group != "" {
			c.followGroup(ctx)
		}
		c.skipEmptyEnds(ctx)
		c.endChecked, idle = time.Now(), time.Since(c.idleSince)
	}
	stalled := idle >= noticeDelay
	switch {
	case len(c.ends) == 0:
	case c.timeout > 0 && idle >= c.timeout:
		return timeoutError{c.timeout, c.remaining()}
	case stalled && !c.toldStall:
		c.say("waiting for %s", c.remaining())
	}
	c.toldStall = stalled
	return nil
}

// remaining names the unfinished partitions.
func (c *consumer) remaining() string {
	const namesMax = 3
	if c.joining() {
		return "an assignment from group " + c.o.Group
	}
	var names []string
	for _, p := range slices.SortedFunc(maps.Keys(c.ends), topic.Partition.Compare)[:min(len(c.ends), namesMax)] {
		names = append(names, fmt.Sprintf("%v from offset %d", p, c.next[p]))
	}
	if more := len(c.ends) - namesMax; more > 0 {
		names = append(names, "and "+human.Count(more, "more partition"))
	}
	if c.o.Group != "" {
		return "group " + c.o.Group + " to read " + strings.Join(names, ", ")
	}
	return "the records of " + strings.Join(names, ", ")
}

// skipEmptyEnds finishes the partitions whose remaining offsets hold no record, as after compaction. The client library
// returns nothing for such offsets, so only a separate fetch tells them from a broker that does not respond.
func (c *consumer) skipEmptyEnds(ctx context.Context) {
	remaining := spans{}
	for p, end := range c.ends {
		remaining[p] = span{c.next[p], end}
	}
	empty := make(chan topic.Partition, len(remaining))
	_, _ = within(ctx, c.checkLimit(), func(ctx context.Context) (struct{}, error) { // a partition that fails stays unfinished
		for p, s := range remaining {
			if prober, err := newProber(ctx, c.client, p, c.o.ReadCommitted); err == nil && prober.isEmpty(s) {
				empty <- p
			}
		}
		return struct{}{}, nil
	})
	for len(empty) > 0 {
		p := <-empty
		c.advance(p, remaining[p].end)
		c.idleSince = time.Now()
	}
}

// discover starts to read the partitions that were created since the last search, from their beginning. After a failure
// the next search tries again.
func (c *consumer) discover(ctx context.Context) {
	o, known := c.o, maps.Clone(c.next)
	o.From = admin.Position{}
	found, err := within(ctx, c.checkLimit(), func(ctx context.Context) (logs, error) {
		list, err := o.partitions(ctx, c.admin())
		if err != nil {
			return nil, err
		}
		return o.offsets(ctx, c.admin(), slices.DeleteFunc(list, func(p topic.Partition) bool { _, ok := known[p]; return ok }))
	})
	c.discovered = time.Now()
	if err == nil && len(found) > 0 {
		c.assign(o.spans(found))
	}
}

// forget stops reading a topic that has been deleted. discover finds it again if it is recreated.
func (c *consumer) forget(name string) {
	before := len(c.next)
	maps.DeleteFunc(c.next, func(p topic.Partition, _ int64) bool { return p.Topic == name })
	c.client.PurgeTopicsFromConsuming(name)
	if len(c.next) < before {
		c.say("topic %s has been deleted", name)
	}
	c.failingSince = time.Time{}
}
