package controller

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A placer assigns replicas to the brokers of one Image. It spreads the replicas of a partition over as many racks as
// possible. Within that constraint it prefers active brokers to fenced ones, and then brokers that have received fewer
// replicas. Active brokers take turns as the leader. Brokers whose log directories are all cordoned get no replicas,
// and drained brokers get some only if the others are too few.
// (It replaces Kafka class StripedReplicaPlacer, but produces different assignments.)
type placer struct {
	img        *metadata.Image
	candidates []candidate // active brokers first, alternating between racks
	active     int         // number of active candidates
	racks      int
	next       int // the turn of the next partition's leader

	unwritable []int32 // brokers whose disks are full or stalled
	drained    []int32 // brokers that are not among the candidates yet
}

// A candidate is a broker that accepts new replicas.
type candidate struct {
	id     int32
	rack   int
	placed int // replicas assigned by this placer
}

// newPlacer returns a placer that treats the unwritable brokers like fenced ones, unless no other broker could lead.
func newPlacer(img *metadata.Image, random *rand.Rand, unwritable ...int32) *placer {
	p := &placer{img: img, unwritable: unwritable}
	for _, b := range DrainedBrokers(img) {
		p.drained = append(p.drained, b.ID)
	}
	p.listCandidates()
	if p.active > 0 {
		p.next = random.IntN(p.active)
	}
	return p
}

func (p *placer) listCandidates() {
	byRack := candidatesByRack(p.img, p.drained)
	// If every active broker is unwritable, avoiding them would leave no leader.
	if len(p.unwritable) > 0 && len(p.alternateRacks(byRack, true)) == 0 {
		p.unwritable = nil
	}
	p.racks = len(byRack)
	p.candidates = p.alternateRacks(byRack, true)
	p.active = len(p.candidates)
	p.candidates = append(p.candidates, p.alternateRacks(byRack, false)...)
}

// withDrained returns a placer that also uses the drained brokers, as it would fenced ones.
func (p *placer) withDrained() *placer {
	all := &placer{img: p.img, unwritable: slices.Concat(p.unwritable, p.drained), next: p.next}
	all.listCandidates()
	return all
}

// alternateRacks lists either the active or the inactive brokers: the first of each rack, then the second of each, and
// so on.
func (p *placer) alternateRacks(racks [][]*metadata.Broker, active bool) (list []candidate) {
	of := make([][]*metadata.Broker, len(racks))
	most := 0
	for rack, brokers := range racks {
		of[rack] = slices.DeleteFunc(slices.Clone(brokers), func(b *metadata.Broker) bool {
			return (b.Active() && !slices.Contains(p.unwritable, b.ID)) != active
		})
		most = max(most, len(of[rack]))
	}
	for i := range most {
		for rack := range of {
			if i < len(of[rack]) {
				list = append(list, candidate{id: of[rack][i].ID, rack: rack})
			}
		}
	}
	return list
}

