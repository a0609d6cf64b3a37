package telemetry

import (
	"errors"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// The reasons for which data is dropped, in the order of Reasons. droppedClients counts pushes, and the others data points.
const (
	droppedClients = iota
	droppedNames
	droppedSeries
	droppedClientSeries
	droppedLabels
	droppedDuplicate
	droppedInvalid
	droppedUnsubscribed
	reasonCount
)

// Reasons returns the names of the elements of Snapshot.Dropped.
func Reasons() [reasonCount]string {
	return [...]string{"clients", "names", "series", "series_per_client", "labels", "duplicate", "invalid", "not_subscribed"}
}

const resultCount = 7

// Results returns the names of the elements of Snapshot.Pushes.
func Results() [resultCount]string {
	return [...]string{"accepted", "invalid_instance", "too_early", "unknown_subscription", "unsupported_compression", "too_large", "malformed"}
}

const (
	// idleInstancesMax limits the instances that are remembered in addition to Limits.Clients. It is the size of Kafka's cache.
	idleInstancesMax = 16384

	missedPushesMax = 3 // after that many push intervals without a request, an instance expires
	sweepInterval   = time.Second
)

// An instance is a client that has been asked for metrics.
type instance struct {
	principal      string
	subscriptionID int32
	interval       time.Duration

	lastRequest, lastPush time.Time // of the requests that were not too early
	expires               time.Time
	mustSubscribe         bool // the last push got an error that tells the client to get its subscription
	terminated            bool

	// A push replaces these, and never modifies them, so a Snapshot can share them.
	client *Client // with limited texts; nil exactly if there are no series
	series []series
}

// tooEarly reports whether less than the push interval has passed. It allows a tenth less, because requests are delayed
// by different amounts, and the deltas in a rejected push are lost.
func (in *instance) tooEarly(last, now time.Time) bool {
	passed := now.Sub(last)
	return passed >= 0 && passed < in.interval-in.interval/10
}

// A store holds the instances and their series. It is not safe for concurrent use.
type store struct {
	limits    *Limits
	instances map[uuid.UUID]*instance
	names     map[string]int // the number of series with each name
	clients   int            // the instances that have series
	size      int            // in Prometheus series
	swept     time.Time

	pushes  [resultCount]int64
	dropped [reasonCount]int64
}

func (st *store) countPush(err error) {
	for i, result := range [resultCount]error{nil, ErrInstance, ErrTooEarly, ErrSubscription, ErrCompression, ErrTooLarge, ErrPayload} {
		if errors.Is(err, result) {
			st.pushes[i]++
			return
		}
	}
}

// instanceOf returns the instance of a client, and renews or creates it. It returns nil if s asks for no metrics.
func (st *store) instanceOf(c *Client, s *Subscription, now time.Time) (*instance, error) {
	if now.Sub(st.swept).Abs() >= sweepInterval {
		st.sweep(now)
	}
	in := st.instances[c.Instance]
	switch {
	case in != nil && in.principal != c.Principal:
		return nil, ErrInstance
	case len(s.Metrics) == 0:
		st.remove(c.Instance)
		return nil, nil
	case in == nil:
		st.makeRoom()
		in = &instance{principal: c.Principal}
		st.instances[c.Instance] = in
	}
	if in.subscriptionID != s.ID || in.interval == 0 {
		st.clear(in) // the sums of deltas may belong to metrics that are no longer wanted
		in.subscriptionID, in.interval, in.lastRequest, in.lastPush = s.ID, s.Interval, time.Time{}, time.Time{}
	}
	if !in.terminated {
		in.expires = now.Add(max(st.limits.Retention, missedPushesMax*in.interval))
	}
	return in, nil
}

// makeRoom forgets an instance without series if there are too many. That only resets its push interval.
func (st *store) makeRoom() {
	if len(st.instances)-st.clients < idleInstancesMax {
		return
	}
	for id, in := range st.instances {
		if in.client == nil {
			delete(st.instances, id)
			return
		}
	}
}

func (st *store) sweep(now time.Time) {
	st.swept = now
	for id, in := range st.instances {
		if !now.Before(in.expires) {
			st.remove(id)
		}
	}
}

func (st *store) remove(id uuid.UUID) {
	if in := st.instances[id]; in != nil {
		st.clear(in)
		delete(st.instances, id)
	}
}

// clear removes the series of an instance.
func (st *store) clear(in *instance) {
	for i := range in.series {
		s := &in.series[i]
		st.size -= s.size()
		st.names[s.name]--
		if st.names[s.name] == 0 {
			delete(st.names, s.name)
		}
	}
	if in.client != nil {
		st.clients--
	}
	in.client, in.series = nil, nil
}

// hasRoomFor reports whether an instance may have series. If not, it counts a dropped push.
func (st *store) hasRoomFor(in *instance) bool {
	if in.client == nil && st.clients >= st.limits.Clients {
		st.dropped[droppedClients]++
		return false
	}
	return true
}

// update replaces the series of an instance with those of a push. Sums of deltas are added up, and stay if the push
// leaves them out. Series that the instance already has come first, so that a limit never makes them alternate with new
// ones.
func (st *store) update(in *instance, c *Client, pushed []series) {
	if !st.hasRoomFor(in) {
		return
	}
	fresh := make(map[seriesKey]*series, len(pushed))
	for i := range pushed {
		fresh[pushed[i].seriesKey] = &pushed[i]
	}
	list := make([]series, 0, len(in.series)+len(pushed))
	for _, old := range in.series {
		if s := fresh[old.seriesKey]; s != nil {
			list = append(list, s.after(&old))
			delete(fresh, old.seriesKey)
		} else if old.deltas {
			list = append(list, old)
		}
	}
	for _, s := range pushed {
		if fresh[s.seriesKey] != nil {
			list = append(list, s)
		}
	}
	st.clear(in)
	own := 0
	list = slices.DeleteFunc(list, func(s series) bool {
		switch {
		case own+s.size() > st.limits.ClientSeries:
			st.dropped[droppedClientSeries]++
		case st.size+s.size() > st.limits.Series:
			st.dropped[droppedSeries]++
		case st.names[s.name] == 0 && len(st.names) >= st.limits.Names:
			st.dropped[droppedNames]++
		default:
			own, st.size = own+s.size(), st.size+s.size()
			st.names[s.name]++
			return false
		}
		return true
	})
	if len(list) > 0 {
		limited := *c
		for _, text := range []*string{&limited.ID, &limited.Software, &limited.SoftwareVersion, &limited.Principal} {
			*text = labelValue(*text, st.limits.LabelBytes)
		}
		in.client, in.series = &limited, slices.Clone(list) // without the capacity of the dropped series
		st.clients++
	}
}

// after returns the state of a series that was old and then received s. A histogram whose buckets have changed starts
// again.
func (s series) after(old *series) series {
	if !s.deltas || !slices.Equal(s.bounds, old.bounds) {
		return s
	}
	s.number += old.number
	if s.kind == metrics.KindHistogram {
		s.counts = slices.Clone(s.counts)
		for i := range s.counts {
			s.counts[i] += old.counts[i]
		}
	}
	return s
}
