package balance

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

const mib = 1 << 20

// randomCluster draws a cluster whose replicas are on some of its brokers. With limits, it also has closed brokers, limited room
// and pinned partitions.
func randomCluster(t *rapid.T, racks int, limits bool) *Cluster {
	c, n := new(Cluster), rapid.Int32Range(1, 8).Draw(t, "brokers")
	rarely := func(label string) bool { return limits && rapid.IntRange(0, 5).Draw(t, label) == 5 }
	size := rapid.OneOf(rapid.Just[int64](0), rapid.Int64Range(0, 10*mib), rapid.Int64Range(0, 1000*mib))
	for id := range n {
		b := Broker{ID: id, Closed: rarely("closed")}
		if racks > 0 {
			b.Rack = fmt.Sprint(rapid.IntRange(1, racks).Draw(t, "rack"))
		}
		if rarely("limited") {
			b.Room = RoomOn([]Disk{{Total: 2000 * mib, Free: size.Draw(t, "free")}}, 99)
		}
		c.Brokers = append(c.Brokers, b)
	}
	used := rapid.Int32Range(1, n).Draw(t, "used")
	for i := range rapid.IntRange(0, 40).Draw(t, "partitions") {
		replicas := rapid.SliceOfNDistinct(rapid.Int32Range(0, used-1), 1, int(min(used, 3)), rapid.ID).Draw(t, "replicas")
		c.Partitions = append(c.Partitions, Partition{Topic: fmt.Sprint(i / 7), Replicas: replicas, Size: size.Draw(t, "size"), Pinned: rarely("pinned")})
	}
	return c
}

func added(p Partition, m Move) []int32 {
	return slices.DeleteFunc(slices.Clone(m.To), func(id int32) bool { return slices.Contains(p.Replicas, id) })
}

func rackCount(c *Cluster, replicas []int32) int {
	seen := map[string]bool{}
	for _, id := range replicas {
		seen[c.Brokers[id].Rack] = true
	}
	return len(seen)
}

// apply checks the rules of all plans, and returns the cluster after the moves and the bytes that they copy.
func apply(t rapid.TB, c *Cluster, moves []Move, keepsRacks bool) (after *Cluster, copied int64) {
	t.Helper()
	after = &Cluster{Brokers: c.Brokers, Partitions: slices.Clone(c.Partitions)}
	gained := map[int32]int64{}
	for _, m := range moves {
		p := c.Partitions[m.Index]
		if p.Pinned || slices.Equal(m.To, p.Replicas) || len(slices.Compact(slices.Sorted(slices.Values(m.To)))) != len(p.Replicas) || len(m.To) != len(p.Replicas) ||
			keepsRacks && rackCount(c, m.To) < rackCount(c, p.Replicas) || c.OneAtATime && len(added(p, m)) > 1 {
			t.Fatalf("%+v must not move to %v", p, m.To)
		}
		for _, id := range added(p, m) {
			copied, gained[id] = copied+p.Size, gained[id]+p.Size
			if b := c.Brokers[id]; b.Closed || b.Room != nil && (gained[id] > b.Room.Total || p.Size > b.Room.Replica) {
				t.Fatalf("broker %+v with room %+v gets %d bytes", b, b.Room, gained[id])
			}
		}
		after.Partitions[m.Index].Replicas = m.To
	}
	return after, copied
}

type loads struct{ replicas, bytes, leaders []int64 }

func loadsOf(c *Cluster) loads {
	n := len(c.Brokers)
	l := loads{make([]int64, n), make([]int64, n), make([]int64, n)}
	for _, p := range c.Partitions {
		l.leaders[p.Replicas[0]]++
		for _, id := range p.Replicas {
			l.replicas[id], l.bytes[id] = l.replicas[id]+1, l.bytes[id]+p.Size
		}
	}
	return l
}

func spread(values []int64) int64 { return slices.Max(values) - slices.Min(values) }

func TestRebalanceRules(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := randomCluster(t, rapid.IntRange(0, 4).Draw(t, "racks"), true)
		c.OneAtATime = rapid.Bool().Draw(t, "one at a time")
		moves := Rebalance(c)
		after, _ := apply(t, c, moves, true)
		reversed := *c
		reversed.Brokers = slices.Clone(c.Brokers)
		slices.Reverse(reversed.Brokers)
		if again := Rebalance(&reversed); !reflect.DeepEqual(again, moves) {
			t.Fatalf("the same cluster gets the plans %v and %v", moves, again)
		}
		if limited := c.OneAtATime || slices.ContainsFunc(c.Brokers, func(b Broker) bool { return b.Room != nil }); !limited && Rebalance(after) != nil {
			t.Fatalf("a second run plans %v", Rebalance(after))
		}
	})
}

