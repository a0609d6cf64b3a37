package mirrors

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// wantACLs waits for a round, and checks all ACLs, sorted.
func wantACLs(s *harness.Site, want ...string) {
	s.Helper()
	time.Sleep(31 * time.Second)
	wantACLsNow(s, want...)
}

func wantACLsNow(s *harness.Site, want ...string) {
	s.Helper()
	req := &kmsg.DescribeACLsRequest{ResourceType: acl.Any, ResourcePatternType: acl.Any, Operation: acl.Any, PermissionType: acl.Any}
	var got []string
	for _, r := range harness.Request[*kmsg.DescribeACLsResponse](s.TestCluster, s.Running(), 9092, 2, req).Resources {
		for _, a := range r.ACLs {
			got = append(got, fmt.Sprint(acl.Permission(a.PermissionType), " ", strings.TrimPrefix(a.Principal, "User:"), " ",
				acl.Operation(a.Operation), " ", acl.ResourceType(r.ResourceType), " ", r.ResourceName))
		}
	}
	slices.Sort(got)
	s.Want("ACLs", strings.Join(got, ", "), strings.Join(want, ", "))
}

func copyAccess(d *mirroring.Definition) { d.ACLs, d.Quotas = true, true }

// The removal is redpanda's pull request 30718.
func TestMirrorCopiesACLs(t *testing.T) {
	withSettings(t, harness.WithSuperUser, harness.WithSuperUser, func(source, target *harness.Site) {
		const copied, shared, local, denied = "Allow a Read Topic t", "Allow b Read Group g", "Allow c Write Topic t", "Deny d All Topic *"
		source.ChangeACLs(true, copied, shared, denied, "Allow a All Cluster kafka-cluster", "Allow a CreateTokens User admin")
		target.ChangeACLs(true, shared, local)
		target.WantOne(target.MirrorFrom(source, copyAccess).Warnings, "topics, groups or transactional IDs: 2")
		wantACLs(target, copied, shared, local, denied)
		target.WantOne(target.Status().Notices, "topics, groups or transactional IDs: 2")
		target.WantHealth(1, true, "")

		target.Mirror(mirroring.Pause)
		source.ChangeACLs(false, copied, shared)
		wantACLs(target, copied, shared, local, denied)
		target.RestartWith(harness.WithSuperUser)
		target.Mirror(mirroring.Resume)
		wantACLs(target, shared, local, denied)

		source.Create("t", 1)
		target.AwaitCaughtUp()
		source.ChangeACLs(true, copied)
		target.Mirror(mirroring.Promote)
		source.ChangeACLs(false, copied, denied)
		wantACLs(target, copied, shared, local, denied)
	})
}

func TestLaterMirrorsFollowCopiedAccess(t *testing.T) {
	withSettings(t, harness.WithSuperUser, harness.WithSuperUser, func(primary, standby *harness.Site) {
		const first, second, third, added = "Allow a Read Topic t", "Allow b Read Topic t", "Allow c Read Topic t", "Allow d Read Topic t"
		failback := func(d *mirroring.Definition) { d.ACLs, d.Quotas, d.Failback = true, true, true }
		primary.ChangeACLs(true, first, second, third)
		setQuota(primary, "a", "producer", 100)
		standby.MirrorFrom(primary, copyAccess)
		wantACLs(standby, first, second, third)
		another := mirroring.Request{Action: mirroring.Create, Name: "another", Definition: &mirroring.Definition{Bootstrap: primary.Addresses(), Topics: "none", ACLs: true}}
		standby.WantOne(standby.TryMirror(another).Plan.Problems, "already copies all ACLs")
		standby.Mirror(mirroring.Delete)
		primary.ChangeACLs(false, first)
		standby.MirrorFrom(primary, copyAccess)
		wantACLs(standby, second, third)

		standby.Mirror(mirroring.Failover)
		standby.Mirror(mirroring.Delete)
		standby.ChangeACLs(true, added)
		standby.ChangeACLs(false, third)
		primary.WantOne(primary.MirrorFrom(standby, failback).Warnings, "this cluster has and the source lacks: 1")
		wantACLs(primary, second, third, added)
		primary.Mirror(mirroring.Promote)
		primary.Mirror(mirroring.Delete)

		standby.MirrorFrom(primary, failback)
		wantACLs(standby, second, third, added)
		primary.ChangeACLs(false, second, added)
		setQuota(primary, "a", "producer", 200)
		wantACLs(standby, third)
		wantQuotas(standby, "a.producer=200")
	})
}

