package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// joinIntervalMin is the shortest interval between heartbeats. The first heartbeats of a new group return no partitions, so a
// member without any does not wait for the whole heartbeat interval.
const joinIntervalMin = 20 * time.Millisecond

// A sharePartition is a partition together with its topic's ID, which the requests of share groups use.
type sharePartition struct {
	topic.Partition
	id [16]byte
}

// membership is the state of a shareMember that only its main goroutine changes.
type membership struct {
	id          string // constant once a fetcher runs
	epoch       int32
	coordinator *kgo.Broker // nil if it is unknown
	assigned    map[[16]byte][]int32
	joined      time.Time
	heartbeatAt time.Time
	metadataAt  time.Time
}

func newMemberID() string { return uuid.New().String() }

func (m *shareMember) admin() *kadm.Client { return kadm.NewClient(m.client) }

// maintain sends the heartbeat and looks up the leaders when either is due. It returns the time until the next heartbeat, and
// only those errors that a retry cannot resolve.
func (m *shareMember) maintain(ctx context.Context) (time.Duration, error) {
	if !time.Now().Before(m.heartbeatAt) {
		err := m.heartbeat(ctx)
		if fatal(err) {
			return 0, fmt.Errorf("cannot join share group %s: %w", m.o.Group, err)
		}
		if ctx.Err() != nil {
			return 0, nil
		}
		m.report("share group "+m.o.Group, err)
		if err != nil {
			m.coordinator, m.heartbeatAt = nil, time.Now().Add(tick)
		}
	}
	m.shared.Lock()
	stale := m.shared.stale
	m.shared.stale = false
	m.shared.Unlock()
	if stale || !time.Now().Before(m.metadataAt) {
		m.metadataAt = time.Now().Add(discoveryInterval)
		err := m.findLeaders(ctx)
		if ctx.Err() != nil {
			return 0, nil
		}
		failing := m.report("metadata", err)
		if fatal(err) || unknownTopic(err) && failing >= unknownTopicMax && !m.anyBrokerKnowsTopics(ctx) {
			return 0, err
		}
	}
	return time.Until(m.heartbeatAt), nil
}

// fatal reports whether a request would fail in the same way if it were sent again, in a new session if necessary.
func fatal(err error) bool {
	code, ok := errors.AsType[*kerr.Error](err)
	transient := []*kerr.Error{kerr.ShareSessionNotFound, kerr.InvalidShareSessionEpoch, kerr.FencedStateEpoch, kerr.UnknownServerError}
	return ok && !code.Retriable && !slices.Contains(transient, code)
}

// codeError converts the error fields of a response.
func codeError(code int16, message *string) error {
	if code != 0 && message != nil && *message != "" {
		return &admin.BrokerError{Code: kerr.TypedErrorForCode(code), Message: *message}
	}
	return kerr.ErrorForCode(code)
}

// send sends a request once, and waits for at most limit.
func send[R kmsg.Response](ctx context.Context, limit time.Duration, to kmsg.Requestor, req kmsg.Request) (R, error) {
	return within(ctx, limit, func(ctx context.Context) (resp R, _ error) {
		r, err := to.Request(ctx, req)
		if err != nil {
			return resp, err
		}
		return r.(R), nil
	})
}

