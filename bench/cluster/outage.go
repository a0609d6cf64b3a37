//go:build linux

package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/bench/internal/probe"
	"github.com/gregor-kafka/gregor/internal/topic"
)

var (
	outageSignals = flag.String("outage.signals", "kill,term,stop", "what -what outage does to a node: kill, term (a clean shutdown) or stop (a frozen process)")
	outageClients = flag.String("outage.clients", "franz-go", "the libraries that -what outage runs in addition to its eager producer: franz-go, java (needs Kafka's jars in CLASSPATH), librdkafka (needs the Python package confluent-kafka), or an empty list")
	outageRounds  = flag.Int("outage.rounds", 1, "how often -what outage repeats each fault; the node is the group coordinator in odd rounds, and the worst round is reported")
)

// outagePartitions gives each topic one partition for each order of the three replicas.
const outagePartitions = 6

// outageProperties restores Kafka's defaults for groups. One partition of __consumer_offsets gives all groups the same
// coordinator.
const outageProperties = `offsets.topic.replication.factor=3
offsets.topic.num.partitions=1
group.consumer.min.heartbeat.interval.ms=5000
group.consumer.heartbeat.interval.ms=5000
`

type nodeFault struct {
	signal syscall.Signal
	effect string
}

var nodeFaults = map[string]nodeFault{
	"kill": {syscall.SIGKILL, "killed"},
	"term": {syscall.SIGTERM, "stopped cleanly"},
	"stop": {syscall.SIGSTOP, "frozen"},
}

// A stream is the acknowledgments of a producer, or the records that a consumer receives.
type stream struct {
	name string
	*probe.Gaps
}

// An outageRun is a cluster with running clients.
type outageRun struct {
	*cluster
	topics  []string
	streams []stream
	grouped bool // whether there are consumers
}

// outage measures the longest time without service that any partition has for a client when one node fails. The brokers
// and the client libraries have their default timeouts.
func outage(c *cluster) {
	signals, clients := chosen(c, "outage.signals", *outageSignals, nodeFaults), chosen(c, "outage.clients", *outageClients, libraries)
	if len(signals) == 0 || *outageRounds < 1 {
		c.must(fmt.Errorf("-what outage needs at least one of -outage.signals and of -outage.rounds"))
	}
	r := &outageRun{cluster: c, topics: append([]string{eager, feed}, clients...), grouped: len(clients) > 0}
	r.createTopics()
	defer r.startClients(clients)()
	for _, signal := range signals {
		for _, active := range []bool{false, true} {
			f, worst := nodeFaults[signal], make([]time.Duration, len(r.streams))
			title := "a node " + f.effect
			if active {
				title = "the active controller " + f.effect
			}
			for round := range *outageRounds {
				for i, gap := range r.trial(title, f, active, round%2 == 0) {
					worst[i] = max(worst[i], gap)
				}
			}
			for i, s := range r.streams {
				c.reportTime(title+": "+s.name, worst[i])
			}
		}
	}
}

// chosen splits the value of a flag, and checks that its elements are keys of known.
func chosen[V any](c *cluster, name, value string, known map[string]V) []string {
	list := strings.FieldsFunc(value, func(r rune) bool { return r == ',' })
	for i, element := range list {
		if _, ok := known[element]; !ok || slices.Index(list, element) < i {
			c.must(fmt.Errorf("-%s: %q is unknown or repeated; choose from %v", name, element, slices.Sorted(maps.Keys(known))))
		}
	}
	return list
}

func (r *outageRun) createTopics() {
	r.await("three unfenced brokers", func() bool { return len(r.metadata(1).Brokers) == 3 })
	for _, name := range r.topics {
		t := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
		for p, replicas := range [outagePartitions][]int32{{1, 2, 3}, {1, 3, 2}, {2, 1, 3}, {2, 3, 1}, {3, 1, 2}, {3, 2, 1}} {
			t.ReplicaAssignment = append(t.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(p), Replicas: replicas})
		}
		r.createBy(r.clients[1], t)
	}
	retry(r.cluster, r.clients[1], &kmsg.FindCoordinatorRequest{CoordinatorKey: "g"}, 3, func(r *kmsg.FindCoordinatorResponse) int16 { return r.ErrorCode })
	r.topics = append(r.topics, topic.ConsumerOffsets)
}

