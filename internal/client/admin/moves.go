package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension/selfrepair"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// Moves is the result of DescribeMoves.
type Moves struct {
	Reassignments []RunningMove      `json:"reassignments"`     // sorted by partition
	DirMoves      []RunningDirMove   `json:"dirMoves"`          // sorted by partition and broker
	Throttles     []Throttle         `json:"throttles"`         // of the brokers that have one
	Drained       []int32            `json:"drained,omitempty"` // the brokers that get no new replicas
	Repair        *selfrepair.Status `json:"repair,omitempty"`
}

// A RunningMove is the reassignment of one partition. Sizes and offsets may be Unknown.
type RunningMove struct {
	Partition topic.Partition `json:"partition"`
	From      []int32         `json:"from"`
	To        []int32         `json:"to"`
	Size      int64           `json:"size"`   // of the largest replica, in bytes
	LogEnd    int64           `json:"logEnd"` // of the longest replica
	Adding    []AddingReplica `json:"adding"`
}

// An AddingReplica is the progress of a new replica. Its figures may be Unknown.
type AddingReplica struct {
	Broker    int32 `json:"broker"`
	Copied    int64 `json:"copied"`    // in bytes
	Lag       int64 `json:"lag"`       // in offsets
	Throttled bool  `json:"throttled"` // the topic lists it in follower.replication.throttled.replicas

	Obstacle string `json:"obstacle,omitempty"` // why it is not being copied, or why its progress is unknown
}

// A RunningDirMove is the move of a replica to another log directory of its broker.
type RunningDirMove struct {
	DirMove
	Broker int32 `json:"broker"`
	Copied int64 `json:"copied"` // in bytes
	Lag    int64 `json:"lag"`    // in offsets
}

// A Throttle holds the limits of one broker in bytes per second. Each is Unknown if it is not set.
type Throttle struct {
	Broker   int32 `json:"broker"`
	Leader   int64 `json:"leader"`
	Follower int64 `json:"follower"`
	LogDirs  int64 `json:"logDirs"`
}

// brokerMoves is what one broker knows about moves.
type brokerMoves struct {
	listing  dirListing
	ends     map[topic.Partition]int64
	throttle Throttle
	silent   bool // the broker does not respond
	err      error
}

// DescribeMoves returns the running reassignments, the moves between log directories, their throttles and the status of
// self-repair. incomplete says what is missing. It needs the permission Describe on the cluster.
func (c *Client) DescribeMoves(ctx context.Context) (m *Moves, incomplete, err error) {
	c, release, err := c.reachable(ctx)
	if err != nil {
		return nil, nil, err
	}
	defer release()
	source, s, err := c.responsiveBroker(ctx)
	if err != nil {
		return nil, nil, err
	}
	ids := s.brokerIDs()
	found, responded := make([]brokerMoves, len(ids)), make(chan int, len(ids))
	var running runningMoves
	listed := make(chan struct{}) // closed when running is set
	var requests sync.WaitGroup
	for i, id := range ids {
		requests.Go(func() {
			b := &found[i]
			b.throttle, b.err = c.throttleOf(ctx, id)
			if b.silent = Unanswered(b.err) && !Denied(b.err); b.silent {
				b.err = fmt.Errorf("broker %d %s: %w", id, whyNoResponse(b.err), b.err)
			}
			responded <- i
			<-listed
			if !b.silent {
				c.movesOn(ctx, id, running, b)
			}
		})
	}
	m, err = &Moves{Reassignments: []RunningMove{}, DirMoves: []RunningDirMove{}, Throttles: []Throttle{}}, errNoBroker
	for range ids {
		if i := <-responded; !found[i].silent {
			running, err = c.controllerMoves(ctx, s.brokers[ids[i]], m)
			break
		}
	}
	close(listed)
	throttled, incomplete := throttledReplicas(ctx, source, running)
	requests.Wait()
	switch {
	case Denied(err):
		return nil, nil, err
	case Unauthenticated(err): // the controller is asked on a new connection, and the earlier ones outlive a password
		incomplete = errors.Join(fmt.Errorf("reassignments and self-repair are unknown, because a broker %s: %w", credentialsRejected, err), incomplete)
	case err != nil:
		incomplete = errors.Join(fmt.Errorf("no active controller responds, so reassignments or self-repair are unknown: %w", err), incomplete)
	}
	m.collect(ids, found, running, throttled)
	for _, b := range found {
		incomplete = errors.Join(incomplete, b.err)
	}
	return m, incomplete, nil
}

