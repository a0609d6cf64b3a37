package controller

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/uuid"
)

// A placer puts partitions on the brokers of one Image. The replicas of a partition are on as many racks as there can
// be; within that, active brokers come before fenced ones, and those that got little before those that got much. Only an
// active broker leads, and they take turns. Brokers whose log directories are all cordoned get none. (The purpose of Kafka
// class StripedReplicaPlacer; its order is its own.)
type placer struct {
	img    *metadata.Image
	takers []taker // those in service first, rack by rack in turn
	active int     // how many are in service
	racks  int
	next   int // where the next partition begins

	unwritable []int32 // brokers whose disks are full or stalled
}

// A taker is a broker that takes new replicas.
type taker struct {
	id     int32
	rack   int
	placed int // replicas that this placer has put there
}

// newPlacer returns a placer that treats the unwritable brokers like fenced ones, unless no other broker could lead.
func newPlacer(img *metadata.Image, random *rand.Rand, unwritable ...int32) *placer {
	p := &placer{img: img, unwritable: unwritable}
	byRack := takersByRack(img)
	if len(unwritable) > 0 && len(p.inTurn(byRack, true)) == 0 {
		p.unwritable = nil
	}
	p.racks = len(byRack)
	for _, active := range []bool{true, false} {
		p.takers = append(p.takers, p.inTurn(byRack, active)...)
		if active {
			p.active = len(p.takers)
		}
	}
	if p.active > 0 {
		p.next = random.IntN(p.active)
	}
	return p
}

// inTurn lists the brokers that are in service, or those that are not: the first of each rack, the second of each, and so on.
func (p *placer) inTurn(racks [][]*metadata.Broker, active bool) (list []taker) {
	of, most := make([][]*metadata.Broker, len(racks)), 0
	for rack, brokers := range racks {
		of[rack] = slices.DeleteFunc(slices.Clone(brokers), func(b *metadata.Broker) bool {
			return (b.Active() && !slices.Contains(p.unwritable, b.ID)) != active
		})
		most = max(most, len(of[rack]))
	}
	for i := range most {
		for rack := range of {
			if i < len(of[rack]) {
				list = append(list, taker{id: of[rack][i].ID, rack: rack})
			}
		}
	}
	return list
}

// takersByRack lists the brokers of each rack that take new replicas.
func takersByRack(img *metadata.Image) [][]*metadata.Broker {
	byRack := map[string][]*metadata.Broker{}
	for _, b := range img.Brokers() {
		if b.Cordoned() {
			continue
		}
		rack := ""
		if b.Rack != nil {
			rack = *b.Rack
		}
		byRack[rack] = append(byRack[rack], b)
	}
	list := make([][]*metadata.Broker, 0, len(byRack))
	for _, rack := range slices.Sorted(maps.Keys(byRack)) {
		list = append(list, byRack[rack])
	}
	return list
}

// choose returns the brokers of partitions [first, first+count).
func (p *placer) choose(first, count, factor int) ([][]int32, error) {
	switch all, brokers := len(p.img.Brokers()), len(p.takers); {
	case factor > all:
		return nil, refuse(InvalidReplicationFactor, "replication factor %d: want at most the number of registered brokers, %d", factor, all)
	case factor > brokers:
		return nil, refuse(InvalidReplicationFactor, "replication factor %d: of %d brokers %d have a log directory that is not cordoned", factor, all, brokers)
	case p.active == 0:
		return nil, refuse(InvalidReplicationFactor, "every registered broker is fenced: none can lead a new partition")
	}
	assignments := make([][]int32, count)
	for n := range assignments {
		assignments[n] = p.stripe(p.next+first+n, factor)
	}
	p.next += count
	return assignments, nil
}

// stripe places one partition: its leader is whose turn it is, and the followers are chosen one by one. After each round
// over all leaders the followers shift by one, so that two brokers do not always pair up.
func (p *placer) stripe(turn, factor int) []int32 {
	leader := turn % p.active
	s := stripe{used: make([]bool, len(p.takers)), inRack: make([]int, p.racks), from: leader + 1 + turn/p.active}
	replicas := make([]int32, 0, factor)
	for at := leader; ; at = p.follower(&s) {
		if replicas = append(replicas, p.use(&s, at)); len(replicas) == factor {
			return replicas
		}
	}
}

// count makes the placer take the existing replicas of a topic into account.
func (p *placer) count(t *metadata.Topic) {
	for i := range p.takers {
		for _, partition := range t.Partitions {
			if slices.Contains(partition.Replicas, p.takers[i].id) {
				p.takers[i].placed++
			}
		}
	}
}

