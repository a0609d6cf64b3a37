package replication

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
)

// An application copies records in transactions that commit, abort or are abandoned, while brokers are killed. Each
// record arrives exactly once.
func TestExactlyOnce(t *testing.T) {
	t.Parallel()
	for seed := range 8 {
		nodes, level := 1+seed%2*2, int16(seed&2)
		t.Run(fmt.Sprintf("%d nodes, transaction version %d", nodes, level), func(t *testing.T) {
			testsize.SkipInShortUnless(t, seed < 4)
			bubble.Test(t, func(t *testing.T) {
				c := &copying{T: t, nodes: nodes, rng: rand.New(rand.NewPCG(uint64(seed), 0)), cluster: harness.Start(t, nodes,
					"transaction.state.log.num.partitions=2", "offsets.topic.num.partitions=2")}
				c.fill(level)
				for attempts := 0; !c.copy(); attempts++ {
					if attempts == 50 {
						t.Fatal("the records are not copied after 50 attempts")
					}
				}
				c.compare()
			})
		})
	}
}

type copying struct {
	*testing.T
	cluster *harness.TestCluster
	nodes   int
	rng     *rand.Rand
}

const copied = 40

func (c *copying) must(_ any, err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c *copying) options(more ...kgo.Opt) []kgo.Opt {
	return append(more, kgo.SeedBrokers(c.cluster.Addrs()...), kgo.Dialer(c.cluster.Dial), kgo.DisableClientMetrics(), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
}

func (c *copying) fill(level int16) {
	time.Sleep(5 * time.Second) // until all controllers have registered
	client := c.cluster.FastClient()
	feature := kmsg.UpdateFeaturesRequest{FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: "transaction.version", MaxVersionLevel: level, UpgradeType: 2}}}
	resp, err := feature.RequestWith(c.Context(), client)
	if err != nil || resp.ErrorCode != 0 {
		c.Fatal(resp, err)
	}
	c.must(kadm.NewClient(client).CreateTopic(c.Context(), 1, int16(c.nodes), nil, "in"))
	c.must(kadm.NewClient(client).CreateTopic(c.Context(), 3, int16(c.nodes), nil, "out"))
	for n := range copied {
		c.must(client.ProduceSync(c.Context(), &kgo.Record{Topic: "in", Value: []byte{byte(n)}}).First())
	}
}

// poll returns the next records, or none after 20 seconds.
func (c *copying) poll(client *kgo.Client) (records []*kgo.Record) {
	ctx, cancel := context.WithTimeout(c.Context(), 20*time.Second)
	defer cancel()
	for len(records) == 0 && ctx.Err() == nil {
		records = client.PollRecords(ctx, 4).Records()
	}
	return records
}

func (c *copying) maybeKill() {
	if c.rng.IntN(5) == 0 {
		node := c.cluster.Node(1 + c.rng.IntN(c.nodes))
		node.Kill()
		node.Start()
		time.Sleep(5 * time.Second)
	}
}

// copy runs the application until it fails or has no more input. It reports whether the group has committed all input.
func (c *copying) copy() bool {
	s, err := kgo.NewGroupTransactSession(c.options(kgo.TransactionalID("x"), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("in"))...)
	c.must(s, err)
	defer s.Close()
	for s.Begin() == nil {
		records := c.poll(s.Client())
		if len(records) == 0 {
			offsets, _ := kadm.NewClient(s.Client()).FetchOffsets(c.Context(), "g") // empty after an error
			return offsets["in"][0].At == copied
		}
		for i, r := range records {
			records[i] = &kgo.Record{Topic: "out", Value: r.Value}
		}
		if s.ProduceSync(c.Context(), records...).FirstErr() != nil || c.rng.IntN(8) == 0 {
			break
		}
		c.maybeKill()
		if _, err := s.End(c.Context(), c.rng.IntN(4) > 0); err != nil {
			break
		}
		c.maybeKill() // while the markers are in flight
	}
	return false
}

func (c *copying) compare() {
	client, err := kgo.NewClient(c.options(kgo.ConsumeTopics("out"))...)
	c.must(client, err)
	defer client.Close()
	seen := make([]int, copied)
	for records := c.poll(client); len(records) > 0; records = c.poll(client) {
		for _, r := range records {
			seen[r.Value[0]]++
		}
	}
	if slices.Min(seen) != 1 || slices.Max(seen) != 1 {
		c.Errorf("times that each record arrived: %v, want 1 each", seen)
	}
}
