package owner

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// The image of a new active controller stays in the previous epoch until the next change, unlike those of its followers.
func TestElectionWithoutChangeIsNoRollback(t *testing.T) {
	img, _, err := metadata.NewImage("c").Apply([]metadata.Record{&metadata.RegisterBrokerRecord{BrokerID: 1, BrokerEpoch: 9}}, 9, 1)
	if err != nil {
		t.Fatal(err)
	}
	facts := &Facts{
		Image: img, LogEnd: metalog.OffsetAndEpoch{Offset: 12, Epoch: 2},
		Ancestry: metalog.Ancestry{{Epoch: 1, Stamp: 1}, {Epoch: 2, Offset: 10, Stamp: 2}},
	}
	f := func(name string, node int32, offset int64, stamp uint32, wantFrozen bool) {
		p := &peer{node: node, epoch: 9}
		p.Role, p.Metadata = roleOwner, metalog.Point{Offset: offset, Epoch: 2, Stamp: stamp}
		if err := checkHistory(facts, []*peer{p}, "tier"); (err != nil) != wantFrozen {
			t.Errorf("%s: got %v, want a freeze: %v", name, err, wantFrozen)
		}
	}
	f("same election", 1, 12, 2, false)
	f("past the log", 1, 13, 2, true)
	f("election of a copy", 1, 12, 3, true)
	f("registration not applied", 2, 12, 2, true)
}

func TestLacks(t *testing.T) {
	facts := factsWith()
	f := func(name string, p *peer, want bool) {
		t.Helper()
		if got := facts.lacks(p); got != want {
			t.Errorf("%s: got %t, want %t", name, got, want)
		}
	}
	f("same process", peerOf(1, latest, roleOwner, current), false)
	f("predecessor", crashed(), false)
	f("later registration", peerOf(1, latest+1, roleOwner, current), true)
	f("other process in the same broker epoch", peerOf(1, latest, roleOwner, current).with(func(p *peer) { p.incarnation = uuid.UUID{9} }), true)
	f("later offset", peerOf(1, former, roleOwner, ahead), true)
	f("other election", peerOf(1, former, roleOwner, ofACopy), true)
	f("unregistered broker", peerOf(9, former, roleOwner, current), false)
	f("unregistered broker of a copy", peerOf(9, former, roleOwner, ofACopy), true)
	facts.Ancestry, facts.LogEnd.Offset = nil, 110
	f("later epoch", peerOf(1, former, roleOwner, pointAt(100, 3, 0)), true)
	f("in the log, but not applied", peerOf(1, latest, roleOwner, ahead), false)
	f("registration may not be applied", peerOf(9, latest, roleOwner, ahead), true)
	f("past the image in an earlier epoch", peerOf(9, latest, roleOwner, pointAt(101, 1, 0)), false)
}

func TestMayBeOriginal(t *testing.T) {
	f := func(name string, p *peer, want bool) {
		t.Helper()
		if got := factsWith(2).mayBeOriginal(p); got != want {
			t.Errorf("%s: got %t, want %t", name, got, want)
		}
	}
	f("no clean shutdown", crashed(), true)
	f("unregistered broker", peerOf(9, former, roleOwner, earlier), true)
	f("clean shutdown", crashed().stopped(), false)
	f("registered", peerOf(2, latest, roleOwner, earlier), false)
	f("other history", peerOf(1, former, roleOwner, pointAt(51, 1, 1)), false)
	f("has seen the current epoch", peerOf(1, former, roleOwner, current), false)
}

func TestRunning(t *testing.T) {
	f := func(changes int, own presence, want bool) {
		t.Helper()
		if got := (&peer{presence: own, changes: changes}).running(); got != want {
			t.Errorf("%d changes of %+v: got %t, want %t", changes, own, got, want)
		}
	}
	f(0, presence{Stopped: true}, false)
	f(1, presence{}, false)
	f(1, presence{Stopped: true}, true)
	f(1, presence{Stopped: true, Detached: true}, false)
	f(2, presence{}, true)
}

func TestCheckHistory(t *testing.T) {
	f := func(r role, seen metalog.Point, want string) {
		t.Helper()
		wantResult(t, string(r), checkHistory(factsWith(2), []*peer{crashed(), peerOf(2, former, r, seen)}, tierURL), want)
	}
	f(roleOwner, current, "")
	f(roleOwner, ofACopy, "diverged")
	f(roleCandidate, current, "")
	f(roleCandidate, ofACopy, "")
	for _, r := range []role{roleCopy, roleDiverged, roleWentBack} {
		f(r, current, "diverged")
		f(r, ofACopy, "")
	}
}

