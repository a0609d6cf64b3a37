package broker

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Node 2 coordinates a group whose partition is on node 1. It connects to that broker with TLS and SASL, as a super
// user or as a principal that has only ClusterAction.
func TestLagInSecuredCluster(t *testing.T) {
	for user, wantDenials := range map[string]string{"admin": "0", "bob": "1"} {
		runSecured(t, func(f *securedCluster) {
			start := func(id int, user string, set ...string) *Broker {
				entry := `org.apache.kafka.common.security.plain.PlainLoginModule required username="USER" password="pw-of-USER" user_admin="pw-of-admin" user_bob="pw-of-bob";`
				b, err := f.tryStart(id, "SASL_SSL,C:SASL_SSL", append(set,
					"controller.quorum.voters=1@n1:9093", "controller.listener.names=C", "inter.broker.listener.name=L", "gregor.http.listener=n{id}:80", "gregor.http.token=hush",
					"sasl.mechanism.inter.broker.protocol=PLAIN", "sasl.mechanism.controller.protocol=PLAIN", withAuthorizer, "super.users=User:admin",
					"listener.name.c.plain.sasl.jaas.config="+plainEntry, "listener.name.l.plain.sasl.jaas.config="+strings.ReplaceAll(entry, "USER", user))...)
				f.Must(err)
				return b
			}
			leader := start(1, "admin", "listeners=L://n1:9092,C://n1:9093")
			client := f.client(f.clientTLS(""), as("admin"))
			_, err := kadm.NewClient(client).CreateACLs(f.Context(), kadm.NewACLs().Allow("User:bob").Clusters().
				ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpClusterAction))
			f.Must(err)
			coordinator := start(2, user)
			create := kmsg.NewPtrCreateTopicsRequest()
			for i, name := range []string{"t", "__consumer_offsets"} {
				create.Topics = append(create.Topics, kmsg.CreateTopicsRequestTopic{
					Topic: name, NumPartitions: -1, ReplicationFactor: -1,
					ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{int32(i + 1)}}},
				})
			}
			_, err = create.RequestWith(f.Context(), client)
			f.Must(err)
			time.Sleep(time.Second)
			f.Must(client.ProduceSync(testContext(f), kgo.StringRecord("a"), kgo.StringRecord("b"), kgo.StringRecord("c")).FirstErr())
			f.Must(kadm.NewClient(client).CommitAllOffsets(f.Context(), "g", kadm.Offsets{"t": {0: {Topic: "t", At: 1, LeaderEpoch: -1}}}))
			for range 3 {
				f.wantText(`kafka_consumergroup_lag{consumergroup="g",topic="t",partition="0"} 2`, f.get(coordinator, "/metrics", "hush"))
			}
			f.wantText("\ngregor_authorization_denied_total "+wantDenials, f.get(leader, "/metrics", "hush"))
		})
	}
}
