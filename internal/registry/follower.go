package registry

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/gregor-kafka/gregor/internal/registry/host"
	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const (
	pollTime = 2 * time.Second // the longest wait of a fetch
	retryMin = 5 * time.Millisecond
	retryMax = 250 * time.Millisecond

	lossDeleted = "it was deleted"
)

var (
	errCreating  = fmt.Errorf("the topic %s is being created", topic.Schemas)
	errNoLeader  = fmt.Errorf("the topic %s has no leader", topic.Schemas)
	errTruncated = fmt.Errorf("the topic %s is being loaded again, because it was truncated", topic.Schemas)
	errStale     = errors.New("this broker has lost contact with the active controller")
)

// A follower replays the topic, and publishes its progress.
type follower struct {
	*Service
	view          // the next one to publish
	corrupt int64 // the first offset that was skipped because it is corrupt, or -1
	start   int64 // the highest log start offset since the state was loaded
}

func (s *Service) follow() {
	f := &follower{Service: s, view: *s.view.Load(), corrupt: -1}
	delay := backoff.Exponential(retryMin, retryMax)
	for s.ctx.Err() == nil {
		t, changed := s.node.Topic()
		err := f.round(t, changed)
		f.failure = f.failure.followedBy(err)
		if err == nil {
			delay.Reset()
			continue
		}
		f.publish()
		pause(s.ctx, changed, delay.Next())
	}
}

// pause waits for a time or for an event.
func pause(ctx context.Context, event <-chan struct{}, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-event:
	case <-timer.C:
	}
}

func (f *follower) publish() {
	next := f.view
	next.next = make(chan struct{})
	close(f.Service.view.Swap(&next).next)
}

// reload begins with an empty state. Reads continue on the old one meanwhile.
func (f *follower) reload(t host.Topic) {
	f.topicID, f.state, f.loaded, f.corrupt, f.start = t.ID, store.NewWithLevel(f.node.Level), false, -1, 0
	f.replaced = t.Replaced
	f.publish()
}

// round catches up with the leader, checks for a loss, and waits for further records.
func (f *follower) round(t host.Topic, changed <-chan struct{}) error {
	if !f.isOf(t) {
		f.reload(t)
	}
	switch {
	case t.ID.IsZero():
		return f.withoutTopic(t, changed)
	case t.Unsuitable != nil && !t.Owned:
		return t.Unsuitable.Err()
	case t.Leader < 0:
		return errNoLeader
	}
	ctx, cancel := f.whileLeads(f.ctx, t)
	defer cancel()
	start, err := f.node.Start(ctx, t)
	if err != nil {
		return err
	}
	end, err := f.node.End(ctx, t)
	if err != nil {
		return err
	}
	deletedSince := start > f.start && f.state.Next() > 0 // this broker would hide the loss until it restarts
	if end < f.state.Next() || deletedSince || f.isRepaired(ctx, t) {
		f.reload(t)
	}
	f.start = max(f.start, start)
	if f.state.Next() < start {
		f.state.SkipTo(start, "were deleted")
	}
	for f.state.Next() < end {
		if err := f.fetch(ctx, t, end); err != nil {
			return err
		}
	}
	f.settle(f.lossAt(t))
	return f.fetch(ctx, t, end)
}

func (f *follower) withoutTopic(t host.Topic, changed <-chan struct{}) error {
	switch {
	case t.Owned:
		f.settle(lossDeleted)
	case t.Enabled:
		if !f.node.Current() { // in a new cluster, all brokers may still be fenced, so that none could lead the topic
			return errCreating
		}
		if err := f.node.CreateTopic(f.ctx); err != nil {
			return fmt.Errorf("cannot create the topic: %w", err)
		}
		return errCreating
	default: // only topics with validation use the registry
		f.settle("")
	}
	pause(f.ctx, changed, time.Hour)
	return nil
}

// settle publishes that the state has reached the end of the topic.
func (f *follower) settle(loss string) {
	if loss != f.loss && loss != "" {
		f.node.Logger.Error("the schema registry accepts no changes, because its topic may have lost schemas", "topic", topic.Schemas, "reason", loss, "remedy", lossRemedy)
	}
	if !f.loaded && loss == "" {
		subjects, versions := f.state.Counts()
		f.node.Logger.Info("loaded the schema registry", "subjects", subjects, "versions", versions)
		if f.state.IsLevelAssumed() {
			p := assumedLevelProblem(f.state)
			f.node.Logger.Warn(p.Cause, "remedy", p.Remedy)
		}
	}
	if f.served == nil || loss == "" {
		f.served = f.state
	}
	f.loaded, f.loss, f.failure = true, loss, nil
	f.publish()
}

// whileLeads returns a context that ends when the topic gets another leader or leader epoch.
func (s *Service) whileLeads(ctx context.Context, t host.Topic) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer cancel()
		for ctx.Err() == nil {
			now, changed := s.node.Topic()
			if now.ID != t.ID || now.Leader != t.Leader || now.Epoch != t.Epoch {
				return
			}
			select {
			case <-changed:
			case <-ctx.Done():
			}
		}
	}()
	return ctx, func() {
		cancel()
		<-done
	}
}

// isRepaired reports whether the offsets that were skipped can be read now, as after a repair from another replica.
func (f *follower) isRepaired(ctx context.Context, t host.Topic) bool {
	if f.corrupt < 0 || f.loss == "" {
		return false
	}
	data, err := f.node.Fetch(ctx, t, f.corrupt, 0)
	if err != nil {
		return false
	}
	b, err := record.First(data)
	return err == nil && b.BaseOffset() <= f.corrupt && b.Verify() == nil
}