func TestRebalanceResult(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		racks := rapid.IntRange(0, 3).Draw(t, "racks")
		c := randomCluster(t, racks, false)
		after, _ := apply(t, c, Rebalance(c), true)
		if again := Rebalance(after); again != nil {
			t.Fatalf("a second run plans %v", again)
		}
		if l := loadsOf(after); racks <= 1 && spread(l.replicas) > 1 {
			t.Fatalf("replicas: %v", l.replicas)
		}
		var all []int32
		for _, b := range c.Brokers {
			all = append(all, b.ID)
		}
		for _, p := range after.Partitions {
			if got, want := rackCount(c, p.Replicas), min(len(p.Replicas), rackCount(c, all)); got != want {
				t.Fatalf("%v spans %d racks, want %d", p.Replicas, got, want)
			}
		}
	})
}

// grown returns a cluster with three replicas of each partition on its old brokers, and with empty ones up to total.
func grown(seed uint64, partitions, old, total, racks int) *Cluster {
	c, rng := new(Cluster), rand.New(rand.NewPCG(seed, 0))
	for id := range total {
		c.Brokers = append(c.Brokers, Broker{ID: int32(id), Rack: fmt.Sprint(id % racks)})
	}
	for i := range partitions {
		p := Partition{Topic: fmt.Sprint(i / 50), Size: int64(rng.ExpFloat64() * 100 * mib)}
		for k := range 3 {
			p.Replicas = append(p.Replicas, int32((i+k)%old))
		}
		c.Partitions = append(c.Partitions, p)
	}
	return c
}

// New brokers get their share of replicas, bytes, leaders and each topic, and little more than that share is copied.
func TestRebalanceGrownCluster(t *testing.T) {
	for seed, shape := range [][3]int{{3, 4, 1}, {3, 6, 3}, {6, 9, 3}, {10, 11, 1}, {4, 12, 1}} {
		c := grown(uint64(seed), 600, shape[0], shape[1], shape[2])
		after, copied := apply(t, c, Rebalance(c), true)
		l, mean, needed := loadsOf(after), int64(0), int64(0)
		for id, n := range l.bytes {
			mean += n / int64(len(l.bytes))
			if id >= shape[0] {
				needed += n
			}
		}
		if spread(l.replicas) > 1 || spread(l.leaders) > 1 || spread(l.bytes) > mean/10 || copied > needed*11/10 {
			t.Errorf("%v: %+v after copying %d bytes, of which the new brokers need %d", shape, l, copied, needed)
		}
		if first := loadsOf(&Cluster{Brokers: c.Brokers, Partitions: after.Partitions[:50]}); slices.Min(first.replicas) == 0 {
			t.Errorf("%v: the first topic has %v replicas", shape, first.replicas)
		}
	}
}

// parse returns a cluster of three brokers. Each row has a size in MiB, followed by the replicas.
func parse(rows ...[]int32) *Cluster {
	c := &Cluster{Brokers: []Broker{{ID: 0}, {ID: 1}, {ID: 2}}}
	for _, row := range rows {
		c.Partitions = append(c.Partitions, Partition{Size: int64(row[0]) * mib, Replicas: row[1:]})
	}
	return c
}

func TestRebalanceExamples(t *testing.T) {
	f := func(name, want string, rows ...[]int32) {
		t.Helper()
		c := parse(rows...)
		after, copied := apply(t, c, Rebalance(c), true)
		l := loadsOf(after)
		for i := range l.bytes {
			l.bytes[i] /= mib
		}
		if got := fmt.Sprint(l, copied/mib); got != want {
			t.Errorf("%s: got replicas, MiB, leaders and copied MiB %s, want %s", name, got, want)
		}
	}
	f("equal counts and unequal bytes", "{[2 2 2] [101 101 101] [2 2 2]} 101", []int32{100, 0}, []int32{100, 0}, []int32{1, 1}, []int32{1, 1}, []int32{100, 2}, []int32{1, 2})
	f("equal bytes and unequal counts", "{[2 2 2] [101 101 100] [2 2 2]} 1", []int32{100, 0}, []int32{1, 0}, []int32{1, 0}, []int32{100, 1}, []int32{50, 2}, []int32{50, 2})
	f("a small difference", "{[1 1 1] [104 100 96] [1 1 1]} 0", []int32{104, 0}, []int32{100, 1}, []int32{96, 2})
	f("one huge partition", "{[1 1 1] [1000 1 1] [1 1 1]} 0", []int32{1000, 0}, []int32{1, 1}, []int32{1, 2})
	f("only leaders", "{[3 3 3] [3 3 3] [1 1 1]} 0", []int32{1, 0, 1, 2}, []int32{1, 0, 1, 2}, []int32{1, 0, 1, 2})
}

