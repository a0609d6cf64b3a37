package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A remote is what this broker has last read about the source. It is immutable.
//
// Invariant: a failed poll keeps md, and contact advances only for a response of the expected cluster. So an outage looks
// neither like a deletion nor like a recent contact.
type remote struct {
	md      *source.Metadata // nil before the first success
	contact int64            // of md
	err     error            // of the latest attempt

	// ends has the high watermarks of the partitions that are not being fetched.
	ends map[topic.Partition]sourceEnd
	// confirmedSince is set only for one status. An earlier end does not show that a copy has all records.
	confirmedSince int64
}

// A sourceEnd is the high watermark of a partition of the source at some time.
type sourceEnd struct {
	offset, at int64
	epoch      int32 // of the leader that has reported it
}

var errNotPolled = errors.New("the source has not responded yet")

// A replacedError says that the source no longer has what was copied. It ends if the original returns.
type replacedError struct{ error }

func replaced(format string, args ...any) error { return replacedError{fmt.Errorf(format, args...)} }

var (
	errDeleted   = replaced("the source has deleted the topic")
	errRecreated = replaced("the source has deleted the topic and created it again")
)

func isDeletion(err error) bool { return err == errDeleted || err == errRecreated }

// checkCluster returns an error if md is of another cluster than the mirror's source.
func (v *mirrorView) checkCluster(md *source.Metadata) error {
	if md.ClusterID != v.SourceClusterID {
		return replaced("the source's address leads to cluster %.100q instead of %.100q", md.ClusterID, v.SourceClusterID)
	}
	return nil
}

// locate returns the leader of a partition at the source, or why it cannot be copied.
func (r *remote) locate(v *mirrorView, p partitionView) (at source.Partition, _ error) {
	if r.md == nil || r.md.Topics[p.Name] == nil {
		return at, errNotPolled
	}
	switch t, err := r.md.Topics[p.Name], v.checkCluster(r.md); {
	case err != nil:
		return at, err
	case errors.Is(t.Err, source.ErrUnknownTopic):
		return at, errDeleted
	case t.Err != nil:
		return at, t.Err
	case p.isDeletedAt(t):
		return at, errRecreated
	case int(p.index) >= len(t.Partitions):
		return at, errNoPartition
	case t.Partitions[p.index].Leader < 0:
		return at, errors.New("the partition has no leader at the source")
	default:
		return t.Partitions[p.index], nil
	}
}

// isReplaced reports whether the source no longer has the topic that a partition was copied from.
func (r *remote) isReplaced(v *mirrorView, p partitionView) bool {
	_, err := r.locate(v, p)
	_, is := errors.AsType[replacedError](err)
	return is
}

var errNoPartition = errors.New("the source does not list the partition")

// watches reports whether the source's side of a partition is of interest. After a planned promotion, it must not grow.
func watches(p partitionView) bool { return p.state.State == mirroring.Mirroring || p.state.Planned }

// The least time between two polls. It grows while errors keep asking for new ones.
const (
	pollSpacingMin = 20 * time.Millisecond
	pollSpacingMax = time.Second
)

func (l *link) pollLoop() {
	spacing := backoff.Exponential(pollSpacingMin, pollSpacingMax)
	for {
		complete := l.poll()
		if spacing.Wait(l.ctx) != nil {
			return
		}
		if !complete {
			continue
		}
		idleSince := time.Now()
		select {
		case <-l.polls:
		case <-time.After(pollInterval):
		case <-l.ctx.Done():
			return
		}
		if time.Since(idleSince) > 2*pollSpacingMax {
			spacing.Reset()
		}
	}
}

// poll reads the source's metadata, and reports whether it has located all partitions that are to be copied.
func (l *link) poll() (complete bool) {
	v, next := l.view.Load(), *l.remote.Load()
	var names []string
	for _, p := range v.led {
		if watches(p) {
			names = append(names, p.Name)
		}
	}
	if len(names) == 0 {
		return true
	}
	began := time.Now()
	md, err := l.cluster.Metadata(l.ctx, slices.Compact(names))
	if err == nil && l.isStale(v, md) {
		md, err = l.confirm(v, md)
	}
	next.err = err
	if err == nil {
		next.md = md
		l.brokers.Store(int32(len(md.Brokers)))
	}
	if err == nil && v.checkCluster(md) == nil {
		next.contact = began.UnixMilli()
	}
	l.publish(next)
	if err != nil {
		return !slices.ContainsFunc(v.led, func(p partitionView) bool { return p.state.State == mirroring.Mirroring })
	}
	complete, idle := l.review(v, &next)
	next.ends = l.readEnds(l.ctx, &next, idle)
	l.remote.Store(&next) // the ends change no order
	return complete
}

