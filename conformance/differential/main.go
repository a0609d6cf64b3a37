// Command differential sends the same requests to Kafka and gregor, and compares the responses and the state after each
// request. Random sequences cover the four types of groups, share partitions, the share coordinator and transactions.
// Fixed sequences cover ApiVersions, the limits, all versions of the common APIs, and the messages of admin errors.
//
//	differential [-first 1] [-seeds 100] [-only groups,transactions] [-v] KAFKA GREGOR
//
// Both must be single nodes with the ID 1 and the configuration GROUP_KEYS of conformance/lib.sh. The part other-leader needs a
// broker 2 as well, and runs only if it is named. docs/compatibility.md lists the intentional differences.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/peer"
)

const (
	steps      = 50
	partitions = 4
	workers    = 6
)

// A scenario returns a function that performs its next step and describes the result.
type scenario func(*target) (step func() string)

// A part is a scenario that runs with many seeds, or a fixed sequence that runs once, while nothing else does.
type part struct {
	name   string
	random scenario
	fixed  func(*target) []string

	allowsHints  bool // gregor's results may continue after Kafka's
	needsCluster bool
}

var parts = []part{
	{name: "groups", random: groups},
	{name: "transactions", random: transactions},
	{name: "share-groups", random: shareGroups},
	{name: "share-partitions", random: sharePartitions},
	{name: "share-state", random: shareState},
	{name: "streams-groups", random: streamsGroups},
	{name: "api-versions", fixed: apiVersions},
	{name: "share-limits", fixed: shareLimits},
	{name: "streams-limits", fixed: streamsLimits},
	{name: "versions", fixed: versions},
	{name: "other-leader", fixed: otherLeader, needsCluster: true},
	{name: "admin-errors", fixed: adminErrors, allowsHints: true},
}

var verbose = flag.Bool("v", false, "also print the steps that match")

func main() {
	first, seeds := flag.Uint64("first", 1, "the first seed"), flag.Uint64("seeds", 100, "how many seeds")
	only := flag.String("only", "", "the names of the parts to run, separated by commas")
	flag.Parse()
	if flag.NArg() != 2 {
		log.Fatal("expected two arguments: the addresses of Kafka and gregor")
	}
	chosen := slices.DeleteFunc(slices.Clone(parts), func(p part) bool { return p.needsCluster })
	if *only != "" {
		chosen = nil
		for name := range strings.SplitSeq(*only, ",") {
			i := slices.IndexFunc(parts, func(p part) bool { return p.name == name })
			if i < 0 {
				log.Fatalf("-only: no part is named %q", name)
			}
			chosen = append(chosen, parts[i])
		}
	}
	exit := 0
	for _, p := range chosen {
		if !p.run(*first, *seeds) {
			exit = 1
		}
	}
	os.Exit(exit)
}

// run prints one line with the result, and reports whether the brokers agree.
func (p part) run(first, seeds uint64) bool {
	if p.fixed != nil {
		return p.runFixed()
	}
	n, equal := compareAll(p.random, first, first+seeds)
	if n > 0 {
		fmt.Printf("FAIL %s: %d of %d seeds differ\n", p.name, n, seeds)
		return false
	}
	fmt.Printf("ok   %s: %d steps match Kafka's responses and state, %d were skipped after an intentional difference\n", p.name, equal, seeds*steps-equal)
	return true
}

func (p part) runFixed() bool {
	var results [2][]string
	for i := range results {
		s := newTarget(flag.Arg(i), 0, 200*time.Millisecond)
		results[i] = p.fixed(s)
		s.close()
	}
	for i, line := range results[0] {
		if name, _, _ := strings.Cut(line, ": "); intendedResults[name] != "" {
			results[0][i] = name + ": " + intendedResults[name]
		}
		if p.allowsHints && strings.HasPrefix(results[1][i], results[0][i]) {
			results[1][i] = results[0][i]
		}
	}
	if slices.Equal(results[0], results[1]) {
		if *verbose {
			log.Printf("%s\n%s", p.name, strings.Join(results[0], "\n"))
		}
		fmt.Printf("ok   %s: %d results match Kafka's, or differ as intended\n", p.name, len(results[0]))
		return true
	}
	for i, side := range []string{"want:", "got: "} {
		for _, line := range results[i] {
			if !slices.Contains(results[1-i], line) {
				log.Println(side, line)
			}
		}
	}
	fmt.Printf("FAIL %s: the results differ\n", p.name)
	return false
}

// compareAll returns the number of seeds that differ and the number of steps that match.
func compareAll(p scenario, first, end uint64) (seeds, equalSteps uint64) {
	var differing, equal atomic.Uint64
	var running sync.WaitGroup
	for w := range uint64(workers) {
		running.Go(func() {
			for seed := first + w; seed < end; seed += workers {
				// Only a timeout distinguishes a blocked join from a slow one, so a difference counts only if it
				// persists with a longer timeout.
				n, d := compare(p, seed, 30*time.Millisecond)
				if d != "" {
					n, d = compare(p, seed, 500*time.Millisecond)
				}
				equal.Add(uint64(n))
				if d != "" {
					differing.Add(1)
					fmt.Printf("seed %d differs:\n%s\n", seed, d) // a CI run keeps only the standard output
				}
			}
		})
	}
	running.Wait()
	return differing.Load(), equal.Load()
}