// The source without an authorizer is KAFKA-14781.
func TestMirrorKeepsACLsAfterFailedListing(t *testing.T) {
	withSettings(t, harness.WithSuperUser, harness.WithSuperUser, func(source, target *harness.Site) {
		const reader = "Allow ANONYMOUS All Topic t"
		source.Create("t", 1)
		source.ChangeACLs(true, reader)
		target.MirrorFrom(source, copyAccess)
		wantACLs(target, reader)

		source.RestartWith(harness.WithACLs)
		time.Sleep(30 * time.Second)
		wantACLs(target, reader)
		target.WantProblem("cannot copy ACLs: the source denied access: the mirror's principal needs Describe on the cluster")
		wantObstacle(target, "cannot copy ACLs")
		d := mirroring.Definition{Bootstrap: source.Addresses(), Topics: "none", Quotas: true}
		began := time.Now()
		plan := target.TryMirror(mirroring.Request{Action: mirroring.Create, Name: "second", Definition: &d}).Plan
		target.WantOne(plan.Problems, "DescribeConfigs on the cluster")
		target.WantOne(plan.Warnings, "cannot tell whether this cluster has the source's SCRAM users")
		target.Want("the dry run waits for no timeout", time.Since(began) < time.Second, true)

		source.RestartWith("gregor.accept.open.access=true")
		source.Write("t", "a")
		wantACLs(target, reader)
		target.WantOne(target.Status().Notices, "the source has no authorizer")
		target.WantCopyOf(source, "t")
		target.WantHealth(1, true, "")
	})
}

func TestMirrorDoesNotLockOutBrokers(t *testing.T) {
	withSettings(t, harness.WithSuperUser, harness.WithSuperUser, func(source, target *harness.Site) {
		const broker, reader = "Allow broker ClusterAction Cluster kafka-cluster", "Allow a Read Topic t"
		source.Create("t", 1)
		target.ChangeACLs(true, broker)
		source.ChangeACLs(true, reader, "Deny broker All Topic *", "Deny broker All Cluster kafka-cluster")
		target.MirrorFrom(source, copyAccess)
		wantACLs(target, reader, broker)
		target.WantOne(target.Status().Notices, "would deny this cluster's brokers")

		source.ChangeACLs(true, "Deny * Read Topic _schemas", "Allow b Read Topic *")
		time.Sleep(30 * time.Second)
		wantACLs(target, reader, broker)
		target.WantProblem("add their principals to super.users")

		source.Create("new", 1)
		target.Stop(1)
		source.Write("t", "a")
		target.Start(1)
		time.Sleep(10 * time.Second)
		target.Want("records while the ACLs are awaited", target.Status().Records, 0)
		time.Sleep(30 * time.Second)
		target.WantCopyOf(source, "t")
		target.WantOne(target.Status().Problems, `"new": it waits for the source's ACLs`)
		target.Want("copies", target.Status().NumTopics, 1)
	})
}

// setQuota sets a limit of a user, or removes it if the value is 0.
func setQuota(s *harness.Site, user, key string, value float64) {
	s.Helper()
	s.Admin(func(a *kadm.Client) {
		altered, err := a.AlterClientQuotas(s.Context(), []kadm.AlterClientQuotaEntry{{
			Entity: kadm.ClientQuotaEntity{{Type: "user", Name: &user}}, Ops: []kadm.AlterClientQuotaOp{{Key: key + "_byte_rate", Value: value, Remove: value == 0}},
		}})
		s.Must(err)
		s.Must(altered[0].Err)
	})
}

func wantQuotas(s *harness.Site, want string) {
	s.Helper()
	time.Sleep(31 * time.Second)
	var got []string
	s.Admin(func(a *kadm.Client) {
		described, err := a.DescribeClientQuotas(s.Context(), false, nil)
		s.Must(err)
		for _, q := range described {
			for _, v := range q.Values {
				got = append(got, fmt.Sprint(*q.Entity[0].Name, ".", strings.TrimSuffix(v.Key, "_byte_rate"), "=", v.Value))
			}
		}
	})
	slices.Sort(got)
	s.Want("quotas", strings.Join(got, " "), want)
}

