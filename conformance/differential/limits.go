package main

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const invalidTopology = "STREAMS_INVALID_TOPOLOGY [] tasks=0/0/0 | GROUP_ID_NOT_FOUND "

// intendedResults has gregor's results for the cases in which Kafka returns UNKNOWN_SERVER_ERROR.
var intendedResults = map[string]string{
	"ShareFetch with a repeated partition":             "NONE lock=30000",
	"ShareFetch with an unknown acquire mode":          "INVALID_REQUEST",
	"a topology with a copartition index out of range": invalidTopology,
	"a topology with a repeated subtopology":           invalidTopology,
	"a topology with 50000 subtopologies":              invalidTopology,
}

// apiVersions lists the APIs that the broker offers to clients, with their newest versions, and the levels of the
// features of groups. Kafka offers the telemetry APIs only if it has a plugin for them.
func apiVersions(s *target) (results []string) {
	resp := call[*kmsg.ApiVersionsResponse](s, 4, &kmsg.ApiVersionsRequest{ClientSoftwareName: "differential", ClientSoftwareVersion: "1"})
	for _, k := range resp.ApiKeys {
		if key := kmsg.Key(k.ApiKey); key != kmsg.GetTelemetrySubscriptions && key != kmsg.PushTelemetry {
			results = append(results, fmt.Sprintf("%s (%d) up to version %d", key.Name(), key, k.MaxVersion))
		}
	}
	for _, f := range resp.FinalizedFeatures {
		if slices.Contains([]string{"group.version", "share.version", "streams.version"}, f.Name) {
			results = append(results, fmt.Sprint(f.Name, "=", f.MaxVersionLevel))
		}
	}
	slices.Sort(results)
	return results
}

func shareLimits(s *target) []string {
	s.loadSharePartition()
	return slices.Concat(s.shareCoordinatorKeys(), s.badShareFetches(), s.hugeAcknowledgements(), s.tooManySessions())
}

func (s *target) shareCoordinatorKeys() (results []string) {
	valid := s.shareKey(0)
	topicID := strings.Split(valid, ":")[1]
	for i, key := range []string{valid, s.shareKey(-1), "a:" + valid, ":" + topicID + ":0", "", s.name, s.name + "::0", s.name + ":none:0", valid + "x"} {
		for _, version := range []int16{5, 6} {
			c := call[*kmsg.FindCoordinatorResponse](s, version, &kmsg.FindCoordinatorRequest{CoordinatorType: 2, CoordinatorKeys: []string{key}}).Coordinators[0]
			results = append(results, fmt.Sprintf("FindCoordinator v%d, share key %d: %s", version, i, nameOf(c.ErrorCode)))
		}
	}
	return results
}

func (s *target) badShareFetches() (results []string) {
	type request = kmsg.ShareFetchRequest
	c := s.newSession("bad")
	for _, bad := range []struct {
		name   string
		change func(*request)
	}{
		{"a null group", func(r *request) { r.GroupID = nil }},
		{"an empty group", func(r *request) { r.GroupID = new("") }},
		{"a null member", func(r *request) { r.MemberID = nil }},
		{"an empty member", func(r *request) { r.MemberID = new("") }},
		{"a long member", func(r *request) { r.MemberID = new(strings.Repeat("m", 37)) }},
		{"epoch -2", func(r *request) { r.ShareSessionEpoch = -2 }},
		{"the highest epoch", func(r *request) { r.ShareSessionEpoch = math.MaxInt32 }},
		{"no topics", func(r *request) { r.Topics = nil }},
		{"an unknown topic", func(r *request) { r.Topics[0].TopicID = [16]byte{7} }},
		{"an unknown partition", func(r *request) { r.Topics[0].Partitions[0].Partition = partitions }},
		{"a negative partition", func(r *request) { r.Topics[0].Partitions[0].Partition = -1 }},
		{"a repeated partition", func(r *request) { r.Topics = slices.Repeat(r.Topics, 3) }},
		{"an unknown acquire mode", func(r *request) { r.ShareAcquireMode = 2 }},
		{"no records", func(r *request) { r.MaxRecords = 0 }},
		{"no bytes", func(r *request) { r.MaxBytes = 0 }},
	} {
		c.epoch = 0
		req := c.fetchRequest()
		bad.change(req)
		results = append(results, "ShareFetch with "+bad.name+": "+c.sendFetch(2, req))
	}
	return results
}

