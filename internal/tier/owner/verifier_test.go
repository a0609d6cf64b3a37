package owner

import (
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/metatest"
	"github.com/gregor-kafka/gregor/internal/tier/backup"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
)

// TestFirstCheck has the result of a broker's first check for each content of the tier.
func TestFirstCheck(t *testing.T) {
	var steps []func(*broker) // prepare the next row, in addition to its peers
	given := func(step func(*broker)) { steps = append(steps, step) }
	f := func(name, want string, peers ...*peer) {
		run(t, name, func(t *testing.T, b *broker) {
			b.put(peers...)
			for _, step := range steps {
				step(b)
			}
			b.start()
			b.after(0, want)
			if b.rival.Load() != (want == "diverged" || want == "replaced") || want == "owner" && !b.hasTier.Load() {
				t.Errorf("the broker remembers a rival: %t, and the tier: %t", b.rival.Load(), b.hasTier.Load())
			}
		})
		steps = nil
	}
	brokers := func(ids ...int32) { given(func(b *broker) { b.facts.Store(factsWith(ids...)) }) }
	recorded := func(segments ...int64) { given(func(b *broker) { b.record(segments...) }) }
	uploaded := func(segments ...int64) { given(func(b *broker) { b.upload(segments...) }) }
	marked := func(names ...string) { given(func(b *broker) { b.mark(names...) }) }
	remembers := func(b *broker) { b.hasTier.Store(true) }
	previous := func(change func(*peer)) *peer { return crashed().stopped().with(change) }

	f("new tier", "owner")
	f("clean shutdown", "owner", crashed().stopped())
	f("crash", "candidate", crashed())
	f("crash under the same controller", "owner", peerOf(1, former, roleOwner, current))
	given(func(b *broker) { b.store.Corrupt(keyOf(crashed().name()), 20) })
	f("corrupt presence", "candidate", crashed().stopped())
	given(func(b *broker) { b.setMember(false) })
	f("no controller", "unverified")
	brokers(2, 3)
	f("one of three brokers", "alone")
	brokers(2, 3)
	f("two of three brokers", "owner", peerOf(2, latest, roleCandidate, current))

	f("rollback", "diverged", peerOf(1, former, roleOwner, ofACopy).stopped())
	f("restart of a copy", "diverged", peerOf(1, former, roleCopy, earlier))
	marked(fence{ours.Generation, theirs.Generation}.name())
	f("takeover", "replaced")
	marked(theirs.name(), fence{theirs.Generation, uuid.UUID{9}}.name(), usedKey{theirs.Generation, Key{"a", "1"}}.name())
	f("other cluster under the prefix", "owner")
	marked(usedKey{ours.Generation, Key{"a", "1"}}.name())
	f("encrypted tier", "misconfigured")
	restored := func(b *broker) { b.restore(theirs.Generation, backup.ID(ours.Generation)) }
	given(restored)
	marked(fence{theirs.Generation, uuid.UUID{9}}.name(), fence{uuid.UUID{9}, ours.Generation}.name())
	f("takeover by an earlier release", "replaced")
	given(restored)
	marked(fence{theirs.Generation, ours.Generation}.name())
	f("that takeover after a claim", "owner")
	given(func(b *broker) { b.backUp(current) })
	f("current backup", "owner")
	given(func(b *broker) { b.backUp(pointAt(51, 1, 0)) })
	f("backup of lost metadata", "diverged")
	given(func(b *broker) { b.backUp(pointAt(51, 1, 0)) })
	f("that backup beside an owner's presence", "owner", crashed().stopped())

	recorded(1)
	uploaded(1)
	f("tier of an earlier release", "owner")
	recorded(1)
	f("empty place", "wrongPlace")
	given(remembers)
	f("empty place before the first upload", "wrongPlace")
	given(remembers)
	marked(ours.name())
	f("identity without an owner", "wrongPlace")
	given(remembers)
	given(func(b *broker) { b.store.Remove(keyOf(ours.name())) })
	f("owner without an identity", "wrongPlace", crashed().stopped())
	partial := func(name, want string, change func(*peer)) {
		recorded(1, 2, 3)
		uploaded(1, 2)
		f(name, want, previous(change))
	}
	partial("lost object", "owner", func(p *peer) { p.Newest = 3 })
	partial("stale copy", "wrongPlace", func(p *peer) { p.Newest = 2 })
	partial("partial copy at a new URL", "wrongPlace", func(p *peer) { p.Newest, p.URL = 3, "old" })
	partial("accepted loss", "owner", func(p *peer) { p.Accepted = 3 })
	deleted := func(b *broker) {
		b.record(1)
		b.change(func(f *Facts) { f.apply(&metadata.RemoveTopicRecord{TopicID: metatest.TopicID(1)}) })
	}
	given(deleted)
	f("deleted topic without objects", "owner")
	given(deleted)
	given(remembers)
	f("deleted topic without objects in a known tier", "owner", crashed().stopped())
	given(deleted)
	given(remembers)
	uploaded(1)
	f("only a deleted topic identifies the place", "owner")

	uploader := func() *peer { return previous(func(p *peer) { p.Upload = uploadOf(segmentOf(2)) }) }
	recorded(1)
	uploaded(1, 2)
	f("upload that the catalog lacks", "diverged", uploader())
	recorded(1, 2)
	uploaded(1, 2)
	f("upload that the catalog has", "owner", uploader())
	recorded(3)
	uploaded(2, 3)
	f("upload that a rebuild has skipped as deleted", "owner", uploader())
	recorded(1, 3)
	uploaded(1, 2, 3)
	f("upload in a gap of the catalog", "diverged", uploader())
	uploaded(2)
	f("upload that an empty catalog lacks", "diverged", uploader())
	f("deleted upload", "owner", uploader())
	uploaded(2)
	f("upload under this controller", "owner", uploader().with(func(p *peer) { p.Metadata = current }))
	uploaded(2)
	f("upload of a clone that has stopped", "owner", uploader().with(func(p *peer) { p.Role, p.epoch = roleCopy, latest+1 }))
	given(func(b *broker) { b.failOn(storetest.Get, segmentOf(2).ID.String()) })
	f("upload that cannot be checked", "unverified", uploader())

	rival := func(r role) *peer { return peerOf(1, latest+1, r, ofACopy) }
	f("idle candidate of a copy", "owner", rival(roleCandidate))
	f("uploading candidate of a copy", "diverged", rival(roleCandidate).with(func(p *peer) { p.Upload = uploadOf(segmentOf(1)) }))
	f("two candidates after a crash", "diverged", crashed(), rival(roleCandidate))
	f("diverged rival", "diverged", rival(roleDiverged))
	f("rival that knows it is a copy", "candidate", crashed(), rival(roleCopy))
	marked(rival(roleCandidate).scannedPrefix() + "1")
	f("rival that an owner has recognized", "candidate", crashed(), rival(roleCandidate))
	brokers(2)
	f("rival beside a current owner", "candidate", crashed(), rival(roleCandidate), peerOf(2, latest, roleOwner, current))
	brokers(2)
	f("candidate of this cluster", "candidate", crashed(), peerOf(2, latest, roleCandidate, ahead))
	f("former candidate of this cluster", "candidate", crashed(), peerOf(9, former, roleCandidate, earlier))

	full := func(b *broker) { b.failOn(storetest.Put, "") }
	given(full)
	f("full new store", "unverified")
	given(full)
	f("full store", "unwritable", crashed().stopped())
	given(full)
	recorded(1)
	uploaded(1)
	f("full store of an earlier release", "unwritable")
}

