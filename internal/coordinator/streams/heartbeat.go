package streams

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// maxOffsets limits the task offsets that a group keeps in memory. They only make assignments stickier, so a report
// that exceeds the limit is dropped and not rejected.
const maxOffsets = 4 * MaxTasks

// A Heartbeat is a StreamsGroupHeartbeat request. A nil field is unchanged since the previous heartbeat, and in a join it
// means none. The group retains the request's strings and slices.
type Heartbeat struct {
	MemberID            string
	Epoch               int32
	EndpointEpoch       int32
	InstanceID, Rack    *string
	ClientID            string
	ClientHost          string
	RebalanceTimeout    *time.Duration
	Topology            *Topology
	Owned               Tasks
	ProcessID           *string
	Endpoint            *Endpoint
	Tags                []KeyValue
	Offsets, EndOffsets []TaskOffset
	Shutdown            bool
}

// A Result is the content of a StreamsGroupHeartbeat response.
type Result struct {
	Member    *Member
	SendTasks bool // the client may not know the member's assignment
	Status    []Status
	Missing   []InternalTopic // topics to create, with their partition counts
	Topology  *Topology

	EndpointEpoch int32
	Endpoints     []*Member // the members that have an endpoint; nil if the client knows EndpointEpoch
}

// Validate runs the checks that do not depend on the group, and sorts the request's lists.
func (h *Heartbeat) Validate() error {
	blank := func(s *string) bool { return s != nil && strings.TrimSpace(*s) == "" }
	switch joins := h.Epoch == EpochJoin; {
	case blank(&h.MemberID), blank(h.InstanceID), blank(h.Rack):
		return invalidRequest("the member ID, instance ID and rack ID must not be empty")
	case joins && (h.RebalanceTimeout == nil || h.Topology == nil):
		return invalidRequest("a joining member must set a rebalance timeout and a topology")
	case joins && (h.Owned == nil || len(h.Owned) > 0):
		return invalidRequest("a joining member must report empty lists of active, standby and warm-up tasks")
	case h.Epoch == EpochStaticLeave && h.InstanceID == nil:
		return invalidRequest("member epoch -2 (temporary leave) requires an instance ID")
	case h.Epoch < EpochStaticLeave:
		return invalidRequest("the member epoch must be -2 or greater")
	case !joins && h.Topology != nil:
		return invalidRequest("only a joining member may set a topology")
	}
	h.Owned = h.Owned.Sorted()
	slices.SortFunc(h.Tags, compareKeys)
	for i := 1; i < len(h.Tags); i++ {
		if h.Tags[i].Key == h.Tags[i-1].Key {
			return invalidRequest("the client tag %.100q is set twice", h.Tags[i].Key)
		}
	}
	for _, offsets := range [][]TaskOffset{h.Offsets, h.EndOffsets} {
		slices.SortFunc(offsets, func(a, b TaskOffset) int { return a.compare(b.Task) })
		for i := 1; i < len(offsets); i++ {
			if o := offsets[i]; o.Task == offsets[i-1].Task {
				return invalidRequest("task %d of subtopology %.100q has two offsets", o.Partition, o.Subtopology)
			}
		}
	}
	if h.Topology != nil {
		return h.Topology.Validate()
	}
	return nil
}

// Texts returns the strings of the request that the group would write to the log, other than topic names and
// subtopology IDs. Kafka cannot load a record with a string of more than 32,767 bytes.
func (h *Heartbeat) Texts() []string {
	texts, pairs := []string{h.MemberID}, slices.Clone(h.Tags)
	for _, text := range []*string{h.InstanceID, h.Rack, h.ProcessID} {
		if text != nil {
			texts = append(texts, *text)
		}
	}
	if h.Endpoint != nil {
		texts = append(texts, h.Endpoint.Host)
	}
	if h.Topology != nil {
		for _, s := range h.Topology.Subtopologies {
			for _, t := range slices.Concat(s.Changelogs, s.RepartitionSources) {
				pairs = append(pairs, t.Configs...)
			}
		}
	}
	for _, pair := range pairs {
		texts = append(texts, pair.Key, pair.Value)
	}
	return texts
}

func compareKeys(a, b KeyValue) int { return strings.Compare(a.Key, b.Key) }