// controllerMoves returns the running reassignments, and adds to m what only gregor's controller has.
func (c *Client) controllerMoves(ctx context.Context, through kgo.BrokerMetadata, m *Moves) (runningMoves, error) {
	spare, release, err := c.spareConnection(addressOf(through))
	if err != nil {
		return nil, err
	}
	defer release()
	running, err := promptly(ctx, func(ctx context.Context) (runningMoves, error) {
		return reassignmentsFrom(ctx, spare)
	})
	if err != nil {
		return nil, err
	}
	drained, err := drainedBrokers(ctx, spare)
	if err != nil {
		return running, err
	}
	for _, b := range drained {
		m.Drained = append(m.Drained, b.ID)
	}
	m.Repair, err = repairStatusFrom(ctx, spare)
	if errors.Is(err, ErrNoSelfRepair) {
		err = nil
	}
	return running, err
}

// collect adds the moves and the throttles. found is parallel to ids.
func (m *Moves) collect(ids []int32, found []brokerMoves, running runningMoves, throttled map[string]map[string]bool) {
	type replicaID struct {
		topic.Partition
		broker int32
	}
	sizes, ends := map[replicaID]int64{}, map[replicaID]int64{}
	brokers := map[int32]*brokerMoves{}
	for i, b := range found {
		brokers[ids[i]] = &found[i]
		m.DirMoves = append(m.DirMoves, b.listing.dirMoves()...)
		if t := b.throttle; max(t.Leader, t.Follower, t.LogDirs) != Unknown {
			m.Throttles = append(m.Throttles, t)
		}
		for _, r := range b.listing.replicas {
			if _, moving := running[r.Partition]; moving && !r.Future {
				sizes[replicaID{r.Partition, ids[i]}] = r.Size
			}
		}
		for p, end := range b.ends {
			ends[replicaID{p, ids[i]}] = end
		}
	}
	slices.SortStableFunc(m.DirMoves, func(a, b RunningDirMove) int { return a.Partition.Compare(b.Partition) })
	for _, planned := range running.sorted() {
		p := planned.Partition
		of := func(values map[replicaID]int64, broker int32) int64 {
			if v, ok := values[replicaID{p, broker}]; ok {
				return v
			}
			return Unknown
		}
		move := RunningMove{Partition: p, From: planned.From, To: planned.To, Size: Unknown, LogEnd: Unknown, Adding: []AddingReplica{}}
		for _, id := range move.From {
			move.Size, move.LogEnd = max(move.Size, of(sizes, id)), max(move.LogEnd, of(ends, id))
		}
		for _, id := range running[p].AddingReplicas {
			list := throttled[p.Topic]
			a := AddingReplica{Broker: id, Copied: of(sizes, id), Lag: Unknown, Throttled: list["*"] || list[fmt.Sprintf("%d:%d", p.Partition, id)]}
			if end := of(ends, id); end != Unknown && move.LogEnd != Unknown {
				a.Lag = max(move.LogEnd-end, 0)
			}
			a.Obstacle = moveObstacle(brokers, move, id)
			move.Adding = append(move.Adding, a)
		}
		m.Reassignments = append(m.Reassignments, move)
	}
}

// moveObstacle returns AddingReplica.Obstacle for one target of a move. online has the reports of the online brokers.
func moveObstacle(online map[int32]*brokerMoves, move RunningMove, target int32) string {
	b := online[target]
	switch {
	case b == nil:
		return fmt.Sprintf("broker %d is offline; start it, or run gregor cluster cancel %s:%d", target, move.Partition.Topic, move.Partition.Partition)
	case b.silent:
		return fmt.Sprintf("broker %d %s", target, whyNoResponse(b.err))
	case !slices.ContainsFunc(move.From, func(id int32) bool { return online[id] != nil }):
		return "all brokers that have the partition are offline"
	}
	if dir := b.listing.failedDirOf(move.Partition); dir != nil {
		return fmt.Sprintf("broker %d: %s", target, dir.Reason)
	}
	return ""
}

