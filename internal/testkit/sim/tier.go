package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

const (
	// One in tieredSeeds seeds uses tiered storage, unless Options.Tiered or Options.Focused is set.
	tieredSeeds = 5

	// tieredSeed is the name under which Result.Faults counts those seeds.
	tieredSeed = "seeds with tiered storage"

	// bucketPrefix starts the key of every object.
	bucketPrefix = "sim/"

	// storeFaultLimit is the longest time that a request of a probe may take while only the store has a fault.
	storeFaultLimit = 100 * time.Millisecond
)

// A tierPlan holds a seed's choices for tiered storage. The main topic, txnTopic and expiringTopic are tiered.
type tierPlan struct {
	enabled bool

	segmentBytes   int
	segmentAge     time.Duration
	localRetention time.Duration
	chunkBytes     int
	compression    bool
	lastTiered     bool // follower.fetch.last.tiered.offset.enable
	expiresBySize  bool // expiringTopic has retention.bytes instead of retention.ms
	ending         ending
}

// drawTierPlan has a random stream of its own, so that it does not change the seeds without tiered storage.
func drawTierPlan(seed uint64, o Options) tierPlan {
	rng := rand.New(rand.NewPCG(seed, 1))
	if seed%tieredSeeds != 0 && !o.Tiered && !o.Focused {
		return tierPlan{}
	}
	retentions, segmentAge := []time.Duration{time.Millisecond, time.Second, 4 * time.Second}, 4*time.Second
	if o.Focused { // the run is short, and most of its records should leave the disks during it
		retentions, segmentAge = []time.Duration{time.Millisecond, time.Millisecond, time.Second}, 2*time.Second
	}
	return tierPlan{
		enabled:        true,
		segmentAge:     segmentAge,
		segmentBytes:   pick(rng, []int{2000, 4000, 8000}),
		localRetention: pick(rng, retentions),
		chunkBytes:     pick(rng, []int{700, 3000, 1 << 16}),
		compression:    rng.IntN(8) == 0,
		lastTiered:     rng.IntN(2) == 0,
		expiresBySize:  rng.IntN(2) == 0,
		ending:         ending(rng.IntN(int(endings))),
	}
}

// settings returns the part of a node's configuration that the plan decides. The nodes never open the folder, because
// broker.Env.TierStore replaces it.
func (p tierPlan) settings() []string {
	if !p.enabled {
		return nil
	}
	return []string{
		"remote.log.storage.system.enable=true",
		"remote.log.storage.manager.class.name=io.aiven.kafka.tieredstorage.RemoteStorageManager",
		"rsm.config.storage.backend.class=io.aiven.kafka.tieredstorage.storage.filesystem.FileSystemStorage",
		"rsm.config.storage.root=/bucket", "rsm.config.key.prefix=" + bucketPrefix,
		fmt.Sprint("rsm.config.chunk.size=", p.chunkBytes), fmt.Sprint("rsm.config.compression.enabled=", p.compression),
		"rlmm.config.remote.log.metadata.topic.num.partitions=2", fmt.Sprint("follower.fetch.last.tiered.offset.enable=", p.lastTiered),
		"remote.log.manager.task.interval.ms=1000", "remote.log.manager.task.retry.backoff.max.ms=4000",
		"log.retention.check.interval.ms=1000", "log.initial.task.delay.ms=500",
	}
}

// tieredConfigs returns the configs of a tiered topic, or nil if the plan has no tiered storage.
func (p plan) tieredConfigs() []kmsg.CreateTopicsRequestTopicConfig {
	if !p.tier.enabled {
		return nil
	}
	deleteDelay := time.Second
	if p.features.undelete {
		deleteDelay = gracePeriod // the topic's delay is its grace period too
	}
	return []kmsg.CreateTopicsRequestTopicConfig{
		{Name: "remote.storage.enable", Value: new("true")},
		{Name: "internal.segment.bytes", Value: new(fmt.Sprint(p.tier.segmentBytes))},
		{Name: "segment.ms", Value: new(fmt.Sprint(p.tier.segmentAge.Milliseconds()))},
		{Name: "local.retention.ms", Value: new(fmt.Sprint(p.tier.localRetention.Milliseconds()))},
		{Name: "file.delete.delay.ms", Value: new(fmt.Sprint(deleteDelay.Milliseconds()))},
	}
}

func (s *simulation) prepareTier() {
	s.faults[tieredSeed]++
	s.bucket = newBucket(s.fork(), s.logger)
	s.expiring.bySize, s.expiring.topics = s.plan.tier.expiresBySize, map[uuid.UUID]*expiringRecords{}
	s.tier = tierChecker{starts: map[*commitlog.Log]int64{}, partitions: map[partitionID]*tierLedger{}}
}

// tierFaults are injected in addition to the other overlapping faults.
var tierFaults = append([]fault{
	{"reassign a tiered partition", 5, (*injection).reassignTiered},
	{"delete a tiered topic", 1, func(b *injection) bool { return b.sendAdmin(deleteRequest(expiringTopic)) }},
}, storeFaults...)

// reassignTiered moves a partition of txnTopic or expiringTopic to three random nodes.
func (b *injection) reassignTiered() bool {
	p := topic.Partition{Topic: txnTopic, Partition: b.partition}
	if b.partition >= transactors {
		p = topic.Partition{Topic: expiringTopic}
	}
	b.targets[p]++
	return b.sendAdmin(reassignRequest(p.Topic, b.drawReplicas(), p.Partition))
}

// endureStoreFault checks that a fault of the store alone delays no producer and no coordinator, and removes no replica
// from an ISR. The cluster is healthy before and after.
func (s *simulation) endureStoreFault() bool {
	if !s.plan.tier.enabled {
		return true
	}
	f, b := s.draw(storeFaults)
	b.duration = 5 * time.Second
	probing, stop := context.WithCancel(s.ctx)
	defer stop()
	probes := s.startProbes(probing)
	if !s.await("the first probes", serviceTimeout, func() error { return probes.servedSince(time.Time{}) }) {
		return false
	}
	s.metadata.setCheck(s.keepsInSyncReplicas("a fault of the store alone"))
	defer s.metadata.setCheck(nil)
	s.inject("store fault alone: "+f.name, f, b)
	probes.begin()
	if !s.await("service after a fault of the store alone ("+f.name+")", b.duration+serviceTimeout, func() error { return probes.servedSince(probes.fault.Add(b.duration)) }) {
		return false
	}
	if outage, where := probes.longest(); outage > storeFaultLimit {
		s.checker.violate("%s was without service for %v during a fault of the store alone (%s); the limit is %v", where, outage, f.name, storeFaultLimit)
	}
	return s.await("recovery after a fault of the store", recoveryTimeout, s.healthy)
}
