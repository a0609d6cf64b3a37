package owner

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/tier/discarded"
)

func TestClassifyUploads(t *testing.T) {
	now := time.Unix(1e9, 0)
	recorded := []remote.Segment{{ID: uuid.UUID{1}, Start: 10, End: 19}, {ID: uuid.UUID{2}, Start: 30, End: 39}}
	f := func(s scan, id byte, start int64, want discarded.Change) {
		t.Helper()
		got := discarded.Change{}
		s.classify([]remote.Listed{{Segment: remote.Segment{ID: uuid.UUID{id}, Start: start}, Modified: now}}, recorded, 5, got)
		if !maps.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	f(scan{}, 1, 10, discarded.Change{{1}: false})
	f(scan{}, 9, 4, discarded.Change{{9}: true})
	f(scan{}, 9, 5, nil)
	f(scan{}, 9, 19, discarded.Change{{9}: true})
	f(scan{}, 9, 20, nil)
	f(scan{}, 9, 40, discarded.Change{{9}: true})
	f(scan{around: now.Add(time.Minute)}, 9, 40, discarded.Change{{9}: true})
	f(scan{around: now.Add(-candidacyMax)}, 9, 40, discarded.Change{{9}: true})
	f(scan{around: now.Add(candidacyMax + 1)}, 9, 40, nil)
	f(scan{around: now.Add(time.Hour)}, 9, 40, nil)
	f(scan{}, 9, 10, discarded.Change{{9}: true})
}

func (b *broker) wantDiscarded(segments ...int64) {
	b.t.Helper()
	var want []string
	for _, n := range segments {
		want = append(want, segmentOf(n).ID.String())
	}
	slices.Sort(want)
	if got := must(discarded.Read(b.t.Context(), b.Storage, segmentOf(0).TopicID)); !slices.Equal(got.Segments, want) {
		b.t.Errorf("got the discarded uploads %v, want %v", got.Segments, want)
	}
}

func TestScan(t *testing.T) {
	run(t, "after a deletion", func(t *testing.T, b *broker) {
		b.record(1, 3)
		must(0, b.Catalog.Update(t.Context(), segmentOf(1), remote.DeleteStarted))
		must(0, b.Catalog.Update(t.Context(), segmentOf(1), remote.DeleteFinished))
		b.upload(2, 3, 4)
		last := segmentOf(9)
		last.Start = segmentOf(1).End
		b.store.Set(b.Storage.Object(last), nil)
		if err := (&scan{generation: theirs.Generation}).run(t.Context(), &b.Options, b.store); !errors.Is(err, errOtherCatalog) {
			t.Errorf("got %v for another generation, want %v", err, errOtherCatalog)
		}
		b.wantDiscarded()
		must(0, (&scan{generation: ours.Generation}).run(t.Context(), &b.Options, b.store))
		b.wantDiscarded(4, 9)
	})
	run(t, "for a clone", func(t *testing.T, b *broker) {
		b.start()
		clone := peerOf(1, latest+1, roleCandidate, ofACopy)
		b.put(clone)
		b.upload(1)
		b.recheck("owner")
		time.Sleep(lagPatience - 1)
		b.recheck("owner")
		b.wantDiscarded()
		time.Sleep(time.Nanosecond)
		b.failOn(storetest.Put, "discarded")
		b.recheck("owner")
		b.store.Heal()
		b.after(2*time.Second, "owner")
		b.wantDiscarded(1)
		if strings.Count(b.output.String(), "cannot record which uploads") != 1 {
			t.Errorf("got the messages %q, want one warning", b.output.String())
		}

		b.upload(2)
		b.recheck("owner")
		b.wantDiscarded(1)
		b.put(clone.with(func(p *peer) { p.Sequence++ }))
		b.recheck("owner")
		b.wantDiscarded(1, 2)
	})
}

func TestNextScan(t *testing.T) {
	f := func(name string, want bool, change func(*verifier)) {
		run(t, name, func(t *testing.T, b *broker) {
			v := &b.newRunner().v
			v.peers = []*peer{peerOf(1, latest+1, roleCandidate, ofACopy).with(func(p *peer) { p.lackedSince = time.Now().Add(-lagPatience) })}
			change(v)
			if got := v.nextScan(); (got != nil) != want {
				t.Errorf("got %+v, want a scan: %t", got, want)
			}
		})
	}
	f("clone", true, func(*verifier) {})
	f("candidate", false, func(v *verifier) { v.own.Role = roleCandidate })
	f("no controller", false, func(v *verifier) { v.facts.Member = false })
	f("other generation", false, func(v *verifier) { v.peers[0].generation = theirs.Generation })
	f("the metadata has arrived", false, func(v *verifier) { v.peers[0].epoch, v.peers[0].Metadata = former, current })
}
