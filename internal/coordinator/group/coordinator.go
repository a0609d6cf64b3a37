package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/support/random"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// Options configure a Coordinator.
type Options struct {
	Config Config
	Log    coordinator.Log // the partitions of __consumer_offsets
	// Partitions returns the partition count of __consumer_offsets from the metadata, or 0 while the topic does not
	// exist.
	Partitions func() int32
	Metadata   func() *metadata.Image
	Settings   func(group string) Settings
	Streams    StreamsOptions   // default: Kafka's defaults
	MaxBatch   func() int       // current max.message.bytes of the topic; default 1 MiB
	Codec      record.Codec     // offsets.topic.compression.codec
	Now        func() time.Time // default time.Now
	Holds      hold.Gate        // decides whether offsets may expire by that clock
	// Random returns the source of randomness for the member IDs of a partition. Reads from it must not fail. If Random
	// is nil, the host's source is used.
	Random func(partition int32) io.Reader
	Logger *slog.Logger // nil disables logging

	// OffsetsRetention, if not nil, replaces Config.OffsetsRetention. In a restored cluster the value depends on the metadata.
	OffsetsRetention func() time.Duration
	// KeepsUnread reports whether offsets outlast that period while their group would otherwise skip records. Nil means no.
	KeepsUnread func() bool

	// Memory counts and limits the memory of all groups; see accounting.go and admission.go. Nil means no limit.
	Memory *statebudget.Account

	// LogRanges stores the offsets that the leaders return before ctx ends. It may be called concurrently. If it is nil,
	// no offset is known.
	LogRanges func(ctx context.Context, ranges []LogRange)

	ShareSettings func(group string) Settings // default: Kafka's defaults
	ShareStates   ShareStates                 // if nil, the share coordinator is unavailable
}

// A Coordinator is this broker's part of the group coordinator. All methods may be called concurrently. They return the
// errors of this package and of package coordinator, or an AppendError.
type Coordinator struct {
	runtime *coordinator.Runtime[*Shard]
	o       *shared
}

// shared holds the options and state that all shards share.
type shared struct {
	Options
	topicCreated   atomic.Int64                 // offset of the latest metadata that created a topic
	recentTopics   atomic.Pointer[recentTopics] // nil before the first metadata
	resolvers      chan struct{}                // semaphore: one token per group whose patterns are being resolved
	shareWorkers   atomic.Int32                 // the goroutines of callShareStates
	markers        pendingMarkers
	outages        outages
	idleMemory     idleMemory
	overdraft      atomic.Int64 // the sum of footprint.overdraft
	reclaimedAtMs  atomic.Int64 // when the shards were last asked to delete idle state
	reclaimAll     func()       // asks them; it does not wait
	rebalanceTimes metrics.Histogram
}

// resolversMax is the number of groups whose regular expressions may be resolved concurrently.
const resolversMax = 2

// New returns a coordinator that does not lead any partition yet.
func New(o Options) *Coordinator {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Random == nil {
		o.Random = func(int32) io.Reader { return random.Host("members") }
	}
	if o.Streams.Settings == nil {
		o.Streams = defaultStreamsOptions()
	}
	if o.ShareSettings == nil {
		o.ShareSettings = defaultShareSettings
	}
	if o.MaxBatch == nil {
		o.MaxBatch = coordinator.DefaultMaxBatch
	}
	c := &Coordinator{o: &shared{Options: o, resolvers: make(chan struct{}, resolversMax)}}
	c.runtime = coordinator.New(coordinator.Options[*Shard]{
		Topic: topic.ConsumerOffsets, Log: o.Log, New: c.newShard, Now: o.Now, MaxBatch: o.MaxBatch, Codec: o.Codec, Logger: o.Logger,
		Memory: o.Memory,
	})
	c.o.reclaimAll = c.reclaimAll
	return c
}

func (c *Coordinator) newShard(partition int32) *Shard {
	source := c.o.Random(partition)
	return c.o.newShard(func() string { return newID(source, c.o.Now()) })
}

