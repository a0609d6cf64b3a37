package longrun

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
)

var (
	first    = flag.Uint64("first", 1, "the first seed")
	seeds    = flag.Uint64("seeds", 1, "the number of seeds")
	nodes    = flag.Int("nodes", 1, "the size of the cluster")
	duration = flag.Duration("duration", 2*time.Hour, "the virtual time of each seed")
)

const (
	stallMax = 500 * time.Millisecond

	// The time between two probes, while the disks are idle and while they are busy.
	idleSpacing = 4 * time.Minute
	busySpacing = 100 * time.Millisecond

	oldRecords     = 256
	oldRecordBytes = 64 << 10

	// week is the default of retention.ms, segment.ms, offsets.retention.minutes and gregor.scrub.interval.ms.
	week = 7 * 24 * time.Hour
)

func TestSeeds(t *testing.T) {
	for seed := *first; seed < *first+*seeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			watchMutexes(t)
			cluster.Run(t, launch, func(c *cluster.Cluster) {
				r := &run{Cluster: c, rng: rand.New(rand.NewPCG(seed, 0))}
				r.prepare()
				r.probeFor(*duration)
				r.checkTasksRan()
			})
		})
	}
}

func launch(ctx context.Context, env cluster.Env) (cluster.Broker, error) {
	return gregor.Start(ctx, gregor.Options{Set: env.Settings, FS: env.FS, Network: env.Network, Logger: env.Logger})
}

// A run is one seed. Its topics are "old", with default settings; "live", which is limited by size; and "table", which is
// compacted. The last two have small segments, so that they roll.
type run struct {
	*cluster.Cluster
	rng    *rand.Rand
	disks  slowDisks
	client *kgo.Client
	admin  *kadm.Client

	probes  int
	longest time.Duration
}

// prepare creates the cluster and its topics, restarts it, and makes the disks slow.
func (r *run) prepare() {
	var ids []int
	var voters []string
	for id := 1; id <= *nodes; id++ {
		ids, voters = append(ids, id), append(voters, fmt.Sprintf("%d@n%[1]d:9093", id))
	}
	// The disks model the syncs of many records, which only a flush key leaves to the background.
	settings := "log.flush.interval.messages=9223372036854775807 listeners=PLAINTEXT://n{id}:9092"
	if len(ids) > 1 {
		settings += ",C://n{id}:9093 process.roles=broker,controller controller.listener.names=C controller.quorum.voters=" + strings.Join(voters, ",")
	}
	r.LogLevel = slog.LevelInfo
	r.Configure(strings.Fields(settings), ids...)
	r.Start(ids...)
	time.Sleep(15 * time.Second)
	r.connect()
	small := new("1048576")
	r.createTopic("old", nil)
	r.createTopic("live", map[string]*string{"segment.bytes": small, "retention.bytes": small})
	r.createTopic("table", map[string]*string{"segment.bytes": small, "cleanup.policy": new("compact")})
	for range oldRecords {
		r.Must(r.produce("old", oldRecordBytes))
	}
	r.Must(r.commit())
	r.client.Close()
	for _, id := range ids {
		r.Stop(id)
		r.Start(id)
		time.Sleep(15 * time.Second)
	}
	time.Sleep(6 * time.Minute) // until the preferred leaders are back, because clients back off when a leader changes
	r.connect()
	r.disks.seek = time.Duration(4+r.rng.IntN(9)) * time.Millisecond
	r.disks.bulk = time.Duration(1000+r.rng.IntN(3000)) * time.Millisecond
	r.disks.busy = make(chan struct{}, 1)
	for _, id := range ids {
		r.Node(id).Disk.SetHook(r.disks.delay)
		r.Cleanup(r.Node(id).RepairDisk)
	}
	r.Must(r.produce("live", 1)) // so that no probe waits for the client's metadata
	r.Must(r.produce("table", 1))
}

func (r *run) connect() {
	r.client = r.Client(kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()))
	r.admin = kadm.NewClient(r.client)
}

func (r *run) createTopic(name string, configs map[string]*string) {
	_, err := r.admin.CreateTopic(r.Context(), 1, int16(min(*nodes, 3)), configs, name)
	r.Must(err)
}