// applyTo returns the member metadata m, updated with the fields that the request sets. A join states the whole member,
// so that a restarted static member keeps nothing of its previous configuration (KAFKA-21212).
func (h *Heartbeat) applyTo(m Metadata) *Metadata {
	if h.Epoch == EpochJoin {
		m = Metadata{}
	}
	m.ClientID, m.ClientHost = h.ClientID, h.ClientHost
	m.InstanceID, m.Rack = cmp.Or(h.InstanceID, m.InstanceID), cmp.Or(h.Rack, m.Rack)
	m.RebalanceTimeout, m.ProcessID = *cmp.Or(h.RebalanceTimeout, &m.RebalanceTimeout), *cmp.Or(h.ProcessID, &m.ProcessID)
	if h.Topology != nil {
		m.TopologyEpoch = h.Topology.Epoch
	}
	m.Endpoint = cmp.Or(h.Endpoint, m.Endpoint)
	if h.Tags != nil {
		m.Tags = h.Tags
	}
	return &m
}

// Heartbeat applies a validated request of a member, which may be new, and reconciles the member with its target. If it
// returns an error, the caller must undo the change.
func (c *Change) Heartbeat(before *Member, h *Heartbeat) (Result, error) {
	g := c.g
	creates := g.Topology == nil
	if len(g.members) == 0 && c.in.NowMs >= g.DelayedToMs {
		g.DelayedToMs = c.in.NowMs + c.in.InitialDelay.Milliseconds()
	}
	reason := c.updateMember(before, h)
	if err := c.setTopology(h.Topology); err != nil {
		return Result{}, err
	}
	if err := c.configure(); err != nil {
		return Result{}, err
	}
	if creates && g.configured.tooLarge {
		return Result{}, invalidTopology("%s", g.configured.problem.Detail)
	}
	if g.configured.problem == nil {
		if err := g.configured.checkTasks(h.Owned); err != nil {
			return Result{}, err
		}
	}
	c.storeOffsets(h)
	if reason = cmp.Or(reason, c.refresh()); reason != "" {
		c.bump(reason)
	}
	delayed := c.Assign()
	m := g.members[h.MemberID]
	if next := g.reconcile(m, h.Owned); !next.equal(&m.Current) {
		updated := *m
		updated.Current = next
		m = c.set(updated, keyCurrent)
	}
	if h.Shutdown {
		c.RequestShutdown(m.ID)
	}

	tasksChanged := !slices.Equal(before.Assigned, m.Assigned)
	// A client that has missed a response reports its previous epoch, or other tasks than it was assigned (KAFKA-21255).
	missed := h.Epoch != before.Epoch ||
		h.Owned != nil && (len(h.Owned) != len(m.Assigned) || slices.ContainsFunc(m.Assigned, func(t AssignedTask) bool { return !h.Owned.contains(t) }))
	r := Result{Member: m, SendTasks: tasksChanged || h.Epoch == EpochJoin || missed, Status: c.status(m, delayed), Missing: g.configured.missing, Topology: g.Topology}
	r.EndpointEpoch = g.endpointEpoch()
	if h.EndpointEpoch != r.EndpointEpoch {
		r.Endpoints = g.withEndpoints()
	}
	return r, nil
}

// withEndpoints returns the members that have an endpoint, sorted by ID. The result is not nil.
func (g *Group) withEndpoints() []*Member {
	list := []*Member{}
	for _, m := range g.members {
		if m.Endpoint != nil {
			list = append(list, m)
		}
	}
	slices.SortFunc(list, func(a, b *Member) int { return strings.Compare(a.ID, b.ID) })
	return list
}

// updateMember stores the metadata of a member. It returns why the group needs a new epoch, or "" if it does not. A
// static member can restart on another host without a rebalance.
func (c *Change) updateMember(before *Member, h *Heartbeat) (reason string) {
	m, known := *before, c.g.members[before.ID] != nil
	if m.Metadata = h.applyTo(*before.Metadata); known && m.Metadata.equal(before.Metadata) {
		return ""
	}
	changed := []keyType{keyMember}
	if known && h.Epoch == EpochJoin && m.ProcessID != before.ProcessID {
		// The member has moved, and runs no task. It gets its tasks again as far as its new process has no copy of them
		// (KAFKA-21306).
		m.State, m.Assigned, m.Revoking, changed = Unreleased, nil, nil, append(changed, keyCurrent)
	}
	c.set(m, changed...)
	switch {
	case !known:
		return "member " + m.ID + " joined"
	case h.InstanceID == nil || !m.sameForAssignor(before.Metadata):
		return "member " + m.ID + " changed its metadata"
	}
	return ""
}

