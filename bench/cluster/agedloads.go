//go:build linux

package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/bench/internal/agedlog"
	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

var agedRounds = flag.Int("aged.rounds", 6, "rounds of -what agedread, of which the first third is a warm-up")

const (
	fewPartitions  = 20 // the baseline of agedRead
	tailPartitions = 4
	waitingFetches = 1200
)

func agedMemory(a *agedNode) error  { return a.onMainTopic(a.writeToAll) }
func agedThreads(a *agedNode) error { return a.onMainTopic(a.waitForDisk) }

func agedRead(a *agedNode) error {
	return a.onMainTopic(func(t agedTopic) error { return a.readOldRecords(t, *agedRounds, "cold", "cached") })
}

// writeToAll produces enough to each partition that its indexes grow, and that the garbage collector runs.
func (a *agedNode) writeToAll(t agedTopic) error {
	return a.phase(fmt.Sprintf("writing to %d partitions", t.partitions), *agedLatency, func() error {
		for range 50 {
			if _, err := a.writeEach(t, keyedBatch()); err != nil {
				return err
			}
			time.Sleep(100 * time.Millisecond)
		}
		if a.disk.Size(t.path(0, agedlog.FileName(t.ActiveBase(), ".log"))) < (t.End-t.ActiveBase())*agedlog.BatchSize+50*int64(len(keyedBatch())) {
			return errors.New("the broker did not append to the full active segment")
		}
		return nil
	})
}

// readOldRecords measures the CPU time for one consumer of sealed segments, with few partitions and with all. Each round
// reads other records, once for each of caches: first from the disk and then from the page cache. The disk has no
// latency, because one consumer would need a minute for each GiB.
func (a *agedNode) readOldRecords(t agedTopic, rounds int, caches ...string) error {
	type variant struct {
		partitions int
		cache      string
	}
	counts := slices.Compact([]int{fewPartitions, t.partitions})
	costs, reads := map[variant][]float64{}, map[variant][]float64{}
	err := a.phase("reading old records", 0, func() error {
		steps := int64(rounds * len(counts))
		for step := range steps {
			a.endTurn()
			a.must(a.disk.Evict())
			count := counts[int(step)%len(counts)]
			for _, cache := range caches {
				cost, read, err := a.readPass(t, t.at(t.ActiveBase() * step / steps)[:count])
				if err != nil {
					return err
				}
				v := variant{count, cache}
				costs[v], reads[v] = append(costs[v], cost), append(reads[v], read)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, cache := range caches {
		for _, count := range counts {
			v, name := variant{count, cache}, fmt.Sprintf("%s records of %d partitions", cache, count)
			a.report(name+": CPU time", "ms/GiB", afterWarmUp(costs[v]))
			a.report(name+": bytes read from the disk per byte fetched", ratio, afterWarmUp(reads[v]))
			if count != fewPartitions {
				a.report(fmt.Sprint(name, ": CPU time against ", fewPartitions), ratio, afterWarmUp(costs[v])/afterWarmUp(costs[variant{fewPartitions, cache}]))
			}
		}
	}
	return nil
}

// readPass consumes 400 MiB, or proportionally less of smaller segments. It returns the broker's CPU time in ms/GiB,
// and the bytes read from the disk per byte fetched.
func (a *agedNode) readPass(t agedTopic, cursors []cursor) (cost, read float64, err error) {
	cpuBefore, readBefore, total := a.processorTime(1), a.disk.BytesRead(), int64(0)
	for total < *agedSegmentMiB*(400<<10) {
		received, err := a.poll(a.clients[1], t, cursors, 1<<20)
		if err != nil {
			return 0, 0, err
		}
		total += received
	}
	cost = (a.processorTime(1) - cpuBefore).Seconds() * 1000 * (1 << 30) / float64(total)
	return cost, float64(a.disk.BytesRead()-readBefore) / float64(total), nil
}

// agedTail measures the first tailing fetch on logs that the broker has never seen, and after a clean restart. Between
// the two the broker recovers the active segments, so that it knows them as if it had written them.
func agedTail(a *agedNode) error {
	t := mainTopic(tailPartitions)
	startAndTail := func(when string) error {
		if err := a.measureStartup(t, when); err != nil {
			return err
		}
		return a.tail(t, when)
	}
	a.install(t)
	if err := startAndTail("on Kafka's files"); err != nil {
		return err
	}
	a.shutDown()
	a.disk.Remove(cleanShutdownFile)
	a.putCheckpoint(recoveryPointFile, agedTopic.ActiveBase, t)
	if err := a.startCold(t); err != nil {
		return err
	}
	a.shutDown()
	return startAndTail("after a clean restart")
}

// tail produces a record to each partition, and fetches those records with read_committed. The disk has no latency,
// because a broker that reads whole segments would need minutes.
func (a *agedNode) tail(t agedTopic, when string) error {
	batch, before := keyedBatch(), a.disk.BytesRead()
	cursors, err := a.writeEach(t, batch)
	if err != nil {
		return err
	}
	a.reportMemory("produce "+when+": read from the disk", a.disk.BytesRead()-before)
	return a.phase("first tailing fetch "+when, 0, func() error {
		for len(cursors) > 0 {
			batches, err := a.fetch(a.clients[1], t, cursors, 1<<20, readCommitted)
			if err != nil {
				return err
			}
			var waiting []cursor
			for _, c := range cursors {
				got, err := record.First(batches[c.partition])
				if len(batches[c.partition]) == 0 {
					waiting = append(waiting, c)
				} else if err != nil || got.Verify() != nil || got.BaseOffset() != c.offset || got.CRC() != batch.CRC() {
					return fmt.Errorf("%s-%d: the batch fetched for offset %d is not the produced one", t.name, c.partition, c.offset)
				}
			}
			cursors = waiting
		}
		return nil
	})
}

// waitForDisk sends fetches for different old records, each on its own connection, while the disk completes no read
// for five seconds.
func (a *agedNode) waitForDisk(t agedTopic) error {
	a.must(a.disk.Evict())
	var connected sync.WaitGroup
	connecting := make(chan struct{}, 16) // Kafka's listen backlog is only 50
	connected.Add(waitingFetches)
	hold := sync.OnceValue(func() time.Time {
		connected.Wait()
		until := time.Now().Add(5 * time.Second)
		a.disk.HoldReads(until)
		return until
	})
	return a.phase(fmt.Sprintf("%d fetches wait for the disk", waitingFetches), 0, func() error {
		return firstError(waitingFetches, func(i int, client *peer.Client) error {
			connecting <- struct{}{}
			_, connectErr := a.request(client, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}, 9)
			<-connecting
			connected.Done()
			until := hold()
			// Partition 0 is left out, because the scrubber may have cached a part of it.
			c := cursor{int32(1 + i%(t.partitions-1)), t.ActiveBase() * int64(i) / waitingFetches}
			_, err := a.poll(client, t, []cursor{c}, 16<<10)
			if err == nil && time.Now().Before(until) {
				err = fmt.Errorf("the fetch from %s-%d at offset %d did not wait for the disk", t.name, c.partition, c.offset)
			}
			return cmp.Or(connectErr, err)
		})
	})
}