func (b *broker) wantRole(want role) {
	b.t.Helper()
	if got := b.own(); got.Role != want || !got.intact() {
		b.t.Errorf("got the presence %+v, want the role %s", got, want)
	}
}

func TestCandidate(t *testing.T) {
	f := func(name string, test func(b *broker, rewrite func())) {
		run(t, name, func(t *testing.T, b *broker) {
			original := crashed()
			b.put(original)
			b.start()
			test(b, func() { b.put(original.with(func(p *peer) { p.Sequence++ })) })
		})
	}
	f("waits for silence", func(b *broker, _ func()) {
		b.after(Silence-1, "candidate")
		b.after(1, "owner")
		b.wantRole(roleOwner)
		if b.opened.Load() != 2 {
			b.t.Errorf("the Gate has opened %d times, want once for each role", b.opened.Load())
		}
	})
	f("waits again after a delayed write", func(b *broker, rewrite func()) {
		rewrite()
		b.after(heartbeatInterval+Silence-1, "candidate")
		b.after(1, "owner")
	})
	f("is a copy if the original continues", func(b *broker, rewrite func()) {
		rewrite()
		b.recheck("candidate")
		rewrite()
		b.recheck("diverged")
		b.wantRole(roleCopy)
		b.store.Remove(keyOf(crashed().name()))
		b.after(2*Silence, "diverged")
	})
	f("waits again after an outage", func(b *broker, _ func()) {
		time.Sleep(heartbeatInterval - time.Second)
		b.store.Down()
		b.recheck("candidate")
		b.store.Heal()
		b.after(Silence-1, "candidate")
		b.after(1, "owner")
	})
	f("needs a controller", func(b *broker, _ func()) {
		b.setMember(false)
		b.after(2*Silence, "candidate")
		b.setMember(true)
		b.after(factsInterval, "owner")
	})
	f("needs a writable store", func(b *broker, _ func()) {
		b.failOn(storetest.Put, "")
		b.after(heartbeatInterval, "unwritable")
		b.after(Silence, "unwritable")
		b.store.Heal()
		b.after(retryMax, "candidate")
	})
	f("stores that the clusters have diverged", func(b *broker, _ func()) {
		b.put(peerOf(1, latest+1, roleCandidate, ofACopy))
		b.recheck("diverged")
		b.wantRole(roleDiverged)
	})
	f("stores nothing while it may lag", func(b *broker, _ func()) {
		b.put(peerOf(2, latest, roleCandidate, ahead))
		b.recheck("candidate")
		b.after(lagPatience, "lagging")
		b.wantRole(roleCandidate)
	})
}