// compare runs a seed until the first step that differs, and returns the number of matching steps. It also returns
// their history, unless the difference is intentional.
func compare(p scenario, seed uint64, patience time.Duration) (equal int, difference string) {
	a, b := newTarget(flag.Arg(0), seed, patience), newTarget(flag.Arg(1), seed, patience)
	defer a.close()
	defer b.close()
	var history []string
	for kafka, gregor := p(a), p(b); len(history) < steps; {
		a.intentional = false
		want, got := kafka(), gregor()
		if got != want && (a.intentional || a.reassigned && slices.Equal(errorCodes(got), errorCodes(want))) {
			break
		}
		if got != want {
			return len(history), strings.Join(append(history, "kafka:  "+want, "gregor: "+got), "\n")
		}
		history = append(history, "        "+got)
	}
	if *verbose {
		log.Printf("seed %d\n%s", seed, strings.Join(history, "\n"))
	}
	return len(history), ""
}

func errorCodes(step string) []string {
	return slices.DeleteFunc(strings.Fields(step), func(word string) bool { return !strings.Contains(word, "ErrorCode=") })
}

// A target is one broker under test, with a unique name that serves as topic, group and transactional ID.
type target struct {
	*rand.Rand
	address  string
	patience time.Duration
	name     string
	topicID  [16]byte
	client   *peer.Client
	ctx      context.Context
	cancel   context.CancelFunc
	cleanups []func()

	intentional bool // in this step, gregor intentionally differs from Kafka
	reassigned  bool // the brokers may have chosen different assignments, so only error codes must match
}

func newTarget(address string, seed uint64, patience time.Duration) *target {
	s := &target{Rand: rand.New(rand.NewPCG(seed, 0)), address: address, patience: patience, name: fmt.Sprint("d", rand.Uint64())}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.client = s.connect("differential")
	s.topicID = s.createTopic(s.name, partitions)
	await("the topic and the coordinators", func() bool {
		for kind := range int8(2) {
			call[kmsg.Response](s, 3, &kmsg.FindCoordinatorRequest{CoordinatorKey: s.name, CoordinatorType: kind})
		}
		return !slices.Contains(s.ends(0), -1) && s.fetch(nil, -1).ErrorCode == 0 && s.transaction().ErrorCode == kerr.TransactionalIDNotFound.Code
	})
	time.Sleep(patience) // Kafka's group coordinator is the last to learn of a new topic
	return s
}

// createTopic creates a topic on broker 1, and returns its ID.
func (s *target) createTopic(name string, count int32) [16]byte {
	t := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
	for i := range count {
		t.ReplicaAssignment = append(t.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: i, Replicas: []int32{1}})
	}
	request := &kmsg.CreateTopicsRequest{TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{t}}
	return call[*kmsg.CreateTopicsResponse](s, 7, request).Topics[0].TopicID
}

func (s *target) close() {
	for _, cleanup := range s.cleanups {
		cleanup()
	}
	call[kmsg.Response](s, 5, &kmsg.DeleteTopicsRequest{TopicNames: []string{s.name}, TimeoutMillis: 60_000})
	s.cancel()
	s.client.Close()
}

func (s *target) connect(clientID string) *peer.Client {
	return peer.New(peer.Options{ClientID: clientID, Timeout: 5 * time.Minute, Dial: func(ctx context.Context) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", s.address)
	}})
}

func call[R kmsg.Response](s *target, version int16, req kmsg.Request) R {
	return callOn[R](s, s.client, version, req)
}

func callOn[R kmsg.Response](s *target, c *peer.Client, version int16, req kmsg.Request) R {
	resp, err := c.Request(s.ctx, req, version)
	if err != nil {
		log.Fatalf("%s: %T%.2000s: %v", s.address, req, s.render(req), err)
	}
	return resp.(R)
}

func await(what string, done func() bool) {
	for began := time.Now(); !done(); time.Sleep(5 * time.Millisecond) {
		if time.Since(began) > time.Minute {
			log.Fatal("gave up waiting for ", what)
		}
	}
}

func pick[T any](s *target, of ...T) T { return of[s.IntN(len(of))] }

// mostly returns right five times out of six, and otherwise one of wrong.
func mostly[T any](s *target, right T, wrong ...T) T {
	return pick(s, right, right, right, right, right, pick(s, wrong...))
}

func nameOf(code int16) string {
	if code == 0 {
		return "NONE"
	}
	return kerr.TypedErrorForCode(code).Message
}

// ends returns the end offsets of partitions 0 and 1 for an isolation level.
func (s *target) ends(isolation int8) []int64 {
	list := make([]int64, 2)
	for _, p := range call[*kmsg.ListOffsetsResponse](s, 2, &kmsg.ListOffsetsRequest{ReplicaID: -1, IsolationLevel: isolation, Topics: []kmsg.ListOffsetsRequestTopic{
		{Topic: s.name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: -1}, {Partition: 1, Timestamp: -1}}},
	}}).Topics[0].Partitions {
		list[p.Partition] = p.Offset
	}
	return list
}

func (s *target) fetch(member *string, epoch int32) kmsg.OffsetFetchResponseGroup {
	return call[*kmsg.OffsetFetchResponse](s, 9, &kmsg.OffsetFetchRequest{RequireStable: true, Groups: []kmsg.OffsetFetchRequestGroup{
		{Group: s.name, MemberID: member, MemberEpoch: epoch, Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: s.name, Partitions: []int32{0, 1, 2, 3}}}},
	}}).Groups[0]
}

// offsets returns the committed offset of each partition, or its negated error code.
func (s *target) offsets() (list []int64) {
	for _, p := range s.fetch(nil, -1).Topics[0].Partitions {
		list = append(list, max(p.Offset, 0)-int64(p.ErrorCode))
	}
	return list
}