// hugeAcknowledgements sends invalid acknowledgements, and then verifies that the member still holds its records.
func (s *target) hugeAcknowledgements() (results []string) {
	c, first := s.newSession("huge"), s.produceBatch(0, 10)
	await("records to acknowledge at "+s.address, func() bool {
		c.sendFetch(2, c.fetchRequest())
		return len(c.held) > 0
	})
	accepted := []int8{accept}
	all := acknowledgement{FirstOffset: first, LastOffset: first + 9, AcknowledgeTypes: accepted}
	many := make([]acknowledgement, 20_000)
	for i := range many {
		many[i] = acknowledgement{FirstOffset: first + int64(i), LastOffset: first + int64(i), AcknowledgeTypes: accepted}
	}
	for _, try := range []struct {
		name string
		acks []acknowledgement
	}{
		{"a reversed range", []acknowledgement{{FirstOffset: first + 9, LastOffset: first, AcknowledgeTypes: accepted}}},
		{"overlapping ranges", []acknowledgement{all, all}},
		{"ranges that share an offset", []acknowledgement{{FirstOffset: first, LastOffset: first, AcknowledgeTypes: accepted}, all}},
		{"a range up to the highest offset", []acknowledgement{{FirstOffset: first, LastOffset: math.MaxInt64, AcknowledgeTypes: accepted}}},
		{"all offsets", []acknowledgement{{FirstOffset: math.MinInt64, LastOffset: math.MaxInt64, AcknowledgeTypes: accepted}}},
		{"a million types", []acknowledgement{{FirstOffset: first, LastOffset: first + 999_999, AcknowledgeTypes: slices.Repeat(accepted, 1_000_000)}}},
		{"20,000 ranges", many},
		{"what the member holds", []acknowledgement{all}},
	} {
		result := c.sendAcknowledgements(2, c.epoch, try.acks)
		results = append(results, fmt.Sprint("ShareAcknowledge of ", try.name, ": ", result, " lag=", s.shareOffsets(1, nil).Topics[0].Partitions[0].Lag))
	}
	return results
}

// tooManySessions opens sessions until the broker rejects one. How many fit depends on how many earlier connections the
// broker has seen close, so only the range is compared.
func (s *target) tooManySessions() []string {
	const limit = 64 // group.share.max.share.sessions
	var open []*session
	try := func(c *session) string {
		req := c.fetchRequest()
		req.MaxWaitMillis = 1
		return c.sendFetch(2, req)
	}
	full := kerr.ShareSessionLimitReached.Message
	for len(open) <= limit {
		c := s.newSession(fmt.Sprint("m", len(open)))
		if try(c) == full {
			break
		}
		open = append(open, c)
	}
	results := []string{fmt.Sprint("the session limit applies: ", len(open) > 0 && len(open) < limit), "an open session continues: " + try(open[0])}
	open[0].conn.Close()
	late := s.newSession("late")
	await("a closed connection to free its session at "+s.address, func() bool { return try(late) != full })
	return results
}

// streamsLimits joins with topologies that are invalid or huge. Each uses a group of its own.
func streamsLimits(s *target) (results []string) {
	s.deleteInternalTopicsLater()
	group, index := s.name, 0
	try := func(name string, change func(t *topology, first, second *subtopology)) {
		t := s.stateful()
		change(t, &t.Subtopologies[0], &t.Subtopologies[1])
		index++
		req := s.streamsJoin("a", t)
		req.Group = fmt.Sprint(group, "-", index)
		resp := call[*kmsg.StreamsGroupHeartbeatResponse](s, 1, req)
		after := call[*kmsg.StreamsGroupDescribeResponse](s, 1, &kmsg.StreamsGroupDescribeRequest{Groups: []string{req.Group}}).Groups[0]
		results = append(results, fmt.Sprintf("a topology with %s: %s %s tasks=%s | %s %s", name, nameOf(resp.ErrorCode), s.render(resp.Status),
			countTasks(kmsg.StreamsAssignment{ActiveTasks: resp.ActiveTasks}), nameOf(after.ErrorCode), after.State))
	}
	try("no subtopologies", func(t *topology, _, _ *subtopology) { t.Subtopologies = nil })
	try("no sources", func(t *topology, _, _ *subtopology) { t.Subtopologies = []subtopology{{SubtopologyID: "0"}} })
	try("a pattern", func(_ *topology, a, _ *subtopology) { a.SourceTopicRegex = []string{".*"} })
	try("an internal topic of Kafka", func(_ *topology, a, _ *subtopology) { a.SourceTopics = []string{"__consumer_offsets"} })
	try("an invalid topic name", func(_ *topology, a, _ *subtopology) { a.SourceTopics = []string{"a b"} })
	try("a long topic name", func(_ *topology, _, b *subtopology) { b.StateChangelogTopics[0].Topic = strings.Repeat("t", 250) })
	try("a changelog with partitions", func(_ *topology, _, b *subtopology) { b.StateChangelogTopics[0].NumPartitions = 1 })
	try("a repartition topic without a writer", func(_ *topology, a, _ *subtopology) { a.RepartitionSinkTopics = nil })
	try("a cycle", func(_ *topology, a, b *subtopology) {
		a.RepartitionSinkTopics, b.RepartitionSinkTopics = nil, a.RepartitionSinkTopics
	})
	try("a copartition index out of range", func(_ *topology, a, _ *subtopology) { a.CopartitionGroups = []copartition{{SourceTopics: []int16{9}}} })
	try("a repeated subtopology", func(t *topology, _, _ *subtopology) { t.Subtopologies = slices.Repeat(s.stateless().Subtopologies, 2) })
	for _, n := range []int{500, 50_000} {
		try(fmt.Sprint(n, " subtopologies"), func(t *topology, _, _ *subtopology) {
			t.Subtopologies = nil
			for i := range n {
				t.Subtopologies = append(t.Subtopologies, subtopology{SubtopologyID: fmt.Sprint(i), SourceTopics: []string{s.name + strings.Repeat("-none", n/50_000)}})
			}
		})
	}
	return results
}
