package streams

import (
	"fmt"
	"slices"
	"strconv"
	"testing"

	"pgregory.net/rapid"
)

// application returns a topology in which the subtopologies with odd IDs are stateful, and its task counts.
func application(partitions ...int32) (*Topology, map[string]int32) {
	var subtopologies []Subtopology
	tasks := map[string]int32{}
	for i, n := range partitions {
		s := Subtopology{ID: strconv.Itoa(i)}
		if i%2 == 1 {
			s.Changelogs = internal("log")
		}
		subtopologies, tasks[s.ID] = append(subtopologies, s), n
	}
	return NewTopology(0, subtopologies), tasks
}

func thread(process int) *Member {
	return &Member{Metadata: &Metadata{ProcessID: strconv.Itoa(process)}}
}

func adopt(members []*Member, targets []Tasks) {
	for i, m := range members {
		m.Assigned = targets[i]
	}
}

// While members come and go, every task has one active copy and as many standbys as possible, no process has two copies,
// no member has more than its share of the active tasks, and an active task moves only from a member that keeps at
// least the rounded-down share.
func TestAssignor(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		topology, tasks := application(rapid.SliceOfN(rapid.Int32Range(1, 12), 1, 4).Draw(t, "partitions")...)
		standbys, total := rapid.IntRange(0, 3).Draw(t, "standbys"), 0
		for _, n := range tasks {
			total += int(n)
		}
		var members []*Member
		for range 6 {
			members = slices.DeleteFunc(members, func(*Member) bool { return rapid.IntRange(0, 3).Draw(t, "leaves") == 3 })
			for _, process := range rapid.SliceOfN(rapid.IntRange(0, 4), 1, 3).Draw(t, "joins") {
				members = append(members, thread(process))
			}
			targets := assign(topology, tasks, members, standbys)
			active, copies, local, processes := counts[Task]{}, counts[Task]{}, counts[localTask]{}, map[string]bool{}
			for i, m := range members {
				processes[m.ProcessID] = true
				got := targets[i].In(Active)
				lost := slices.ContainsFunc(m.Assigned.In(Active), func(task AssignedTask) bool { return !got.contains(task) })
				if len(got) > (total+len(members)-1)/len(members) || lost && len(got) < total/len(members) || !slices.IsSortedFunc(targets[i], AssignedTask.compare) {
					t.Fatalf("member %d of %d had %s, and gets %s", i, len(members), show(m.Assigned), show(targets[i]))
				}
				for _, task := range got {
					active[task.Task]++
				}
				for _, task := range targets[i] {
					copies[task.Task]++
					local[localTask{m.ProcessID, task.Task}]++
					if local[localTask{m.ProcessID, task.Task}] > 1 {
						t.Fatalf("process %s has %v twice", m.ProcessID, task.Task)
					}
				}
			}
			for id, n := range tasks {
				want := 1 + len(topology.byID[id].Changelogs)*min(standbys, len(processes)-1)
				for p := range n {
					if task := (Task{id, p}); active[task] != 1 || copies[task] != want {
						t.Fatalf("%v has %d active copies and %d in all, want 1 and %d", task, active[task], copies[task], want)
					}
				}
			}
			adopt(members, targets)
			for i, again := range assign(topology, tasks, members, standbys) {
				if len(processes) == len(members) && !slices.Equal(again.In(Active), targets[i].In(Active)) {
					t.Fatalf("without a change, member %d goes from %s to %s", i, show(targets[i]), show(again))
				}
			}
		}
	})
}

// BenchmarkAssign computes the targets after a member has joined, with two standbys and four threads per process.
func BenchmarkAssign(b *testing.B) {
	for _, size := range []struct{ members, subtopologies, partitions int }{{100, 10, 100}, {1000, 100, 100}, {10_000, 100, 1000}} {
		b.Run(fmt.Sprintf("members=%d/tasks=%d", size.members, size.subtopologies*size.partitions), func(b *testing.B) {
			topology, tasks := application(slices.Repeat([]int32{int32(size.partitions)}, size.subtopologies)...)
			var members []*Member
			for i := range size.members {
				members = append(members, thread(i/4))
			}
			adopt(members, assign(topology, tasks, members, 2))
			members = append(members, thread(-1))
			for b.Loop() {
				assign(topology, tasks, members, 2)
			}
		})
	}
}