// candidatesByRack lists the brokers of each rack that accept new replicas.
func candidatesByRack(img *metadata.Image, drained []int32) [][]*metadata.Broker {
	byRack := map[string][]*metadata.Broker{}
	for _, b := range img.Brokers() {
		if b.Cordoned() || slices.Contains(drained, b.ID) {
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
	tooFew := factor > len(p.candidates) || p.active == 0
	if tooFew && len(p.drained) > 0 {
		return p.withDrained().choose(first, count, factor) // a client must not fail because of a drain
	}
	all := len(p.img.Brokers())
	brokers := len(p.candidates)
	switch {
	case factor > all:
		return nil, tooFewBrokers(factor, all, "")
	case factor > brokers:
		return nil, tooFewBrokers(
			factor,
			brokers,
			fmt.Sprintf(" Only %d of %d brokers have a log directory that is not cordoned.", brokers, all),
		)
	case p.active == 0:
		return nil, reject(InvalidReplicationFactor,
			"Unable to replicate the partition %d time(s): All brokers are currently fenced, or have all their log directories cordoned.",
			factor)
	}
	assignments := make([][]int32, count)
	for n := range assignments {
		assignments[n] = p.stripe(p.next+first+n, factor)
	}
	p.next += count
	// A broker may have received followers before its last turn as the leader, so they are chosen again.
	for n := 0; n < evenPassesMax*count && !p.even(); n++ {
		p.replaceFollowers(assignments[n%count])
	}
	return assignments, nil
}

// evenPassesMax limits the attempts to even out replicas, because racks of different sizes may not allow it.
const evenPassesMax = 8

// even reports whether the replica counts of the active brokers differ by at most one.
func (p *placer) even() bool {
	active := p.candidates[:p.active]
	byPlaced := func(a, b candidate) int { return a.placed - b.placed }
	return slices.MaxFunc(active, byPlaced).placed-slices.MinFunc(active, byPlaced).placed <= 1
}

// replaceFollowers moves each follower of a placed partition to the best broker. It also moves to an equally good one,
// which may be able to pass a replica of another partition on.
func (p *placer) replaceFollowers(replicas []int32) {
	s := p.stripeOf(replicas)
	for i := 1; i < len(replicas); i++ {
		at := slices.IndexFunc(p.candidates, func(c candidate) bool { return c.id == replicas[i] })
		p.candidates[at].placed--
		s.inRack[p.candidates[at].rack]--
		s.used[at] = false
		s.from = at + 1
		replicas[i] = p.use(&s, p.follower(&s))
	}
}

// stripeOf returns the stripe of a partition that has the given replicas.
func (p *placer) stripeOf(replicas []int32) stripe {
	s := stripe{used: make([]bool, len(p.candidates)), inRack: make([]int, p.racks)}
	for at, c := range p.candidates {
		if slices.Contains(replicas, c.id) {
			s.used[at] = true
			s.inRack[c.rack]++
		}
	}
	return s
}

// stripe places one partition. turn selects its leader, and the followers are chosen one at a time. After each round
// over all leaders the followers shift by one, so that the same two brokers are not always paired.
func (p *placer) stripe(turn, factor int) []int32 {
	leader := turn % p.active
	s := stripe{used: make([]bool, len(p.candidates)), inRack: make([]int, p.racks), from: leader + 1 + turn/p.active}
	replicas := make([]int32, 0, factor)
	for at := leader; ; at = p.follower(&s) {
		replicas = append(replicas, p.use(&s, at))
		if len(replicas) == factor {
			return replicas
		}
	}
}

// count makes the placer take the existing replicas of a topic into account.
func (p *placer) count(t *metadata.Topic) {
	for i := range p.candidates {
		for _, partition := range t.Partitions {
			if slices.Contains(partition.Replicas, p.candidates[i].id) {
				p.candidates[i].placed++
			}
		}
	}
}

// extend returns the replicas of a partition followed by as many active brokers as it needs to reach factor, or all
// that there are.
func (p *placer) extend(replicas []int32, factor int) []int32 {
	s := p.stripeOf(replicas)
	// Marking the inactive brokers as used keeps follower from choosing them.
	for at := p.active; at < len(s.used); at++ {
		s.used[at] = true
	}
	replicas = slices.Clone(replicas)
	for at := p.follower(&s); at >= 0 && len(replicas) < factor; at = p.follower(&s) {
		replicas = append(replicas, p.use(&s, at))
	}
	return replicas
}

// use assigns a replica of a stripe to a candidate, and returns the broker's ID.
func (p *placer) use(s *stripe, at int) int32 {
	t := &p.candidates[at]
	t.placed++
	s.used[at] = true
	s.inRack[t.rack]++
	return t.id
}

// A stripe is a partition whose replicas are being placed.
type stripe struct {
	used   []bool // by candidate index
	inRack []int  // replicas by rack
	from   int    // the candidate that is tried first, which breaks ties
}

// follower returns the index of the best unused candidate, or -1 if there is none.
func (p *placer) follower(s *stripe) (best int) {
	best = -1
	for i := range p.candidates {
		at := (s.from + i) % len(p.candidates)
		if !s.used[at] && (best < 0 || p.better(s, at, best)) {
			best = at
		}
	}
	return best
}

// better reports whether candidate a is a better place than b. In order of precedence: its rack has fewer replicas of
// this partition, it is active, and it has received fewer replicas.
func (p *placer) better(s *stripe, a, b int) bool {
	x, y := &p.candidates[a], &p.candidates[b]
	return cmp.Or(
		cmp.Compare(s.inRack[x.rack], s.inRack[y.rack]),
		cmp.Compare(p.inactiveRank(a), p.inactiveRank(b)),
		cmp.Compare(x.placed, y.placed),
	) < 0
}

func (p *placer) inactiveRank(at int) int {
	if at < p.active {
		return 0
	}
	return 1
}

// checkManual validates a replica assignment that a client specified.
func (p *placer) checkManual(brokers []int32, factor int) error {
	if len(brokers) == 0 {
		return badAssignment("an empty replica list")
	}
	sorted := slices.Sorted(slices.Values(brokers))
	for i, id := range sorted {
		switch b := p.img.Broker(id); {
		case b == nil:
			return unregisteredReplica(id)
		case b.Cordoned():
			return cordonedReplica(id)
		}
		if i > 0 && sorted[i-1] == id {
			return repeatedReplica(id)
		}
	}
	if len(brokers) != factor {
		return badAssignment("a partition with %d replica(s), but this is not consistent with previous partitions, which have %d replica(s)",
			len(brokers), factor)
	}
	return nil
}

// partition returns the record of a new partition. Its active replicas start in the ISR, because there is nothing to
// copy, and the first of them is the leader.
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
		return nil, reject(InvalidReplicaAssignment,
			"All brokers specified in the manual partition assignment for partition %d are fenced or in controlled shutdown.",
			n)
	}
	// An unwritable broker in the ISR would hold up the first writes. It stays there if no other replica could lead, or
	// if the metadata.version cannot store its withdrawal.
	writable := exclude(isr, p.unwritable)
	if len(writable) > 0 && metadata.AssignsDirectories(p.img.Feature(metadata.MetadataVersion)) {
		isr = writable
		for i, broker := range brokers {
			if slices.Contains(p.unwritable, broker) {
				dirs[i] = uuid.Lost // withdrawn from the start
			}
		}
	}
	return &metadata.PartitionRecord{
		TopicID:     id,
		PartitionID: n,
		Replicas:    brokers,
		ISR:         isr,
		Leader:      isr[0],
		Directories: dirs,
	}, nil
}

// onlyDirectory returns the log directory of a broker that has exactly one. Otherwise it returns uuid.Unassigned, and
// the broker chooses.
func onlyDirectory(b *metadata.Broker) uuid.UUID {
	if len(b.LogDirs) == 1 {
		return b.LogDirs[0]
	}
	return uuid.Unassigned
}

func tooFewBrokers(factor, brokers int, hint string) error {
	return reject(InvalidReplicationFactor,
		"Unable to replicate the partition %[1]d time(s): The target replication factor of %[1]d cannot be reached because only %d broker(s) are registered or some brokers have all their log directories cordoned.%s",
		factor, brokers, hint)
}

func badAssignment(format string, args ...any) error {
	return reject(InvalidReplicaAssignment, "The manual partition assignment includes %s.",
		fmt.Sprintf(format, args...))
}

func unregisteredReplica(id int32) error {
	return badAssignment("broker %d, but no such broker is registered", id)
}

func cordonedReplica(id int32) error {
	return badAssignment("broker %d, but all its log directories are cordoned", id)
}

func repeatedReplica(id int32) error { return badAssignment("the broker %d more than once", id) }
