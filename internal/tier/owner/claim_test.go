package owner

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// claim sets the value that the broker's problem names, as an operator does, and returns it.
func (b *broker) claim() string {
	b.t.Helper()
	found := regexp.MustCompile(ClaimKey + `=(\w+)`).FindStringSubmatch(strings.Join(problem.Lines(b.gate.Problems()), ""))
	if found == nil {
		b.t.Fatalf("got the problems %v, want one with a claim", b.gate.Problems())
	}
	b.change(func(f *Facts) { f.Claim = found[1] })
	return found[1]
}

const claimTime = factsInterval + listingAgeMax

func TestClaim(t *testing.T) {
	run(t, "undoes a takeover once", func(t *testing.T, b *broker) {
		takeover, third := fence{ours.Generation, theirs.Generation}.name(), uuid.UUID{9}
		b.mark(takeover, fence{theirs.Generation, third}.name())
		b.upload(1)
		b.backUp(current)
		b.start()
		b.change(func(f *Facts) { f.Claim = "guess" })
		b.after(claimTime, "replaced")
		b.claim()
		b.after(claimTime, "owner")
		b.wantDiscarded(1)
		if b.has(takeover) || !b.has(fence{theirs.Generation, ours.Generation}.name()) || !b.has(fence{third, ours.Generation}.name()) ||
			b.rival.Load() || len(b.store.Keys(tierPrefix+asideDirectory)) > 0 {
			t.Errorf("got the objects %q and a rival: %t, want fences for both successors", b.store.Keys(""), b.rival.Load())
		}
		b.mark(takeover)
		b.recheck("replaced")
		b.after(time.Minute, "replaced")
	})
	run(t, "after a rollback keeps the backup", func(t *testing.T, b *broker) {
		b.put(peerOf(1, former, roleOwner, ofACopy))
		b.record(1)
		b.upload(1, 2)
		name := b.backUp(ahead)
		b.start()
		token := b.claim()
		b.failOn(storetest.Put, asideDirectory)
		b.after(claimTime, "diverged")
		b.store.Heal()
		b.upload(3)
		b.after(retryMax+claimTime, "owner")
		b.wantDiscarded(2, 3)
		if data, _ := b.store.Bytes(tierPrefix + asideDirectory + token + "/" + name); string(data) != "backup" || b.own().Accepted != 0 {
			t.Errorf("got the objects %q and %+v, want a copy of the backup and no accepted loss", b.store.Keys(""), b.own())
		}
		if !strings.Contains(b.output.String(), "the claim is retried") {
			t.Errorf("got the messages %q, want the failure of the first attempt", b.output.String())
		}
	})
	run(t, "accepts missing segments", func(t *testing.T, b *broker) {
		b.record(1, 2)
		b.upload(3)
		b.start()
		b.after(0, "wrongPlace")
		b.claim()
		b.after(claimTime, "owner")
		b.wantDiscarded()
		if got := b.own(); got.Accepted != 2 || got.Newest != 2 {
			t.Errorf("got %+v, want the segments up to 2 accepted", got)
		}
	})
	run(t, "chooses a place until most brokers have reached it", func(t *testing.T, b *broker) {
		b.facts.Store(factsWith(2, 3))
		b.start()
		b.after(aloneDelay, "alone")
		b.claim()
		b.after(claimTime, "owner")
		b.facts.Store(factsWith())
		b.recheck("owner")
		b.facts.Store(factsWith(2, 3))
		b.recheck("alone")
	})
	run(t, "gives up a key pair", func(t *testing.T, b *broker) {
		b.mark(usedKey{ours.Generation, b.encrypt(1)}.name())
		key := b.encrypt(2)
		b.start()
		b.after(0, "wrongKey")
		b.claim()
		b.after(claimTime, "owner")
		if !b.has(usedKey{ours.Generation, key}.name()) {
			t.Errorf("got the objects %q, want the new pair", b.store.Keys(""))
		}
	})
	run(t, "overrides no other freeze", func(t *testing.T, b *broker) {
		b.record(1)
		b.start()
		b.mark(fence{ours.Generation, theirs.Generation}.name())
		b.claim()
		b.after(time.Minute, "replaced")
	})
	run(t, "permits deletions in a full store", func(t *testing.T, b *broker) {
		b.Folder = true
		b.put(crashed().stopped())
		b.failOn(storetest.Put, "")
		b.start()
		b.after(unverifiedDelay, "unwritable")
		b.claim()
		b.after(factsInterval, "deletesOnly")
		b.after(tracesAgeMax, "deletesOnly")
		wantResult(t, "deletion", b.gate.CheckDeletion(t.Context()), "")
		if b.opened.Load() != 1 {
			t.Errorf("the Gate has opened %d times, want once", b.opened.Load())
		}
		b.unmount()
		b.hasTier.Store(true)
		wantResult(t, "deletion in the mount point", b.gate.Check(t.Context(), Destroy), "wrongPlace")
	})
}
