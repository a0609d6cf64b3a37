package disks

import (
	"context"
	"log/slog"
	"maps"
	"math"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker/component"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/diskhealth"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/periodic"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// This file compares a slow disk with the disks of the other replicas. A disk is outpaced by one whose syncs are far
// faster. Its replica of a partition is withdrawn if min.insync.replicas in-sync replicas outpace it.

const (
	// outpaceFactor is how many times faster the other disk must be. A smaller gain is not worth a copy.
	outpaceFactor = 10
	// compareInterval is the time between two comparisons, and the timeout of their requests.
	compareInterval = 2 * time.Second

	// A disk stays outpaced for a backoff after the last comparison that has shown it. A volume with a budget of operations
	// is fast again whenever its load drops, so the backoff doubles if the disk is outpaced again within relapseWindow.
	rejoinBackoffMin, rejoinBackoffMax = 30 * time.Second, 8 * time.Minute
	relapseWindow                      = 10 * time.Minute
)

// A peerDir is a log directory of another broker.
type peerDir struct {
	broker int32
	id     uuid.UUID
}

// A dirPair is a log directory of this broker, and one that outpaces it.
type dirPair struct {
	own    uuid.UUID
	faster peerDir
}

// outpacedDirs is the immutable result of the comparisons.
type outpacedDirs struct{ pairs map[dirPair]bool }

// has reports whether any disk outpaces a directory.
func (o *outpacedDirs) has(own uuid.UUID) bool {
	for pair := range o.pairs {
		if pair.own == own {
			return true
		}
	}
	return false
}

// byReplica reports whether the disk of another broker's replica of p outpaces a directory.
func (o *outpacedDirs) byReplica(own uuid.UUID, p *metadata.Partition, broker int32) bool {
	dir, _ := p.Directory(broker)
	return o.pairs[dirPair{own, peerDir{broker, dir}}]
}

// byISR reports whether enough in-sync replicas of p outpace a directory to commit records without any slow disk.
func (o *outpacedDirs) byISR(own uuid.UUID, p *metadata.Partition, minISR int) bool {
	faster := 0
	for _, id := range p.ISR {
		if o.byReplica(own, p, id) {
			faster++
		}
	}
	return faster >= max(minISR, 1)
}

// A comparison is the history of one of this broker's directories.
type comparison struct {
	until   map[peerDir]time.Time // the directories that outpace it, each with the end of its backoff
	backoff time.Duration
	ended   time.Time // when until last became empty
}

// update records the result of a round. own is the directory's typical sync time if its disk is slow, and otherwise 0.
// peers has the highest sync times of the other directories. One that it lacks is unknown, which never counts as fast.
func (c *comparison) update(now time.Time, own time.Duration, peers map[peerDir]time.Duration) {
	wasOutpaced := len(c.until) > 0
	for peer, highest := range peers {
		if own < diskhealth.SlowSync || own/outpaceFactor < highest {
			continue
		}
		if len(c.until) == 0 {
			c.begin(now)
		}
		c.until[peer] = now.Add(c.backoff)
	}
	maps.DeleteFunc(c.until, func(_ peerDir, until time.Time) bool { return !now.Before(until) })
	if wasOutpaced && len(c.until) == 0 {
		c.ended = now
	}
}

// begin chooses the backoff of a directory that has just been outpaced.
func (c *comparison) begin(now time.Time) {
	c.until = map[peerDir]time.Time{}
	relapsed := !c.ended.IsZero() && now.Sub(c.ended) < relapseWindow
	if relapsed {
		c.backoff = min(2*c.backoff, rejoinBackoffMax)
	} else {
		c.backoff = rejoinBackoffMin
	}
}

// Peers reaches the other brokers.
type Peers interface {
	// SyncTimes returns the result of Watch.SyncTimes on another broker.
	SyncTimes(ctx context.Context, broker int32) (map[uuid.UUID]time.Duration, error)
}

// A comparer publishes Watch.outpaced. It sends no request while no disk of this broker is slow.
type comparer struct {
	watch  *Watch
	logs   *logdir.Manager
	image  func() *metadata.Image
	peers  Peers
	logger *slog.Logger

	dirs map[uuid.UUID]*comparison
}

func (c *comparer) run(ctx context.Context) {
	c.dirs = map[uuid.UUID]*comparison{}
	for periodic.Wait(ctx, compareInterval) {
		slow := c.watch.slowSyncs()
		if len(slow) > 0 || len(c.watch.outpaced.Load().pairs) > 0 {
			c.compare(slow, c.request(ctx, c.replicaBrokers(slow)))
		}
	}
}

// replicaBrokers returns the other brokers that replicate a partition whose writes wait for one of the slow directories.
func (c *comparer) replicaBrokers(slow map[uuid.UUID]time.Duration) map[int32]bool {
	brokers := map[int32]bool{}
	for t, n := range c.image().PartitionsOf(c.logs.NodeID()) {
		name := topic.Partition{Topic: t.Name, Partition: n}
		dir, _ := c.logs.DirectoryID(name)
		if _, isSlow := slow[dir]; isSlow && syncsBeforeCommit(c.logs, name) {
			for _, id := range t.Partitions[n].ISR {
				brokers[id] = true
			}
		}
	}
	delete(brokers, c.logs.NodeID())
	return brokers
}

// syncsBeforeCommit reports whether writes to a partition wait for syncs. Otherwise slow syncs do not delay them.
func syncsBeforeCommit(logs *logdir.Manager, p topic.Partition) bool {
	log := logs.Log(p)
	return log != nil && log.Config().FlushMessages != math.MaxInt64
}

// request returns the sync times of those brokers that report them in time.
func (c *comparer) request(ctx context.Context, brokers map[int32]bool) map[peerDir]time.Duration {
	ctx, cancel := context.WithTimeout(ctx, compareInterval)
	defer cancel()
	all := map[peerDir]time.Duration{}
	var mu sync.Mutex
	var requests sync.WaitGroup
	for broker := range brokers {
		requests.Go(func() {
			times, err := c.peers.SyncTimes(ctx, broker)
			if err != nil {
				c.logger.Debug("cannot get the sync times of a broker", "broker", broker, "err", err)
			}
			mu.Lock()
			defer mu.Unlock()
			for dir, highest := range times {
				all[peerDir{broker, dir}] = highest
			}
		})
	}
	requests.Wait()
	return all
}

// compare updates the history of each directory, and publishes the result if it has changed.
func (c *comparer) compare(slow map[uuid.UUID]time.Duration, peers map[peerDir]time.Duration) {
	before := c.watch.outpaced.Load()
	pairs := map[dirPair]bool{}
	for _, d := range c.logs.Statuses() {
		if c.dirs[d.ID] == nil {
			c.dirs[d.ID] = new(comparison)
		}
		history := c.dirs[d.ID]
		history.update(time.Now(), slow[d.ID], peers)
		for faster := range history.until {
			pairs[dirPair{d.ID, faster}] = true
		}
		if len(history.until) > 0 && !before.has(d.ID) {
			c.logger.Warn("syncs are far slower than on other brokers; check the device and its load",
				"dir", d.Path, "sync time", slow[d.ID], "rejoin backoff", history.backoff)
		}
	}
	if !maps.Equal(pairs, before.pairs) {
		c.watch.outpaced.Store(&outpacedDirs{pairs})
		component.Signal(c.watch.changed)
	}
}