func TestCheckShared(t *testing.T) {
	f := func(name string, facts *Facts, wantCandidate, wantOwner string, peers ...*peer) {
		t.Helper()
		wantResult(t, name+", candidate", checkShared(facts, 1, peers, tierURL, false), wantCandidate)
		wantResult(t, name+", owner", checkShared(facts, 1, peers, tierURL, true), wantOwner)
	}
	withSecond := func(change func(*metadata.RegisterBrokerRecord)) *Facts {
		facts, r := factsWith(), registration(2)
		change(r)
		facts.apply(r)
		return facts
	}
	second := peerOf(2, latest, roleCandidate, current)
	f("only broker", factsWith(), "", "")
	f("one of two", factsWith(2), "alone", "")
	f("one of three", factsWith(2, 3), "alone", "alone")
	f("two of three", factsWith(2, 3), "", "", second)
	f("two of four", factsWith(2, 3, 4), "alone", "", second)
	f("presence of a predecessor", factsWith(2, 3), "alone", "alone", peerOf(2, former, roleOwner, earlier))
	f("fenced broker", withSecond(func(r *metadata.RegisterBrokerRecord) { r.Fenced = true }), "", "")
	f("earlier release", withSecond(func(r *metadata.RegisterBrokerRecord) { r.Features[0].Name = "other" }), "", "")
}

func TestCheckKeys(t *testing.T) {
	a, b, otherA := Key{"a", "1"}, Key{"b", "2"}, Key{"a", "3"}
	ring := func(keys ...Key) (r keyring) { // encrypts with the first key
		r.Pairs = map[string]string{}
		for _, k := range keys {
			r.Active, r.Pairs[k.ID] = keys[0], k.Fingerprint
		}
		return r
	}
	second := func(keys ...Key) *peer {
		return peerOf(2, latest, roleOwner, current).with(func(p *peer) { p.keyring = ring(keys...) })
	}
	facts, ownRole := factsWith(2), roleCandidate
	f := func(name string, own keyring, used []Key, want string, peers ...*peer) {
		t.Helper()
		wantResult(t, name, checkKeys(facts, &presence{Role: ownRole, keyring: own}, used, peers, tierURL), want)
	}
	f("plain text", ring(), nil, "", second())
	f("plain text in an encrypted tier", ring(), []Key{a}, "misconfigured")
	f("plain text beside a broker that encrypts", ring(), nil, "misconfigured", second(a))
	f("first key", ring(a), nil, "", second(a))
	f("first key beside plain text", ring(a), nil, "misconfigured", second())
	f("used key beside plain text", ring(a), []Key{a}, "", second())
	f("rotation", ring(b, a), []Key{a}, "", second(a, b))
	f("rotation before the other broker has the key", ring(b, a), []Key{a}, "misconfigured", second(a))
	f("lacks the other broker's key", ring(a), []Key{a, b}, "misconfigured", second(b, a))
	f("the other broker introduces a key", ring(a), []Key{a}, "", second(b, a))
	f("other pair under a used ID", ring(otherA), []Key{a}, "wrongKey")
	f("that pair after a claim", ring(otherA), []Key{a, otherA}, "")
	f("corrupt presence", ring(a), nil, "", second().with(func(p *peer) { p.Sequence = 0 }))
	f("presence of a predecessor", ring(a), nil, "", peerOf(2, former, roleOwner, earlier))
	ownRole = roleOwner
	f("an owner continues in plain text", ring(), nil, "", second(a))
	facts.apply(&metadata.RegisterBrokerRecord{BrokerID: 2, IncarnationID: second().incarnation, Fenced: true})
	f("fenced broker", ring(a), nil, "", second())
}

func TestMayDeleteUnannounced(t *testing.T) {
	f := func(name string, member bool, claim string, want bool, peers ...*peer) {
		t.Helper()
		facts := factsWith(2)
		facts.Member, facts.Claim = member, claim
		if got := mayDeleteUnannounced(facts, peers); got != want {
			t.Errorf("%s: got %t, want %t", name, got, want)
		}
	}
	token, reelected := factsWith().deletionToken(), factsWith()
	reelected.LogEnd.Epoch++
	reelected.apply()
	f("claim", true, token, true)
	f("claim of another controller epoch", true, reelected.deletionToken(), false)
	f("claim without a controller", false, token, false)
	f("claim while the original runs", true, token, false, crashed().with(func(p *peer) { p.changes = 2 }))
	f("current owner", true, "", true, peerOf(2, latest, roleOwner, current))
	f("owner of an earlier epoch", true, "", false, peerOf(2, latest, roleOwner, earlier))
	f("owner of a copy", true, "", false, peerOf(2, latest, roleOwner, ofACopy))
	f("candidate", true, "", false, peerOf(2, latest, roleCandidate, current))
	f("corrupt presence", true, "", false, peerOf(2, latest, roleOwner, current).with(func(p *peer) { p.Sequence = 0 }))
}