func TestMirrorCopiesQuotas(t *testing.T) {
	withSettings(t, harness.WithSuperUser, "", func(source, target *harness.Site) {
		for _, user := range []string{"a", "b", "c"} {
			setQuota(source, user, "producer", 100)
		}
		setQuota(source, "b", "consumer", 200)
		setQuota(target, "b", "producer", 5)
		target.MirrorFrom(source, copyAccess)
		wantQuotas(target, "a.producer=100 b.consumer=200 b.producer=5 c.producer=100")
		target.WantOne(target.Status().Problems, "this cluster has no authorizer")

		setQuota(target, "c", "producer", 7)
		setQuota(source, "a", "producer", 101)
		setQuota(source, "b", "producer", 0)
		setQuota(source, "b", "consumer", 0)
		setQuota(source, "c", "producer", 102)
		wantQuotas(target, "a.producer=101 b.producer=5 c.producer=7")
		offset := target.Quorum(1).HighWatermark
		wantQuotas(target, "a.producer=101 b.producer=5 c.producer=7")
		target.Want("metadata records of a round without a change", target.Quorum(1).HighWatermark-offset, 0)

		setQuota(target, "c", "producer", 0)
		setQuota(source, "a", "producer", 0)
		wantQuotas(target, "b.producer=5 c.producer=102")

		setQuota(target, "c", "producer", 102) // the source's value
		wantQuotas(target, "b.producer=5 c.producer=102")
		setQuota(source, "c", "producer", 103)
		wantQuotas(target, "b.producer=5 c.producer=102")

		target.Mirror(mirroring.Delete)
		setQuota(source, "c", "producer", 0)
		target.MirrorFrom(source, copyAccess)
		wantQuotas(target, "b.producer=5 c.producer=102")
	})
}

func TestMirrorPlanListsMissingUsers(t *testing.T) {
	harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
		addUser(source, "alice", kadm.ScramSha256)
		addUser(source, "bob", kadm.ScramSha256)
		addUser(target, "bob", kadm.ScramSha256)
		target.WantOne(target.MirrorFrom(source, nil).Warnings, `SCRAM users of the source: "alice"; create`)
	})
}

// The mirror knows gregor serve --read-only by its node ID. Here an ordinary broker has that ID, so that the test can take things away.
func TestReadOnlySourceRemovesNothingFromTheCopy(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const reader = "Allow a Read Topic t"
		c := harness.New(t)
		rescue, target := c.StartSite(source.ReadOnlyBroker, 1, harness.WithSuperUser), c.StartSite(1, 1, harness.WithSuperUser)
		rescue.Create("t", 1, "max.message.bytes=5000")
		rescue.Write("t", "a", "b")
		rescue.ChangeACLs(true, reader)
		setQuota(rescue, "a", "producer", 100)
		target.MirrorFrom(rescue, copyAccess)
		wantACLs(target, reader)

		rescue.Must(rescue.DeleteBefore("t", 1))
		rescue.SetTopicConfig("t", "max.message.bytes", "6000")
		rescue.ChangeACLs(false, reader)
		setQuota(rescue, "a", "producer", 0)
		wantACLs(target, reader)
		wantQuotas(target, "a.producer=100")
		target.Want("config", target.TopicConfig("t", "max.message.bytes"), "5000")
		target.Want("records", target.Committed("t"), "a b")

		target.Mirror(mirroring.Pause)
		rescue.Write("t", "c", "d")
		rescue.Must(rescue.DeleteBefore("t", 3))
		target.Mirror(mirroring.Resume)
		target.AwaitFailure("may lack its tier")
		target.Want("records", target.Committed("t"), "a b")
	})
}

func TestDenyArrivesBeforeRecords(t *testing.T) {
	withSettings(t, harness.WithSuperUser, harness.WithSuperUser, func(source, target *harness.Site) {
		target.MirrorFrom(source, copyAccess)
		var denied []string
		f := func(before, after func()) {
			denied = append(denied, fmt.Sprintf("Deny u%d Read Topic t", len(denied)))
			source.ChangeACLs(true, denied[len(denied)-1])
			before()
			source.Write("t", "confidential")
			after()
			for began := time.Now(); target.Status().Records < int64(len(denied)); time.Sleep(20 * time.Millisecond) {
				if time.Since(began) > time.Minute {
					target.Fatal("the record is not copied")
				}
			}
			wantACLsNow(target, denied...)
		}
		time.Sleep(time.Second)
		f(func() { source.Create("t", 1) }, func() {})
		target.Mirror(mirroring.Pause)
		f(func() {}, func() { target.Mirror(mirroring.Resume) })
		f(func() { time.Sleep(7 * time.Second) }, target.CutFrom(source))
		target.Stop(1)
		f(func() {}, func() { target.Start(1) })
	})
}
