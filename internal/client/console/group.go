package console

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

type groupView struct {
	Share, Streams bool
	Lag            groupLag
	LargestLag     int64

	Partitions    *list[groupPartition]
	Members       *list[groupMember]
	Subtopologies *list[admin.Subtopology]
	Topics        *list[admin.TopologyTopic]
}

// A groupPartition is a row in the list of a group's partitions.
type groupPartition struct {
	*admin.GroupPartition
	Client string // the client ID of the member that the partition is assigned to
}

// Unread returns the offset from which the group has records to read, or admin.Unknown if it has none.
func (p *groupPartition) Unread() int64 {
	if next := max(p.Committed, p.Start); (p.Lag > 0 || p.Unreported && p.Committed >= 0) && next < p.End {
		return next
	}
	return admin.Unknown
}

// A groupMember is a row in the list of a group's members.
type groupMember struct {
	admin.GroupMember
	Lag groupLag // in its partitions
}

// Address returns the member's host without the slash that brokers put before it.
func (m *groupMember) Address() string { return strings.TrimPrefix(m.Host, "/") }

// Assignment returns the member's partitions as text.
func (m *groupMember) Assignment() string { return partitionRanges(m.Assigned) }

// Tasks returns the tasks of a member of a streams group as Kafka Streams logs them, as in "0_1 1_0".
func (*groupMember) Tasks(bySubtopology map[string][]int32) string {
	var ids []string
	for _, subtopology := range slices.Sorted(maps.Keys(bySubtopology)) {
		for _, p := range bySubtopology[subtopology] {
			ids = append(ids, fmt.Sprintf("%s_%d", subtopology, p))
		}
	}
	return strings.Join(ids, " ")
}

// partitionRanges returns a text such as "orders 0–3, 7; refunds 1".
func partitionRanges(byTopic map[string][]int32) string {
	var topics []string
	for _, name := range slices.Sorted(maps.Keys(byTopic)) {
		var ranges []string
		for rest := slices.Sorted(slices.Values(byTopic[name])); len(rest) > 0; {
			n := 1
			for n < len(rest) && rest[n] == rest[n-1]+1 {
				n++
			}
			text := fmt.Sprint(rest[0])
			if n > 1 {
				text += fmt.Sprint("–", rest[n-1])
			}
			ranges, rest = append(ranges, text), rest[n:]
		}
		if len(ranges) > 0 {
			topics = append(topics, name+" "+strings.Join(ranges, ", "))
		}
	}
	return strings.Join(topics, "; ")
}

func groupPage(r *request) (*page, error) {
	id, err := r.required("id")
	if err != nil {
		return nil, err
	}
	g, incomplete, err := r.client.InspectGroup(r.ctx, id)
	if g == nil {
		return nil, err
	}
	v := &groupView{Share: g.Type == admin.ShareGroup, Streams: g.Type == admin.StreamsGroup, Lag: groupLagOf(g.Totals, g.Type)}
	p := &page{template: "group", Title: id, Parents: []link{{Label: "Groups", URL: "groups"}}, Data: g, View: v}
	p.note("Some values are unknown", incomplete)
	p.note("The group's configs are missing", err)

	clients := map[string]string{}
	for _, m := range g.Members {
		clients[m.ID] = cmp.Or(m.ClientID, m.ID)
	}
	partitions := make([]groupPartition, len(g.Partitions))
	for i, gp := range g.Partitions {
		partitions[i], v.LargestLag = groupPartition{gp, clients[gp.Member]}, max(v.LargestLag, gp.Lag)
	}
	if v.Partitions, err = v.partitionListing().apply(r, partitions); err != nil {
		return nil, err
	}
	if v.Members, err = v.memberListing().apply(r, groupMembers(g)); err != nil {
		return nil, err
	}
	if g.Topology != nil {
		err = v.listTopology(r, g.Topology)
	}
	return p, err
}

func groupMembers(g *admin.Group) []groupMember {
	assigned := map[string][]*admin.GroupPartition{}
	for _, p := range g.Partitions {
		assigned[p.Member] = append(assigned[p.Member], p)
	}
	members := make([]groupMember, len(g.Members))
	for i, m := range g.Members {
		members[i] = groupMember{m, groupLagOf(admin.TotalsOf(assigned[m.ID]), g.Type)}
	}
	return members
}

func (v *groupView) partitionListing() listing[groupPartition] {
	type row = groupPartition
	committed, owner := "Committed", textColumn("client", "Client", func(p *row) string { return p.Client })
	if v.Share {
		committed, owner = "Start offset", numberColumn("members", "Members", func(p *row) int { return len(p.Members) })
	}
	return listing[row]{noun: "partitions", columns: []column[row]{
		textColumn("topic", "Partition", func(p *row) string { return p.Topic }),
		owner,
		numberColumn("committed", committed, func(p *row) int64 { return p.Committed }),
		numberColumn("end", "High watermark", func(p *row) int64 { return p.End }),
		numberColumn("lag", "Lag", func(p *row) int64 { return p.Lag }),
		numberColumn("seconds", "Time lag", func(p *row) int64 { return p.LagSeconds }),
		plainColumn[row]("Next record"),
	}}
}

func (v *groupView) memberListing() listing[groupMember] {
	type row = groupMember
	columns := []column[row]{
		textColumn("client", "Client and member ID", func(m *row) string { return m.ClientID }),
		textColumn("host", "Host", (*row).Address),
		plainColumn[row]("Assignment"),
	}
	if v.Streams {
		columns = append(columns, plainColumn[row]("Tasks"))
	}
	if !v.Share { // the members of a share group have partitions in common
		columns = append(columns, numberColumn("lag", "Lag", func(m *row) int64 { return m.Lag.rank }))
	}
	return listing[row]{noun: "members", prefix: "member-", columns: columns}
}

func (v *groupView) listTopology(r *request, t *admin.Topology) (err error) {
	type sub = admin.Subtopology
	v.Subtopologies, err = listing[sub]{noun: "subtopologies", prefix: "subtopology-", columns: []column[sub]{
		plainColumn[sub]("Subtopology"), plainColumn[sub]("Reads"), plainColumn[sub]("Repartitions to"), plainColumn[sub]("Changelogs"),
	}}.apply(r, t.Subtopologies)
	if err != nil {
		return err
	}
	type row = admin.TopologyTopic
	v.Topics, err = listing[row]{noun: "topics", prefix: "topic-", columns: []column[row]{
		textColumn("name", "Topic", func(t *row) string { return t.Topic }),
		textColumn("role", "Role", func(t *row) string { return t.Role }),
		numberColumn("partitions", "Partitions", func(t *row) int { return t.Partitions }),
	}}.apply(r, t.Topics)
	return err
}
