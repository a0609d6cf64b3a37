package clustertest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/topic"
)

// A site is one of several Kafka clusters on the same simulated network.
type site struct {
	*testCluster
	nodes []int
}

// withSites runs a test with a source of the nodes 11, 12, ... and a target of the nodes 1, 2, ...
func withSites(t *testing.T, sourceNodes, targetNodes int, test func(source, target *site)) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		test(c.startSite(11, sourceNodes, ""), c.startSite(1, targetNodes, ""))
	})
}

// startSite starts n nodes as a cluster of their own, whose topics have n replicas. A single node is standalone.
func (c *testCluster) startSite(first, n int, settings string) *site {
	c.Helper()
	s := &site{testCluster: c}
	var voters []string
	for id := first; id < first+n; id++ {
		s.nodes, voters = append(s.nodes, id), append(voters, fmt.Sprintf("%d@n%[1]d:9093", id))
	}
	roles := bothRoles + " controller.quorum.voters=" + strings.Join(voters, ",")
	if n == 1 {
		roles = standalone
	}
	all := fmt.Sprint(roles, " group.initial.rebalance.delay.ms=0 offsets.topic.num.partitions=3 ",
		"transaction.state.log.num.partitions=1 log.retention.check.interval.ms=5000 default.replication.factor=", n, " ", settings)
	c.brokers = strings.Fields(all + brokerOnly)
	c.Configure(strings.Fields(all), s.nodes...)
	c.Start(s.nodes...)
	return s
}

func (s *site) addresses() (list []string) {
	for _, id := range s.nodes {
		list = append(list, cluster.Addr(id))
	}
	return list
}

// running returns a node that is up.
func (s *site) running() int {
	for _, id := range s.nodes {
		if s.Node(id).Broker() != nil {
			return id
		}
	}
	s.Fatal("all nodes are down")
	return 0
}

// kafka returns a client of this site that writes to the partitions that its records name.
func (s *site) kafka(opts ...kgo.Opt) *kgo.Client {
	s.Helper()
	return s.Client(append([]kgo.Opt{kgo.SeedBrokers(s.addresses()...), kgo.MetadataMinAge(10 * time.Millisecond), kgo.RecordPartitioner(kgo.ManualPartitioner())}, opts...)...)
}

// admin calls f with a client that is closed afterwards.
func (s *site) admin(f func(*kadm.Client)) {
	client := s.kafka()
	defer client.Close()
	f(kadm.NewClient(client))
}

// create creates a topic with configs of the form key=value.
func (s *site) create(name string, partitions int32, configs ...string) {
	s.Helper()
	values := map[string]*string{}
	for _, c := range configs {
		key, value, _ := strings.Cut(c, "=")
		values[key] = &value
	}
	s.admin(func(a *kadm.Client) {
		_, err := a.CreateTopic(s.Context(), partitions, -1, values, name)
		s.Must(err)
	})
	time.Sleep(time.Second)
}

func (s *site) drop(name string) {
	s.Helper()
	s.admin(func(a *kadm.Client) {
		_, err := a.DeleteTopic(s.Context(), name)
		s.Must(err)
	})
	time.Sleep(time.Second)
}

// write produces the values to partition 0, one batch each. A value of the form key=value has a key, and key= is a tombstone.
func (s *site) write(name string, values ...string) {
	s.Helper()
	client := s.kafka()
	defer client.Close()
	s.Must(writeWith(s.Context(), client, name, values...))
}

func writeWith(ctx context.Context, client *kgo.Client, name string, values ...string) error {
	for _, v := range values {
		r := &kgo.Record{Topic: name, Value: []byte(v)}
		if key, value, ok := strings.Cut(v, "="); ok {
			r.Key = []byte(key)
			if value == "" {
				r.Value = nil
			}
		}
		if err := client.ProduceSync(ctx, r).FirstErr(); err != nil {
			return err
		}
	}
	return nil
}