// extend returns the replicas of a partition followed by as many active brokers as it needs to reach factor, or all that there are.
func (p *placer) extend(replicas []int32, factor int) []int32 {
	s := stripe{used: make([]bool, len(p.takers)), inRack: make([]int, p.racks)}
	for at, t := range p.takers {
		has := slices.Contains(replicas, t.id)
		if s.used[at] = has || at >= p.active; has {
			s.inRack[t.rack]++
		}
	}
	replicas = slices.Clone(replicas)
	for at := p.follower(&s); at >= 0 && len(replicas) < factor; at = p.follower(&s) {
		replicas = append(replicas, p.use(&s, at))
	}
	return replicas
}

// use puts a replica of a stripe on a taker, and returns the broker's id.
func (p *placer) use(s *stripe, at int) int32 {
	t := &p.takers[at]
	t.placed++
	s.used[at] = true
	s.inRack[t.rack]++
	return t.id
}

// A stripe is a partition whose replicas are being placed.
type stripe struct {
	used   []bool // by the index of the taker
	inRack []int  // replicas by rack
	from   int    // where equals are looked for first
}

// follower chooses the next replica, the first of the best from where the stripe has come.
func (p *placer) follower(s *stripe) (best int) {
	best = -1
	for i := range p.takers {
		at := (s.from + i) % len(p.takers)
		if !s.used[at] && (best < 0 || p.better(s, at, best)) {
			best = at
		}
	}
	return best
}

// better reports whether a taker is a better place than another one: in a rack with fewer replicas of this partition,
// then in service, then with fewer of all.
func (p *placer) better(s *stripe, a, b int) bool {
	x, y := &p.takers[a], &p.takers[b]
	return cmp.Or(
		cmp.Compare(s.inRack[x.rack], s.inRack[y.rack]),
		cmp.Compare(p.outOfService(a), p.outOfService(b)),
		cmp.Compare(x.placed, y.placed),
	) < 0
}

func (p *placer) outOfService(at int) int {
	if at < p.active {
		return 0
	}
	return 1
}

// checkManual checks an assignment that a client gave.
func (p *placer) checkManual(brokers []int32, factor int) error {
	if len(brokers) == 0 {
		return refuse(InvalidReplicaAssignment, "the assignment has a partition without replicas")
	}
	sorted := slices.Sorted(slices.Values(brokers))
	for i, id := range sorted {
		switch b := p.img.Broker(id); {
		case b == nil:
			return refuse(InvalidReplicaAssignment, "the assignment names broker %d, which is not registered", id)
		case b.Cordoned():
			return refuse(InvalidReplicaAssignment, "the assignment names broker %d, whose log directories are all cordoned", id)
		}
		if i > 0 && sorted[i-1] == id {
			return refuse(InvalidReplicaAssignment, "the assignment names broker %d twice for one partition", id)
		}
	}
	if len(brokers) != factor {
		return refuse(InvalidReplicaAssignment, "the assignment has a partition with %d replicas and others with %d", len(brokers), factor)
	}
	return nil
}

// partition is the record of a new partition: its active replicas are in sync, as there is
// nothing to copy, and the first of them leads.
func (p *placer) partition(id uuid.UUID, n int32, brokers []int32) (*metadata.PartitionRecord, error) {
	isr := make([]int32, 0, len(brokers))
	dirs := make([]uuid.UUID, len(brokers))
	for i, broker := range brokers {
		b := p.img.Broker(broker)
		if b.Active() {
			isr = append(isr, broker)
		}
		dirs[i] = onlyDirectory(b)
	}
	if len(isr) == 0 {
		return nil, refuse(InvalidReplicaAssignment, "partition %d: none of the assigned brokers is active", n)
	}
	if writable := exclude(isr, p.unwritable); len(writable) > 0 && metadata.AssignsDirectories(p.img.Feature(metadata.MetadataVersion)) {
		isr = writable
		for i, broker := range brokers {
			if slices.Contains(p.unwritable, broker) {
				dirs[i] = uuid.Lost // withdrawn from the start
			}
		}
	}
	return &metadata.PartitionRecord{
		TopicID: id, PartitionID: n, Replicas: brokers, ISR: isr, Leader: isr[0], Directories: dirs,
	}, nil
}

// onlyDirectory names the log directory of a broker that has one; with several the broker
// chooses.
func onlyDirectory(b *metadata.Broker) uuid.UUID {
	if len(b.LogDirs) == 1 {
		return b.LogDirs[0]
	}
	return uuid.Unassigned
}
