package owner

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
)

func TestUnusedTier(t *testing.T) {
	run(t, "sends no request until a topic is tiered", func(t *testing.T, b *broker) {
		b.change(func(f *Facts) { f.apply(&metadata.RemoveTopicRecord{TopicID: ours.Generation}) })
		key := b.encrypt(1)
		b.start()
		b.after(time.Minute, "unverified")
		if got := b.store.Counts(); got != (storetest.Counts{}) || b.gate.Problems() != nil {
			t.Errorf("got %+v and %v, want no request and no problem", got, b.gate.Problems())
		}
		b.facts.Store(factsWith())
		b.after(factsInterval, "owner")
		if !b.has(ours.name()) || !b.has(usedKey{ours.Generation, key}.name()) {
			t.Errorf("got the objects %q, want the identity and the key pair", b.store.Keys(""))
		}
	})
}

func TestPresenceWrites(t *testing.T) {
	run(t, "schedule", func(t *testing.T, b *broker) {
		b.record(1)
		b.upload(1)
		b.start()
		f := func(name string, d time.Duration, wantNewest int64, wantUpload upload) {
			t.Helper()
			before := b.own().Sequence
			time.Sleep(d - 1)
			early := b.own().Sequence
			time.Sleep(time.Nanosecond)
			if got := b.own(); early != before || got.Sequence != before+1 || got.Newest != wantNewest || got.Upload != wantUpload || got.Metadata != current {
				t.Errorf("%s: got %+v after sequence %d, want one write after %v", name, got, before, d)
			}
		}
		f("heartbeat", heartbeatInterval, 1, upload{})
		b.gate.MetadataChanged()
		f("metadata change", promptInterval, 1, upload{})
		b.gate.Uploaded(*segmentOf(2))
		f("upload", promptInterval, 2, uploadOf(segmentOf(2)))
		b.outOfSync.Store(true)
		b.gate.Uploaded(*segmentOf(3))
		f("upload whose records are not synced", promptInterval, 3, uploadOf(segmentOf(2)))
		b.setMember(false)
		before := b.own().Sequence
		b.after(2*heartbeatInterval, "owner")
		if got := b.own().Sequence; got != before {
			t.Errorf("got %d writes without a controller, want none", got-before)
		}
	})
}

func TestShutdown(t *testing.T) {
	f := func(name string, wantStopped, wantDetached bool, before func(*broker)) {
		run(t, name, func(t *testing.T, b *broker) {
			b.start()
			before(b)
			b.stop()
			if got := b.own(); got.Stopped != wantStopped || got.Detached != wantDetached || b.output.Len() > 0 {
				t.Errorf("got %+v and the messages %q, want stopped: %t, detached: %t", got, b.output.String(), wantStopped, wantDetached)
			}
			time.Sleep(listingAgeMax)
			if err := b.gate.Check(t.Context(), Upload); !errors.Is(err, remote.ErrClosed) {
				t.Errorf("got %v after the shutdown, want %v", err, remote.ErrClosed)
			}
		})
	}
	fencedFor := func(d time.Duration) func(*broker) {
		return func(b *broker) {
			b.setMember(false)
			time.Sleep(d)
		}
	}
	f("clean", true, false, func(*broker) {})
	f("controlled", true, false, fencedFor(10*time.Second))
	f("without its cluster", true, true, fencedFor(10*time.Second+1))
	f("unmounted", false, false, func(b *broker) { b.unmount() })
	f("stale copy", false, false, func(b *broker) { b.put(peerOf(1, latest, roleOwner, current)) })
	f("failing store", false, false, func(b *broker) {
		b.store.Down()
		b.recheck("owner")
		b.store.Heal()
	})
}

func TestOutageAtStartup(t *testing.T) {
	f := func(name string, rival bool, wantExpire string) {
		run(t, name, func(t *testing.T, b *broker) {
			b.rival.Store(rival)
			b.store.Down()
			b.start()
			b.after(unverifiedDelay-1, "unverified")
			wantResult(t, "early expiry", b.gate.Permits(Expire), "unverified")
			early := b.gate.Problems()
			b.after(1, "unverified")
			wantResult(t, "expiry", b.gate.Permits(Expire), wantExpire)
			if got := b.gate.Problems(); early != nil || len(got) != 1 || !strings.Contains(got[0].Cause, "cannot verify "+tierURL) {
				t.Errorf("got the problems %v and then %v, want the outage after %v", early, got, unverifiedDelay)
			}
			b.after(time.Minute, "unverified")
			b.store.Heal()
			b.after(retryMax, "owner")
			b.after(time.Minute, "owner")
			if text := b.output.String(); strings.Count(text, "have stopped") != 1 || strings.Count(text, "no longer frozen") != 1 || b.rival.Load() {
				t.Errorf("got the messages %q and a rival: %t, want one message for each change", text, b.rival.Load())
			}
		})
	}
	f("lets records expire", false, "")
	f("after a rival", true, "unverified")
}

func TestPublish(t *testing.T) {
	down := storetest.ErrDown
	// The previous status is a minute old. want is the new freeze, followed by what else has happened.
	f := func(name string, old status, change func(*verifier), err error, want string) {
		run(t, name, func(t *testing.T, b *broker) {
			r := b.newRunner()
			old.since, old.replaced = time.Now().Add(-time.Minute), make(chan struct{})
			r.status.Store(&old)
			change(&r.v)
			r.publish(err, time.Now())
			s := r.status.Load()
			got := describe(s.err)
			for i, happened := range []bool{s.err != nil && s.since != old.since, s.rival, s.token != "", b.opened.Load() > 0} {
				if happened {
					got += []string{" new", " rival", " token", " opened"}[i]
				}
			}
			if got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
	same, rejoined := func(*verifier) {}, func(v *verifier) { v.joins++ }
	candidate := func(v *verifier) { v.own.Role = roleCandidate }
	owner, rolledBack := status{owner: true}, frozen(diverged, "x")
	f("no change", owner, same, nil, "")
	f("promotion", status{}, same, nil, " opened")
	f("verified again", owner, rejoined, nil, " opened")
	f("end of a freeze", status{err: rolledBack, owner: true, rival: true}, same, nil, " opened")
	f("end of a candidate's freeze", status{err: rolledBack, rival: true}, candidate, nil, " rival opened")
	f("freeze", owner, same, rolledBack, "diverged new rival token")
	f("same freeze", status{err: rolledBack, rival: true}, same, rolledBack, "diverged rival token")
	f("other freeze after a rival", status{err: rolledBack, rival: true}, same, errNoMember, "unverified new rival")
	f("lost controller", owner, same, errNoMember, "unverified new")
	f("first use", status{err: errUnused}, same, errNoMember, "unverified new")
	f("outage", owner, same, down, "")
	f("outage of an unverified place", owner, func(v *verifier) { v.joined = false }, down, "unverified new")
	f("outage after joining again", owner, rejoined, down, "unverified new")
	f("outage during a freeze", status{err: rolledBack, rival: true}, same, down, "diverged rival token")
}
