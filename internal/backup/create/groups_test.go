package create_test

import (
	"context"
	"encoding/binary"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/backup/create"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// A listingConn calls beforeListing before it sends a ListGroups request.
type listingConn struct {
	net.Conn
	beforeListing func()
}

func (c listingConn) Write(b []byte) (int, error) {
	if len(b) > 6 && kmsg.Key(binary.BigEndian.Uint16(b[4:])) == kmsg.ListGroups {
		c.beforeListing()
	}
	return c.Conn.Write(b)
}

// withAuthorizer lets ACLs apply to anonymous clients. Only the controllers authenticate.
var withAuthorizer = []gregortest.Option{
	gregortest.Set("offsets.topic.num.partitions=1"), gregortest.Set("super.users=User:node"), gregortest.Set("allow.everyone.if.no.acl.found=true"),
	gregortest.Set("authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
	gregortest.Set("listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT"),
	gregortest.Set("sasl.enabled.mechanisms=PLAIN"), gregortest.Set("sasl.mechanism.controller.protocol=PLAIN"),
	gregortest.Set(`listener.name.controller.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="p" user_node="p";`),
}

// The coordinator moves after the other brokers have listed their groups, and before it lists its own. No broker lists the group.
func TestGroupOfMovingCoordinatorIsBackedUp(t *testing.T) {
	for name, hidden := range map[string]bool{"first backup": false, "later backup that cannot see the coordinator's log": true} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				f := &fixture{T: t, store: storetest.New()}
				f.Cluster = gregortest.NewCluster(t, 3, withAuthorizer...)
				f.repo, f.client = must(archive.Open(archive.Options{URL: "s3://bucket", Store: f.store})), f.connect()
				f.admin = kadm.NewClient(f.client)
				f.createTopic("orders", 1)
				f.produce("orders", "a=1")
				must(0, f.admin.CommitAllOffsets(f.Context(), "g", kadm.Offsets{"orders": {0: {Topic: "orders", At: 1, LeaderEpoch: -1}}}))
				time.Sleep(time.Second)
				log := must(f.admin.Metadata(f.Context(), topic.ConsumerOffsets)).Topics[topic.ConsumerOffsets].Partitions[0]
				if hidden {
					f.mustBackUp()
					must(f.admin.CreateACLs(f.Context(), kadm.NewACLs().Deny("User:ANONYMOUS").Topics(topic.ConsumerOffsets).
						ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpAll)))
					time.Sleep(time.Second)
				}
				move := sync.OnceFunc(func() {
					time.Sleep(100 * time.Millisecond)
					others := slices.DeleteFunc(slices.Clone(log.Replicas), func(id int32) bool { return id == log.Leader })
					must(0, must(f.admin.AlterPartitionAssignments(f.Context(), kadm.AlterPartitionAssignmentsReq{topic.ConsumerOffsets: {0: others}})).Error())
					time.Sleep(time.Second)
				})
				cluster := source.New(source.Options{Bootstrap: f.Addrs(), Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
					nc, err := f.Dial(ctx, network, address)
					if err != nil || address != f.Addrs()[log.Leader-1] {
						return nc, err
					}
					return listingConn{nc, move}, nil
				}})
				defer cluster.Close()
				result := must(create.Run(f.Context(), create.Options{Cluster: cluster, Repository: f.repo}))
				if result.State != archive.Complete || result.Groups != 1 {
					t.Errorf("the backup is %s with %d groups, and lacks %v; want a complete one with the group", result.State, result.Groups, result.Unread)
				}
			})
		})
	}
}

// The leader is cut off from the other nodes after the backup has read the metadata for its cut, and still responds to clients.
func TestLeaderReplacedDuringTheCut(t *testing.T) {
	run(t, 3, func(f *fixture) {
		must(f.admin.CreateTopic(f.Context(), 1, 3, nil, "orders"))
		time.Sleep(time.Second)
		f.produce("orders", "a=1")
		leader := int(must(f.admin.ListTopics(f.Context(), "orders"))["orders"].Partitions[0].Leader)
		others := []int{leader%3 + 1, (leader+1)%3 + 1}
		replace := sync.OnceFunc(func() {
			for _, id := range others {
				f.Cut(leader, id)
				f.Cut(id, leader)
			}
			time.Sleep(8 * time.Second)
			client := must(kgo.NewClient(kgo.SeedBrokers(f.Addrs()[others[0]-1]), kgo.Dialer(f.Dial), kgo.DisableIdempotentWrite()))
			defer client.Close()
			must(client.ProduceSync(f.Context(), &kgo.Record{Topic: "orders", Key: []byte("b"), Value: []byte("2")}).First())
		})
		defer f.Heal()
		cluster := source.New(source.Options{Bootstrap: f.Addrs(), Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			nc, err := f.Dial(ctx, network, address)
			if err != nil || address != f.Addrs()[leader-1] {
				return nc, err
			}
			return listingConn{nc, replace}, nil
		}})
		defer cluster.Close()
		must(create.Run(f.Context(), create.Options{Cluster: cluster, Repository: f.repo}))
		f.want("orders", "a=1", "b=2")
	})
}
