package group

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
)

// A State is the state of a group of any type.
type State int8

// The group states. The package comment has a diagram of the classic ones. Dead is reported for a group that does not
// exist.
const (
	Empty State = iota
	PreparingRebalance
	CompletingRebalance
	Assigning   // a consumer or streams group whose target assignment is older than its epoch
	Reconciling // a consumer or streams group whose members have not all reached their targets
	Stable
	NotReady // a streams group whose topics are missing or have the wrong partition counts
	Dead
)

// String returns Kafka's name of the state.
func (s State) String() string {
	return [...]string{"Empty", "PreparingRebalance", "CompletingRebalance", "Assigning", "Reconciling", "Stable", "NotReady", "Dead"}[s]
}

// consumerType is the only protocol type whose member metadata the coordinator can decode.
const consumerType = "consumer"

// A group holds the state of one group ID. A group that only stores offsets is Empty and has no protocol type.
type group struct {
	id string
	membership
	classic // Empty unless this is a classic group, or its conversion to another type is not committed yet
	// classicWrites counts the writes in flight whose changes the classic state already has.
	classicWrites int

	offsets   offsets
	pending   int  // number of this group's offsets in Shard.transactions
	hasCopies bool // a mirror has written one of the offsets at some time; it is never reset
	// hasMemberOffsets is set if the group has had a member offset at some time. It saves other groups the search for one.
	hasMemberOffsets bool
	outsiders        *outsiders // nil until a commit from outside may be a reset

	rebalances     []Rebalance
	rebalanceCount int
	rebalanceStart time.Time // when the current rebalance began; zero if there is none

	footprint footprint
}

// classic is the state of a classic group.
type classic struct {
	state State
	since int64 // Unix time in ms when the state was entered; -1 if unknown

	// generation increases in memory when a join phase ends, before it is written. The next coordinator can therefore
	// load a lower generation than the members know.
	generation   int32
	protocolType string // "" until the first join
	protocol     string // selected for the current generation; "" if there is none
	leader       string // member ID; "" if there is none

	hasLoadedGeneration bool // no join phase has ended since the group was loaded

	// members is in join order; byID and static index it.
	// Invariant: leader is the ID of a member, or "" if there are no members.
	members []*member
	byID    map[string]*member
	static  map[string]*member // by instance ID

	// pendingJoinMembers holds the member IDs returned with MEMBER_ID_REQUIRED whose clients have not rejoined yet.
	pendingJoinMembers map[string]struct{}
	pendingJoinBytes   int64 // their memory
	// pendingSyncMembers holds the members that have received the new generation and have not sent SyncGroup yet.
	pendingSyncMembers map[string]struct{}

	// initial tracks a join phase that began in state Empty. Such a phase ends only when the initial rebalance delay
	// does.
	initial struct {
		active    bool
		joined    bool          // a member has joined since the delay was last started
		remaining time.Duration // how much longer the delay may be extended
	}
}

func newGroup(id string) *group {
	g := &group{id: id, classic: newClassic(), offsets: make(offsets)}
	g.becomeClassic()
	return g
}

// becomeClassic makes g.classic the membership of the group.
func (g *group) becomeClassic() { g.membership = classicGroup{g} }

// newClassic returns an empty membership. Its maps are created on demand, because many groups never have a classic member.
func newClassic() classic { return classic{since: -1} }

// failWaiting fails all waiting JoinGroup and SyncGroup requests with err.
func (g *group) failWaiting(err error) {
	for _, m := range g.members {
		m.respondToJoin(joinFailure(m.id, err))
		m.respondToSync(&SyncResponse{Err: err})
	}
}

// enter moves a classic group to state s.
func (g *group) enter(s State, nowMs int64) { g.state, g.since = s, nowMs }

// isSimple reports whether the group only stores offsets, which means that no classic member has ever joined it.
func (g *group) isSimple() bool { return g.protocolType == "" }

// isConsumer reports whether the members' metadata holds subscriptions.
func (g *group) isConsumer() bool { return g.protocolType == consumerType }

// add appends m to the members. The first member becomes the leader.
func (g *group) add(m *member) {
	if len(g.members) == 0 {
		g.leader = m.id
	}
	g.members = append(g.members, m)
	if g.byID == nil {
		g.byID, g.static, g.pendingSyncMembers = map[string]*member{}, map[string]*member{}, map[string]struct{}{}
	}
	g.byID[m.id] = m
	if m.isStatic() {
		g.static[*m.instanceID] = m
	}
	g.removePendingJoin(m.id)
}

