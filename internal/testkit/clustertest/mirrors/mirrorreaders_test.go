package mirrors

import (
	"fmt"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

const readsAll = "Allow analyst Read Topic *"

func allowWiderAccess(d *mirroring.Definition) { d.AllowWiderAccess = true }

// wantNoMirror checks that the creation of a mirror is rejected with a problem, and stores nothing.
func wantNoMirror(target, source *harness.Site, d mirroring.Definition, problem string) {
	target.Helper()
	d.Bootstrap, d.Topics = source.Addresses(), ".*"
	target.WantOne(target.TryMirror(mirroring.Request{Action: mirroring.Create, Definition: &d, Execute: true}).Plan.Problems, problem)
	target.Want("mirrors", len(target.TryMirror(mirroring.Request{Action: mirroring.List}).Mirrors), 0)
}

func TestMirrorIsRejectedIfItGivesMoreReaders(t *testing.T) {
	withSettings(t, harness.WithSuperUser, harness.WithSuperUser, func(source, target *harness.Site) {
		source.ChangeACLs(true, readsAll, "Deny analyst All Topic t")
		source.Create("t", 1)
		source.Write("t", "secret")
		target.ChangeACLs(true, readsAll, "Allow local Read Topic t")
		wantNoMirror(target, source, mirroring.Definition{}, "does not allow: User:analyst, User:local;")
		wantNoMirror(target, source, mirroring.Definition{ACLs: true}, "run: gregor acls add local read topic:t --deny")
		target.ChangeACLs(true, "Deny local Read Topic t")
		target.MirrorFrom(source, copyAccess)
		target.AwaitCaughtUp()
		target.WantCopyOf(source, "t")

		open := source.StartSite(21, 1, "")
		wantNoMirror(open, source, mirroring.Definition{ACLs: true, Without: []string{mirroring.WithoutACLs}}, "set authorizer.class.name")
		open.MirrorFrom(source, allowWiderAccess)
		open.AwaitCaughtUp()
		open.WantCopyOf(source, "t")
	})
}

func TestMirrorTrustsNoACLsThatItCannotList(t *testing.T) {
	withSettings(t, harness.WithSuperUser, harness.WithSuperUser, func(source, target *harness.Site) {
		source.Create("t", 1)
		source.Write("t", "secret")
		source.ChangeACLs(true, "Allow ANONYMOUS All Topic *", readsAll)
		source.RestartWith(harness.WithACLs)
		target.ChangeACLs(true, readsAll)
		wantNoMirror(target, source, mirroring.Definition{}, "needs Describe on the cluster")
		target.ChangeACLs(false, readsAll) // only the super users are left
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
	})
}

func TestMirrorKnowsTopicsThatEveryoneMayRead(t *testing.T) {
	withSettings(t, harness.WithSuperUser+" allow.everyone.if.no.acl.found=true", "", func(source, target *harness.Site) {
		source.Create("t", 1)
		source.Write("t", "public")
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
		source.ChangeACLs(true, "Allow a Write Topic t")
		source.Write("t", "secret")
		time.Sleep(time.Minute)
		target.Want("records", target.Committed("t"), "public")
	})
}

func TestMirrorContinuesUntilTheFirstTopicACL(t *testing.T) {
	withSettings(t, "", "", func(source, target *harness.Site) {
		source.Create("t", 1)
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
		source.RestartWith(harness.WithSuperUser)
		source.ChangeACLs(true, "Allow a Read Group g")
		source.Write("t", "public")
		time.Sleep(time.Minute)
		target.Want("records", target.Committed("t"), "public")
		target.WantHealth(1, true, "")

		source.ChangeACLs(true, "Allow a Read Topic other")
		source.Write("t", "secret")
		time.Sleep(time.Minute)
		target.Want("records", target.Committed("t"), "public")
		target.WantProblem("set authorizer.class.name")
	})
}

func TestMirrorWithholdsRecordsAfterADeny(t *testing.T) {
	withSettings(t, harness.WithSuperUser, harness.WithSuperUser, func(source, target *harness.Site) {
		source.ChangeACLs(true, readsAll)
		target.ChangeACLs(true, readsAll)
		source.Create("t", 1)
		source.Create("other", 1)
		source.Write("t", "public")
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()

		source.ChangeACLs(true, "Deny analyst Read Topic t", "Deny analyst Read Topic new")
		source.Write("t", "secret")
		source.Create("new", 1)
		source.Write("new", "secret")
		for _, interrupt := range []func(){func() {}, func() { target.RestartWith(harness.WithSuperUser) }} {
			interrupt()
			source.Write("other", "public")
			time.Sleep(time.Minute)
			target.WantCopyOf(source, "other")
			target.Want("records", target.Committed("t"), "public")
			target.Want("copies", target.Status().NumTopics, 2)
			target.WantProblem("gregor acls add analyst read topic:t --deny")
			target.WantProblem("gregor acls add analyst read topic:new --deny")
		}

		target.ChangeACLs(true, "Deny analyst Read Topic t", "Deny analyst Read Topic new")
		time.Sleep(time.Minute)
		target.WantCopyOf(source, "t")
		target.WantCopyOf(source, "new")
		target.WantHealth(1, true, "")
	})
}

// The records follow each Deny at once, and not after the next periodic copy of the ACLs.
func TestDenyArrivesBeforeTheNextRecord(t *testing.T) {
	withSettings(t, harness.WithSuperUser, harness.WithSuperUser, func(source, target *harness.Site) {
		source.Create("t", 1)
		target.MirrorFrom(source, copyAccess)
		var denied []string
		for n := range 5 {
			denied = append(denied, fmt.Sprintf("Deny u%d Read Topic t", n))
			source.ChangeACLs(true, denied[n])
			source.Write("t", "secret")
			target.Poll(20*time.Millisecond, time.Minute, func() error {
				if got := target.Status().Records; got <= int64(n) {
					return fmt.Errorf("the copy has %d records", got)
				}
				return nil
			})
			wantACLsNow(target, denied...)
		}
	})
}

func TestFailbackGivesNoMoreReaders(t *testing.T) {
	withSettings(t, harness.WithSuperUser, harness.WithSuperUser, func(primary, standby *harness.Site) {
		const reader = "Allow a Read Topic t"
		primary.ChangeACLs(true, reader, "Allow b Read Topic other") // without any topic ACL, the standby would count as open
		primary.Create("t", 1)
		standby.MirrorFrom(primary, copyAccess)
		standby.AwaitCaughtUp()
		standby.Mirror(mirroring.Failover)
		standby.Mirror(mirroring.Delete)
		standby.ChangeACLs(false, reader)
		standby.Write("t", "secret")
		wantNoMirror(primary, standby, mirroring.Definition{ACLs: true, Failback: true}, "does not allow: User:a")
		primary.ChangeACLs(false, reader)
		primary.MirrorFrom(standby, func(d *mirroring.Definition) { d.ACLs, d.Failback = true, true })
		primary.AwaitCaughtUp()
	})
}

// The Deny goes at once after the topic, before the mirror has noticed the deletion.
func TestDenyStaysUntilTheCopyGoes(t *testing.T) {
	withSettings(t, harness.WithSuperUser, harness.WithSuperUser, func(source, target *harness.Site) {
		const deleted, recreated, live = "Deny analyst Read Topic deleted", "Deny analyst All Topic recreated", "Deny analyst Read Topic live"
		const onAll = "Deny guest Read Topic *"
		source.ChangeACLs(true, readsAll, deleted, recreated, live, onAll)
		for _, name := range []string{"deleted", "recreated", "live"} {
			source.Create(name, 1)
			source.Write(name, "secret")
		}
		const delay = 5 * time.Minute
		target.MirrorFrom(source, func(d *mirroring.Definition) { d.ACLs, d.DelayMs = true, new(delay.Milliseconds()) })
		target.AwaitCaughtUp()

		source.Drop("deleted")
		source.Drop("recreated")
		source.Create("recreated", 1)
		source.ChangeACLs(false, deleted, recreated, live, onAll)
		source.Write("live", "public")
		kept := []string{readsAll, recreated, deleted, "Deny guest Read Topic deleted", "Deny guest Read Topic recreated"}
		wantACLs(target, kept...)
		target.WantOne(target.Status().Notices, "whose original is gone: 4")
		target.RestartWith(harness.WithSuperUser)
		wantACLs(target, kept...)
		target.Want("records", target.Committed("deleted"), "secret")

		time.Sleep(2 * delay)
		wantACLs(target, readsAll)
	})
}

func TestLastACLStaysWithAPromotedCopy(t *testing.T) {
	const settings = harness.WithSuperUser + " allow.everyone.if.no.acl.found=true"
	withSettings(t, settings, settings, func(source, target *harness.Site) {
		const last, revoked, stays = "Allow a Read Topic t", "Allow a Read Topic t2", "Allow b Read Topic t2"
		source.ChangeACLs(true, last, revoked, stays)
		source.Create("t", 1)
		source.Create("t2", 1)
		source.Create("other", 1)
		target.MirrorFrom(source, copyAccess)
		target.AwaitCaughtUp()
		resp := target.TryMirror(mirroring.Request{Action: mirroring.Failover, Topics: "t|t2", Execute: true})
		target.Want("error of the failover", resp.Error, "")
		time.Sleep(time.Minute)
		source.ChangeACLs(false, last, revoked)
		wantACLs(target, last, stays)
	})
}