func (m *shareMember) heartbeat(ctx context.Context) error {
	if m.coordinator == nil {
		id, err := within(ctx, checkMax, func(ctx context.Context) (int32, error) {
			found := m.admin().FindGroupCoordinators(ctx, m.o.Group)[m.o.Group]
			return found.NodeID, found.Err
		})
		if err != nil {
			return err
		}
		m.coordinator = m.client.Broker(int(id))
	}
	if m.id == "" {
		m.id, m.joined = newMemberID(), time.Now()
	}
	// With the topics in every request, every response has the assignment, so a lost response does not matter. The request
	// outlasts an interrupt, because the coordinator could otherwise process it after the one that leaves the group.
	req := &kmsg.ShareGroupHeartbeatRequest{GroupID: m.o.Group, MemberID: m.id, MemberEpoch: m.epoch, SubscribedTopicNames: m.o.Topics}
	lingering, cancel := context.WithCancel(m.life)
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = backoff.Sleep(lingering, tick); cancel() })()
	resp, err := send[*kmsg.ShareGroupHeartbeatResponse](lingering, checkMax, m.coordinator, req)
	if err == nil {
		err = codeError(resp.ErrorCode, resp.ErrorMessage)
	}
	if m.epoch > 0 && (errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.FencedMemberEpoch) || errors.Is(err, kerr.GroupIDNotFound)) {
		m.epoch = 0 // join again
		return nil
	}
	if err != nil {
		return err
	}
	m.epoch = resp.MemberEpoch
	if resp.Assignment != nil {
		m.assign(resp.Assignment.TopicPartitions)
	}
	interval := time.Duration(resp.HeartbeatIntervalMillis) * time.Millisecond
	if len(m.assigned) < len(m.o.Topics) {
		interval = min(interval, time.Since(m.joined)/4)
	}
	m.heartbeatAt = time.Now().Add(max(interval, joinIntervalMin))
	return nil
}

func (m *shareMember) assign(list []kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition) {
	assigned := map[[16]byte][]int32{}
	for _, t := range list {
		if len(t.Partitions) > 0 {
			assigned[t.TopicID] = slices.Sorted(slices.Values(t.Partitions))
		}
	}
	if maps.EqualFunc(assigned, m.assigned, slices.Equal) {
		return
	}
	if len(m.assigned) == 0 {
		m.shared.Lock()
		m.shared.idleSince = time.Now() // the wait for records starts now
		m.shared.Unlock()
	}
	m.assigned, m.metadataAt = assigned, time.Time{}
}

// findLeaders gives the assigned partitions to the fetchers of their leaders, and starts the missing fetchers. It returns an
// error if a topic is unknown or a partition has no leader.
func (m *shareMember) findLeaders(ctx context.Context) error {
	resp, err := send[*kmsg.MetadataResponse](ctx, checkMax, m.client, m.metadataRequest())
	if err != nil {
		return err
	}
	leaders := map[int32][]sharePartition{}
	for _, t := range resp.Topics {
		name := *cmp.Or(t.Topic, new(""))
		if failure := kerr.ErrorForCode(t.ErrorCode); unknownTopic(failure) {
			err = explained{fmt.Sprintf("topic %s has been deleted", name), failure}
		} else if failure != nil {
			err = fmt.Errorf("topic %s: %w", name, failure)
		}
		for _, p := range t.Partitions {
			part := sharePartition{topic.Partition{Topic: name, Partition: p.Partition}, t.TopicID}
			if _, mine := slices.BinarySearch(m.assigned[t.TopicID], p.Partition); mine && p.Leader >= 0 {
				leaders[p.Leader] = append(leaders[p.Leader], part)
			} else if mine {
				err = cmp.Or(err, fmt.Errorf("%s: %w", describe(part.Partition), kerr.LeaderNotAvailable))
			}
		}
	}
	m.shared.Lock()
	defer m.shared.Unlock()
	for id := range m.shared.leaders {
		m.shared.leaders[id] = nil
	}
	for id, list := range leaders {
		if _, running := m.shared.leaders[id]; !running {
			m.fetchers.Go(func() { newShareFetcher(m, id).run(ctx) })
		}
		m.shared.leaders[id] = list
	}
	return err
}

// leave leaves the group, so that the other members get its partitions, and its offsets can be reset at once.
func (m *shareMember) leave() {
	if m.id != "" {
		req := &kmsg.ShareGroupHeartbeatRequest{GroupID: m.o.Group, MemberID: m.id, MemberEpoch: -1}
		_, _ = send[*kmsg.ShareGroupHeartbeatResponse](m.life, farewellMax, m.client, req) // otherwise the session times out
	}
}
