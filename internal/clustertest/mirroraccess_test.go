package clustertest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/mirror/source"
	"github.com/gregor-kafka/gregor/internal/security"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

const (
	withACLs      = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	withSuperUser = withACLs + " super.users=User:ANONYMOUS"
)

// changeACLs adds or removes ACLs such as "Allow alice Read Topic t".
func (s *site) changeACLs(add bool, list ...string) {
	s.Helper()
	client := s.operator(s.running())
	defer client.Close()
	for _, text := range list {
		f := strings.Fields(text)
		b := acl.Binding{Pattern: acl.Pattern{Kind: acl.Literal, Name: f[4]}, Principal: security.Principal("User:" + f[1]), Host: acl.Wildcard}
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
		resp := request[*kmsg.DeleteACLsResponse](s.testCluster, s.running(), 9092, 2, &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{filter}})
		s.want("removed ACLs", len(resp.Results[0].MatchingACLs), 1)
	}
}

// wantACLs waits for a round, and checks all ACLs, sorted.
func (s *site) wantACLs(want ...string) {
	s.Helper()
	time.Sleep(31 * time.Second)
	req := &kmsg.DescribeACLsRequest{ResourceType: acl.Any, ResourcePatternType: acl.Any, Operation: acl.Any, PermissionType: acl.Any}
	var got []string
	for _, r := range request[*kmsg.DescribeACLsResponse](s.testCluster, s.running(), 9092, 2, req).Resources {
		for _, a := range r.ACLs {
			got = append(got, fmt.Sprint(acl.Permission(a.PermissionType), " ", strings.TrimPrefix(a.Principal, "User:"), " ",
				acl.Operation(a.Operation), " ", acl.ResourceType(r.ResourceType), " ", r.ResourceName))
		}
	}
	slices.Sort(got)
	s.want("ACLs", strings.Join(got, ", "), strings.Join(want, ", "))
}

// wantOne checks that exactly one text of a list contains a part.
func (s *site) wantOne(list []string, part string) {
	s.Helper()
	if len(slices.DeleteFunc(slices.Clone(list), func(text string) bool { return !strings.Contains(text, part) })) != 1 {
		s.Errorf("got %q, want one with %q", list, part)
	}
}

func (s *site) restartWith(settings string) {
	s.Stop(s.nodes...)
	s.startSite(s.nodes[0], len(s.nodes), settings)
}

func copyAccess(d *mirroring.Definition) { d.ACLs, d.Quotas = true, true }

// The removal is redpanda's pull request 30718.
func TestMirrorCopiesACLs(t *testing.T) {
	withSettings(t, withSuperUser, withSuperUser, func(source, target *site) {
		const copied, shared, local, denied = "Allow a Read Topic t", "Allow b Read Group g", "Allow c Write Topic t", "Deny d All Topic *"
		source.changeACLs(true, copied, shared, denied, "Allow a All Cluster kafka-cluster", "Allow a CreateTokens User admin")
		target.changeACLs(true, shared, local)
		target.wantOne(target.mirrorFrom(source, copyAccess).Warnings, "topics, groups or transactional IDs: 2")
		target.wantACLs(copied, shared, local, denied)
		target.wantOne(target.status().Notices, "topics, groups or transactional IDs: 2")
		target.wantHealth(1, true, "")

		target.mirror(mirroring.Pause)
		source.changeACLs(false, copied, shared)
		target.wantACLs(copied, shared, local, denied)
		target.restartWith(withSuperUser)
		target.mirror(mirroring.Resume)
		target.wantACLs(shared, local, denied)

		source.create("t", 1)
		target.awaitCaughtUp()
		source.changeACLs(true, copied)
		target.mirror(mirroring.Promote)
		source.changeACLs(false, copied, denied)
		target.wantACLs(copied, shared, local, denied)
	})
}

