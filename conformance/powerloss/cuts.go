//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/conformance/diskcluster"
	"github.com/gregor-kafka/gregor/internal/testkit/loopdisk"
)

// A situation is what the nodes are doing when they lose their power.
type situation struct {
	name    string
	prepare func(*run, diskcluster.Cluster) error // returns at the moment for the cut
	end     func(diskcluster.Cluster) error       // follows the restart; may be nil
}

var situations = []situation{
	{"load", (*run).awaitRequest, nil},
	{"moves", (*run).startMoves, nil},
	{"full disk", (*run).fillDisks, freeDisks},
}

// ballast is the file that fills a disk.
const ballast = "ballast"

// cutRepeatedly makes all cuts but the last, under the clients that keep running. After each one the cluster must become
// healthy, and every client must work again, with no command.
func (r *run) cutRepeatedly() error {
	for i := range r.cutsWanted() - 1 {
		s, began := situations[i%len(situations)], time.Now()
		if err := r.cutDuring(s); err != nil {
			r.compare() // the findings often explain the failure
			return fmt.Errorf("cut %d, with %s: %w", i+1, s.name, err)
		}
		log.Printf("%v: cut %d, with %s, took %.1f s", r.cell, i+1, s.name, time.Since(began).Seconds())
	}
	return nil
}

// cutsWanted is 1 for Kafka, which exits on a full disk.
func (r *run) cutsWanted() int {
	if r.broker == kafka {
		return 1
	}
	return r.cutsPerCell
}

func (r *run) cutDuring(s situation) error {
	victims, outage := r.cluster, outageOfAll
	if r.cut == oneOfThree { // some outages end before the failover, and some after it
		victims, outage = diskcluster.Cluster{r.cluster[r.random.IntN(len(r.cluster))]}, r.upTo(outageOfOne/2)
	}
	if err := r.withhold(); err != nil {
		return err
	}
	if err := s.prepare(r, victims); err != nil {
		return err
	}
	if _, err := r.cyclePower(victims, outage); err != nil {
		return err
	}
	if s.end != nil {
		if err := s.end(victims); err != nil {
			return err
		}
	}
	if delays := r.awaitClients(patience, r.clientsOf(throughout), works); len(delays) > 0 {
		return errors.Join(errors.New(delays[0].description), r.health())
	}
	return diskcluster.Await(patience, func() error { return r.healthThrough(victims[0]) })
}

// cyclePower cuts the power of the nodes, and returns when they serve again. It reports whether their disks have lost data.
func (r *run) cyclePower(nodes diskcluster.Cluster, outage time.Duration) (dropped bool, _ error) {
	if err := nodes.Freeze(); err != nil {
		return false, err
	}
	log.Printf("%v: cut %d of %v", r.cell, r.cuts+1, nodes.Addresses())
	before := logSize(nodes)
	if err := nodes.CutPower(outage); err != nil {
		return false, err
	}
	dropped = logSize(nodes) < before
	r.cuts++
	if len(futureLogs(nodes)) > 0 {
		r.cutsInMoves++
	}
	r.history.countCut()
	if err := nodes.Each((*diskcluster.Node).Start); err != nil {
		return dropped, err
	}
	err := nodes.Each(func(n *diskcluster.Node) error {
		return diskcluster.Await(startupPatience, func() error { return ping(n) })
	})
	r.withholder().release()
	return dropped, err
}

// ping succeeds if the node serves clients.
func ping(n *diskcluster.Node) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(n.Address))
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	return client.Ping(ctx)
}

func (r *run) upTo(limit time.Duration) time.Duration {
	return time.Duration(r.random.Int64N(int64(limit)))
}

// withholder returns the share consumer that leaves records unacknowledged during the cuts.
func (r *run) withholder() client {
	return r.clientsThat(func(c client) bool { return c.name == "java-running-share" })[0]
}

