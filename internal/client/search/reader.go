package search

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

const (
	// requestTimeout limits each request. The partitions of a leader that exceeds it are unavailable.
	requestTimeout = 10 * time.Second

	// A partition is unavailable after attemptsMax consecutive failures. The backoff starts at firstBackoff and doubles,
	// so that takes about 3 seconds.
	attemptsMax  = 7
	firstBackoff = 50 * time.Millisecond

	// endless is the end offset of a tail's partitions.
	endless = math.MaxInt64
)

var (
	errNoLeader   = errors.New("the partition has no leader")
	errSlow       = errors.New("did not respond")
	errNoResponse = errors.New("the broker left the partition out of its response, for example because of a quota")
)

// A reader holds the connections and the partitions of one search or tail. Its methods record the failures of single
// partitions in those partitions, and return only the errors that end the search.
type reader struct {
	q       Query
	follow  bool             // whether this is a tail
	times   *admin.TimeRange // from the first call of a search, because an age stands for a later time in each call
	client  *kgo.Client
	topicID [16]byte
	count   int32            // of the topic's partitions
	parts   []*partition     // in ascending order
	logs    []admin.LogRange // of the partitions whose range this call has fixed
	pings   leaderPings
	stale   bool       // whether a leader may have changed
	total   int64      // see Progress.OffsetsTotal
	skipped int64      // by earlier calls
	bytes   int64      // see Progress.Bytes
	scratch kgo.Record // the record that the filter sees
}

// open connects and selects the partitions. The caller must close the reader.
func open(ctx context.Context, brokers admin.Brokers, q Query, follow bool) (_ *reader, err error) {
	if err := q.prepare(); err != nil {
		return nil, err
	}
	r := &reader{q: q, follow: follow}
	if !follow {
		r.times = admin.TimeRangeOf(*q.From, *q.To)
	}
	var resumed *cursor
	if q.Cursor != "" {
		if resumed, err = parseCursor(q.Cursor, r.identity()); err != nil {
			return nil, err
		}
		r.topicID, r.total, r.skipped, r.times = resumed.topicID, resumed.total, resumed.skipped, resumed.times
	}
	began := time.Now()
	if r.client, err = brokers.Open(ctx); err != nil {
		return nil, err
	}
	r.pings = leaderPings{client: admin.NewClient(r.client), limit: pingTimeout + time.Since(began), last: map[int32]leaderPing{}}
	t, err := r.metadata(ctx)
	if err == nil {
		err = r.selectPartitions(resumed)
	}
	if err != nil {
		r.close()
		return nil, err
	}
	r.setLeaders(t)
	return r, nil
}

func (r *reader) close() { r.client.Close() }

// identity returns the parts of the query that a cursor depends on.
func (r *reader) identity() string {
	return fmt.Sprintf("%s %t %t %t %s", r.q.Topic, r.follow, r.q.Oldest, r.q.ReadCommitted, r.q.Filter)
}

func (r *reader) selectPartitions(resumed *cursor) error {
	var positions []position
	switch {
	case resumed != nil:
		positions = resumed.positions
	case r.q.Ranges != nil:
		positions = r.q.Ranges.positions()
		for _, p := range positions {
			r.total += p.unread.length()
		}
	case len(r.q.Partitions) > 0:
		for _, id := range slices.Compact(slices.Sorted(slices.Values(r.q.Partitions))) {
			positions = append(positions, position{id: id, rank: firstRank})
		}
	default:
		for id := range r.count {
			positions = append(positions, position{id: id, rank: firstRank})
		}
	}
	for _, p := range positions {
		if p.id < 0 || p.id >= r.count {
			return noPartitionError{r.q.Topic, p.id, r.count}
		}
		r.add(p)
	}
	return nil
}

func (r *reader) add(p position) {
	r.parts = append(r.parts, &partition{position: p, leader: -1, size: fetchSizeMin, width: int64(r.q.Limit)})
}

// A noPartitionError matches both ErrInvalidQuery and admin.NotFound.
type noPartitionError struct {
	topic     string
	id, count int32
}

func (e noPartitionError) Error() string {
	return fmt.Sprintf("topic %s has no partition %d: want 0 to %d", e.topic, e.id, e.count-1)
}

func (e noPartitionError) Unwrap() []error {
	return []error{ErrInvalidQuery, kerr.UnknownTopicOrPartition}
}

// cursor returns the text that continues at the current positions, or "" if all partitions are finished.
func (r *reader) cursor(skipped int64) string {
	c := cursor{topicID: r.topicID, total: r.total, skipped: skipped, times: r.times}
	for _, p := range r.parts {
		if !p.finished() || p.late.length() > 0 {
			c.positions = append(c.positions, p.position)
		}
	}
	if len(c.positions) == 0 {
		return ""
	}
	return c.encode(r.identity())
}