// Lead makes this broker the coordinator of a partition of __consumer_offsets. It returns immediately; requests for the
// partition's groups fail with ErrLoading until its log has been loaded.
func (c *Coordinator) Lead(partition, epoch int32) { c.runtime.Lead(partition, epoch) }

// Resign stops coordinating a partition, unless this broker already leads it in a later epoch.
func (c *Coordinator) Resign(partition, epoch int32) { c.runtime.Resign(partition, epoch) }

// Apply handles a metadata change. It records that topics were created, so that regular expressions are resolved again,
// and starts to delete or move the offsets of deleted topics, and to store those of added partitions. It does not wait for that.
func (c *Coordinator) Apply(d *metadata.Delta) {
	c.o.recentTopics.Store(c.o.recentTopics.Load().with(d))
	if slices.ContainsFunc(d.ChangedTopics, func(t metadata.TopicChange) bool { return t.Old == nil }) {
		c.o.topicCreated.Store(d.After.Offset)
	}
	deleted, kept := map[string]uuid.UUID{}, map[string]uuid.UUID{}
	for _, t := range d.DeletedTopics {
		if undeletestate.Keeps(d.After, t.ID) {
			kept[t.Name] = t.ID
		} else {
			deleted[t.Name] = t.ID
		}
	}
	if len(deleted) > 0 {
		c.runOnAllShards(func(s *Shard, step *coordinator.Step) { s.DropTopics(step, deleted) })
	}
	if released := undeletestate.Released(d); len(released) > 0 {
		c.runOnAllShards(func(s *Shard, step *coordinator.Step) { s.dropReleased(step, released) })
	}
	if names := namesToMove(d); len(names) > 0 {
		c.runOnAllShards(func(s *Shard, step *coordinator.Step) { s.moveOffsets(step, names, kept) })
	}
	if addsPartitions(d) {
		c.runOnAllShards((*Shard).followAdditions)
	}
}

// runOnAllShards queues an exclusive step on each shard, and does not wait for it.
func (c *Coordinator) runOnAllShards(run func(*Shard, *coordinator.Step)) {
	for _, p := range c.runtime.Partitions() {
		// Submit fails only if the shard has stopped. The next coordinator of the partition then does the work.
		_ = c.runtime.Submit(p, coordinator.Event[*Shard]{
			Run:               run,
			Fail:              func(error) {},
			Exclusive:         true,
			Barrier:           true,
			QueueWhileLoading: true,
		})
	}
}

// Close fails all waiting requests and stops the coordinator.
func (c *Coordinator) Close() { c.runtime.Close() }

// An operation is the code that a shard runs for one request.
type operation[R any] func(s *Shard, step *coordinator.Step, reply func(R))

// call runs an operation on a shard. If ctx is done because the connection is closing, it returns ErrClosed, which
// makes a client that still receives the response look up the coordinator again.
func call[R any](ctx context.Context, c *Coordinator, partition int32, mode coordinator.Mode, f operation[R]) (R, error) {
	r, err := coordinator.Call(ctx, c.runtime, partition, mode, f)
	if ctx.Err() != nil && err == ctx.Err() {
		err = coordinator.ErrClosed
	}
	return r, err
}

// partitionOf returns the partition of __consumer_offsets that stores a group.
func (c *Coordinator) partitionOf(group string) (int32, error) {
	if tooLong(group) {
		return 0, fmt.Errorf("%w: %s", ErrInvalidGroupID, textTooLong)
	}
	count := c.o.Partitions()
	if count <= 0 {
		return 0, ErrCoordinatorNotAvailable
	}
	return topic.PartitionFor(group, count), nil
}

// callGroup runs an operation on the shard of a group.
func callGroup[R any](ctx context.Context, c *Coordinator, group string, mode coordinator.Mode, f operation[R]) (none R, _ error) {
	p, err := c.partitionOf(group)
	if err != nil {
		return none, err
	}
	return call(ctx, c, p, mode, f)
}

// callNamedGroup is like callGroup, but rejects an empty group ID, as membership requests must.
func callNamedGroup[R any](ctx context.Context, c *Coordinator, group string, mode coordinator.Mode, f operation[R]) (none R, _ error) {
	if group == "" {
		return none, ErrInvalidGroupID
	}
	return callGroup(ctx, c, group, mode, f)
}

