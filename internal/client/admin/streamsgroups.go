package admin

import (
	"cmp"
	"context"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A Topology is the structure of a Kafka Streams application, as its group knows it.
type Topology struct {
	Epoch         int32           `json:"epoch"`
	Subtopologies []Subtopology   `json:"subtopologies"` // empty while Kafka cannot configure the topology
	Topics        []TopologyTopic `json:"topics"`        // the source topics and the internal topics
}

// A Subtopology is a part of a topology. It has one task for each partition of its input topics.
type Subtopology struct {
	ID                 string   `json:"id"`
	Sources            []string `json:"sources"`
	RepartitionSources []string `json:"repartitionSources,omitempty"`
	RepartitionSinks   []string `json:"repartitionSinks,omitempty"`
	Changelogs         []string `json:"changelogs,omitempty"`
}

func (s Subtopology) inputs() []string { return slices.Concat(s.Sources, s.RepartitionSources) }

// A TopologyTopic is a topic that a topology needs.
type TopologyTopic struct {
	Topic      string `json:"topic"`
	Role       string `json:"role"`       // source, repartition or changelog
	Partitions int    `json:"partitions"` // 0 if the topic does not exist
}

const repartitionRole = "repartition"

// StreamsMember has what is specific to a member of a streams group. The tasks are partitions by subtopology ID.
type StreamsMember struct {
	Process       string             `json:"process"`
	Endpoint      string             `json:"endpoint,omitempty"` // application.server
	TopologyEpoch int32              `json:"topologyEpoch"`
	Tags          map[string]string  `json:"tags,omitempty"`
	Active        map[string][]int32 `json:"active"`
	Standby       map[string][]int32 `json:"standby"`
	Warmup        map[string][]int32 `json:"warmup"`
}

func (c *Client) streamsGroup(ctx context.Context, id string) (*Group, error) {
	req := &kmsg.StreamsGroupDescribeRequest{Groups: []string{id}}
	resp, coordinator, err := requestCoordinator(ctx, c, id, req, func(r *kmsg.StreamsGroupDescribeResponse) error {
		if len(r.Groups) != 1 {
			return errNoResult
		}
		return responseError(r.Groups[0].ErrorCode, r.Groups[0].ErrorMessage)
	})
	if err != nil {
		return nil, describeError(id, err)
	}
	d := resp.Groups[0]
	g := &Group{Group: id, Type: StreamsGroup, State: d.State, Coordinator: coordinator, Assignor: *cmp.Or(d.AssignorName, new(""))}
	if d.Topology != nil {
		if g.Topology, err = c.topologyOf(ctx, d.Topology); err != nil {
			return nil, groupError(id, err)
		}
	}
	for _, m := range d.Members {
		g.Members = append(g.Members, streamsMember(m, g.Topology))
	}
	slices.SortFunc(g.Members, func(a, b GroupMember) int { return strings.Compare(a.ID, b.ID) })
	return g, nil
}

func (c *Client) topologyOf(ctx context.Context, d *kmsg.StreamsGroupDescribeResponseGroupTopology) (*Topology, error) {
	t, roles := &Topology{Epoch: d.Epoch, Subtopologies: []Subtopology{}, Topics: []TopologyTopic{}}, map[string]string{}
	names := func(list []kmsg.TopicInfo, role string) (names []string) {
		for _, info := range list {
			names, roles[info.Topic] = append(names, info.Topic), cmp.Or(roles[info.Topic], role)
		}
		return slices.Sorted(slices.Values(names))
	}
	for _, s := range d.Subtopologies {
		for _, name := range s.SourceTopics {
			roles[name] = "source" // also if it serves as a changelog
		}
		t.Subtopologies = append(t.Subtopologies, Subtopology{
			ID: s.SubtopologyID, Sources: append([]string{}, slices.Sorted(slices.Values(s.SourceTopics))...),
			RepartitionSources: names(s.RepartitionSourceTopics, repartitionRole), RepartitionSinks: slices.Sorted(slices.Values(s.RepartitionSinkTopics)),
			Changelogs: names(s.StateChangelogTopics, "changelog"),
		})
	}
	slices.SortFunc(t.Subtopologies, func(a, b Subtopology) int { return cmp.Or(cmp.Compare(len(a.ID), len(b.ID)), cmp.Compare(a.ID, b.ID)) })
	all := slices.Sorted(maps.Keys(roles))
	existing, err := c.existingPartitions(ctx, all)
	for _, name := range all {
		t.Topics = append(t.Topics, TopologyTopic{name, roles[name], len(existing[name])})
	}
	return t, err
}

// topic returns the zero value for a topic that the topology does not use. t may be nil.
func (t *Topology) topic(name string) TopologyTopic {
	if t != nil {
		if i, ok := slices.BinarySearchFunc(t.Topics, name, func(t TopologyTopic, name string) int { return strings.Compare(t.Topic, name) }); ok {
			return t.Topics[i]
		}
	}
	return TopologyTopic{}
}

// streamsMember converts a member. Its assigned partitions are the inputs of its active tasks.
func streamsMember(m kmsg.StreamsGroupDescribeResponseGroupMember, t *Topology) GroupMember {
	tasks := func(list []kmsg.TaskIDs) map[string][]int32 {
		byID := map[string][]int32{}
		for _, ids := range list {
			byID[ids.SubtopologyID] = slices.Sorted(slices.Values(ids.Partitions))
		}
		return byID
	}
	s := &StreamsMember{Process: m.ProcessID, TopologyEpoch: m.TopologyEpoch, Tags: map[string]string{},
		Active: tasks(m.Assignment.ActiveTasks), Standby: tasks(m.Assignment.StandbyTasks), Warmup: tasks(m.Assignment.WarmupTasks)}
	if e := m.UserEndpoint; e != nil {
		s.Endpoint = net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port)))
	}
	for _, tag := range m.ClientTags {
		s.Tags[tag.Key] = tag.Value
	}
	assigned := map[string][]int32{}
	for _, sub := range cmp.Or(t, &Topology{}).Subtopologies {
		for _, name := range sub.inputs() {
			for _, p := range s.Active[sub.ID] {
				if int(p) < t.topic(name).Partitions {
					assigned[name] = append(assigned[name], p)
				}
			}
		}
	}
	return GroupMember{ID: m.MemberID, Instance: m.InstanceID, ClientID: m.ClientID, Host: m.ClientHost, Assigned: assigned, Streams: s}
}