// fetch returns a partition's log start offset and batches from its leader, and the aborted transactions.
func (s *site) fetch(p topic.Partition, isolation int8) (start int64, batches []record.Batch, aborted []kmsg.FetchResponseTopicPartitionAbortedTransaction) {
	s.Helper()
	leader := int(s.topic(s.running(), p.Topic).Partitions[p.Partition].Leader)
	list := kmsg.NewPtrListOffsetsRequest()
	list.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: p.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: p.Partition, CurrentLeaderEpoch: -1, Timestamp: -2}}}}
	start = request[*kmsg.ListOffsetsResponse](s.testCluster, leader, 9092, 7, list).Topics[0].Partitions[0].Offset
	for at := start; ; {
		req := fetchRequest(p, at)
		req.IsolationLevel = isolation
		resp := request[*kmsg.FetchResponse](s.testCluster, leader, 9092, 12, req).Topics[0].Partitions[0]
		s.wantCode("Fetch", resp.ErrorCode, nil)
		if len(resp.RecordBatches) == 0 {
			return start, batches, aborted
		}
		aborted = append(aborted, resp.AbortedTransactions...)
		for b, err := range record.Batches(resp.RecordBatches) {
			s.Must(err)
			batches, at = append(batches, b), b.NextOffset()
		}
	}
}

// committed returns what a read_committed consumer gets from partition 0, separated by spaces.
func (s *site) committed(name string) string {
	s.Helper()
	client := s.kafka(kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{name: {0: kgo.NewOffset().AtStart()}}))
	defer client.Close()
	return strings.Join(pollAll(s.Context(), client), " ")
}

// pollAll returns the values that a consumer gets until it has received nothing for a while.
func pollAll(ctx context.Context, client *kgo.Client) (values []string) {
	for {
		poll, cancel := context.WithTimeout(ctx, 3*time.Second)
		records := client.PollFetches(poll).Records()
		expired := poll.Err() != nil
		cancel()
		for _, r := range records {
			values = append(values, string(r.Value))
		}
		if expired {
			return values
		}
	}
}

// wantCopyOf checks that the site serves the same bytes as another one, at both isolation levels.
func (s *site) wantCopyOf(source *site, name string) {
	s.Helper()
	ours, theirs := s.topic(s.running(), name), source.topic(source.running(), name)
	s.want("topic ID and partitions", []any{ours.TopicID, len(ours.Partitions)}, []any{theirs.TopicID, len(theirs.Partitions)})
	describe := func(at *site, p topic.Partition, isolation int8) (string, []byte) {
		start, batches, aborted := at.fetch(p, isolation)
		var all []byte
		for _, b := range batches {
			all = append(all, b...)
		}
		return fmt.Sprintf("start %d, %d batches, aborted %v", start, len(batches), aborted), all
	}
	for n := range ours.Partitions {
		for isolation := range int8(2) {
			p := topic.Partition{Topic: name, Partition: int32(n)}
			got, gotBytes := describe(s, p, isolation)
			want, wantBytes := describe(source, p, isolation)
			if got != want || !bytes.Equal(gotBytes, wantBytes) {
				s.Fatalf("%v at isolation level %d: the copy (%s) differs from the source (%s)", p, isolation, got, want)
			}
		}
	}
}

// tryMirror sends a request for the mirror "m", unless it names another.
func (s *site) tryMirror(r mirroring.Request) (resp mirroring.Response) {
	s.Helper()
	if r.Name == "" {
		r.Name = "m"
	}
	req := kmsg.NewPtrDescribeClusterRequest()
	encoded, err := json.Marshal(r)
	s.Must(err)
	req.UnknownTags.Set(extension.MirrorTag, encoded)
	encoded, _ = extension.Find(&request[*kmsg.DescribeClusterResponse](s.testCluster, s.running(), 9092, 1, req).UnknownTags, extension.MirrorTag)
	s.Must(json.Unmarshal(encoded, &resp))
	return resp
}