// fetch applies the next batches. end is a high watermark that the log has reached.
func (f *follower) fetch(ctx context.Context, t host.Topic, end int64) error {
	data, err := f.node.Fetch(ctx, t, f.state.Next(), pollTime)
	switch {
	case errors.Is(err, host.ErrCorrupt) && f.state.Next() < end:
		return f.skipCorrupt(ctx, t, end)
	case errors.Is(err, host.ErrOutOfRange):
		f.reload(t)
		return err
	case err != nil:
		return err
	}
	defer f.publish()
	before, _ := f.state.Checkpoint()
	var records []store.Record
	for b, err := range record.Batches(data) {
		if errors.Is(err, record.ErrShort) {
			break
		}
		if err == nil {
			err = b.Verify()
		}
		if err != nil {
			return fmt.Errorf("offset %d: %w", f.state.Next(), err)
		}
		if records, err = appendRecords(records[:0], b); err != nil {
			f.state.SkipTo(b.NextOffset(), "cannot be decoded: "+err.Error())
		} else {
			f.state.Apply(records, b.NextOffset())
		}
	}
	// This broker may still know records that the log has lost. It must forget them now that their loss is accepted.
	if after, _ := f.state.Checkpoint(); f.loaded && after.AcceptedIn != before.AcceptedIn {
		f.reload(t)
	}
	return nil
}

func appendRecords(records []store.Record, b record.Batch) ([]store.Record, error) {
	if b.Magic() >= 2 && b.IsControl() {
		return records, nil
	}
	for r, err := range b.Records() {
		if err != nil {
			return nil, err
		}
		if b.Codec() != record.None {
			r = r.Clone()
		}
		records = append(records, store.Record{Offset: r.Offset, Timestamp: r.Timestamp, Key: r.Key, Value: r.Value})
	}
	return records, nil
}

// skipCorrupt continues after the corrupt offsets at the position of the state.
func (f *follower) skipCorrupt(ctx context.Context, t host.Topic, end int64) error {
	from := f.state.Next()
	next := from + 1
	for ; next < end; next++ {
		_, err := f.node.Fetch(ctx, t, next, 0)
		if err == nil {
			break
		}
		if !errors.Is(err, host.ErrCorrupt) {
			return err
		}
	}
	if f.corrupt < 0 {
		f.corrupt = from
	}
	f.state.SkipTo(next, "are corrupt or lost")
	return nil
}

// catchUp waits until this broker has applied all that was committed before the call. The Topic was read before that too.
func (s *Service) catchUp(ctx context.Context) (*view, host.Topic, error) {
	delay := backoff.Exponential(retryMin, retryMax)
	var last error
	for {
		t, changed := s.node.Topic()
		v, err := s.catchUpOnce(ctx, t)
		if err == nil {
			return v, t, nil
		}
		if last == nil || ctx.Err() == nil {
			last = err
		}
		pause(ctx, changed, delay.Next())
		if ctx.Err() != nil || t.Unsuitable != nil && !t.Owned {
			return nil, t, last
		}
	}
}

func (s *Service) catchUpOnce(ctx context.Context, t host.Topic) (v *view, err error) {
	ctx, cancel := s.whileLeads(ctx, t)
	defer cancel()
	v = s.view.Load()
	reached, end := v.state.Next(), int64(0)
	switch {
	case t.Unsuitable != nil && !t.Owned:
		return nil, t.Unsuitable.Err()
	case !s.node.Current():
		return nil, errStale
	case t.ID.IsZero() && t.Enabled && !t.Owned:
		return nil, v.failure.or(errCreating)
	case t.ID.IsZero():
	case t.Leader < 0:
		return nil, errNoLeader
	default:
		if end, err = s.node.End(ctx, t); err != nil {
			return nil, err
		}
	}
	if v.isOf(t) && reached > end {
		return nil, errTruncated
	}
	for !v.isOf(t) || !v.loaded || v.state.Next() < end {
		select {
		case <-v.next:
			v = s.view.Load()
		case <-ctx.Done():
			return nil, v.failure.or(fmt.Errorf("this broker has read %s only up to offset %d of %d", topic.Schemas, v.state.Next(), end))
		}
	}
	return v, nil
}

// isOf reports whether the state was read from the records that a topic has now.
func (v *view) isOf(t host.Topic) bool {
	return v.topicID == t.ID && (t.Replaced == 0 || v.replaced == t.Replaced)
}

func (f *failure) or(other error) error {
	if f == nil {
		return other
	}
	return f.err
}

// lossAt returns why the topic may lack schemas, for the results of catchUp.
func (v *view) lossAt(t host.Topic) string {
	if t.ID.IsZero() && t.Owned {
		return lossDeleted
	}
	loss := v.state.Loss(t.Progress)
	if loss == "" && isRecoveredSince(v.state, t) {
		return "the cluster's metadata was recovered, and cannot show whether the topic has the last schemas"
	}
	return loss
}

// isRecoveredSince reports whether the metadata was recovered after gregor's last write. The topic and the progress may then have gone
// back together.
func isRecoveredSince(state *store.State, t host.Topic) bool {
	c, _ := state.Checkpoint()
	return c.Sequence > 0 && c.Recoveries < t.Recoveries
}