func TestOwner(t *testing.T) {
	f := func(name string, test func(*broker)) {
		run(t, name, func(t *testing.T, b *broker) {
			b.start()
			b.after(time.Second, "owner")
			test(b)
		})
	}
	f("continues beside a candidate of a copy, until that is an owner", func(b *broker) {
		rival := peerOf(1, latest+1, roleDiverged, ofACopy)
		b.put(rival)
		b.recheck("owner")
		time.Sleep(time.Second)
		b.put(rival.with(func(p *peer) { p.Role = roleOwner }))
		b.recheck("diverged")
	})
	f("reads no unchanged presence, and none of an owner", func(b *broker) {
		b.facts.Store(factsWith(2, 3))
		second := peerOf(2, latest, roleOwner, current)
		b.put(second, peerOf(3, latest, roleCandidate, current))
		b.recheck("owner")
		b.after(time.Second, "owner")
		b.put(second)
		b.store.ResetCounts()
		b.after(2*heartbeatInterval, "owner")
		if got := b.store.Counts(); got.Gets != 0 || got.Lists != 2 || got.Puts != 2 {
			b.t.Errorf("got %+v, want two listings and two writes", got)
		}
	})
	f("stops if most brokers use another place", func(b *broker) {
		b.facts.Store(factsWith(2))
		b.recheck("owner")
		b.facts.Store(factsWith(2, 3))
		b.recheck("alone")
	})
	f("continues alone in a full store", func(b *broker) {
		b.failOn(storetest.Put, "")
		b.after(heartbeatInterval, "owner")
		b.facts.Store(factsWith(2, 3))
		b.recheck("owner")
	})
	f("reports no rollback without a controller", func(b *broker) {
		b.setMember(false)
		b.put(peerOf(2, latest, roleOwner, ofACopy))
		b.recheck("unverified")
	})
	f("verifies a stale copy that has replaced the place", func(b *broker) {
		b.record(1)
		b.put(peerOf(1, latest, roleOwner, current))
		b.recheck("wrongPlace")
	})
	f("keeps a place whose objects were only rewritten", func(b *broker) {
		b.record(1)
		b.unmount()()
		b.recheck("owner")
	})
	f("verifies a place without its identity", func(b *broker) {
		b.store.Remove(keyOf(ours.name()))
		b.recheck("wrongPlace")
	})
}