func TestLaterMirrorsFollowCopiedAccess(t *testing.T) {
	withSettings(t, withSuperUser, withSuperUser, func(primary, standby *site) {
		const first, second, third, added = "Allow a Read Topic t", "Allow b Read Topic t", "Allow c Read Topic t", "Allow d Read Topic t"
		failback := func(d *mirroring.Definition) { d.ACLs, d.Quotas, d.Failback = true, true, true }
		primary.changeACLs(true, first, second, third)
		primary.setQuota("a", "producer", 100)
		standby.mirrorFrom(primary, copyAccess)
		standby.wantACLs(first, second, third)
		another := mirroring.Request{Action: mirroring.Create, Name: "another", Definition: &mirroring.Definition{Bootstrap: primary.addresses(), Topics: "none", ACLs: true}}
		standby.wantOne(standby.tryMirror(another).Plan.Problems, "already copies all ACLs")
		standby.mirror(mirroring.Delete)
		primary.changeACLs(false, first)
		standby.mirrorFrom(primary, copyAccess)
		standby.wantACLs(second, third)

		standby.mirror(mirroring.Failover)
		standby.mirror(mirroring.Delete)
		standby.changeACLs(true, added)
		standby.changeACLs(false, third)
		primary.wantOne(primary.mirrorFrom(standby, failback).Warnings, "this cluster has and the source lacks: 1")
		primary.wantACLs(second, third, added)
		primary.mirror(mirroring.Promote)
		primary.mirror(mirroring.Delete)

		standby.mirrorFrom(primary, failback)
		standby.wantACLs(second, third, added)
		primary.changeACLs(false, second, added)
		primary.setQuota("a", "producer", 200)
		standby.wantACLs(third)
		standby.wantQuotas("a.producer=200")
	})
}

// The source without an authorizer is KAFKA-14781.
func TestMirrorKeepsACLsAfterFailedListing(t *testing.T) {
	withSettings(t, withSuperUser, withSuperUser, func(source, target *site) {
		const reader = "Allow ANONYMOUS All Topic t"
		source.create("t", 1)
		source.changeACLs(true, reader)
		target.mirrorFrom(source, copyAccess)
		target.wantACLs(reader)

		source.restartWith(withACLs)
		time.Sleep(30 * time.Second)
		target.wantACLs(reader)
		target.wantProblem("cannot copy ACLs: the source denied access: the mirror's principal needs Describe on the cluster")
		target.wantObstacle("cannot copy ACLs")
		d := mirroring.Definition{Bootstrap: source.addresses(), Topics: "none", Quotas: true}
		began := time.Now()
		plan := target.tryMirror(mirroring.Request{Action: mirroring.Create, Name: "second", Definition: &d}).Plan
		target.wantOne(plan.Problems, "DescribeConfigs on the cluster")
		target.wantOne(plan.Warnings, "cannot tell whether this cluster has the source's SCRAM users")
		target.want("the dry run waits for no timeout", time.Since(began) < time.Second, true)

		source.restartWith("")
		source.write("t", "a")
		target.wantACLs(reader)
		target.wantOne(target.status().Notices, "the source has no authorizer")
		target.wantCopyOf(source, "t")
		target.wantHealth(1, true, "")
	})
}

func TestMirrorDoesNotLockOutBrokers(t *testing.T) {
	withSettings(t, withSuperUser, withSuperUser, func(source, target *site) {
		const broker, reader = "Allow broker ClusterAction Cluster kafka-cluster", "Allow a Read Topic t"
		target.changeACLs(true, broker)
		source.changeACLs(true, reader, "Deny broker All Topic *", "Deny broker All Cluster kafka-cluster")
		target.mirrorFrom(source, copyAccess)
		target.wantACLs(reader, broker)
		target.wantOne(target.status().Notices, "would deny this cluster's brokers")

		source.changeACLs(true, "Deny * Read Topic _schemas", "Allow b Read Topic *")
		time.Sleep(30 * time.Second)
		target.wantACLs(reader, broker)
		target.wantProblem("add their principals to super.users")
	})
}

// setQuota sets a limit of a user, or removes it if the value is 0.
func (s *site) setQuota(user, key string, value float64) {
	s.Helper()
	s.admin(func(a *kadm.Client) {
		altered, err := a.AlterClientQuotas(s.Context(), []kadm.AlterClientQuotaEntry{{
			Entity: kadm.ClientQuotaEntity{{Type: "user", Name: &user}}, Ops: []kadm.AlterClientQuotaOp{{Key: key + "_byte_rate", Value: value, Remove: value == 0}},
		}})
		s.Must(err)
		s.Must(altered[0].Err)
	})
}

