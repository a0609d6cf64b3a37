package controller

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

// racked returns an image with one broker for each element of racks ("" for no rack). The listed brokers are fenced.
func racked(t *testing.T, racks []string, fenced ...int32) *metadata.Image {
	t.Helper()
	var records []metadata.Record
	for id, rack := range racks {
		r := &metadata.RegisterBrokerRecord{BrokerID: int32(id), Fenced: slices.Contains(fenced, int32(id))}
		if rack != "" {
			r.Rack = &rack
		}
		records = append(records, r)
	}
	img, _, err := metadata.NewImage("c").Apply(records, int64(len(records)), 1)
	if err != nil {
		t.Fatal(err)
	}
	return img
}

// A load counts the leaders and replicas that a placement gives each broker.
type load struct{ leads, has map[int32]int }

// checkPlacement checks the placement rules for each partition, and returns the load.
func checkPlacement(t *testing.T, img *metadata.Image, assignments [][]int32, factor int) load {
	t.Helper()
	racks, inService := map[string]bool{}, 0
	for _, b := range img.Brokers() {
		racks[rackOf(b)] = true
		if b.Active() {
			inService++
		}
	}
	l := load{map[int32]int{}, map[int32]int{}}
	for n, replicas := range assignments {
		on, active := map[string]bool{}, 0
		for _, id := range replicas {
			on[rackOf(img.Broker(id))] = true
			if img.Broker(id).Active() {
				active++
			}
			l.has[id]++
		}
		l.leads[replicas[0]]++
		switch {
		case len(replicas) != factor || hasDuplicates(replicas):
			t.Fatalf("partition %d is on %v, want %d brokers", n, replicas, factor)
		case !img.Broker(replicas[0]).Active():
			t.Fatalf("partition %d on %v is led by a fenced broker", n, replicas)
		case len(on) != min(factor, len(racks)):
			t.Fatalf("partition %d on %v is on %d racks of %d", n, replicas, len(on), len(racks))
		case len(racks) == 1 && active != min(factor, inService):
			t.Fatalf("partition %d on %v: %d are active, want %d", n, replicas, active, min(factor, inService))
		}
	}
	return l
}

func rackOf(b *metadata.Broker) string {
	if b.Rack == nil {
		return ""
	}
	return *b.Rack
}

// spread returns the difference between the highest and lowest count among the brokers.
func spread(count map[int32]int, of []*metadata.Broker) int {
	least, most := int(^uint(0)>>1), 0
	for _, b := range of {
		least, most = min(least, count[b.ID]), max(most, count[b.ID])
	}
	return most - least
}

func activeOf(img *metadata.Image) []*metadata.Broker {
	return slices.DeleteFunc(img.Brokers(), func(b *metadata.Broker) bool { return !b.Active() })
}

// More brokers than racks: every partition is on all three racks, not only those of the first round.
func TestPlacementOnMoreBrokersThanRacks(t *testing.T) {
	img := racked(t, []string{"a", "a", "b", "b", "c", "c"})
	for seed := range uint64(20) {
		p := newPlacer(img, rand.New(rand.NewPCG(seed, 1)))
		assignments, err := p.choose(0, 60, 3)
		if err != nil {
			t.Fatal(err)
		}
		l := checkPlacement(t, img, assignments, 3)
		if a, b := spread(l.leads, img.Brokers()), spread(l.has, img.Brokers()); a > 0 || b > 0 {
			t.Errorf("seed %d: leaders %v, replicas %v", seed, l.leads, l.has)
		}
	}
}

// On racks of equal size, the replica counts differ by at most one, for a new topic and for added partitions.
func TestPlacementIsEven(t *testing.T) {
	for racks := 1; racks <= 4; racks++ {
		var names []string
		for range 12 / racks {
			names = append(names, []string{"a", "b", "c", "d"}[:racks]...)
			img, brokers := racked(t, names), len(names)
			for factor := 1; factor <= min(brokers, 4); factor++ {
				for _, count := range []int{2, 3, 5, 10, brokers, 2 * brokers, 3 * brokers} {
					for first := range 3*brokers + 1 {
						assignments, err := newPlacer(img, rand.New(rand.NewPCG(1, 1))).choose(first, count, factor)
						if err != nil {
							t.Fatal(err)
						}
						if l := checkPlacement(t, img, assignments, factor); max(spread(l.has, img.Brokers()), spread(l.leads, img.Brokers())) > 1 {
							t.Errorf("%d racks, %d partitions after %d, factor %d: got %+v", racks, count, first, factor, l)
						}
					}
				}
			}
		}
	}
}

// The same two brokers are not always paired, so a failed broker's leaderships spread over many others.
func TestPlacementPairs(t *testing.T) {
	img := racked(t, make([]string, 5))
	assignments, err := newPlacer(img, rand.New(rand.NewPCG(1, 1))).choose(0, 60, 2)
	if err != nil {
		t.Fatal(err)
	}
	pairs := map[string]bool{}
	for _, replicas := range assignments {
		pairs[fmt.Sprint(replicas)] = true
	}
	if len(pairs) < 12 {
		t.Errorf("got %d of 20 possible pairs", len(pairs))
	}
}

// For random racks and fenced brokers, checkPlacement holds, and leaders take turns across the topics of one request.
// With racks of equal size and no fenced broker, replicas are spread evenly.
func TestPlacementOfRandomRacks(t *testing.T) {
	for seed := range uint64(2000) {
		random := rand.New(rand.NewPCG(seed, 3))
		racks := 1 + random.IntN(4)
		names := make([]string, 0, 12)
		even := random.IntN(2) == 0
		size := 1 + random.IntN(3)
		for rack := range racks {
			if !even {
				size = 1 + random.IntN(3)
			}
			for range size {
				names = append(names, string(rune('a'+rack)))
			}
		}
		var fenced []int32
		for id := range names {
			if random.IntN(4) == 0 {
				fenced = append(fenced, int32(id))
			}
		}
		if len(fenced) == len(names) {
			fenced = fenced[1:]
		}
		img := racked(t, names, fenced...)
		p := newPlacer(img, random)
		total := load{map[int32]int{}, map[int32]int{}}
		for range 3 {
			factor := 1 + random.IntN(len(names))
			assignments, err := p.choose(0, 1+random.IntN(40), factor)
			if err != nil {
				t.Fatal(err)
			}
			l := checkPlacement(t, img, assignments, factor)
			for _, b := range img.Brokers() {
				total.leads[b.ID] += l.leads[b.ID]
				total.has[b.ID] += l.has[b.ID]
			}
		}
		if n := spread(total.leads, activeOf(img)); n > 1 {
			t.Errorf("seed %d: racks %v, fenced %v: leaders %v", seed, names, fenced, total.leads)
		}
		if n := spread(total.has, img.Brokers()); even && len(fenced) == 0 && n > 2 {
			t.Errorf("seed %d: racks %v: replicas %v", seed, names, total.has)
		}
	}
}
