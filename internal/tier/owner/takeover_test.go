package owner

import (
	"crypto/rsa"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/tier/backup"
)

func TestTakeOver(t *testing.T) {
	const lastListing = 2 * listingAgeMax
	f := func(name string, force bool, wantErr error, wantTime time.Duration, prepare func(*broker)) {
		run(t, name, func(t *testing.T, b *broker) {
			b.mark(ours.name(), theirs.name())
			prepare(b)
			began, warned := time.Now(), false
			err := TakeOver(t.Context(), b.Storage, Takeover{By: theirs.Generation, Force: force, Waiting: func(time.Duration) { warned = true }})
			if !errors.Is(err, wantErr) || time.Since(began) != wantTime || warned != (wantTime > 0 && !force) {
				t.Errorf("got %v after %v with a warning: %t, want %v after %v", err, time.Since(began), warned, wantErr, wantTime)
			}
			if b.has(fence{ours.Generation, theirs.Generation}.name()) != (err == nil) || b.has(fence{theirs.Generation, theirs.Generation}.name()) {
				t.Errorf("got the objects %q after %v", b.store.Keys(""), err)
			}
		})
	}
	with := func(p *peer) func(*broker) { return func(b *broker) { b.put(p) } }
	changesTo := func(p *peer) func(*broker) {
		return func(b *broker) {
			b.put(crashed())
			time.AfterFunc(Silence-1, func() { b.put(p.with(func(p *peer) { p.Sequence++ })) })
		}
	}
	unreadable := func(b *broker) {
		b.put(crashed().stopped())
		b.failOn(storetest.Get, "")
	}
	f("clean shutdown", false, nil, 0, with(crashed().stopped()))
	f("crashed owner", false, nil, Silence+lastListing, with(crashed()))
	f("crashed candidate", false, nil, Silence+lastListing, with(peerOf(1, former, roleCandidate, earlier)))
	f("frozen copy", false, nil, 0, with(peerOf(1, former, roleCopy, earlier)))
	f("running", false, ErrRunning, Silence, changesTo(crashed()))
	f("shuts down meanwhile", false, nil, Silence, changesTo(crashed().stopped()))
	f("forced", true, nil, lastListing, with(crashed()))
	f("fenced already", false, nil, 0, func(b *broker) {
		b.put(crashed())
		b.mark(fence{ours.Generation, uuid.UUID{9}}.name())
	})
	f("unreadable presence", false, storetest.ErrDown, 0, unreadable)
	f("unreadable presence, forced", true, nil, lastListing, unreadable)
	f("no listing", false, storetest.ErrDown, 0, func(b *broker) { b.store.Down() })
	f("no writes", false, storetest.ErrDown, 0, func(b *broker) { b.failOn(storetest.Put, "") })
}

// encrypt gives the broker one of several key pairs with the ID "a". No test decrypts with it.
func (b *broker) encrypt(pair int64) Key {
	modulus := new(big.Int).SetBit(big.NewInt(2*pair+1), 2047, 1)
	b.open(remote.Options{EncryptWith: "a", Keys: map[string]remote.KeyPair{"a": {Public: &rsa.PublicKey{N: modulus, E: 65537}}}})
	return keyringOf(b.Storage).Active
}

func TestRecordedKeys(t *testing.T) {
	run(t, "of all generations of one cluster", func(t *testing.T, b *broker) {
		f := func(id Identity, want ...Key) {
			t.Helper()
			must(0, Record(t.Context(), b.Storage, id))
			if got := must(Keys(t.Context(), b.Storage, id.Generation)); !slices.Equal(got, want) {
				t.Errorf("%v: got %v, want %v", id, got, want)
			}
		}
		f(ours)
		first := b.encrypt(1)
		f(ours, first)
		f(Identity{ours.History, uuid.UUID{9}}, first)
		f(theirs, b.encrypt(2))
	})
}

func TestRanWithoutBackup(t *testing.T) {
	f := func(name string, want bool, last *peer) {
		run(t, name, func(t *testing.T, b *broker) {
			b.put(crashed(), last)
			if got := must(RanWithoutBackup(t.Context(), b.Storage, ours.Generation)); got != want {
				t.Errorf("got %t, want %t", got, want)
			}
		})
	}
	f("owner", false, peerOf(1, latest, roleOwner, current))
	f("candidate", true, peerOf(1, latest, roleCandidate, current))
	f("diverged", true, peerOf(1, latest, roleDiverged, current))
	f("copy", false, peerOf(1, latest, roleCopy, current))
	f("candidate beside an owner", false, peerOf(2, former, roleCandidate, earlier))
}

func TestFindBackups(t *testing.T) {
	takeover, claim := fence{ours.Generation, theirs.Generation}.name(), fence{theirs.Generation, ours.Generation}.name()
	f := func(name string, winner, loser Identity, fences ...string) {
		run(t, name, func(t *testing.T, b *broker) {
			b.restore(ours.Generation)
			b.restore(theirs.Generation, backup.ID(ours.Generation))
			b.mark(fences...)
			var got []string
			for _, found := range must(FindBackups(t.Context(), b.Storage)) {
				for _, id := range found.Replaces {
					got = append(got, fmt.Sprint(found.Generation, " replaces ", uuid.UUID(id)))
				}
			}
			if want := fmt.Sprint(winner.Generation, " replaces ", loser.Generation); !slices.Equal(got, []string{want}) {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
	f("no fence", theirs, ours)
	f("takeover", theirs, ours, takeover)
	f("claim", ours, theirs, claim)
	f("unfinished claim", theirs, ours, takeover, claim)
	f("fence of a third cluster", theirs, ours, fence{theirs.Generation, uuid.UUID{9}}.name())
}
