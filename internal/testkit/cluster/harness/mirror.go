package harness

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
)

// A Site is one of several Kafka clusters on the same simulated network.
type Site struct {
	*TestCluster
	Nodes []int
}

// WithSites runs a test with a source of the nodes 11, 12, ... and a target of the nodes 1, 2, ...
func WithSites(t *testing.T, sourceNodes, targetNodes int, test func(source, target *Site)) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := New(t)
		test(c.StartSite(11, sourceNodes, ""), c.StartSite(1, targetNodes, ""))
	})
}

// StartSite starts n nodes as a cluster of their own, whose topics have n replicas. A single node is standalone.
func (c *TestCluster) StartSite(first, n int, settings string) *Site {
	c.Helper()
	s := &Site{TestCluster: c}
	var voters []string
	for id := first; id < first+n; id++ {
		s.Nodes, voters = append(s.Nodes, id), append(voters, fmt.Sprintf("%d@n%[1]d:9093", id))
	}
	roles := BothRoles + " controller.quorum.voters=" + strings.Join(voters, ",")
	if n == 1 {
		roles = Standalone
	}
	all := fmt.Sprint(roles, " group.initial.rebalance.delay.ms=0 offsets.topic.num.partitions=3 ",
		"transaction.state.log.num.partitions=1 log.retention.check.interval.ms=5000 default.replication.factor=", n, " ", settings)
	c.Brokers = strings.Fields(all + BrokerOnly)
	c.Configure(strings.Fields(all), s.Nodes...)
	c.Start(s.Nodes...)
	return s
}

func (s *Site) Addresses() (list []string) {
	for _, id := range s.Nodes {
		list = append(list, cluster.Addr(id))
	}
	return list
}

// Running returns a node that is up.
func (s *Site) Running() int {
	for _, id := range s.Nodes {
		if s.Node(id).Broker() != nil {
			return id
		}
	}
	s.Fatal("all nodes are down")
	return 0
}

// Kafka returns a client of this site that writes to the partitions that its records name.
func (s *Site) Kafka(opts ...kgo.Opt) *kgo.Client {
	s.Helper()
	return s.Client(append([]kgo.Opt{kgo.SeedBrokers(s.Addresses()...), kgo.MetadataMinAge(10 * time.Millisecond), kgo.RecordPartitioner(kgo.ManualPartitioner())}, opts...)...)
}

// Admin calls f with a client that is closed afterwards.
func (s *Site) Admin(f func(*kadm.Client)) {
	client := s.Kafka()
	defer client.Close()
	f(kadm.NewClient(client))
}

// Create creates a topic with configs of the form key=value.
func (s *Site) Create(name string, partitions int32, configs ...string) {
	s.Helper()
	values := map[string]*string{}
	for _, c := range configs {
		key, value, _ := strings.Cut(c, "=")
		values[key] = &value
	}
	s.Admin(func(a *kadm.Client) {
		_, err := a.CreateTopic(s.Context(), partitions, -1, values, name)
		s.Must(err)
	})
	time.Sleep(time.Second)
}

func (s *Site) Drop(name string) {
	s.Helper()
	s.Admin(func(a *kadm.Client) {
		_, err := a.DeleteTopic(s.Context(), name)
		s.Must(err)
	})
	time.Sleep(time.Second)
}

// Write produces the values to partition 0, one batch each. A value of the form key=value has a key, and key= is a tombstone.
func (s *Site) Write(name string, values ...string) {
	s.Helper()
	client := s.Kafka()
	defer client.Close()
	s.Must(WriteWith(s.Context(), client, name, values...))
}

func WriteWith(ctx context.Context, client *kgo.Client, name string, values ...string) error {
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

// Fetch returns a partition's log start offset and batches from its leader, and the aborted transactions.
func (s *Site) Fetch(p topic.Partition, isolation int8) (start int64, batches []record.Batch, aborted []kmsg.FetchResponseTopicPartitionAbortedTransaction) {
	s.Helper()
	leader := int(s.Topic(s.Running(), p.Topic).Partitions[p.Partition].Leader)
	list := kmsg.NewPtrListOffsetsRequest()
	list.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: p.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: p.Partition, CurrentLeaderEpoch: -1, Timestamp: -2}}}}
	listed := Request[*kmsg.ListOffsetsResponse](s.TestCluster, leader, 9092, 7, list).Topics[0].Partitions[0]
	s.WantCode(fmt.Sprint("ListOffsets of ", p), listed.ErrorCode, nil)
	start = listed.Offset
	for at := start; ; {
		req := FetchRequest(p, at)
		req.IsolationLevel = isolation
		resp := Request[*kmsg.FetchResponse](s.TestCluster, leader, 9092, 12, req).Topics[0].Partitions[0]
		s.WantCode(fmt.Sprint("Fetch of ", p, " at ", at), resp.ErrorCode, nil)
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

// Committed returns what a read_committed consumer gets from partition 0, separated by spaces.
func (s *Site) Committed(name string) string {
	s.Helper()
	client := s.Kafka(kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{name: {0: kgo.NewOffset().AtStart()}}))
	defer client.Close()
	return strings.Join(PollAll(s.Context(), client), " ")
}

