//go:build linux

package main

import (
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/bench/internal/agedlog"
	"github.com/gregor-kafka/gregor/bench/internal/slowdisk"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
)

var (
	agedPartitions = flag.Int("aged.partitions", 200, "partitions of -what agedmemory, agedread, agedbusy and agedthreads")
	agedSegmentMiB = flag.Int64("aged.segment.mib", 1024, "segment size of -what aged")
	agedLatency    = flag.Duration("aged.latency", 8*time.Millisecond, "duration of a read or sync on the slow disk")
	agedTimeout    = flag.Duration("aged.timeout", 10*time.Minute, "fail if one measurement of -what aged takes longer")
)

// ofAgedNode lists the measurements of a single node with full-size logs on a slow disk. -what aged selects them all.
var ofAgedNode = map[string]func(*agedNode) error{
	"agedmemory": agedMemory, "agedread": agedRead, "agedtail": agedTail,
	"agedbusy": agedBusy, "agedthreads": agedThreads, "agedlimit": agedLimit,
}

func checkAgedFlags() error {
	switch {
	case *agedPartitions < fewPartitions || *limitPartitions < fewPartitions:
		return fmt.Errorf("-aged.partitions and -aged.limit.partitions must be at least %d", fewPartitions)
	case *agedSegmentMiB < 64 || *agedSegmentMiB > 1024:
		return errors.New("-aged.segment.mib must be between 64 and 1024")
	case *agedTime <= 0 || *agedTimeout <= 0 || *agedRounds < 1 || *limitMiB < 1 || *agedLatency < 0:
		return errors.New("-aged.time, -aged.timeout, -aged.rounds and -aged.limit.mib must be positive, and -aged.latency must not be negative")
	}
	return nil
}

// An agedNode is a single node whose log directory is a slowdisk.Disk. The disk has latency only during the phases that
// set it, so that preparation is quick.
type agedNode struct {
	*cluster
	disk    *slowdisk.Disk
	longest maximum // the duration of the slowest request in the current phase
}

// measureAged starts a node on an empty disk, runs one measurement on it and removes it.
func measureAged(name string, c *cluster) {
	timeout := time.AfterFunc(*agedTimeout, func() { c.must(fmt.Errorf("%s did not end within -aged.timeout %v", name, *agedTimeout)) })
	defer timeout.Stop()
	a := &agedNode{cluster: c}
	c.size = 1
	c.start(func(*cluster) string {
		mountPoint := filepath.Join(c.dir, "1")
		c.must(os.Mkdir(mountPoint, 0o755))
		a.disk = slowdisk.New(mountPoint)
		c.cleanups = append(c.cleanups, a.disk.Unmount)
		c.must(a.disk.Mount())
		return fmt.Sprintf("log.segment.bytes=%d\n", *agedSegmentMiB<<20)
	})
	defer c.remove()
	if err := ofAgedNode[name](a); err != nil {
		c.must(fmt.Errorf("%s: %w", name, err))
	}
}

// An agedTopic is a topic whose partitions have segments of the same sizes.
type agedTopic struct {
	agedlog.Log
	name       string
	partitions int
}

// newAgedTopic returns a topic whose segments have the given numbers of batches.
func newAgedTopic(name string, partitions int, segments ...int64) agedTopic {
	l := agedlog.Log{Keys: segments[0] / 10, Written: time.Now()}
	for _, count := range segments {
		l.Bases = append(l.Bases, l.End)
		l.End += count
	}
	return agedTopic{l, name, partitions}
}

func batchesPerSegment() int64 { return *agedSegmentMiB << 20 / agedlog.BatchSize }

// mainTopic has three sealed segments in each partition, and an active segment that is 99% full.
func mainTopic(partitions int) agedTopic {
	full := batchesPerSegment()
	return newAgedTopic("aged", partitions, full, full, full, full*99/100)
}

func (t agedTopic) log(partition int32) agedlog.Log {
	t.Partition = partition
	return t.Log
}

func (t agedTopic) path(partition int32, file string) string {
	return fmt.Sprintf("%s-%d/%s", t.name, partition, file)
}

// at returns a cursor at the offset for each partition.
func (t agedTopic) at(offset int64) (cursors []cursor) {
	for p := range int32(t.partitions) {
		cursors = append(cursors, cursor{p, offset})
	}
	return cursors
}

// install creates the topics, stops the node, and gives it their logs as if Kafka had closed them cleanly.
func (a *agedNode) install(topics ...agedTopic) {
	for _, t := range topics {
		a.create(t.name, int32(t.partitions), 1)
		a.must(a.awaitEnd(t, 0))
	}
	a.shutDown()
	for _, t := range topics {
		for p := range int32(t.partitions) {
			for _, f := range t.log(p).Files() {
				a.must(a.disk.Put(t.path(p, f.Name), f.Contents, f.Modified))
			}
		}
	}
	end := func(t agedTopic) int64 { return t.End }
	a.putCheckpoint(recoveryPointFile, end, topics...)
	a.putCheckpoint("replication-offset-checkpoint", end, topics...)
	a.disk.Remove(checkpoint.CleanState)
}

func (a *agedNode) putCheckpoint(name string, offset func(agedTopic) int64, topics ...agedTopic) {
	var lines []string
	for _, t := range topics {
		for p := range t.partitions {
			lines = append(lines, fmt.Sprintln(t.name, p, offset(t)))
		}
	}
	a.must(a.disk.Put(name, strings.NewReader(fmt.Sprintf("0\n%d\n%s", len(lines), strings.Join(lines, ""))), time.Now()))
}

const (
	cleanShutdownFile = ".kafka_cleanshutdown"
	recoveryPointFile = "recovery-point-offset-checkpoint"
)

// shutDown stops the node cleanly and unmounts its disk.
func (a *agedNode) shutDown() {
	a.stop()
	a.must(a.disk.Unmount())
	if a.disk.Size(cleanShutdownFile) == 0 {
		a.must(errors.New("the broker did not shut down cleanly; see its log"))
	}
}

// startCold starts the node with an empty page cache, and waits until it serves the topics.
func (a *agedNode) startCold(topics ...agedTopic) error {
	a.must(a.disk.Mount())
	a.run()
	for _, t := range topics {
		if err := a.awaitEnd(t, t.End); err != nil {
			return err
		}
	}
	return nil
}

// onMainTopic restarts the node with -aged.partitions full partitions, and runs a load on them.
func (a *agedNode) onMainTopic(load func(agedTopic) error) error {
	t := mainTopic(*agedPartitions)
	a.install(t)
	if err := a.measureStartup(t, "on Kafka's files"); err != nil {
		return err
	}
	return load(t)
}

// measureStartup is startCold that also reports the bytes read until the disk is idle.
func (a *agedNode) measureStartup(t agedTopic, when string) error {
	before := a.disk.BytesRead()
	if err := a.startCold(t); err != nil {
		return err
	}
	a.awaitIdleDisk()
	a.reportMemory("startup "+when+": read from the disk", a.disk.BytesRead()-before)
	return nil
}

// awaitIdleDisk waits until the reads that follow startup have ended, so that they do not count for the next phase.
func (a *agedNode) awaitIdleDisk() {
	for range 10 {
		before := a.disk.BytesRead()
		time.Sleep(time.Second)
		if a.disk.BytesRead() == before {
			return
		}
	}
	log.Print("the broker still reads in the background, and the next figures include those reads")
}
