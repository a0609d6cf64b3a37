package api

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/security/visibility"
	"github.com/gregor-kafka/gregor/internal/support/probetopic"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// addHidden adds extension.HiddenTag to a Metadata response if the request has it. The partitions need Describe on the cluster,
// with which DescribeLogDirs lists every replica anyway.
func (m *metadataBuilder) addHidden(req *kmsg.MetadataRequest, resp *kmsg.MetadataResponse) error {
	detail, wanted := extension.Find(&req.UnknownTags, extension.HiddenTag)
	if !wanted {
		return nil
	}
	var h visibility.Hidden
	var topics []*metadata.Topic
	for t := range m.img.Topics() {
		if !m.server.canSeeTopic(m.r, t.Name) && !probetopic.Marked(t.Name, m.img.TopicConfigs(t.Name)[probetopic.MarkKey]) {
			topics, h.Topics, h.UserTopics = append(topics, t), true, h.UserTopics || !topic.IsBrokerState(t.Name)
		}
	}
	if h.Topics && visibility.Detail(detail) == visibility.WithPartitions && m.server.authorizeSilently(m.r, acl.Describe, acl.Cluster, acl.ClusterName) {
		h.Partitions = m.countPartitions(topics)
	}
	value, _ := json.Marshal(h) // its types cannot fail
	resp.UnknownTags.Set(extension.HiddenTag, value)
	return m.r.Reserve(2 * int64(len(value))) // the value, and its copy in the encoded response
}

// countPartitions groups the partitions of topics by their state.
func (m *metadataBuilder) countPartitions(topics []*metadata.Topic) (list []visibility.Partitions) {
	minISR := func(string) int { return 1 } // a standalone node has one replica of each partition
	if m.server.Mode.Clustered() {
		minISR = controller.MinISRs(m.img, &m.server.Rules)
	}
	positions := map[string]int{}
	for _, t := range topics {
		for _, p := range t.Partitions {
			state := visibility.Partitions{Leader: p.Leader, Replicas: p.Replicas, ISR: p.ISR, MinISR: minISR(t.Name)}
			if m.leaderError(p) != 0 || m.broker(p.Leader).unfenced == nil {
				state.Leader = metadata.NoLeader
			}
			key := fmt.Sprint(state)
			if _, known := positions[key]; !known {
				positions[key], list = len(list), append(list, state)
			}
			list[positions[key]].Count++
		}
	}
	return list
}

// addHiddenGroups adds extension.HiddenTag to a ListGroups response that is not filtered yet, if the request has it.
func (s *Server) addHiddenGroups(r *Request, req *kmsg.ListGroupsRequest, resp *kmsg.ListGroupsResponse) {
	if _, wanted := extension.Find(&req.UnknownTags, extension.HiddenTag); !wanted {
		return
	}
	hidden := !s.authorizeSilently(r, acl.Describe, acl.Cluster, acl.ClusterName) &&
		slices.ContainsFunc(resp.Groups, func(g kmsg.ListGroupsResponseGroup) bool {
			return !s.authorizeSilently(r, acl.Describe, acl.Group, g.Group)
		})
	resp.UnknownTags.Set(extension.HiddenTag, strconv.AppendBool(nil, hidden))
}