func (l *link) publish(r remote) {
	l.remote.Store(&r)
	l.stale.Store(true)
	l.m.wake.notify()
}

// review returns whether all partitions are located, and those that are located but not being fetched.
func (l *link) review(v *mirrorView, r *remote) (complete bool, idle []topic.Partition) {
	complete = true
	now := time.Now().UnixMilli()
	for _, p := range v.led {
		hosted := l.hosted(p)
		_, err := r.locate(v, p)
		switch {
		case !watches(p) || hosted == nil:
		case err != nil:
			_, lasts := errors.AsType[replacedError](err)
			complete = complete && (lasts || p.state.State != mirroring.Mirroring || errors.Is(err, source.ErrDenied))
		case !knowsEnd(hosted.MirrorStatus(), now) && now-r.ends[p.id()].at >= pollInterval.Milliseconds()/2:
			idle = append(idle, p.id())
		}
	}
	return complete, idle
}

// deposedMax is how long the mirror can take a deposed leader of the source for the current one.
const deposedMax = source.PreferenceMax + 2*pollInterval

// contactMax is the age up to which an offset of the source counts as known.
const contactMax = 3 * pollInterval

func isRecent(at, now int64) bool { return now-at <= contactMax.Milliseconds() }

// isFetched reports whether a partition's fetcher keeps its status up to date.
func isFetched(s replica.MirrorStatus, now int64) bool {
	return s.Verified && now-s.Fetched <= pollInterval.Milliseconds()
}

// knowsEnd is like isFetched, but false while a quota at the source empties the responses.
func knowsEnd(s replica.MirrorStatus, now int64) bool {
	return isFetched(s, now) && now-s.Contact <= pollInterval.Milliseconds()
}

// endsTimeout keeps a broker of the source that hangs from delaying the next poll.
const endsTimeout = 2 * time.Second

// readEnds returns r.ends with new values for some partitions.
func (l *link) readEnds(ctx context.Context, r *remote, partitions []topic.Partition) map[topic.Partition]sourceEnd {
	if len(partitions) == 0 {
		return r.ends
	}
	ctx, cancel := context.WithTimeout(ctx, endsTimeout)
	defer cancel()
	ends, began := map[topic.Partition]sourceEnd{}, time.Now().UnixMilli()
	maps.Copy(ends, r.ends)
	for id, o := range l.cluster.Offsets(ctx, r.md, partitions, source.HighWatermark) {
		if o.Err == nil {
			ends[id] = sourceEnd{o.Offset, began, r.md.Topics[id.Topic].Partitions[id.Partition].Epoch}
		}
	}
	return ends
}

// locateNow is remote.locate with new metadata.
func (l *link) locateNow(ctx context.Context, v *mirrorView, p partitionView) (source.Partition, error) {
	md, err := l.cluster.Metadata(ctx, []string{p.Name})
	if err != nil {
		return source.Partition{}, err
	}
	return (&remote{md: md}).locate(v, p)
}

// skip implements replica.Source.Skip.
func (l *link) skip(hosted *replica.Partition, first, end int64) error {
	v := l.view.Load()
	p, ok := v.find(hosted.ID())
	switch {
	case !ok:
		return errNoPartition
	case l.remote.Load().md.IsRescue() && offsetsOf(hosted).LogStart < offsetsOf(hosted).End:
		return &replica.MirrorFailure{CopyAgain: true, Reason: fmt.Sprintf("the source is a read-only broker that starts at offset %d, after this "+
			"copy's end at %d; it may lack its tier", end, first)}
	case p.state.OwnID && !p.policy.FollowsStart: // otherwise the earlier records go in any case
		return &replica.MirrorFailure{CopyAgain: true, Reason: fmt.Sprintf("the source starts at offset %d, after this copy's end at %d; "+
			"it has no topic IDs, so it may have created the topic again", end, first)}
	}
	if _, err := l.locateNow(l.ctx, v, p); err != nil {
		return err
	}
	change := p.change()
	change.Missed = &mirroring.Missed{First: first, End: end, Time: time.Now().UnixMilli(), Purged: !mayHaveExpired(p, hosted)}
	stored, err := l.commitPartitions(l.ctx, []mirrorstate.PartitionChange{change})
	if !stored {
		return errors.Join(errors.New("cannot record the offsets that the source has deleted"), err)
	}
	l.logger.Info("the source has deleted records before they were copied", "partition", p.id(), "first", first, "end", end)
	return nil
}
