//go:build linux

package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"

	"github.com/gregor-kafka/gregor/bench/internal/memgroup"
	"github.com/gregor-kafka/gregor/bench/internal/slowlink"
	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A cluster is one or three broker processes. Its arrays are indexed by node ID.
type cluster struct {
	size      int32
	command   []string // see server
	kafka     bool     // the server is Apache Kafka
	report    func(figure, unit string, value float64)
	endTurn   func() // lets the other servers run a round of the same measurement
	dir       string
	more      string    // additional lines for server.properties
	own       [4]string // further lines for each node
	wiring    wiring
	caFile    string         // set with wiring.tls
	link      *slowlink.Link // set with wiring.link
	processes [4]*exec.Cmd
	clients   [4]*peer.Client
	groups    []memgroup.Group // with -memory, one for each startup of a node
	cleanups  []func() error   // run after the processes have ended

	commonSteps *int // shared by the servers: how many steps of searchRate all of them have sustained so far
}

const properties = `node.id=%d
log.dirs=%s
listeners=PLAINTEXT://%s,CONTROLLER://%s
controller.quorum.voters=%s
process.roles=broker,controller
controller.listener.names=CONTROLLER
min.insync.replicas=%d
offsets.topic.replication.factor=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
group.consumer.min.heartbeat.interval.ms=500
group.consumer.heartbeat.interval.ms=500
log.segment.delete.delay.ms=10
log.initial.task.delay.ms=10
`

func address(n int32) string { return fmt.Sprint("127.0.0.1:", *port+20*turn+int(n)-1) }

func connect(node int32) *peer.Client {
	to := address(node)
	return peer.New(peer.Options{Timeout: 2 * time.Minute, Reuse: true, Dial: func(ctx context.Context) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", to)
	}})
}

// started lists the clusters that have not been removed.
var started []*cluster

// start creates the cluster's directory and runs the nodes. prepare, if not nil, sets up tiered storage or the disk, and
// returns additional properties.
func (c *cluster) start(prepare func(*cluster) string) {
	var err error
	c.dir, err = os.MkdirTemp(*dir, "cluster")
	c.must(err)
	started = append(started, c)
	if prepare != nil {
		c.more = prepare(c)
	}
	if c.wiring != (wiring{}) {
		c.wire(c.wiring)
	}
	c.run()
}

// run starts the processes and returns when all of them respond to Metadata.
func (c *cluster) run() {
	voters := strings.Join([]string{"1@" + address(11), "2@" + address(12), "3@" + address(13)}[:c.size], ",")
	for id := int32(1); id <= c.size; id++ {
		data := filepath.Join(c.dir, fmt.Sprint(id))
		c.must(os.WriteFile(data+".properties", fmt.Appendf(nil, properties+"%s", id, data, address(id), address(controllerPorts+id), voters, min(c.size, 2), c.more+c.own[id]), 0o644))
		command := c.limited(slices.Concat(c.command, []string{data + ".properties"}))
		cmd := exec.Command(command[0], command[1:]...)
		cmd.Stderr = os.Stderr
		c.must(cmd.Start())
		c.processes[id], c.clients[id] = cmd, connect(id)
	}
	for id, began := int32(1), time.Now(); id <= c.size; {
		if _, err := c.clients[id].Request(context.Background(), &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}, 9); err == nil {
			id++
		} else {
			time.Sleep(time.Millisecond)
			if time.Since(began) > 5*time.Minute {
				c.must(err)
			}
		}
	}
}

// stop shuts down node 1 cleanly. It is for single-node clusters.
func (c *cluster) stop() {
	c.must(c.processes[1].Process.Signal(syscall.SIGTERM))
	c.processes[1].Wait()
}

func (c *cluster) kill() {
	for _, p := range c.processes {
		if p != nil {
			p.Process.Kill()
			p.Wait()
		}
	}
}

func (c *cluster) remove() {
	c.kill()
	for _, cleanup := range c.cleanups {
		if err := cleanup(); err != nil {
			log.Print(err)
		}
	}
	os.RemoveAll(c.dir)
	started = slices.DeleteFunc(started, func(other *cluster) bool { return other == c })
}

func (c *cluster) must(err error) {
	if err != nil {
		fail(err)
	}
}

// failing makes further failures wait while the first one removes the clusters.
var failing sync.Once