// mirror executes an action of the mirror "m", which must succeed.
func (s *site) mirror(action mirroring.Action) mirroring.Response {
	s.Helper()
	resp := s.tryMirror(mirroring.Request{Action: action, Execute: true})
	if resp.Error != "" || resp.Promotion != nil && !resp.Promotion.Done {
		s.Fatalf("%s: %s %+v", action, resp.Error, resp.Promotion)
	}
	return resp
}

// mirrorFrom creates the mirror "m" of all topics of another site. adjust may be nil.
func (s *site) mirrorFrom(source *site, adjust func(*mirroring.Definition)) *mirroring.Plan {
	s.Helper()
	d := mirroring.Definition{Bootstrap: source.addresses(), Topics: ".*"}
	if adjust != nil {
		adjust(&d)
	}
	resp := s.tryMirror(mirroring.Request{Action: mirroring.Create, Definition: &d, Execute: true})
	s.want("error of create", resp.Error, "")
	return resp.Plan
}

func (s *site) status() mirroring.Mirror {
	s.Helper()
	return s.mirror(mirroring.Describe).Mirrors[0]
}

func (s *site) awaitStatus(done func(mirroring.Mirror) bool) (m mirroring.Mirror) {
	s.Helper()
	s.Poll(250*time.Millisecond, 2*time.Minute, func() error {
		if m = s.status(); done(m) {
			return nil
		}
		text, err := json.Marshal(m)
		return errors.Join(err, fmt.Errorf("the mirror's status is %s", text))
	})
	return m
}

// awaitCaughtUp waits until the mirror has found what the source has now, and has copied it.
func (s *site) awaitCaughtUp() {
	s.Helper()
	time.Sleep(6 * time.Second)
	s.awaitStatus(func(m mirroring.Mirror) bool {
		return m.State == mirroring.Mirroring && m.Lag.Records != nil && *m.Lag.Records == 0
	})
	time.Sleep(2 * time.Second) // for the log start offsets
}

// awaitFailure waits until partition 0 of the first topic has failed for a reason.
func (s *site) awaitFailure(reason string) {
	s.Helper()
	m := s.awaitStatus(func(m mirroring.Mirror) bool {
		return m.State == mirroring.Failed && strings.Contains(m.Topics[0].Partitions[0].Reason, reason)
	})
	s.want("lag of a failed mirror", m.Lag, mirroring.Lag{})
	time.Sleep(2 * time.Second)
	s.wantProblem(reason)
}

// wantProblem checks that gregor cluster health fails and mentions a text.
func (s *site) wantProblem(text string) {
	s.Helper()
	client := s.operator(s.running())
	defer client.Close()
	h, err := client.Health(s.Context())
	s.Must(err)
	if out := render.Health(h); h.Healthy() || !strings.Contains(strings.Join(strings.Fields(out), " "), text) {
		s.Errorf("health: got %q, want a problem with %q", out, text)
	}
}

// snapshot stops the nodes to copy their disks, and returns a function that goes back to those copies.
func (s *site) snapshot() (restore func()) {
	s.Helper()
	s.Stop(s.nodes...)
	var restores []func()
	for _, id := range s.nodes {
		disk := s.Node(id).Disk.CrashClone(nil)
		restores = append(restores, func() { s.Node(id).Disk = disk })
	}
	s.Start(s.nodes...)
	return func() {
		s.Stop(s.nodes...)
		for _, f := range restores {
			f()
		}
		s.Start(s.nodes...)
	}
}

// cutFrom cuts the network between two sites until heal is called.
func (s *site) cutFrom(other *site) (heal func()) {
	each := func(f func(from, to int)) {
		for _, a := range s.nodes {
			for _, b := range other.nodes {
				f(a, b)
				f(b, a)
			}
		}
	}
	each(func(from, to int) { s.Link(from, to).Cut() })
	return func() { each(func(from, to int) { s.Link(from, to).Heal() }) }
}