func TestOwnerRemovesSupersededPresences(t *testing.T) {
	f := func(name string, wantKept bool, p *peer) {
		run(t, name, func(t *testing.T, b *broker) {
			b.facts.Store(factsWith(2))
			b.change(func(f *Facts) { f.LogEnd.Offset += 10 })
			b.mark(Identity{ours.History, p.generation}.name())
			b.put(peerOf(2, latest, roleOwner, current), p)
			b.start()
			b.after(Silence, "owner")
			if b.has(p.name()) != wantKept {
				t.Errorf("got the objects %q, want %s kept: %t", b.store.Keys(""), p.name(), wantKept)
			}
		})
	}
	f("predecessor", false, peerOf(1, former, roleOwner, current).stopped())
	f("same process in an earlier generation", false, peerOf(1, latest, roleOwner, current).with(func(p *peer) { p.generation = uuid.UUID{9} }))
	f("unregistered broker", false, peerOf(9, former, roleOwner, earlier).stopped())
	f("silent process of another broker", false, peerOf(2, former, roleOwner, earlier))
	f("running broker", true, peerOf(2, latest, roleOwner, current))
	f("predecessor of another broker", true, peerOf(2, former, roleOwner, earlier).stopped())
	f("predecessor that has applied more", true, peerOf(1, former, roleOwner, ahead).stopped())
	f("copy", true, peerOf(1, former, roleCopy, ofACopy))
}

func TestLag(t *testing.T) {
	catchUp := func(f *Facts) {
		f.LogEnd = ahead.OffsetAndEpoch
		f.apply()
	}
	for name, prepare := range map[string]func(*broker){
		"presence": func(b *broker) { b.put(peerOf(2, latest, roleOwner, ahead)) },
		"backup":   func(b *broker) { b.backUp(ahead) },
	} {
		run(t, name+" of metadata that arrives", func(t *testing.T, b *broker) {
			prepare(b)
			b.start()
			b.change(catchUp)
			b.confirms.Store(true)
			b.after(lagPatience/2, "owner")
			if b.opened.Load() != 1 || b.output.Len() > 0 {
				t.Errorf("got the messages %q, want no freeze", b.output.String())
			}
		})
		run(t, name+" of metadata that is lost", func(t *testing.T, b *broker) {
			prepare(b)
			b.start()
			b.after(lagPatience-1, "unverified")
			b.after(1, "lagging")
			b.after(time.Minute, "lagging")
			b.confirms.Store(true)
			b.after(retryMax, "diverged")
			b.confirms.Store(false)
			b.after(time.Minute, "diverged")
			if name == "backup" { // the log may grow past the backup
				b.wantRole(roleWentBack)
			}
		})
	}
}

func TestUnreadablePresence(t *testing.T) {
	f := func(name, unreadable string, rewrite bool, want string) {
		run(t, name, func(t *testing.T, b *broker) {
			b.put(crashed().stopped())
			b.failOn(storetest.Get, unreadable)
			b.start()
			time.Sleep(Silence - 1)
			if rewrite {
				b.put(crashed().stopped())
			}
			b.recheck("unverified")
			time.Sleep(time.Nanosecond)
			b.recheck(want)
			if got := strings.Count(b.output.String(), "without an unreadable state object"); (got == 1) != (want == "candidate") {
				t.Errorf("got the messages %q", b.output.String())
			}
		})
	}
	f("counts as corrupt in the end", crashed().name(), false, "candidate")
	f("that changes", crashed().name(), true, "unverified")
	f("in a store that returns nothing", "", false, "unverified")
}

// An offlineLog is a __remote_log_metadata that cannot be replayed.
type offlineLog struct{ catalog.Log }

func (offlineLog) Topic() (catalog.Topic, <-chan struct{}) {
	return catalog.Topic{ID: ours.Generation, Leaders: make([]catalog.Leader, 1)}, nil
}

func TestCatalogDuringVerification(t *testing.T) {
	f := func(name, want string, peers ...*peer) {
		run(t, name, func(t *testing.T, b *broker) {
			b.Catalog = catalog.New(catalog.Options{Log: offlineLog{}})
			b.put(peers...)
			b.start()
			time.Sleep(catalogPatience - 1)
			b.recheck("unverified")
			time.Sleep(time.Nanosecond)
			b.recheck(want)
		})
	}
	f("offline, with an owner's presence", "owner", crashed().stopped())
	f("offline, in an unknown place", "unverified")
	run(t, "a sample is deleted meanwhile", func(t *testing.T, b *broker) {
		b.record(1)
		b.store.SetHook(func(r storetest.Request) storetest.Fault {
			if r.Op == storetest.Get && strings.Contains(r.Key, segmentOf(1).ID.String()) {
				must(0, b.Catalog.Update(t.Context(), segmentOf(1), remote.DeleteStarted))
			}
			return storetest.Fault{}
		})
		b.start()
		b.after(0, "unverified")
		b.recheck("owner")
	})
}
