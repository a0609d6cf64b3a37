package clients

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// The next command of a script may reach a broker that gets the metadata late.
func TestSecurityChangesReachAllBrokers(t *testing.T) {
	withCluster(t, 2, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer super.users=User:ANONYMOUS", func(f *fixture) {
		f.addLateBroker()
		ctx, late := f.Context(), f.kafka().Broker(3)
		has := func(acls, users, quotas int) {
			f.Helper()
			a, err := (&kmsg.DescribeACLsRequest{
				ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
				Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
			}).RequestWith(ctx, late)
			f.must(err)
			u, err := new(kmsg.DescribeUserSCRAMCredentialsRequest).RequestWith(ctx, late)
			f.must(err)
			q, err := new(kmsg.DescribeClientQuotasRequest).RequestWith(ctx, late)
			f.must(err)
			f.equal([]int{len(a.Resources), len(u.Results), len(q.Entries)}, []int{acls, users, quotas})
		}
		bindings, err := admin.ParseBindings("alice", "read", "topic:t")
		f.must(err)
		b, mechanisms := bindings[0], []scram.Mechanism{scram.SHA256, scram.SHA512}
		b.Host, b.Permission = acl.Wildcard, acl.Allow
		f.must(f.admin.AddACL(ctx, b))
		has(1, 0, 0)
		f.must(errorOf(f.admin.SetPassword(ctx, "alice", security.Hide("pencil"), mechanisms, scram.IterationsMin)))
		has(1, 1, 0)
		f.must(f.admin.RemoveACL(ctx, b))
		has(0, 1, 0)
		f.must(errorOf(f.admin.RemoveUser(ctx, "alice", mechanisms)))
		has(0, 0, 0)
		limit, err := admin.ParseQuota("producer_byte_rate=1000")
		f.must(err)
		plan, err := f.admin.PlanQuotas(ctx, admin.QuotaEntity{{Type: "user", Name: new("alice")}}, []admin.QuotaValue{limit}, nil)
		f.must(err)
		f.must(f.admin.AlterQuotas(ctx, plan))
		has(0, 0, 1)
	})
}

func TestTokensReachAllBrokers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := &fixture{T: t, cluster: gregortest.NewCluster(t, 2,
			gregortest.Set("listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT"),
			gregortest.Set("inter.broker.listener.name=PLAINTEXT"), gregortest.Set("delegation.token.secret.key=key"),
			gregortest.Set("sasl.enabled.mechanisms=PLAIN"), gregortest.Set("sasl.mechanism.inter.broker.protocol=PLAIN"),
			gregortest.Set("listener.name.plaintext.plain."+plainModule+`username="alice" password="pencil" user_alice="pencil";`))}
		f.addLateBroker()
		ctx, file := f.Context(), f.plainConfig("pencil")
		f.admin = f.connect(file)
		client, err := f.brokers(file).Open(ctx)
		f.must(err)
		defer client.Close()
		count := func() int {
			resp, err := new(kmsg.DescribeDelegationTokenRequest).RequestWith(ctx, client.Broker(3))
			f.must(err)
			return len(resp.TokenDetails)
		}
		token, err := f.admin.CreateToken(ctx, admin.TokenOptions{})
		f.must(err)
		f.equal(count(), 1)
		f.must(errorOf(f.admin.ExpireToken(ctx, token.ID, 0)))
		f.equal(count(), 0)
	})
}

// addLateBroker adds broker 3 to a cluster of two, and delays its metadata.
func (f *fixture) addLateBroker() {
	f.cluster.AddBroker()
	f.settle()
	for _, voter := range []int{1, 2} {
		f.cluster.Delay(voter, 3, func() time.Duration { return 200 * time.Millisecond })
	}
}