// addPendingJoin stores a member ID that is returned with MEMBER_ID_REQUIRED.
func (g *group) addPendingJoin(id string) {
	if g.pendingJoinMembers == nil {
		g.pendingJoinMembers = map[string]struct{}{}
	}
	g.removePendingJoin(id)
	g.pendingJoinMembers[id] = struct{}{}
	g.pendingJoinBytes += pendingBytes(id)
}

func (g *group) removePendingJoin(id string) {
	if _, isPending := g.pendingJoinMembers[id]; !isPending {
		return
	}
	delete(g.pendingJoinMembers, id)
	g.pendingJoinBytes -= pendingBytes(id)
	if len(g.pendingJoinMembers) == 0 {
		g.pendingJoinMembers = nil
	}
}

// remove removes m. If m was the leader, the oldest remaining member becomes the leader.
func (g *group) remove(m *member) {
	g.members = slices.DeleteFunc(g.members, func(o *member) bool { return o == m })
	delete(g.byID, m.id)
	delete(g.pendingSyncMembers, m.id)
	if m.isStatic() {
		delete(g.static, *m.instanceID)
	}
	if g.leader != m.id {
		return
	}
	g.leader = ""
	if len(g.members) > 0 {
		g.leader = g.members[0].id
	}
}

// rename changes the ID of a member and updates all references to the old ID.
func (g *group) rename(m *member, id string) {
	delete(g.byID, m.id)
	if _, ok := g.pendingSyncMembers[m.id]; ok {
		delete(g.pendingSyncMembers, m.id)
		g.pendingSyncMembers[id] = struct{}{}
	}
	if g.leader == m.id {
		g.leader = id
	}
	m.id = id
	g.byID[id] = m
}

// countJoining returns the number of members with a waiting JoinGroup request.
func (g *group) countJoining() int {
	n := 0
	for _, m := range g.members {
		if m.join != nil {
			n++
		}
	}
	return n
}

// allJoined reports whether all members have rejoined and no member ID is pending.
func (g *group) allJoined() bool {
	return len(g.pendingJoinMembers) == 0 && g.countJoining() == len(g.members)
}

// electLeader keeps the leader if it has rejoined, and otherwise elects the first member that has. It returns false if
// no member has rejoined.
func (g *group) electLeader() bool {
	if m := g.byID[g.leader]; m != nil && m.join != nil {
		return true
	}
	for _, m := range g.members {
		if m.join != nil {
			g.leader = m.id
			return true
		}
	}
	return false
}

// rebalanceTimeout returns the longest rebalance timeout of any member.
func (g *group) rebalanceTimeout() time.Duration {
	var longest time.Duration
	for _, m := range g.members {
		longest = max(longest, m.rebalanceTimeout)
	}
	return longest
}

// commonProtocols returns the protocols that all members support, in the first member's order of preference.
func (g *group) commonProtocols() []string {
	var common []string
	for _, p := range g.members[0].protocols {
		if !slices.ContainsFunc(g.members, func(m *member) bool { return !m.supports(p.Name) }) {
			common = append(common, p.Name)
		}
	}
	return common
}

// selectProtocol returns the common protocol with the most votes. The first member's order of preference breaks ties.
func (g *group) selectProtocol() string {
	common := g.commonProtocols()
	votes := make(map[string]int)
	for _, m := range g.members {
		votes[m.vote(common)]++
	}
	best := common[0]
	for _, name := range common {
		if votes[name] > votes[best] {
			best = name
		}
	}
	return best
}

// nextGeneration ends the join phase and starts the next generation.
func (g *group) nextGeneration(nowMs int64) {
	g.generation++
	g.hasLoadedGeneration = false
	clear(g.pendingSyncMembers)
	if len(g.members) == 0 {
		g.protocol, g.leader = "", ""
		g.enter(Empty, nowMs)
		return
	}
	g.protocol = g.selectProtocol()
	g.enter(CompletingRebalance, nowMs)
}

// subscription decodes the topics from a consumer's metadata. It ignores the fields after them, which vary by version
// and client.
func subscription(metadata []byte) ([]string, error) {
	var topics []string
	b := kbin.Reader{Src: metadata}
	b.Int16() // version
	for n := b.ArrayLen(); n > 0 && b.Ok(); n-- {
		topics = append(topics, b.String())
	}
	return topics, b.Complete()
}