func (s *site) wantQuotas(want string) {
	s.Helper()
	time.Sleep(31 * time.Second)
	var got []string
	s.admin(func(a *kadm.Client) {
		described, err := a.DescribeClientQuotas(s.Context(), false, nil)
		s.Must(err)
		for _, q := range described {
			for _, v := range q.Values {
				got = append(got, fmt.Sprint(*q.Entity[0].Name, ".", strings.TrimSuffix(v.Key, "_byte_rate"), "=", v.Value))
			}
		}
	})
	slices.Sort(got)
	s.want("quotas", strings.Join(got, " "), want)
}

func TestMirrorCopiesQuotas(t *testing.T) {
	withSettings(t, withSuperUser, "", func(source, target *site) {
		for _, user := range []string{"a", "b", "c"} {
			source.setQuota(user, "producer", 100)
		}
		source.setQuota("b", "consumer", 200)
		target.setQuota("b", "producer", 5)
		target.mirrorFrom(source, copyAccess)
		target.wantQuotas("a.producer=100 b.consumer=200 b.producer=5 c.producer=100")
		target.wantOne(target.status().Notices, "this cluster has no authorizer")

		target.setQuota("c", "producer", 7)
		source.setQuota("a", "producer", 101)
		source.setQuota("b", "producer", 0)
		source.setQuota("b", "consumer", 0)
		source.setQuota("c", "producer", 102)
		target.wantQuotas("a.producer=101 b.producer=5 c.producer=7")
		offset := target.quorum(1).HighWatermark
		target.wantQuotas("a.producer=101 b.producer=5 c.producer=7")
		target.want("metadata records of a round without a change", target.quorum(1).HighWatermark-offset, 0)

		target.setQuota("c", "producer", 0)
		source.setQuota("a", "producer", 0)
		target.wantQuotas("b.producer=5 c.producer=102")

		target.mirror(mirroring.Delete)
		source.setQuota("c", "producer", 0)
		target.mirrorFrom(source, copyAccess)
		target.wantQuotas("b.producer=5 c.producer=102")
	})
}

func TestMirrorPlanListsMissingUsers(t *testing.T) {
	withSites(t, 1, 1, func(source, target *site) {
		add := func(s *site, user string) {
			s.admin(func(a *kadm.Client) {
				altered, err := a.AlterUserSCRAMs(s.Context(), nil, []kadm.UpsertSCRAM{{User: user, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "secret"}})
				s.Must(err)
				s.Must(altered.Error())
			})
		}
		add(source, "alice")
		add(source, "bob")
		add(target, "bob")
		target.wantOne(target.mirrorFrom(source, nil).Warnings, `SCRAM users of the source: "alice"; create`)
	})
}

// The mirror knows gregor serve --read-only by its node ID. Here an ordinary broker has that ID, so that the test can take things away.
func TestReadOnlySourceRemovesNothingFromTheCopy(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const reader = "Allow a Read Topic t"
		c := newCluster(t)
		rescue, target := c.startSite(source.ReadOnlyBroker, 1, withSuperUser), c.startSite(1, 1, withSuperUser)
		rescue.create("t", 1, "max.message.bytes=5000")
		rescue.write("t", "a", "b")
		rescue.changeACLs(true, reader)
		rescue.setQuota("a", "producer", 100)
		target.mirrorFrom(rescue, copyAccess)
		target.wantACLs(reader)

		rescue.Must(rescue.deleteBefore("t", 1))
		rescue.setTopicConfig("t", "max.message.bytes", "6000")
		rescue.changeACLs(false, reader)
		rescue.setQuota("a", "producer", 0)
		target.wantACLs(reader)
		target.wantQuotas("a.producer=100")
		target.want("config", target.topicConfig("t", "max.message.bytes"), "5000")
		target.want("records", target.committed("t"), "a b")

		target.mirror(mirroring.Pause)
		rescue.write("t", "c", "d")
		rescue.Must(rescue.deleteBefore("t", 3))
		target.mirror(mirroring.Resume)
		target.awaitFailure("may lack its tier")
		target.want("records", target.committed("t"), "a b")
	})
}