// failedDirOf returns the directory of one broker that has a partition's log, if that directory has failed. If the broker
// lists no such log, it returns any failed directory, because an offline one lists no logs.
func (l *dirListing) failedDirOf(p topic.Partition) *LogDir {
	for i := range l.dirs {
		dir := &l.dirs[i]
		if !dir.Status.Failed() {
			continue
		}
		log := slices.IndexFunc(l.replicas, func(r Replica) bool { return r.Partition == p && !r.Future })
		if log < 0 || l.replicas[log].Path == dir.Path {
			return dir
		}
	}
	return nil
}

// throttledReplicas returns the entries of follower.replication.throttled.replicas of the topics that are being reassigned.
func throttledReplicas(ctx context.Context, from kmsg.Requestor, running runningMoves) (map[string]map[string]bool, error) {
	ctx, cancel := context.WithTimeout(ctx, promptTimeout)
	defer cancel()
	entries := map[string]map[string]bool{}
	var resources []ConfigResource
	for p := range running {
		if entries[p.Topic] == nil {
			entries[p.Topic], resources = map[string]bool{}, append(resources, ConfigResource{TopicConfigs, p.Topic})
		}
	}
	described, err := describeConfigs(ctx, from, resources, []string{followerReplicasKey})
	for r, configs := range described {
		for _, config := range configs {
			for entry := range strings.SplitSeq(*cmp.Or(config.Value, new("")), ",") {
				entries[r.Name][strings.TrimSpace(entry)] = true
			}
		}
	}
	if err != nil {
		err = fmt.Errorf("throttled replicas: %w", err)
	}
	return entries, err
}

// movesOn adds a broker's replicas to b, and the log end offsets of those that are being reassigned.
func (c *Client) movesOn(ctx context.Context, id int32, running runningMoves, b *brokerMoves) {
	listing, err := c.listDirs(ctx, []int32{id}, nil)
	b.listing, b.err, b.ends = listing, errors.Join(b.err, err), map[topic.Partition]int64{}
	var hosted []topic.Partition
	for p, r := range running {
		if slices.Contains(r.Replicas, id) {
			hosted = append(hosted, p)
		}
	}
	if hosted == nil {
		return
	}
	listed, err := promptly(ctx, func(ctx context.Context) (ListedOffsets, error) {
		return ListOffsets(ctx, c.promptBroker(id).Request, logEndQuery(), hosted...)
	})
	if err != nil {
		b.err = errors.Join(b.err, fmt.Errorf("log end offsets of broker %d: %w", id, err))
		return
	}
	b.ends = listed.Offsets // a partition's error is not reported, because the broker may not have created its replica yet
}

func (c *Client) throttleOf(ctx context.Context, id int32) (Throttle, error) {
	ctx, cancel := context.WithTimeout(ctx, promptTimeout)
	defer cancel()
	t := Throttle{id, Unknown, Unknown, Unknown}
	rates := map[string]*int64{leaderRateKey: &t.Leader, followerRateKey: &t.Follower, DirThrottleKey: &t.LogDirs}
	r := ConfigResource{BrokerConfigs, strconv.Itoa(int(id))}
	described, err := describeConfigs(ctx, c.promptBroker(id), []ConfigResource{r}, slices.Sorted(maps.Keys(rates)))
	for _, config := range described[r] {
		if rate := rates[config.Name]; rate != nil && config.Value != nil {
			if n, err := strconv.ParseInt(*config.Value, 10, 64); err == nil && n < 1<<63-1 { // the default is the largest value
				*rate = n
			}
		}
	}
	if err != nil {
		err = fmt.Errorf("throttles: %w", err)
	}
	return t, err
}

// dirMoves returns the moves between the log directories of one broker.
func (l *dirListing) dirMoves() (list []RunningDirMove) {
	index := map[topic.Partition]int{}
	for _, r := range l.replicas {
		if r.Future {
			index[r.Partition] = len(list)
			list = append(list, RunningDirMove{DirMove{Partition: r.Partition, To: r.Path, Size: Unknown}, r.Broker, r.Size, r.Lag})
		}
	}
	for _, r := range l.replicas {
		if i, moving := index[r.Partition]; moving && !r.Future {
			list[i].From, list[i].Size = r.Path, r.Size
		}
	}
	return list
}
