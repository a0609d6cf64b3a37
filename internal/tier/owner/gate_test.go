package owner

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/tier/backup"
)

func TestPermits(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		// want has the initials of the permitted kinds of Access.
		f := func(name string, s status, want string) {
			t.Helper()
			got := ""
			for i, a := range []Access{Upload, Destroy, Expire} {
				if s.permits(a) == nil {
					got += "UDE"[i : i+1]
				}
			}
			if got != want {
				t.Errorf("%s: got %q, want %q", name, got, want)
			}
		}
		down, long := storetest.ErrDown, time.Now().Add(-unverifiedDelay)
		f("owner", status{owner: true}, "UDE")
		f("candidate", status{}, "U")
		f("frozen owner", status{err: frozen(diverged, "x"), owner: true}, "")
		f("full store", status{err: frozen(unwritable, "x")}, "")
		f("full store with deletions", status{err: frozen(deletesOnly, "x")}, "DE")
		f("no controller", status{err: errNoMember}, "")
		f("lasting outage", status{err: errNoMember, failure: down, failingSince: long}, "E")
		f("short outage", status{err: errNoMember, failure: down, failingSince: long.Add(1)}, "")
		f("outage after a rival", status{err: errNoMember, failure: down, failingSince: long, rival: true}, "")
		f("outage of the wrong place", status{err: frozen(wrongPlace, "x"), failure: down, failingSince: long}, "")
	})
}

func TestProblemsAndRivals(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := func(c cause, wantDelay time.Duration, wantPossible, wantRival bool) {
			t.Helper()
			err := frozen(c, "x")
			early, due := status{err: err, since: time.Now().Add(1 - wantDelay)}, status{err: err, since: time.Now().Add(-wantDelay)}
			if early.problems() != nil || len(due.problems()) != 1 || strings.Contains(due.problems()[0].Remedy, ClaimKey) {
				t.Errorf("%s: got %v and then %v, want a problem without a claim after %v", describe(err), early.problems(), due.problems(), wantDelay)
			}
			if MayHaveRival(err) != wantPossible || HasRival(err) != wantRival || !errors.Is(err, ErrFrozen) {
				t.Errorf("%s: got MayHaveRival %t and HasRival %t, want %t and %t", describe(err), MayHaveRival(err), HasRival(err), wantPossible, wantRival)
			}
		}
		f(unverified, 30*time.Second, false, false)
		f(unwritable, 30*time.Second, false, false)
		f(deletesOnly, 30*time.Second, false, false)
		f(alone, 3*time.Second, false, false)
		f(wrongPlace, 0, false, false)
		f(lagging, 0, true, false)
		f(diverged, 0, true, true)
		f(replaced, 0, true, true)
	})
}

func TestCheck(t *testing.T) {
	run(t, "renews the listing", func(t *testing.T, b *broker) {
		b.start()
		f := func(age time.Duration, wantLists int, want string) {
			t.Helper()
			time.Sleep(age)
			b.store.ResetCounts()
			wantResult(t, age.String(), b.gate.Check(t.Context(), Destroy), want)
			synctest.Wait()
			if got := b.store.Counts(); got != (storetest.Counts{Lists: wantLists}) {
				t.Errorf("at the age of %v: got %+v, want only %d listings", age, got, wantLists)
			}
		}
		f(listingAgeMax/2-1, 0, "")
		f(1, 1, "")
		b.mark(fence{ours.Generation, theirs.Generation}.name())
		f(listingAgeMax, 1, "replaced")
		f(0, 0, "replaced")
	})
	run(t, "fails in an outage, which revokes nothing", func(t *testing.T, b *broker) {
		b.start()
		b.store.Down()
		b.recheck("owner")
		wantResult(t, "outage", b.gate.Check(t.Context(), Upload), "failure")
		b.store.Heal()
		wantResult(t, "afterwards", b.gate.Check(t.Context(), Upload), "")
		if b.failures.Load() == 0 {
			t.Error("the listener has not heard of the outage")
		}
	})
	run(t, "notices an unmounted folder at once", func(t *testing.T, b *broker) {
		b.Folder = true
		b.start()
		wantResult(t, "mounted", b.gate.Check(t.Context(), Upload), "")
		mount, place := b.unmount(), b.gate.Place()
		wantResult(t, "unmounted", b.gate.Check(t.Context(), Upload), "wrongPlace")
		b.after(0, "wrongPlace")
		if keys := b.store.Keys(""); len(keys) > 0 {
			t.Errorf("got %q in the mount point, want nothing", keys)
		}
		mount()
		b.recheck("owner")
		if b.gate.Place() == place {
			t.Error("the number of the place has not changed")
		}
	})
	run(t, "of a deletion reads the backups", func(t *testing.T, b *broker) {
		b.start()
		b.restore(theirs.Generation, backup.ID(ours.Generation))
		time.Sleep(tracesAgeMax)
		wantResult(t, "with recent traces", b.gate.CheckDeletion(t.Context()), "")
		time.Sleep(time.Nanosecond)
		wantResult(t, "later", b.gate.CheckDeletion(t.Context()), "replaced")
	})
}