// withhold returns when a share consumer has records that it will not acknowledge. A lossy cut might take these records.
func (r *run) withhold() error {
	if r.lossy() {
		return nil
	}
	holding := r.history.next("holding")
	r.withholder().withhold()
	return awaitEvent(holding, "holding")
}

// awaitRequest returns just after a response, or during the commit of a transaction. At a random time, the brokers would
// mostly be idle, and would have caught up with any sync that they had wrongly put off.
func (r *run) awaitRequest(diskcluster.Cluster) error {
	events := []string{"acked", "confirmed", "committing", "committed"}
	event := events[r.random.IntN(len(events))]
	err := awaitEvent(r.history.next(event), event)
	if event == "committing" {
		time.Sleep(r.upTo(10 * time.Millisecond))
	}
	return err
}

func awaitEvent(happened <-chan struct{}, event string) error {
	select {
	case <-happened:
		return nil
	case <-time.After(patience):
		return fmt.Errorf("no client reports the event %q", event)
	}
}

// startMoves moves every replica of the nodes to their other disk, including those of the internal topics.
func (r *run) startMoves(nodes diskcluster.Cluster) error {
	err := r.retry(func(ctx context.Context, client *kgo.Client) error {
		admin := kadm.NewClient(client)
		dirs, err := admin.DescribeAllLogDirs(ctx, nil)
		if err != nil {
			return err
		}
		results := make(chan error, len(nodes))
		for _, n := range nodes {
			go func() {
				moved, err := admin.AlterBrokerReplicaLogDirs(ctx, n.ID, exchange(n, dirs[n.ID]))
				moved.Each(func(p kadm.AlterReplicaLogDirsResponse) { err = errors.Join(err, p.Err) })
				results <- err
			}()
		}
		return nodes.Each(func(*diskcluster.Node) error { return <-results })
	})
	time.Sleep(r.upTo(time.Millisecond << r.random.IntN(10))) // the duration of the moves varies with the machine
	return err
}

// exchange returns the request that swaps the replicas of a node's two disks.
func exchange(n *diskcluster.Node, dirs kadm.DescribedLogDirs) (request kadm.AlterReplicaLogDirsReq) {
	for i, disk := range n.Disks {
		var replicas kadm.TopicsSet
		dirs[disk.LogDir()].Topics.Each(func(p kadm.DescribedLogDirPartition) {
			if !p.IsFuture {
				replicas.Add(p.Topic, p.Partition)
			}
		})
		request.Add(n.Disks[1-i].LogDir(), replicas)
	}
	return request
}

// futureLogs returns the directories of the moves that have not ended.
func futureLogs(nodes diskcluster.Cluster) (paths []string) {
	for _, disk := range nodes.Disks() {
		found, _ := filepath.Glob(filepath.Join(disk.LogDir(), "*-future"))
		paths = append(paths, found...)
	}
	return paths
}

// fillDisks lets another program take all space of the nodes, which also have to start that way. It returns either while
// the first writes fail, or once the cluster reports the problem.
func (r *run) fillDisks(nodes diskcluster.Cluster) error {
	if err := nodes.EachDisk(func(d loopdisk.Disk) error { return d.Fill(ballast) }); err != nil {
		return err
	}
	r.cutsOnFullDisks++
	if r.random.IntN(2) == 0 {
		time.Sleep(r.upTo(time.Second))
		return nil
	}
	return diskcluster.Await(patience, func() error {
		if err := r.healthThrough(nodes[0]); err == nil || !strings.Contains(err.Error(), "disk-full") {
			return errors.Join(errors.New("health does not report the full disk"), err)
		}
		return nil
	})
}

// freeDisks ends the shortage, after the clients have had a moment to meet it again.
func freeDisks(nodes diskcluster.Cluster) error {
	time.Sleep(time.Second)
	return nodes.EachDisk(func(d loopdisk.Disk) error {
		return errors.Join(os.Remove(filepath.Join(d.Dir, ballast)), d.SyncRoot())
	})
}
