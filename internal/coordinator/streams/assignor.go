package streams

import (
	"cmp"
	"maps"
	"slices"
)

// Sticky is the name of the only task assignor.
const Sticky = "sticky"

// A worker is a member while tasks are being assigned.
type worker struct {
	index   int
	process *process
	tasks   int
}

// A process is an instance of the application. Its members are its stream threads.
type process struct {
	index   int
	tasks   int
	workers minHeap[*worker]
}

// compareLoad compares the number of tasks per member of two processes.
func (p *process) compareLoad(o *process) int {
	return cmp.Compare(int64(p.tasks)*int64(len(o.workers.items)), int64(o.tasks)*int64(len(p.workers.items)))
}

// A slot is a task while it is being assigned.
type slot struct {
	Task
	stateful   bool
	previous   *worker     // has it as an active task
	candidates []candidate // have some of its state; the best is first
	holders    []*worker   // the result: the active copy, then the standby copies
}

type candidate struct {
	*worker
	rank   int // 0 if it has the task as a standby, 1 if it only reports an offset
	offset int64
}

func (s *slot) runsOn(p *process) bool {
	return slices.ContainsFunc(s.holders, func(w *worker) bool { return w.process == p })
}

// fits reports whether w is below its share, and its process has no copy of the task yet.
func (s *slot) fits(w *worker, q *quota) bool { return w.tasks < q.share() && !s.runsOn(w.process) }

// bestCandidate returns the first candidate that fits, unless a later one is less loaded both as a member and as a
// process. It returns nil if there is none.
func (s *slot) bestCandidate(q *quota) (best *worker) {
	for _, c := range s.candidates {
		if s.fits(c.worker, q) && (best == nil || c.tasks < best.tasks && c.process.compareLoad(best.process) < 0) {
			best = c.worker
		}
	}
	return best
}

// A quota is the even share of the remaining tasks among the members that have not reached their share yet.
type quota struct{ tasks, members int }

func (q *quota) share() int {
	if q.members == 0 {
		return 0
	}
	return (q.tasks + q.members - 1) / q.members
}

// reached records that a member now has n tasks.
func (q *quota) reached(n int) {
	if n == q.share() {
		q.tasks, q.members = q.tasks-n, q.members-1
	}
}

// An assignor holds the state of one run of the sticky assignor.
type assignor struct {
	slots         []slot // sorted by subtopology and partition
	processes     []*process
	active, total quota
}

// assign returns the target of each member. A task stays with its member, or else goes to a member that has its state,
// as long as that member is below its share. The other tasks go to the least loaded processes. Each stateful task gets
// as many standby copies as there are other processes, up to standbys.
func assign(t *Topology, tasks map[string]int32, members []*Member, standbys int) []Tasks {
	a, first := &assignor{}, make(map[string]int, len(tasks))
	stateful := 0
	for _, id := range slices.Sorted(maps.Keys(tasks)) {
		first[id] = len(a.slots)
		hasState := len(t.byID[id].Changelogs) > 0
		for p := range tasks[id] {
			a.slots = append(a.slots, slot{Task: Task{id, p}, stateful: hasState})
		}
		if hasState {
			stateful += int(tasks[id])
		}
	}
	a.addMembers(members, func(t Task) *slot {
		if t.Partition < 0 || t.Partition >= tasks[t.Subtopology] {
			return nil
		}
		return &a.slots[first[t.Subtopology]+int(t.Partition)]
	})
	standbys = min(standbys, len(a.processes)-1)
	a.active, a.total = quota{len(a.slots), len(members)}, quota{len(a.slots) + stateful*standbys, len(members)}

	// A member that is above its share keeps its lowest partitions, so that it keeps tasks of every subtopology.
	byPartition, holders := make([]*slot, len(a.slots)), make([]*worker, len(a.slots)*(1+standbys))
	for i := range a.slots {
		byPartition[i], a.slots[i].holders, holders = &a.slots[i], holders[:0:1+standbys], holders[1+standbys:]
	}
	slices.SortStableFunc(byPartition, func(x, y *slot) int { return cmp.Compare(x.Partition, y.Partition) })
	a.assignActive(byPartition)
	a.assignStandbys(byPartition, standbys)
	return a.targets(len(members))
}