func TestCheckPlace(t *testing.T) {
	f := func(name, want string, change func(*broker)) {
		run(t, name, func(t *testing.T, b *broker) {
			b.start()
			change(b)
			wantResult(t, name, b.gate.CheckPlace(t.Context()), want)
		})
	}
	f("unchanged", "", func(*broker) {})
	f("no identity", "wrongPlace", func(b *broker) { b.store.Remove(keyOf(ours.name())) })
	f("archived identity", "", func(b *broker) { b.failOn(storetest.Get, ours.name()) })
	f("earlier presence", "wrongPlace", func(b *broker) { b.put(peerOf(1, latest, roleCandidate, current)) })
	f("outage", "failure", func(b *broker) { b.store.Down() })
}

func TestAwait(t *testing.T) {
	f := func(name, want string, wantTime time.Duration, prepare func(*broker)) {
		run(t, name, func(t *testing.T, b *broker) {
			prepare(b)
			b.start()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			began := time.Now()
			wantResult(t, name, b.gate.Await(ctx, Destroy), want)
			if got := time.Since(began); got != wantTime {
				t.Errorf("waited for %v, want %v", got, wantTime)
			}
		})
	}
	f("candidate", "", Silence, func(b *broker) { b.put(crashed()) })
	f("outage", "unverified", 0, func(b *broker) { b.store.Down() })
	f("problem", "wrongPlace", 0, func(b *broker) { b.record(1) })
}

func TestGatedStore(t *testing.T) {
	const segmentKey, stateKey = tierPrefix + "segment", tierPrefix + remote.StatePrefix + "backup"
	put := func(b *broker, key string) error {
		return b.gate.Store().Put(b.t.Context(), key, strings.NewReader("x"), 1)
	}
	f := func(name string, wantUpload, wantBackup, wantDelete string, prepare func(*broker)) {
		run(t, name, func(t *testing.T, b *broker) {
			b.store.Set("old", nil)
			prepare(b)
			b.start()
			b.store.Heal()
			wantResult(t, "upload", put(b, segmentKey), wantUpload)
			wantResult(t, "backup", put(b, stateKey), wantBackup)
			wantResult(t, "deletion", b.gate.Store().Delete(t.Context(), "old"), wantDelete)
			_, err := objectstore.AbortUploads(t.Context(), b.gate.Store(), tierPrefix, time.Now())
			wantResult(t, "abort", err, wantDelete)
			for key, want := range map[string]bool{segmentKey: wantUpload == "", stateKey: wantBackup == "", "old": wantDelete != ""} {
				if _, got := b.store.Bytes(key); got != want {
					t.Errorf("%s exists: %t, want %t", key, got, want)
				}
			}
		})
	}
	f("owner", "", "", "", func(*broker) {})
	f("candidate", "", "unverified", "unverified", func(b *broker) { b.put(crashed()) })
	f("frozen", "wrongPlace", "wrongPlace", "wrongPlace", func(b *broker) { b.record(1) })
	f("without a presence", "deletesOnly", "deletesOnly", "", func(b *broker) {
		b.put(peerOf(1, former, roleOwner, current))
		b.failOn(storetest.Put, "")
	})

	run(t, "folder unmounted during a request", func(t *testing.T, b *broker) {
		b.Folder = true
		b.start()
		b.store.SetHook(func(r storetest.Request) storetest.Fault {
			if r.Key == segmentKey {
				b.unmount()
			}
			return storetest.Fault{}
		})
		wantResult(t, "upload", put(b, segmentKey), "wrongPlace")
	})
	run(t, "place verified again during a request", func(t *testing.T, b *broker) {
		b.start()
		b.store.SetHook(func(r storetest.Request) (f storetest.Fault) {
			if r.Key == segmentKey {
				mount := b.unmount()
				b.recheck("wrongPlace")
				mount()
				b.recheck("owner")
			}
			return f
		})
		wantResult(t, "upload", put(b, segmentKey), "unverified")
	})
	run(t, "missing object", func(t *testing.T, b *broker) {
		b.start()
		for _, want := range []error{objectstore.ErrNotFound, ErrFrozen} {
			_, err := b.gate.Store().Get(t.Context(), segmentKey, 0, -1)
			if !errors.Is(err, want) || errors.Is(err, objectstore.ErrNotFound) && want == ErrFrozen {
				t.Errorf("got %v, want only %v", err, want)
			}
			b.unmount()
		}
	})
}

func TestCopyCannotClaimByAcceptingAHold(t *testing.T) {
	f := func(r role, want bool) {
		t.Helper()
		s := status{err: r.check("url"), token: "token"}
		p := s.problems()[0]
		if (p.Override.Cost != "") != want || strings.Contains(p.Remedy, "holds accept") != want || !strings.Contains(p.Remedy, ClaimKey+"=token") {
			t.Errorf("%v: got %q with the cost %q", r, p.Remedy, p.Override.Cost)
		}
	}
	f(roleWentBack, true)
	f(roleDiverged, true)
	f(roleCopy, false)
}