// Join handles JoinGroup. It blocks until the join phase is complete.
func (c *Coordinator) Join(ctx context.Context, r *JoinRequest) *JoinResponse {
	resp, err := callNamedGroup(ctx, c, r.Group, coordinator.Shared, func(s *Shard, step *coordinator.Step, reply func(*JoinResponse)) {
		s.Join(step, r, reply)
	})
	if err != nil {
		return joinFailure(r.MemberID, err)
	}
	return resp
}

// Sync handles SyncGroup. It blocks until the leader's assignment has been written.
func (c *Coordinator) Sync(ctx context.Context, r *SyncRequest) *SyncResponse {
	resp, err := callNamedGroup(ctx, c, r.Group, coordinator.Shared, func(s *Shard, step *coordinator.Step, reply func(*SyncResponse)) {
		s.Sync(step, r, reply)
	})
	switch err {
	case nil:
		return resp
	case coordinator.ErrLoading: // fatal to Java clients in this response (KAFKA-21468)
		err = ErrRebalanceInProgress
	}
	return &SyncResponse{Err: err}
}

// Heartbeat handles a classic Heartbeat request. It reports success while the group is loading, so that members stay in
// the group during a coordinator failover.
func (c *Coordinator) Heartbeat(ctx context.Context, group, memberID string, instanceID *string, generation int32) error {
	rejection, err := callNamedGroup(ctx, c, group, heartbeatMode, func(s *Shard, step *coordinator.Step, reply func(error)) {
		err := s.Heartbeat(step, group, memberID, instanceID, generation)
		// A member can be unknown or fenced because of a change that is not committed.
		rejected := err != nil && err != ErrRebalanceInProgress
		if !step.Postpone(rejected && s.groups[group].isAheadOfLog()) {
			reply(err)
		}
	})
	switch err {
	case nil:
		return rejection
	case coordinator.ErrLoading:
		return nil
	}
	return err
}

// itemErrors holds either one error per item of a request, or one error for the whole request.
type itemErrors struct {
	errs []error
	err  error
}

// Leave handles LeaveGroup. It returns one error per member, or one error for the whole request.
func (c *Coordinator) Leave(ctx context.Context, group string, leaving []LeavingMember) ([]error, error) {
	a, err := callNamedGroup(ctx, c, group, coordinator.Shared, func(s *Shard, step *coordinator.Step, reply func(itemErrors)) {
		s.Leave(step, group, leaving, func(errs []error, err error) { reply(itemErrors{errs, err}) })
	})
	return a.orError(err)
}

// orError returns err if the call itself failed, and otherwise the errors from the shard.
func (a itemErrors) orError(err error) ([]error, error) {
	if err != nil {
		return nil, err
	}
	return a.errs, a.err
}

// Commit handles OffsetCommit. It returns a read-only list with one error per offset, or one error for the whole request.
func (c *Coordinator) Commit(ctx context.Context, r *CommitRequest) ([]error, error) {
	a, err := callGroup(ctx, c, r.Group, coordinator.Shared, func(s *Shard, step *coordinator.Step, reply func(itemErrors)) {
		s.Commit(step, r, func(errs []error, err error) { reply(itemErrors{errs, err}) })
	})
	return a.orError(err)
}

// WriteMarker ends a transaction in a partition of __consumer_offsets. If the log rejects the marker, the error is not
// wrapped in an AppendError.
func (c *Coordinator) WriteMarker(ctx context.Context, partition int32, m coordinator.Marker) error {
	c.o.markers.add(m.ProducerID, 1)
	defer c.o.markers.add(m.ProducerID, -1)
	rejection, err := call(ctx, c, partition, coordinator.Shared, func(s *Shard, step *coordinator.Step, reply func(error)) { s.WriteMarker(step, m, reply) })
	return errors.Join(err, rejection)
}