// addMembers creates the workers and processes, and records which tasks they have state for. find returns nil for a task
// that no longer exists.
func (a *assignor) addMembers(members []*Member, find func(Task) *slot) {
	byID := map[string]*process{}
	for i, m := range members {
		p := byID[m.ProcessID]
		if p == nil {
			p = &process{index: len(a.processes)}
			p.workers.less = func(x, y *worker) bool { return compareWorkers(x, y) < 0 }
			byID[m.ProcessID], a.processes = p, append(a.processes, p)
		}
		w := &worker{index: i, process: p}
		p.workers.items = append(p.workers.items, w)
		for _, t := range m.Assigned {
			switch s := find(t.Task); {
			case s == nil:
			case t.Role == Active:
				s.previous = w
			case t.Role == Standby:
				s.candidates = append(s.candidates, candidate{w, 0, m.offset(t.Task)})
			}
		}
		for _, o := range m.Offsets {
			if s := find(o.Task); s != nil && !m.Assigned.has(Standby, o.Task) {
				s.candidates = append(s.candidates, candidate{w, 1, o.Offset})
			}
		}
	}
	for i := range a.slots {
		slices.SortFunc(a.slots[i].candidates, func(x, y candidate) int {
			return cmp.Or(cmp.Compare(x.rank, y.rank), cmp.Compare(y.offset, x.offset), cmp.Compare(x.index, y.index))
		})
	}
}

func compareWorkers(x, y *worker) int {
	return cmp.Or(cmp.Compare(x.tasks, y.tasks), cmp.Compare(x.index, y.index))
}

func (a *assignor) give(s *slot, w *worker) {
	w.tasks++
	w.process.tasks++
	if len(s.holders) == 0 {
		a.active.reached(w.tasks)
	}
	a.total.reached(w.tasks)
	s.holders = append(s.holders, w)
}

// offer gives a copy of a task to w, which may be nil, if it fits.
func (a *assignor) offer(s *slot, w *worker, q *quota) bool {
	if w == nil || !s.fits(w, q) {
		return false
	}
	a.give(s, w)
	return true
}

func (a *assignor) assignActive(byPartition []*slot) {
	for _, s := range byPartition {
		a.offer(s, s.previous, &a.active)
	}
	for _, s := range byPartition {
		if len(s.holders) == 0 {
			a.offer(s, s.bestCandidate(&a.active), &a.active)
		}
	}
	fill := a.filler()
	for i := range a.slots {
		fill(&a.slots[i], 1)
	}
}

func (a *assignor) assignStandbys(byPartition []*slot, standbys int) {
	for _, s := range slices.Backward(byPartition) {
		for s.stateful && len(s.holders) <= standbys {
			if !a.offer(s, s.previous, &a.total) && !a.offer(s, s.bestCandidate(&a.total), &a.total) {
				break
			}
		}
	}
	fill := a.filler()
	for i := len(a.slots) - 1; i >= 0; i-- {
		if a.slots[i].stateful {
			fill(&a.slots[i], 1+standbys)
		}
	}
}

// filler returns a function that gives a task to the least loaded members of the least loaded processes, until it has
// the given number of copies. That function is valid until a task is assigned in another way.
func (a *assignor) filler() func(s *slot, copies int) {
	idle := minHeap[*process]{less: func(x, y *process) bool { return cmp.Or(x.compareLoad(y), cmp.Compare(x.index, y.index)) < 0 }}
	for _, p := range a.processes {
		slices.SortFunc(p.workers.items, compareWorkers)
		idle.push(p)
	}
	var visited []*process
	return func(s *slot, copies int) {
		for visited = visited[:0]; len(s.holders) < copies; {
			p := idle.pop()
			visited = append(visited, p)
			if !s.runsOn(p) {
				w := p.workers.pop()
				a.give(s, w)
				p.workers.push(w)
			}
		}
		for _, p := range visited {
			idle.push(p)
		}
	}
}

// targets returns the tasks of each member. None of the results is nil.
func (a *assignor) targets(members int) []Tasks {
	targets := make([]Tasks, members)
	for _, p := range a.processes {
		for _, w := range p.workers.items {
			targets[w.index] = make(Tasks, 0, w.tasks)
		}
	}
	for _, s := range a.slots {
		i := s.holders[0].index
		targets[i] = append(targets[i], AssignedTask{Task: s.Task, Role: Active})
	}
	for _, s := range a.slots {
		for _, w := range s.holders[1:] {
			targets[w.index] = append(targets[w.index], AssignedTask{Task: s.Task, Role: Standby})
		}
	}
	return targets
}
