//go:build linux

package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"log"
	"maps"
	"math"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/bench/internal/probe"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

var (
	outageSignals = flag.String("outage.signals", "kill,term,stop", "what -what outage does to a node: kill, term (a clean shutdown) or stop (a frozen process)")
	outageClients = flag.String("outage.clients", "franz-go", "the libraries that -what outage runs in addition to its eager producer: "+strings.Join(slices.Sorted(maps.Keys(libraries)), ", ")+", or an empty list")
	outageRate    = flag.Int("outage.rate", 120, "records per second that each library of -what outage produces and consumes")
	outageTLS     = flag.Bool("outage.tls", false, "the libraries of -what outage use TLS")
	outageRounds  = flag.Int("outage.rounds", 1, "how often -what outage repeats each fault; the node is the group coordinator in odd rounds, and the worst round is reported")
)

// outagePartitions gives each topic one partition for each order of the three replicas.
const outagePartitions = 6

// outageProperties has one partition of __consumer_offsets, which gives all groups the same coordinator.
const outageProperties = replicatedProperties + "offsets.topic.num.partitions=1\n"

// The topics of the two eager producers, which have no timeouts and no backoff.
const (
	eager = "eager" // shows the outage of the cluster itself
	feed  = "feed"  // the consumers' figures are for this topic, so that they do not include the delays of a library's producer
)

// The times between two records of a partition of those topics, which are also the resolution of the figures.
const (
	eagerInterval = 10 * time.Millisecond
	feedInterval  = 50 * time.Millisecond
)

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
	*clientSite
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
	r := &outageRun{clientSite: newClientSite(c), topics: append([]string{eager, feed}, clients...), grouped: len(clients) > 0}
	r.createTopics()
	r.startClients(clients)
	for _, signal := range signals {
		for _, active := range []bool{false, true} {
			f, worst := nodeFaults[signal], make([]outageGaps, len(r.streams))
			title := "a node " + f.effect
			if active {
				title = "the active controller " + f.effect
			}
			for round := range *outageRounds {
				for i, g := range r.trial(title, f, active, round%2 == 0) {
					worst[i] = outageGaps{max(worst[i].all, g.all), max(worst[i].others, g.others)}
				}
			}
			for i, s := range r.streams {
				c.reportTime(title+": "+s.name, worst[i].all)
				if s.name != eagerStream {
					c.reportTime(title+": "+s.name+", partitions of the other nodes", worst[i].others)
				}
			}
		}
	}
	r.close()
	for _, name := range clients {
		r.checkOrder(name)
	}
}

// outageGaps are the longest gaps of a stream.
type outageGaps struct {
	all    time.Duration
	others time.Duration // among the partitions that the failed node did not lead
}

// checkOrder reads the topic of a library, and reports the records that were stored twice or out of order.
func (r *outageRun) checkOrder(name string) {
	consumer := r.connectFranz(kgo.ConsumeTopics(name))
	defer consumer.Close()
	ends, err := kadm.NewClient(consumer).ListEndOffsets(context.Background(), name)
	r.must(cmp.Or(err, ends.Error()))
	var left, duplicated, reordered int64
	ends.Each(func(end kadm.ListedOffset) { left += end.Offset })
	seen, latest := map[time.Time]bool{}, [outagePartitions]time.Time{}
	for left > 0 {
		fetches := consumer.PollFetches(context.Background())
		r.must(fetches.Err())
		for record := range fetches.RecordsAll() {
			switch due := dueOf(record.Value); {
			case seen[due]:
				duplicated++
			case due.Before(latest[record.Partition]):
				seen[due] = true
				reordered++
			default:
				seen[due], latest[record.Partition] = true, due
			}
			left--
		}
	}
	r.report(name+" producer: records stored twice", "count", float64(duplicated))
	r.report(name+" producer: records stored out of order", "count", float64(reordered))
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
	r.awaitBrokers()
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

const eagerStream = "eager producer"

// startClients starts the eager producer and the named libraries. Each library has a topic and a group of its name.
func (r *outageRun) startClients(names []string) {
	add := func(name string) *probe.Gaps {
		r.streams = append(r.streams, stream{name, probe.NewGaps(outagePartitions)})
		return r.streams[len(r.streams)-1].Gaps
	}
	r.startEager(eager, eagerInterval, add(eagerStream))
	if r.grouped {
		r.startEager(feed, feedInterval, probe.NewGaps(outagePartitions))
	}
	for _, name := range names {
		produced, consumed := add(name+" producer"), add(name+" consumer")
		c := r.start(name, observer{
			produced: func(_ string, partition int32, _ time.Duration) { produced.Mark(partition, time.Now()) },
			consumed: func(topic string, partition int32, _ time.Duration) {
				if topic == feed {
					consumed.Mark(partition, time.Now())
				}
			},
		})
		c.consume(name, feed, name)
		c.produce(order{name, outagePartitions, *outageRate, math.MaxInt32, []string{"default"}})
	}
}

func (r *outageRun) startEager(name string, interval time.Duration, produced *probe.Gaps) {
	p := probe.Producer{
		Nodes: []int32{1, 2, 3}, Topic: name, Partitions: outagePartitions, Interval: interval, Value: eventValue(time.Now(), r.events[0]),
		Dial: func(ctx context.Context, node int32) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", address(node))
		},
		Acknowledged: func(partition int32, _ time.Duration) { produced.Mark(partition, time.Now()) },
	}
	r.running.Go(func() { p.Run(r.ctx) })
}

// trial applies a fault to one node, and returns the longest gaps of each stream. It then restarts the node.
func (r *outageRun) trial(title string, f nodeFault, active, coordinator bool) (gaps []outageGaps) {
	victim := r.prepareVictim(active, coordinator)
	for _, s := range r.streams {
		s.Take()
	}
	began := time.Now()
	r.must(r.processes[victim].Process.Signal(f.signal))
	r.await("the fencing of the node", func() bool { return len(r.metadata(victim%3+1).Brokers) == 2 })
	var line strings.Builder
	fmt.Fprintf(&line, "%s (node %d, coordinator: %v): fenced after %v", title, victim, coordinator, time.Since(began).Round(time.Millisecond))
	r.awaitStreams()
	for _, s := range r.streams {
		each := s.TakeEach()
		all := slices.Max(each)
		gaps = append(gaps, outageGaps{all, slices.Max(slices.Delete(each, int(2*victim-2), int(2*victim)))}) // see createTopics
		fmt.Fprintf(&line, ", %s %v", s.name, all.Round(time.Millisecond))
	}
	log.Print(line.String())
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