// probeFor sends requests for a time. Only the probes of idle disks write much, so that the background work ends.
func (r *run) probeFor(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(busySpacing) {
		size := 10
		select {
		case <-r.disks.busy:
		case <-time.After(idleSpacing):
			size = 100_000 + r.rng.IntN(100_000)
		}
		r.probe("a write", func() error { return r.produce("live", size) })
		r.probe("a write to a compacted topic", func() error { return r.produce("table", size) })
		r.probe("a read of old records", func() error { return r.fetch("old") })
		r.probe("a read of a compacted topic", func() error { return r.fetch("table") })
		r.probe("an offset commit", r.commit)
	}
	r.Logf("the longest of %d probes in %v took %v; the disks need %v per read and %v per segment", r.probes, d, r.longest, r.disks.seek, r.disks.bulk)
}

func (r *run) probe(what string, request func() error) {
	start := time.Now()
	err := request()
	took := time.Since(start)
	r.probes++
	r.longest = max(r.longest, took)
	if took > stallMax {
		r.Fatalf("stall: %s at %v took %v, want at most %v (error: %v)", what, start, took, stallMax, err)
	}
	if err != nil {
		r.Fatalf("%s at %v failed: %v", what, start, err)
	}
}

func (r *run) produce(topic string, size int) error {
	ctx, cancel := context.WithTimeout(r.Context(), time.Minute)
	defer cancel()
	return r.client.ProduceSync(ctx, &kgo.Record{Topic: topic, Key: []byte{byte(r.rng.IntN(4))}, Value: make([]byte, size)}).FirstErr()
}

func (r *run) commit() error {
	var offsets kadm.Offsets
	offsets.AddOffset("live", 0, int64(r.probes), -1)
	return r.admin.CommitAllOffsets(r.Context(), "group", offsets)
}

// offsets returns the log start offset and the high watermark of a topic.
func (r *run) offsets(topic string) (start, end int64) {
	only := func(list kadm.ListedOffsets, err error) int64 {
		r.Must(err)
		r.Must(list.Error())
		return list[topic][0].Offset
	}
	return only(r.admin.ListStartOffsets(r.Context(), topic)), only(r.admin.ListEndOffsets(r.Context(), topic))
}

// fetch reads a random batch of a topic, unless retention has deleted it.
func (r *run) fetch(topic string) error {
	start, end := r.offsets(topic)
	details, err := r.admin.ListTopics(r.Context(), topic)
	if err != nil || start == end {
		return err
	}
	p := kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset, p.PartitionMaxBytes = start+r.rng.Int64N(end-start), 1
	req := kmsg.NewPtrFetchRequest()
	req.IsolationLevel = int8(r.rng.IntN(2))
	req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	got := r.Request(int(details[topic].Partitions[0].Leader), 9092, 11, req).(*kmsg.FetchResponse).Topics[0].Partitions[0]
	if len(got.RecordBatches) > 0 {
		return nil
	}
	start, _ = r.offsets(topic)
	if p.FetchOffset < start {
		return nil
	}
	return fmt.Errorf("no records at offset %d (error: %v)", p.FetchOffset, kerr.ErrorForCode(got.ErrorCode))
}

// checkTasksRan fails a run that has passed only because a background task was absent or not slow.
func (r *run) checkTasksRan() {
	d := &r.disks
	if min(d.scrubbed.Load(), d.compacted.Load(), d.flushed.Load(), d.removed.Load()) == 0 {
		r.Errorf("slow operations: %d of scrubs, %d of compaction, %d syncs and %d removals; want some of each",
			d.scrubbed.Load(), d.compacted.Load(), d.flushed.Load(), d.removed.Load())
	}
	weeks := int((*duration - 2*time.Hour) / week)
	for _, id := range r.IDs() {
		scrubs := strings.Count(r.Node(id).Logged(), "scrub of all logs completed")
		if scrubs <= weeks {
			r.Errorf("node %d has completed %d scrubs, want %d", id, scrubs, weeks+1)
		}
	}
	live, _ := r.offsets("live")
	old, _ := r.offsets("old")
	if live == 0 || weeks > 0 && old < oldRecords {
		r.Errorf("retention is overdue: the topics live and old start at offsets %d and %d", live, old)
	}
}