// PollAll returns the values that a consumer gets until it has received nothing for a while.
func PollAll(ctx context.Context, client *kgo.Client) (values []string) {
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

// WantCopyOf checks that the site serves the same bytes as another one, at both isolation levels.
func (s *Site) WantCopyOf(source *Site, name string) {
	s.Helper()
	ours, theirs := s.Topic(s.Running(), name), source.Topic(source.Running(), name)
	s.Want("topic ID and partitions", []any{ours.TopicID, len(ours.Partitions)}, []any{theirs.TopicID, len(theirs.Partitions)})
	describe := func(at *Site, p topic.Partition, isolation int8) (string, []byte) {
		start, batches, aborted := at.Fetch(p, isolation)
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

// TryMirror sends a request for the mirror "m", unless it names another.
func (s *Site) TryMirror(r mirroring.Request) (resp mirroring.Response) {
	s.Helper()
	if r.Name == "" {
		r.Name = "m"
	}
	req := kmsg.NewPtrDescribeClusterRequest()
	encoded, err := json.Marshal(r)
	s.Must(err)
	req.UnknownTags.Set(extension.MirrorTag, encoded)
	encoded, _ = extension.Find(&Request[*kmsg.DescribeClusterResponse](s.TestCluster, s.Running(), 9092, 1, req).UnknownTags, extension.MirrorTag)
	s.Must(json.Unmarshal(encoded, &resp))
	return resp
}

// Mirror executes an action of the mirror "m", which must succeed.
func (s *Site) Mirror(action mirroring.Action) mirroring.Response {
	s.Helper()
	resp := s.TryMirror(mirroring.Request{Action: action, Execute: true})
	if resp.Error != "" || resp.Promotion != nil && !resp.Promotion.Done {
		s.Fatalf("%s: %s %+v", action, resp.Error, resp.Promotion)
	}
	return resp
}

// MirrorFrom creates the mirror "m" of all topics of another site. adjust may be nil.
func (s *Site) MirrorFrom(source *Site, adjust func(*mirroring.Definition)) *mirroring.Plan {
	s.Helper()
	d := mirroring.Definition{Bootstrap: source.Addresses(), Topics: ".*"}
	if adjust != nil {
		adjust(&d)
	}
	resp := s.TryMirror(mirroring.Request{Action: mirroring.Create, Definition: &d, Execute: true})
	s.Want("error of create", resp.Error, "")
	return resp.Plan
}

func (s *Site) Status() mirroring.Mirror {
	s.Helper()
	return s.Mirror(mirroring.Describe).Mirrors[0]
}

func (s *Site) AwaitStatus(done func(mirroring.Mirror) bool) (m mirroring.Mirror) {
	s.Helper()
	s.Poll(250*time.Millisecond, 2*time.Minute, func() error {
		if m = s.Status(); done(m) {
			return nil
		}
		text, err := json.Marshal(m)
		return errors.Join(err, fmt.Errorf("the mirror's status is %s", text))
	})
	return m
}

// AwaitCaughtUp waits until the mirror has found what the source has now, and has copied it.
func (s *Site) AwaitCaughtUp() {
	s.Helper()
	time.Sleep(6 * time.Second)
	s.AwaitStatus(func(m mirroring.Mirror) bool {
		return m.State == mirroring.Mirroring && m.Lag.Records != nil && *m.Lag.Records == 0
	})
	time.Sleep(2 * time.Second) // for the log start offsets
}

// AwaitFailure waits until partition 0 of the first topic has failed for a reason.
func (s *Site) AwaitFailure(reason string) {
	s.Helper()
	m := s.AwaitStatus(func(m mirroring.Mirror) bool {
		return m.State == mirroring.Failed && strings.Contains(m.Topics[0].Partitions[0].Reason, reason)
	})
	s.Want("lag of a failed mirror", m.Lag, mirroring.Lag{})
	time.Sleep(2 * time.Second)
	s.WantProblem(reason)
}

// WantProblem checks that gregor cluster health fails and mentions a text.
func (s *Site) WantProblem(text string) {
	s.Helper()
	client := s.Operator(s.Running())
	defer client.Close()
	h, err := client.Health(s.Context())
	s.Must(err)
	if out := render.Health(h); h.Healthy() || !strings.Contains(strings.Join(strings.Fields(out), " "), text) {
		s.Errorf("health: got %q, want a problem with %q", out, text)
	}
}

// CutFrom cuts the network between two sites until heal is called.
func (s *Site) CutFrom(other *Site) (heal func()) {
	each := func(f func(from, to int)) {
		for _, a := range s.Nodes {
			for _, b := range other.Nodes {
				f(a, b)
				f(b, a)
			}
		}
	}
	each(func(from, to int) { s.Link(from, to).Cut() })
	return func() { each(func(from, to int) { s.Link(from, to).Heal() }) }
}

// SplitAtLeader returns the leader of topic t, and the other nodes.
func (s *Site) SplitAtLeader() (leader, others *Site) {
	id := int(s.FirstPartition(s.Running(), "t").Leader)
	return &Site{s.TestCluster, []int{id}}, &Site{s.TestCluster, slices.DeleteFunc(slices.Clone(s.Nodes), func(node int) bool { return node == id })}
}

// IsolateLeader cuts the leader of topic t off from the other nodes of its site, and waits until they have replaced it. Clients and
// other sites can still reach it.
func (s *Site) IsolateLeader() (former, others *Site, heal func()) {
	s.Helper()
	former, others = s.SplitAtLeader()
	leader := int32(former.Nodes[0])
	heal = former.CutFrom(others)
	s.Cleanup(heal)
	for _, id := range others.Nodes {
		s.AwaitISR(id, "t", len(others.Nodes), time.Minute)
	}
	s.Want("the leader according to the former leader", s.FirstPartition(int(leader), "t").Leader, leader)
	return former, others, heal
}

// Transact writes values to partition 0 in one transaction. It leaves the transaction open if end is nil.
func (s *Site) Transact(id, name string, end *kgo.TransactionEndTry, values ...string) *kgo.Client {
	s.Helper()
	client := s.Kafka(kgo.TransactionalID(id), kgo.TransactionTimeout(3*time.Minute))
	s.Must(client.BeginTransaction())
	s.Must(WriteWith(s.Context(), client, name, values...))
	if end != nil {
		s.Must(client.EndTransaction(s.Context(), *end))
		time.Sleep(time.Second)
	}
	return client
}

func (s *Site) TopicConfig(name, key string) string {
	s.Helper()
	return s.DescribeConfig(s.Running(), 9092, kmsg.ConfigResourceTypeTopic, name, key)
}

func (s *Site) SetTopicConfig(name, key, value string) {
	s.Helper()
	s.WantCode(key, s.AlterConfig(s.Running(), 9092, kmsg.ConfigResourceTypeTopic, name, key, value), nil)
	time.Sleep(time.Second)
}

func (s *Site) DeleteBefore(name string, offset int64) (err error) {
	s.Admin(func(a *kadm.Client) {
		var offsets kadm.Offsets
		offsets.AddOffset(name, 0, offset, -1)
		var deleted kadm.DeleteRecordsResponses
		deleted, err = a.DeleteRecords(s.Context(), offsets)
		err = errors.Join(err, deleted.Error())
	})
	return err
}

const (
	WithACLs      = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer " + cluster.WithHTTPToken
	WithSuperUser = WithACLs + " super.users=User:ANONYMOUS"
)

// ChangeACLs adds or removes ACLs such as "Allow alice Read Topic t".
func (s *Site) ChangeACLs(add bool, list ...string) {
	s.Helper()
	client := s.Operator(s.Running())
	defer client.Close()
	for _, text := range list {
		f := strings.Fields(text)
		b := acl.Binding{Kind: acl.Literal, Name: f[4], Principal: security.Principal("User:" + f[1]), Host: acl.Wildcard}
		b.Permission, _ = acl.Parse[acl.Permission](f[0])
		b.Operation, _ = acl.Parse[acl.Operation](f[2])
		b.Type, _ = acl.Parse[acl.ResourceType](f[3])
		if add {
			s.Must(client.AddACL(s.Context(), b))
			continue
		}
		filter := kmsg.DeleteACLsRequestFilter{
			ResourceType: kmsg.ACLResourceType(b.Type), ResourceName: &b.Name, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: new(string(b.Principal)), Operation: kmsg.ACLOperation(b.Operation), PermissionType: kmsg.ACLPermissionType(b.Permission),
		}
		resp := Request[*kmsg.DeleteACLsResponse](s.TestCluster, s.Running(), 9092, 2, &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{filter}})
		s.Want("removed ACLs", len(resp.Results[0].MatchingACLs), 1)
	}
}

// WantOne checks that exactly one text of a list contains a part.
func (s *Site) WantOne(list []string, part string) {
	s.Helper()
	if len(slices.DeleteFunc(slices.Clone(list), func(text string) bool { return !strings.Contains(text, part) })) != 1 {
		s.Errorf("got %q, want one with %q", list, part)
	}
}

func (s *Site) RestartWith(settings string) {
	s.Stop(s.Nodes...)
	s.StartSite(s.Nodes[0], len(s.Nodes), settings)
}

// LeadWith moves the leadership of a topic's only partition.
func (s *Site) LeadWith(name string, node int32) {
	s.Helper()
	replicas := []int32{node}
	for _, id := range s.Nodes {
		if int32(id) != node {
			replicas = append(replicas, int32(id))
		}
	}
	s.AwaitISR(s.Running(), name, len(s.Nodes), time.Minute)
	s.Must(s.Reassign(node, name, replicas))
	time.Sleep(time.Second)
	_ = s.ElectPreferred(int(node), name) // it may lead already
	s.AwaitLeader(int(node), name, node, time.Minute)
	s.AwaitLeader(s.Running(), name, node, time.Minute) // the other helpers ask this node
}

// StoreOffset commits an offset without joining the group, with a leader epoch that no partition has.
func (s *Site) StoreOffset(group, name string, partition int32, offset int64) {
	s.Helper()
	s.Admin(func(a *kadm.Client) {
		var offsets kadm.Offsets
		offsets.Add(kadm.Offset{Topic: name, Partition: partition, At: offset, LeaderEpoch: 77_777, Metadata: "note"})
		s.Must(a.CommitAllOffsets(s.Context(), group, offsets))
	})
}

func (s *Site) StoredOffsets(group string) []kadm.OffsetResponse {
	s.Helper()
	client := s.Kafka(kgo.SeedBrokers(cluster.Addr(s.Running()))) // FindCoordinator fails if it picks a seed that is down
	defer client.Close()
	found, err := kadm.NewClient(client).FetchOffsets(s.Context(), group)
	if err != kerr.GroupIDNotFound {
		s.Must(err)
	}
	return found.Sorted()
}

// HoldOffset stores an offset of partition 0 in a transaction, which stays open until commit is called.
func (s *Site) HoldOffset(group, name string, offset int64) (commit func()) {
	s.Helper()
	client := s.Kafka(kgo.TransactionalID(group), kgo.TransactionTimeout(10*time.Minute))
	id, epoch, err := client.ProducerID(s.Context())
	s.Must(err)
	req := kmsg.NewPtrTxnOffsetCommitRequest()
	req.TransactionalID, req.Group, req.ProducerID, req.ProducerEpoch = group, group, id, epoch
	req.Topics = []kmsg.TxnOffsetCommitRequestTopic{
		{Topic: name, TopicID: s.Topic(s.Running(), name).TopicID, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset}}},
	}
	resp, err := req.RequestWith(s.Context(), client)
	s.Must(err)
	s.WantCode("TxnOffsetCommit", resp.Topics[0].Partitions[0].ErrorCode, nil)
	return func() {
		ended, err := (&kmsg.EndTxnRequest{TransactionalID: group, ProducerID: id, ProducerEpoch: epoch, Commit: true}).RequestWith(s.Context(), client)
		s.Must(err)
		s.WantCode("EndTxn", ended.ErrorCode, nil)
		client.Close()
		time.Sleep(time.Second)
	}
}

// AcceptInGroup returns the values that a member of a share group gets and accepts.
func (s *Site) AcceptInGroup(group, name string) string {
	s.Helper()
	var values []string
	s.Must(records.ConsumeShare(s.Context(), records.ShareOptions{
		Brokers: admin.Brokers{Addresses: s.Addresses(), Dial: s.Dial}, Group: group, Topics: []string{name}, Ack: records.Accept, IdleTimeout: 12 * time.Second,
	}, func(r *kgo.Record) error {
		values = append(values, string(r.Value))
		return nil
	}))
	return strings.Join(values, " ")
}

func (s *Site) ResetShares(group, name string, offset int64) {
	s.Helper()
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: name, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: offset}}},
	}}
	client := s.Kafka()
	var resp *kmsg.AlterShareGroupOffsetsResponse
	s.Await(time.Minute, func() (err error) { // a coordinator may still be starting
		resp, err = req.RequestWith(s.Context(), client)
		s.Must(err)
		if err = kerr.ErrorForCode(resp.ErrorCode); !kerr.IsRetriable(err) {
			s.Must(err)
		}
		return err
	})
	s.WantCode("reset of the partition", resp.Topics[0].Partitions[0].ErrorCode, nil)
}
