package admin

import (
	"fmt"
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

func TestPlanDirRebalance(t *testing.T) {
	const gib = 1 << 30
	disk := func(path string, total, free int64) LogDir {
		return LogDir{Broker: 1, Path: path, Online: true, Total: total * gib, Free: free * gib}
	}
	// All replicas start in the first directory. want has the number of replicas that each directory ends with.
	f := func(name string, dirs []LogDir, sizes []int64, want string) {
		t.Helper()
		l := dirListing{dirs: dirs}
		for i, size := range sizes {
			l.replicas = append(l.replicas, Replica{Partition: topic.Partition{Topic: "t", Partition: int32(i)}, Broker: 1, Path: dirs[0].Path, Size: size * gib})
		}
		plan, err := planDirRebalance(l, 1)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		for _, m := range plan.Moves {
			l.replicas[m.Partition.Partition].Path = m.To
			l.dirs[slices.IndexFunc(dirs, func(d LogDir) bool { return d.Path == m.To })].Free -= m.Size
		}
		counts := map[string]int{}
		for _, r := range l.replicas {
			counts[r.Path]++
		}
		if got := fmt.Sprint(counts); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
		if again, _ := planDirRebalance(l, 1); len(again.Moves) > 0 {
			t.Errorf("%s: a second plan moves %v", name, again.Moves)
		}
	}
	twelve := slices.Repeat([]int64{1}, 12)
	f("equal disks", []LogDir{disk("a", 100, 88), disk("b", 100, 100), disk("c", 100, 100)}, twelve, "map[a:4 b:4 c:4]")
	f("a larger disk", []LogDir{disk("a", 100, 88), disk("b", 300, 300)}, twelve, "map[a:3 b:9]")
	f("empty replicas", []LogDir{disk("a", 100, 100), disk("b", 100, 100)}, make([]int64, 6), "map[a:3 b:3]")
	f("one large replica", []LogDir{disk("a", 100, 80), disk("b", 100, 100)}, []int64{10, 2, 2, 2, 2, 2}, "map[a:5 b:1]")
	f("a single replica", []LogDir{disk("a", 100, 90), disk("b", 100, 100)}, []int64{10}, "map[a:1]")
	f("a disk that others have filled", []LogDir{disk("a", 100, 88), disk("b", 100, 1)}, twelve, "map[a:12]")
	f("a cordoned disk", []LogDir{disk("a", 100, 88), {Path: "b", Online: true, Cordoned: true}, disk("c", 100, 100)}, twelve, "map[a:6 c:6]")
}

func TestDirRebalanceNamesDisksWithoutRoom(t *testing.T) {
	plan, err := planDirRebalance(dirListing{
		dirs:     []LogDir{{Path: "a", Online: true, Total: 1000, Free: 150}, {Path: "b", Online: true, Total: 1000, Free: 149}},
		replicas: []Replica{{Path: "a"}, {Partition: topic.Partition{Partition: 1}, Path: "a"}},
	}, 1)
	want := []string{"b gets no replicas, because its disk is more than 85% full"}
	if err != nil || len(plan.Moves) > 0 || !slices.Equal(plan.Warnings, want) {
		t.Errorf("got %+v, %v", plan, err)
	}
}