// setTopology stores the topology of the first member, and checks those of later members against it. t may be nil.
func (c *Change) setTopology(t *Topology) error {
	const remedy = "delete the group, or use a new application.id"
	switch stored := c.g.Topology; {
	case stored == nil && t == nil:
		return invalidRequest("the group has no topology; the member must rejoin")
	case stored == nil:
		c.g.Topology = t
		c.write(keyTopology.of(c.g.id), t.value())
	case t == nil, t.Epoch < stored.Epoch: // a member with an older topology gets the status StaleTopology
	case t.Epoch > stored.Epoch:
		return invalidRequest("topology updates are not supported; %s", remedy)
	case !t.equal(stored):
		return fmt.Errorf("%w: the group has a different topology with epoch %d; %s", ErrInvalidTopologyEpoch, t.Epoch, remedy)
	}
	return nil
}

// configure updates the group's configuration if one of the topology's topics has changed.
func (c *Change) configure() error {
	g := c.g
	if g.configured != nil && g.configuredAt == c.in.Image.Offset {
		return nil
	}
	if hash := g.Topology.hash(c.in.Image); g.configured == nil || hash != g.configured.hash {
		configured, err := g.Topology.configure(countsOf(c.in.Image))
		if err != nil {
			return err
		}
		configured.hash, g.configured = hash, configured
	}
	g.configuredAt = c.in.Image.Offset
	return nil
}

// refresh copies the configuration and the settings into the epoch record. If that changes the record, it returns the
// reason for a new epoch.
func (c *Change) refresh() (reason string) {
	g := c.g
	validated, configs := int32(-1), c.in.assignmentConfigs()
	if g.configured.problem == nil {
		validated = g.Topology.Epoch
	}
	switch {
	case g.hash != g.configured.hash || g.validated != validated:
		reason = "a topic of the topology was created or deleted, or its partition count changed"
	case !slices.Equal(g.configs, configs):
		reason = "the number of standby replicas or the rack-aware tags changed"
	}
	g.hash, g.validated, g.configs = g.configured.hash, validated, configs
	return reason
}

// storeOffsets keeps the task offsets that a heartbeat reports for the subtopologies of the group.
func (c *Change) storeOffsets(h *Heartbeat) {
	joins := h.Epoch == EpochJoin
	if !joins && h.Offsets == nil && h.EndOffsets == nil {
		return
	}
	m, room := *c.g.members[h.MemberID], maxOffsets-c.g.offsets
	store := func(stored *[]TaskOffset, reported []TaskOffset) {
		if !joins && reported == nil {
			return
		}
		room += len(*stored)
		*stored = nil
		for _, o := range reported {
			if s := c.g.Topology.byID[o.Subtopology]; s != nil && room > 0 {
				*stored, room = append(*stored, TaskOffset{Task{s.ID, o.Partition}, o.Offset}), room-1
			}
		}
	}
	store(&m.Offsets, h.Offsets)
	store(&m.EndOffsets, h.EndOffsets)
	c.set(m)
}

// status returns the statuses of a member, in Kafka's order. The result is not nil.
func (c *Change) status(m *Member, delayed *Status) []Status {
	g, list := c.g, []Status{}
	if m.TopologyEpoch < g.Topology.Epoch {
		list = append(list, Status{StaleTopology, fmt.Sprintf("The member's topology epoch %d is behind the group's topology epoch %d.", m.TopologyEpoch, g.Topology.Epoch)})
	}
	for _, s := range []*Status{delayed, g.configured.problem} {
		if s != nil {
			list = append(list, *s)
		}
	}
	if g.shutdownBy != "" {
		list = append(list, Status{ShutdownApplication, "Streams group member " + g.shutdownBy + " encountered a fatal error and requested a shutdown for the entire application."})
	}
	missing := slices.DeleteFunc(slices.Clone(c.in.RackTags), func(tag string) bool {
		_, found := slices.BinarySearchFunc(m.Tags, KeyValue{Key: tag}, compareKeys)
		return found
	})
	if len(missing) > 0 {
		list = append(list, Status{MissingClientTags, "Missing required client tags for rack-aware standby assignment: [" + strings.Join(missing, ", ") + "]. Configure them via 'client.tag.<tagKey>' in your Streams config."})
	}
	return list
}