// metadata describes the topic, and checks that it is still the same one. It never creates the topic.
func (r *reader) metadata(ctx context.Context) (*kmsg.MetadataResponseTopic, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	request := kmsg.NewPtrMetadataRequest()
	request.Topics, request.AllowAutoTopicCreation = []kmsg.MetadataRequestTopic{{Topic: &r.q.Topic}}, false
	broker, err := r.pings.client.AnyBroker(ctx) // franz-go might choose a broker that hangs
	if err != nil {
		return nil, r.topicError(err)
	}
	response, err := request.RequestWith(ctx, broker)
	if err == nil && len(response.Topics) != 1 {
		err = errors.New("the metadata response does not match the request")
	}
	if err == nil {
		err = kerr.ErrorForCode(response.Topics[0].ErrorCode)
	}
	if err != nil {
		return nil, r.topicError(err)
	}
	t := &response.Topics[0]
	if none := [16]byte{}; r.topicID != none && t.TopicID != none && r.topicID != t.TopicID {
		return nil, ErrRecreated
	}
	r.topicID, r.count = t.TopicID, max(r.count, int32(len(t.Partitions)))
	return t, nil
}

func (r *reader) topicError(err error) error {
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		err = &admin.BrokerError{Code: kerr.UnknownTopicOrPartition, Message: "the topic does not exist"}
	}
	return fmt.Errorf("topic %s: %w", r.q.Topic, err)
}

func (r *reader) setLeaders(t *kmsg.MetadataResponseTopic) {
	for _, described := range t.Partitions {
		if p := r.partition(described.Partition); p != nil {
			p.leader = described.Leader
			r.pings.start(p.leader)
		}
	}
}

// partition returns a selected partition, or nil.
func (r *reader) partition(id int32) *partition {
	if i, ok := slices.BinarySearchFunc(r.parts, id, func(p *partition, id int32) int { return int(p.id) - int(id) }); ok {
		return r.parts[i]
	}
	return nil
}

// refresh looks up the leaders if they may have changed. If no broker responds, the old leaders remain.
func (r *reader) refresh(ctx context.Context) error {
	if !r.stale {
		return nil
	}
	r.stale = false
	t, err := r.metadata(ctx)
	if err == nil {
		r.setLeaders(t)
	} else if admin.Denied(err) || admin.NotFound(err) || errors.Is(err, ErrRecreated) {
		return err
	}
	return nil
}

// request sends a request to the leader of p. If that fails, it records the failure in all partitions of that leader
// and returns nil.
func (r *reader) request(ctx context.Context, p *partition, request kmsg.Request) kmsg.Response {
	response, err := r.send(ctx, p.leader, request)
	if err == nil || ctx.Err() != nil {
		return response
	}
	slow := errors.Is(err, errSlow)
	stale := r.stale || !slow || r.follow // a search does not return to an unavailable partition
	for _, other := range r.parts {
		if other.leader == p.leader && !other.finished() {
			if slow || r.q.SkipOffline && other.attempts > 0 { // the second attempt had new metadata
				other.attempts = attemptsMax
			}
			r.retry(other, err)
		}
	}
	r.stale = stale
	return nil
}

// send sends a request to a leader. The error matches errSlow if the leader hangs.
func (r *reader) send(ctx context.Context, leader int32, request kmsg.Request) (kmsg.Response, error) {
	if leader < 0 {
		return nil, errNoLeader
	}
	if r.pings.hangs(ctx, leader) {
		return nil, fmt.Errorf("broker %d %w within %v", leader, errSlow, r.pings.limit.Round(time.Second))
	}
	waiting, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	response, err := r.client.Broker(int(leader)).Request(waiting, request)
	switch {
	case err == nil:
		return response, nil
	case waiting.Err() == nil:
		return nil, fmt.Errorf("broker %d: %w", leader, err)
	}
	r.pings.forget() // other leaders may have stopped at the same time
	for _, p := range r.parts {
		r.pings.start(p.leader)
	}
	return nil, fmt.Errorf("broker %d %w within %v", leader, errSlow, requestTimeout)
}

// retry records a failure of a partition and schedules the next attempt.
func (r *reader) retry(p *partition, err error) {
	p.err, p.retryAt, r.stale = err, time.Now().Add(firstBackoff<<min(p.attempts, attemptsMax)), true
	p.attempts++
}

// failed handles an error code for a partition. It returns an error if the user may not read the topic.
func (r *reader) failed(p *partition, err error) error {
	if admin.Denied(err) {
		return r.topicError(err)
	}
	r.retry(p, err)
	return nil
}

func (r *reader) isolation() int8 {
	if r.q.ReadCommitted {
		return 1
	}
	return 0
}