// fail removes all clusters and ends the program.
func fail(err error) {
	failing.Do(func() {
		for _, c := range slices.Clone(started) {
			c.remove()
		}
		log.Fatal(err)
	})
}

// failOnSignal removes the clusters at an interrupt, because mounts and cgroups would outlive the program.
func failOnSignal() {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() { fail(fmt.Errorf("received signal: %v", <-signals)) }()
}

// status returns a field of /proc/PID/stat, by its number in proc(5).
func (c *cluster) status(node int32, field int) int64 {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", c.processes[node].Process.Pid))
	c.must(err)
	n, err := strconv.ParseInt(strings.Fields(string(b))[field-1], 10, 64)
	c.must(err)
	return n
}

func (c *cluster) processorTime(nodes ...int32) (sum time.Duration) {
	for _, node := range nodes {
		var t unix.Timespec
		c.must(unix.ClockGettime(int32(^c.processes[node].Process.Pid<<3|2), &t)) // as clock_getcpuclockid(3) does
		sum += time.Duration(t.Nano())
	}
	return sum
}

// pins is a deleted file whose pages keep the memory that touchMemory has freed in the virtual machine.
var pins *os.File

// touchMemory writes and deletes a file. A virtual machine returns free blocks of 2 MiB to its host within seconds, and
// the next use of that memory costs several times as much as the write that is being measured. So one page after every
// 512 KiB goes to another file, which stays until this program ends.
func (c *cluster) touchMemory(megabytes int) {
	unnamed := func() *os.File {
		f, err := os.CreateTemp(*dir, "scratch")
		c.must(err)
		c.must(os.Remove(f.Name()))
		return f
	}
	if pins == nil {
		pins = unnamed()
	}
	f, block := unnamed(), make([]byte, 512<<10)
	for range 2 * megabytes {
		_, err := f.Write(block)
		c.must(err)
		_, err = pins.Write(block[:4<<10])
		c.must(err)
	}
	c.must(f.Close())
}

// awaitDeleted waits until the nodes have freed the space of deleted replicas, so that their directories hold no
// large files.
func (c *cluster) awaitDeleted(nodes ...int32) {
	for _, node := range nodes {
		for began := time.Now(); c.hasLargeFile(node); time.Sleep(10 * time.Millisecond) {
			if time.Since(began) > 2*time.Minute {
				c.must(fmt.Errorf("node %d has not removed the files of a deleted replica", node))
			}
		}
	}
	time.Sleep(100 * time.Millisecond) // a file's name disappears before its pages are freed
}

func (c *cluster) hasLargeFile(node int32) bool {
	files, _ := filepath.Glob(filepath.Join(c.dir, fmt.Sprint(node), "[^_]*", "*.log*"))
	return slices.ContainsFunc(files, func(name string) bool {
		info, err := os.Stat(name)
		return err == nil && info.Size() > 1<<20
	})
}

func (c *cluster) resident(node int32) int64 { return c.status(node, 24) * int64(os.Getpagesize()) }

func (c *cluster) reportTime(figure string, d time.Duration) {
	c.report(figure, "ms", float64(d)/float64(time.Millisecond))
}

func (c *cluster) reportMemory(figure string, bytes int64) {
	c.report(figure, "MiB", float64(bytes)/(1<<20))
}

func (c *cluster) call(node int32, req kmsg.Request, version int16) kmsg.Response {
	return c.callOn(c.clients[node], req, version)
}

func (c *cluster) callOn(conn *peer.Client, req kmsg.Request, version int16) kmsg.Response {
	resp, err := conn.Request(context.Background(), req, version)
	c.must(err)
	return resp
}

func (c *cluster) awaitBrokers() {
	c.await("all brokers to be unfenced", func() bool { return len(c.metadata(1).Brokers) == int(c.size) })
}

// awaitInSync waits until every node knows a topic, and all its replicas are in sync.
func (c *cluster) awaitInSync(name string) {
	for node := int32(1); node <= c.size; node++ {
		c.await("the replicas of "+name, func() bool {
			t := c.metadata(node, name).Topics[0]
			return t.ErrorCode == 0 && !slices.ContainsFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return len(p.ISR) < len(p.Replicas) })
		})
	}
}

func (c *cluster) metadata(node int32, topics ...string) *kmsg.MetadataResponse {
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
	for _, name := range topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	return c.call(node, req, 9).(*kmsg.MetadataResponse)
}