func TestLeaders(t *testing.T) {
	f := func(want string, rows ...[]int32) {
		t.Helper()
		c := parse(rows...)
		for i := range c.Brokers {
			c.Brokers[i].Closed = true
		}
		after, _ := apply(t, c, Rebalance(c), true)
		led := make([]int64, 3)
		for _, p := range after.Partitions {
			led[p.Replicas[0]] += p.Size / mib
		}
		if got := fmt.Sprint(led); got != want {
			t.Errorf("the brokers lead %s MiB, want %s", got, want)
		}
	}
	f("[1 1 1]", []int32{1, 0, 1}, []int32{1, 0, 1}, []int32{1, 1, 2}) // brokers 0 and 2 have no partition in common
	f("[101 101 2]", []int32{100, 0, 1}, []int32{100, 0, 1}, []int32{1, 1, 0}, []int32{1, 1, 0}, []int32{1, 2}, []int32{1, 2})
}

func TestFill(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := randomCluster(t, rapid.IntRange(0, 3).Draw(t, "racks"), true)
		c.OneAtATime = true
		last := int32(len(c.Brokers) - 1)
		moves := Fill(c, []int32{last})
		apply(t, c, moves, true)
		for _, m := range moves {
			if !slices.Equal(added(c.Partitions[m.Index], m), []int32{last}) {
				t.Fatalf("%v moves to %v", c.Partitions[m.Index].Replicas, m.To)
			}
		}
	})
}

func TestReplace(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := randomCluster(t, rapid.IntRange(0, 3).Draw(t, "racks"), true)
		moves, stuck := Replace(c, []int32{0})
		after, _ := apply(t, c, moves, false)
		for i, p := range c.Partitions {
			now, affected := after.Partitions[i].Replicas, slices.Contains(p.Replicas, 0) && !p.Pinned
			if moved := !slices.Equal(now, p.Replicas); moved && slices.Contains(now, 0) || affected != (moved != slices.Contains(stuck, i)) {
				t.Fatalf("%+v has %v; stuck: %v", p, now, stuck)
			}
			for _, b := range c.Brokers[1:] { // no broker without a limit would have been a better choice
				if affected && !b.Closed && b.Room == nil && !slices.Contains(p.Replicas, b.ID) {
					other := slices.Clone(p.Replicas)
					other[slices.Index(other, 0)] = b.ID
					if slices.Contains(stuck, i) || rackCount(c, other) > rackCount(c, now) {
						t.Fatalf("%v has %v instead of %v", p.Replicas, now, other)
					}
				}
			}
		}
	})
}

func TestRelieve(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := randomCluster(t, rapid.IntRange(0, 3).Draw(t, "racks"), true)
		for i := range c.Brokers[1:] {
			if b := &c.Brokers[i]; b.Room == nil {
				b.Room = &Room{1 << 50, 1 << 50}
			}
		}
		excess := Excess{Bytes: rapid.Int64Range(1, 2000*mib).Draw(t, "excess"), Holds: func(p int) bool { return p%4 > 0 }}
		moves := Relieve(c, []Excess{excess})
		_, copied := apply(t, c, moves, true)
		for _, m := range moves {
			p := c.Partitions[m.Index]
			if to := added(p, m); len(to) != 1 || slices.Contains(m.To, 0) || !excess.Holds(m.Index) || c.Brokers[to[0]].Room == nil || copied-p.Size >= excess.Bytes {
				t.Fatalf("%+v moves to %v in a plan of %d bytes", p, m.To, copied)
			}
		}
	})
	c := parse([]int32{50, 0}, []int32{20, 0}, []int32{8, 0}, []int32{3, 0})
	c.Brokers[1].Room = &Room{100 * mib, 100 * mib}
	if got := fmt.Sprint(Relieve(c, []Excess{{0, 25 * mib, func(int) bool { return true }}})); got != "[{1 [1]} {2 [1]}]" {
		t.Errorf("25 MiB are moved with %s", got)
	}
}

func TestRoomOn(t *testing.T) {
	f := func(want string, disks ...Disk) {
		t.Helper()
		if got := fmt.Sprint(RoomOn(disks, 90)); got != want {
			t.Errorf("%v: got %s, want %s", disks, got, want)
		}
	}
	f("<nil>")
	f("<nil>", Disk{-1, -1, 0}, Disk{0, 0, 0})
	f("&{40 40}", Disk{100, 50, 0}, Disk{-1, -1, 0})
	f("&{20 10}", Disk{100, 50, 0}, Disk{100, 20, 0})
	f("&{400 400}", Disk{10_000, 500, 500}.Available())
	f("&{-1 -5}", Disk{100, 5, 0})
}

func BenchmarkRebalance(b *testing.B) {
	for _, shape := range [][3]int{{3, 6, 1}, {30, 36, 3}, {99, 100, 3}, {100, 200, 1}} {
		b.Run(fmt.Sprintf("100000 partitions from %d to %d brokers", shape[0], shape[1]), func(b *testing.B) {
			c := grown(1, 100_000, shape[0], shape[1], shape[2])
			for b.Loop() {
				Rebalance(c)
			}
		})
	}
}