// Fetch handles OffsetFetch for one group. The new owner of a partition must see the last commit of the previous owner.
// It does even if the fetch runs early, because it learns of its assignment from a write that follows that commit.
func (c *Coordinator) Fetch(ctx context.Context, r *FetchRequest) (Fetched, error) {
	var fetched Fetched
	rejection, err := callGroup(ctx, c, r.Group, readMode, func(s *Shard, step *coordinator.Step, reply func(error)) {
		rejection := s.checkFetch(r)
		if !step.Postpone(rejection != nil || s.awaitsMarker(s.groups[r.Group])) {
			if r.Topics != nil && s.groups[r.Group] == nil {
				s.expect(r.Group)
			}
			fetched = s.Fetch(r)
			reply(rejection)
		}
	})
	if err := cmp.Or(err, rejection); err != nil {
		return Fetched{}, err
	}
	isConsumer := r.Topics != nil // tools ask for all offsets
	if err := c.resolveLogStarts(ctx, fetched.Topics, isConsumer); err != nil {
		return Fetched{}, err
	}
	return fetched, nil
}

// DescribeConsumer handles ConsumerGroupDescribe for one group.
func (c *Coordinator) DescribeConsumer(ctx context.Context, group string) ConsumerDescription {
	d, err := readNamedGroup(ctx, c, group, func(s *Shard) ConsumerDescription { return s.DescribeConsumer(group) })
	d.Err = cmp.Or(err, d.Err)
	return d
}

// List returns the groups of all partitions that this broker leads. If it returns an error, the list is incomplete.
// With ErrLoading it has the groups of all loaded partitions, whose deletion makes room for one that does not fit into memory.
func (c *Coordinator) List(ctx context.Context) (list []Listing, loading error) {
	for _, p := range c.runtime.Partitions() {
		if loading != nil && c.runtime.IsLoading(p) { // the request has already waited for another one
			continue
		}
		part, err := call(ctx, c, p, readMode, func(s *Shard, step *coordinator.Step, reply func([]Listing)) {
			if !step.Postpone(s.isAheadOfLog()) {
				reply(s.List())
			}
		})
		if err := c.runtime.ListingError(p, err); err == coordinator.ErrLoading {
			loading = err
		} else if err != nil {
			return list, err
		}
		list = append(list, part...)
	}
	return list, loading
}

// Describe handles DescribeGroups for one group.
func (c *Coordinator) Describe(ctx context.Context, group string) Description {
	d, err := readGroup(ctx, c, group, func(s *Shard, _ *coordinator.Step) Description { return s.Describe(group) })
	if err != nil {
		return Description{Err: err, Group: group}
	}
	return d
}

// Delete handles DeleteGroups. It returns one error per group.
func (c *Coordinator) Delete(ctx context.Context, groups []string) []error {
	errs := make([]error, len(groups))
	byPartition := make(map[int32][]int) // indexes into groups
	for i, g := range groups {
		p, err := c.partitionOf(g)
		if err != nil {
			errs[i] = err
			continue
		}
		byPartition[p] = append(byPartition[p], i)
	}
	for p, indexes := range byPartition {
		ids := make([]string, len(indexes))
		for i, index := range indexes {
			ids[i] = groups[index]
		}
		results, err := call(ctx, c, p, coordinator.Exclusive, func(s *Shard, step *coordinator.Step, reply func([]error)) {
			s.Delete(step, ids, reply)
		})
		for i, index := range indexes {
			errs[index] = err
			if err == nil {
				errs[index] = results[i]
			}
			if errs[index] == errHasShareState {
				errs[index] = c.deleteShareGroup(ctx, groups[index])
			}
		}
	}
	return errs
}

// DeleteOffsets handles OffsetDelete. It returns one error per topic, or one error for the whole request.
func (c *Coordinator) DeleteOffsets(ctx context.Context, group string, topics []TopicPartitions) ([]error, error) {
	a, err := callNamedGroup(ctx, c, group, coordinator.Exclusive, func(s *Shard, step *coordinator.Step, reply func(itemErrors)) {
		s.DeleteOffsets(step, group, topics, func(errs []error, err error) { reply(itemErrors{errs, err}) })
	})
	return a.orError(err)
}
