package web

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/rpc"
)

// leaderTimeout is how long a scrape waits for the end offsets from other brokers.
const leaderTimeout = 500 * time.Millisecond

// groupIDMax limits the length in bytes of a group ID that gets series. Truncating an ID or replacing its invalid bytes
// could give two groups the same series.
const groupIDMax = 255

// A lagSnapshot holds the groups of this coordinator and the end offsets of their partitions. The end offsets were read
// after the committed offsets, so a fast consumer never appears to be ahead of the log. It is immutable, because
// concurrent scrapes share it.
type lagSnapshot struct {
	stats   group.Stats
	current bool           // see ClusterView.Current
	groups  []group.Detail // sorted by ID
	topics  []groupTopic   // sorted by group and topic
	unknown map[int32]int  // by leader: the partitions with a committed offset whose end offset is not known
}

// A groupTopic is a topic in which a group has committed offsets.
type groupTopic struct {
	group   string
	topic   *topicEnds
	offsets []group.Committed // sorted by partition
}

// topicEnds holds the end offsets of a topic.
type topicEnds struct {
	*metadata.Topic
	wanted []bool  // by partition: a group has committed an offset
	ends   []int64 // by partition; noSample if it is not known
}

// A lagReader takes lagSnapshots. It does nothing between scrapes.
type lagReader struct {
	view    *ClusterView
	groups  *group.Coordinator
	leaders *rpc.EndOffsets
	logger  *slog.Logger

	mu      sync.Mutex
	pending *pendingSnapshot // nil unless a snapshot is being taken
}

type pendingSnapshot struct {
	done     chan struct{}
	snapshot *lagSnapshot // set before done is closed
}

// read takes a snapshot, or waits for the one that another scrape is taking.
func (r *lagReader) read() *lagSnapshot {
	r.mu.Lock()
	p, running := r.pending, r.pending != nil
	if !running {
		p = &pendingSnapshot{done: make(chan struct{})}
		r.pending = p
	}
	r.mu.Unlock()
	if running {
		<-p.done
		return p.snapshot
	}
	defer func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.pending = nil
		close(p.done)
	}()
	p.snapshot = r.take()
	return p.snapshot
}

func (r *lagReader) take() *lagSnapshot {
	ctx, cancel := context.WithTimeout(context.Background(), coordinatorTimeout)
	defer cancel()
	s := &lagSnapshot{stats: r.groups.Stats(ctx), current: r.view.Current(), unknown: map[int32]int{}}
	s.groups = slices.DeleteFunc(s.stats.Details, func(d group.Detail) bool { return len(d.Group) > groupIDMax || !utf8.ValidString(d.Group) })
	slices.SortFunc(s.groups, func(a, b group.Detail) int { return cmp.Compare(a.Group, b.Group) })
	shares, cancelShares := context.WithTimeout(context.Background(), leaderTimeout)
	defer cancelShares()
	r.groups.AddShareOffsets(shares, s.groups)
	topics := s.listTopics(r.view.Metadata())
	remote := r.readLocal(topics)
	if s.current {
		r.readRemote(topics, remote)
	}
	for _, t := range topics {
		for i, wanted := range t.wanted {
			if wanted && t.ends[i] == noSample {
				s.unknown[t.Partitions[i].Leader]++
			}
		}
	}
	return s
}

// listTopics sets s.topics, and returns the topics by name. It skips offsets of partitions that do not exist.
func (s *lagSnapshot) listTopics(img *metadata.Image) map[string]*topicEnds {
	topics := map[string]*topicEnds{}
	for _, d := range s.groups {
		slices.SortFunc(d.Topics, func(a, b group.CommittedTopic) int { return cmp.Compare(a.Name, b.Name) })
		for _, c := range d.Topics {
			t := topics[c.Name]
			if t == nil {
				found := img.Topic(c.Name)
				if found == nil {
					continue
				}
				n := len(found.Partitions)
				t = &topicEnds{found, make([]bool, n), slices.Repeat([]int64{noSample}, n)}
				topics[c.Name] = t
			}
			list := slices.DeleteFunc(c.Offsets, func(o group.Committed) bool { return o.Partition < 0 || int(o.Partition) >= len(t.ends) })
			slices.SortFunc(list, func(a, b group.Committed) int { return int(a.Partition - b.Partition) })
			for _, o := range list {
				t.wanted[o.Partition] = true
			}
			if len(list) > 0 {
				s.topics = append(s.topics, groupTopic{d.Group, t, list})
			}
		}
	}
	return topics
}

// readLocal stores the end offsets of the partitions that this broker leads. It returns the queries for the other
// leaders.
func (r *lagReader) readLocal(topics map[string]*topicEnds) map[int32][]rpc.EndOffset {
	remote := map[int32][]rpc.EndOffset{}
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		t := topics[name]
		hosted := r.view.Replicas.TopicByID(t.ID)
		for i, p := range t.Partitions {
			switch {
			case !t.wanted[i] || p.Leader == metadata.NoLeader:
			case p.Leader == r.view.NodeID:
				_, t.ends[i] = offsets(hosted, int32(i), p)
			default:
				remote[p.Leader] = append(remote[p.Leader], rpc.EndOffset{Topic: name, Partition: int32(i), LeaderEpoch: p.LeaderEpoch})
			}
		}
	}
	return remote
}

// readRemote queries all leaders concurrently, and stores the end offsets that arrive within leaderTimeout.
func (r *lagReader) readRemote(topics map[string]*topicEnds, remote map[int32][]rpc.EndOffset) {
	ctx, cancel := context.WithTimeout(context.Background(), leaderTimeout)
	defer cancel()
	var wg sync.WaitGroup
	for leader, queries := range remote {
		wg.Go(func() {
			results, err := r.leaders.Get(ctx, leader, queries)
			for _, o := range results {
				if o.Err == nil {
					topics[o.Topic].ends[o.Partition] = o.Offset
				}
				err = cmp.Or(err, o.Err)
			}
			if err != nil { // not a warning, because every restart of a broker causes it
				r.logger.Debug("cannot get end offsets from a leader; consumer lag is missing from this scrape", "leader", leader, "err", err)
			}
		})
	}
	wg.Wait()
}