func (c *cluster) controller() int32 {
	req := &kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{{Topic: topic.ClusterMetadata, Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)}}}
	return c.call(1, req, 0).(*kmsg.DescribeQuorumResponse).Topics[0].Partitions[0].LeaderID
}

func (c *cluster) create(name string, partitions int32, replicas ...int32) {
	t := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
	for p := range partitions {
		t.ReplicaAssignment = append(t.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: replicas})
	}
	c.createBy(c.clients[1], t)
}

func (c *cluster) createBy(client *peer.Client, t kmsg.CreateTopicsRequestTopic) {
	resp, err := client.Request(context.Background(), &kmsg.CreateTopicsRequest{TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{t}}, 4)
	c.must(err)
	c.must(kerr.ErrorForCode(resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode))
}

func batchOf(size int) []byte {
	b := record.NewBuilder(record.BuilderOptions{})
	if err := b.Append(record.Record{Timestamp: time.Now().UnixMilli(), Value: make([]byte, size)}); err != nil {
		panic("BUG: " + err.Error())
	}
	return b.Build()
}

// produce sends a batch to each of the partitions in one request, and returns the partitions that did not acknowledge
// it.
func (c *cluster) produce(client *peer.Client, name string, partitions []int32, batch []byte, acks int16) (rejected []int32) {
	t := kmsg.ProduceRequestTopic{Topic: name}
	for _, p := range partitions {
		t.Partitions = append(t.Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: batch})
	}
	resp, err := client.Request(context.Background(), &kmsg.ProduceRequest{Acks: acks, TimeoutMillis: 60_000, Topics: []kmsg.ProduceRequestTopic{t}}, 9)
	if err != nil {
		return partitions
	}
	for _, p := range resp.(*kmsg.ProduceResponse).Topics[0].Partitions {
		if p.ErrorCode != 0 {
			rejected = append(rejected, p.Partition)
		}
	}
	return rejected
}

// awaitAccepted produces to topic t until every partition in waiting has accepted the batch. It returns, for each
// partition, the time from since until it did.
func (c *cluster) awaitAccepted(node int32, waiting []int32, batch []byte, since time.Time) (times []time.Duration) {
	for ; len(waiting) > 0; time.Sleep(time.Millisecond) {
		rejected := c.produce(c.clients[node], "t", waiting, batch, -1)
		times = append(times, slices.Repeat([]time.Duration{time.Since(since).Round(100 * time.Microsecond)}, len(waiting)-len(rejected))...)
		waiting = rejected
	}
	return times
}

// produceBatches produces count single-record batches of the given size to node 1, and retries failures.
func (c *cluster) produceBatches(name string, partition int32, size, count int) {
	client, batch := connect(1), batchOf(size)
	defer client.Close()
	for count > 0 {
		if len(c.produce(client, name, []int32{partition}, batch, -1)) == 0 {
			count--
		} else {
			time.Sleep(10 * time.Millisecond)
		}
	}
}

// drain copies partition 0 as fast as possible, in fetches of 1 MiB as a follower does, and verifies the checksums.
func (c *cluster) drain(to io.Writer, client *peer.Client, name string, end int64) {
	c.copyRange(to, client, name, 0, end)
}

// copyRange is drain from an offset on. It returns the offset after the last batch that it has copied.
func (c *cluster) copyRange(to io.Writer, client *peer.Client, name string, start, end int64) int64 {
	req := kmsg.NewPtrFetchRequest()
	req.Topics = []kmsg.FetchRequestTopic{{Topic: name, Partitions: []kmsg.FetchRequestTopicPartition{kmsg.NewFetchRequestTopicPartition()}}}
	requested := &req.Topics[0].Partitions[0]
	for requested.FetchOffset, requested.PartitionMaxBytes = start, 1<<20; requested.FetchOffset < end; {
		resp, err := client.Request(context.Background(), req, 12)
		c.must(err)
		response := &resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]
		c.must(kerr.ErrorForCode(response.ErrorCode))
		whole := 0
		for b, err := range record.Batches(response.RecordBatches) {
			if err == nil {
				c.must(b.Verify())
				requested.FetchOffset, whole = b.NextOffset(), whole+b.Size()
			}
		}
		_, err = to.Write(response.RecordBatches[:whole])
		c.must(err)
	}
	return requested.FetchOffset
}