// startClients starts the eager producer and the named libraries. It returns the function that stops them.
func (r *outageRun) startClients(names []string) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	add := func(name string) *probe.Gaps {
		r.streams = append(r.streams, stream{name, probe.NewGaps(outagePartitions)})
		return r.streams[len(r.streams)-1].Gaps
	}
	acknowledged := add("eager producer")
	running.Go(func() { runEager(ctx, eager, eagerInterval, acknowledged) })
	if r.grouped {
		running.Go(func() { runEager(ctx, feed, libraryInterval, probe.NewGaps(outagePartitions)) })
	}
	for _, name := range names {
		produced, consumed := add(name+" producer"), add(name+" consumer")
		running.Go(func() { r.must(libraries[name](ctx, r.cluster, name, produced, consumed)) })
	}
	return func() {
		cancel()
		running.Wait()
	}
}

// trial applies a fault to one node, and returns the longest gap of each stream. It then restarts the node.
func (r *outageRun) trial(title string, f nodeFault, active, coordinator bool) (gaps []time.Duration) {
	victim := r.prepareVictim(active, coordinator)
	for _, s := range r.streams {
		s.Take()
	}
	began := time.Now()
	r.must(r.processes[victim].Process.Signal(f.signal))
	r.await("the fencing of the node", func() bool { return len(r.metadata(victim%3+1).Brokers) == 2 })
	line := fmt.Sprintf("%s (node %d, coordinator: %v): fenced after %v", title, victim, coordinator, time.Since(began).Round(time.Millisecond))
	r.awaitStreams()
	for _, s := range r.streams {
		gaps = append(gaps, s.Take())
		line += fmt.Sprintf(", %s %v", s.name, gaps[len(gaps)-1].Round(time.Millisecond))
	}
	log.Print(line)
	if f.signal != syscall.SIGTERM {
		r.processes[victim].Process.Kill()
	}
	r.processes[victim].Wait()
	r.startAgain(victim)
	return gaps
}

// startAgain repeats the command of a node whose process has ended, and waits until the node reports itself as unfenced.
func (r *outageRun) startAgain(node int32) {
	cmd := exec.Command(r.processes[node].Path, r.processes[node].Args[1:]...)
	cmd.Stderr = os.Stderr
	r.must(cmd.Start())
	r.processes[node] = cmd
	r.await("the restarted node", func() bool {
		resp, err := r.clients[node].Request(context.Background(), &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}, 9)
		return err == nil && len(resp.(*kmsg.MetadataResponse).Brokers) == 3
	})
}

// prepareVictim waits until the cluster and the clients have recovered, and returns a node that has the given roles.
func (r *outageRun) prepareVictim(active, coordinator bool) int32 {
	for {
		r.await("preferred leaders with all replicas in sync", r.balanced)
		controller := r.controller()
		victim := controller%3 + 1
		if active {
			victim = controller
		}
		first := victim%3 + 1
		if coordinator {
			first = victim
		}
		order := []int32{first, first%3 + 1, (first+1)%3 + 1}
		r.call(1, &kmsg.AlterPartitionAssignmentsRequest{TimeoutMillis: 10_000, Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{{
			Topic: topic.ConsumerOffsets, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: order}},
		}}}, 0)
		r.await("the group coordinator to move", func() bool {
			return r.balanced() && r.metadata(1, topic.ConsumerOffsets).Topics[0].Partitions[0].Leader == first
		})
		r.awaitStreams()
		if controller > 0 && r.controller() == controller {
			return victim
		}
	}
}

// balanced requests the election of the preferred leaders, and reports whether they lead with all replicas in sync.
func (r *outageRun) balanced() bool {
	r.call(1, &kmsg.ElectLeadersRequest{TimeoutMillis: 10_000}, 2)
	for _, t := range r.metadata(1, r.topics...).Topics {
		if t.ErrorCode != 0 || slices.ContainsFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool {
			return len(p.ISR) < 3 || p.Leader != p.Replicas[0]
		}) {
			return false
		}
	}
	return true
}

// awaitStreams waits until every client is served on every partition again. It lets the consumers send a heartbeat first,
// because only then do they notice that their coordinator has changed.
func (r *outageRun) awaitStreams() {
	const heartbeatInterval = 3 * time.Second
	since := time.Now().Add(time.Second)
	if r.grouped {
		since = since.Add(heartbeatInterval)
	}
	for _, s := range r.streams {
		r.await("the "+s.name, func() bool { return s.AllAfter(since) })
	}
}

func (r *outageRun) await(what string, done func() bool) {
	const limit = 3 * time.Minute
	for began := time.Now(); !done(); time.Sleep(20 * time.Millisecond) {
		if time.Since(began) > limit {
			r.must(fmt.Errorf("waited %v for %s", limit, what))
		}
	}
}
