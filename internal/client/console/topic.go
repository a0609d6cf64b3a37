package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

// topicGroupsTimeout limits the time that a topic's page waits for the first snapshot of the groups.
const topicGroupsTimeout = time.Second

// topicData is the JSON form of a topic's page. Each added number may be admin.Unknown.
type topicData struct {
	admin.Topic
	Size    int64         `json:"size"`    // of the largest replica of each partition
	Offsets int64         `json:"offsets"` // between the log start offsets and the high watermarks
	Records int64         `json:"records"`
	Rate    float64       `json:"recordsPerSecond"`
	Skew    float64       `json:"skew"`
	Groups  []topicReader `json:"groups"`
}

// A topicReader is a group with its lag in one topic.
type topicReader struct {
	Group string `json:"group"`
	Type  string `json:"type"`
	State string `json:"state"`
	admin.GroupTotals
}

type topicView struct {
	Partitions  *list[topicPartition]
	Groups      *list[topicReader]
	GroupsTaken time.Time // zero if the groups are unknown

	GroupsIncomplete bool
	LargestSize      int64
	Unhealthy        int
	Moving           int // partitions to which a reassignment is adding replicas
}

// A topicPartition is a row in the list of a topic's partitions.
type topicPartition struct{ admin.Partition }

// Number returns the partition's number.
func (p *topicPartition) Number() int32 { return p.Partition.Partition }

// Offsets returns the number of offsets in the log, or admin.Unknown.
func (p *topicPartition) Offsets() int64 {
	if p.Start < 0 || p.End < 0 {
		return admin.Unknown
	}
	return max(p.End-p.Start, 0)
}

// InSync reports whether a replica is in the ISR.
func (p *topicPartition) InSync(replica int32) bool { return slices.Contains(p.ISR, replica) }

func topicPage(r *request) (*page, error) {
	name, err := r.required("name")
	if err != nil {
		return nil, err
	}
	return r.partitionsPage(name)
}

// partitionsPage shows the partitions of a topic, and the groups that read it.
func (r *request) partitionsPage(name string) (*page, error) {
	topics, err := r.client.DescribeTopicsWith(r.ctx, admin.DescribeOptions{Mirrors: true}, name)
	if len(topics) == 0 {
		return nil, cmp.Or(err, errorf(http.StatusNotFound, "topic %q does not exist", name))
	}
	p := topicFrame("topic", name)
	p.note("This page is incomplete", err)
	d, v := &topicData{Topic: topics[0], Groups: []topicReader{}}, &topicView{}
	rows := make([]topicPartition, len(d.Partitions))
	var ends int64
	for i, partition := range d.Partitions {
		rows[i].Partition = partition
		d.Size, d.Offsets, ends = topicSum(d.Size, partition.Size), topicSum(d.Offsets, rows[i].Offsets()), topicSum(ends, partition.End)
		v.LargestSize = max(v.LargestSize, partition.Size)
		if partition.Status != admin.StatusOK {
			v.Unhealthy++
		}
		if len(partition.Adding) > 0 {
			v.Moving++
		}
	}
	d.Records = r.session.countRecords(r.ctx, topicExtent{d.Name, d.ID, ends, d.Offsets, d.Size})[0]
	d.Skew = topicSkew(v.LargestSize, d.Size, len(rows))
	d.Rate = stateOf[topicSamples](r.session).rate(d.Name+" "+d.ID, ends)
	if i := slices.IndexFunc(d.Partitions, func(p admin.Partition) bool { return p.Reason != "" }); i >= 0 {
		first := d.Partitions[i]
		p.Notes = append(p.Notes, fmt.Sprintf("Partition %d is %s: %s.", first.Partition, first.Status, first.Reason))
	}
	if d.Size < 0 {
		p.Notes = append(p.Notes, "Some sizes are unknown, because a broker is down or the user lacks the permission Describe on the cluster.")
	}
	if d.Offsets < 0 {
		p.Notes = append(p.Notes, "Some offsets are unknown, because a partition is offline or its leader did not respond.")
	}
	v.GroupsTaken, v.GroupsIncomplete = d.loadGroups(r, p)
	if v.Partitions, err = topicPartitionListing().apply(r, rows); err != nil {
		return nil, err
	}
	if v.Groups, err = topicReaderListing().apply(r, d.Groups); err != nil {
		return nil, err
	}
	p.Data, p.View = d, v
	return p, nil
}

// topicFrame returns one of the pages of a topic, without its content.
func topicFrame(path, name string) *page {
	return &page{template: path, Title: name, Parents: topicParents(name)[:1], Tabs: topicTabs(name, path)}
}

// topicSum adds two numbers, of which either may be admin.Unknown.
func topicSum(a, b int64) int64 {
	if a < 0 || b < 0 {
		return admin.Unknown
	}
	return a + b
}

// loadGroups sets Groups from the session's snapshot, and returns the time of the snapshot. A failure becomes a note.
func (d *topicData) loadGroups(r *request, p *page) (taken time.Time, incomplete bool) {
	ctx, cancel := context.WithTimeout(r.ctx, topicGroupsTimeout)
	defer cancel()
	s, err := snapshotOf(ctx, r.session, p, surveyGroups)
	if err != nil {
		if ctx.Err() != nil {
			err = errors.New("they are still loading")
		}
		p.note("The groups are missing", err)
		return time.Time{}, true
	}
	p.note("The groups are incomplete", s.value.incomplete)
	for i := range s.value.rows {
		g := &s.value.rows[i]
		if n := slices.IndexFunc(g.Topics, func(t admin.GroupTopic) bool { return t.Topic == d.Name }); n >= 0 {
			d.Groups = append(d.Groups, topicReader{g.ID(), g.Type, g.State, g.Topics[n].GroupTotals})
		}
	}
	return s.taken, s.value.incomplete != nil
}

// Lags returns the group's lag in the topic.
func (g *topicReader) Lags() groupLag { return groupLagOf(&g.GroupTotals, g.Type) }

func topicPartitionListing() listing[topicPartition] {
	type row = topicPartition
	statuses := []admin.PartitionStatus{admin.StatusOK, admin.StatusUnderReplicated, admin.StatusUnknown, admin.StatusImpaired, admin.StatusUnderMinISR, admin.StatusOffline}
	number := numberColumn("partition", "Partition", (*row).Number)
	number.numeric = false // the header of its row
	return listing[row]{noun: "partitions", columns: []column[row]{
		number,
		numberColumn("leader", "Leader", func(p *row) int32 { return p.Leader }),
		plainColumn[row]("Replicas"),
		numberColumn("start", "Log start", func(p *row) int64 { return p.Start }),
		numberColumn("end", "High watermark", func(p *row) int64 { return p.End }),
		numberColumn("offsets", "Offsets", (*row).Offsets),
		numberColumn("size", "Size", func(p *row) int64 { return p.Size }),
		numberColumn("status", "Status", func(p *row) int { return slices.Index(statuses, p.Status) }),
	}}
}

func topicReaderListing() listing[topicReader] {
	type row = topicReader
	return listing[row]{noun: "groups", prefix: "group-", columns: []column[row]{
		textColumn("id", "Group", func(g *row) string { return g.Group }),
		textColumn("type", "Type", func(g *row) string { return g.Type }),
		textColumn("state", "State", func(g *row) string { return g.State }),
		numberColumn("lag", "Lag", func(g *row) int64 { return g.Lags().rank }),
		numberColumn("seconds", "Time lag", func(g *row) int64 { return g.LagSeconds }),
	}}
}

// topicSamplesMax limits the topics for whose pages a session keeps a sample.
const topicSamplesMax = 32

// topicSamples holds the sums of end offsets that a session's topic pages saw last.
type topicSamples struct {
	sync.Mutex
	last map[string]topicSample // guarded by the mutex; at most topicSamplesMax entries
}

type topicSample struct {
	ends int64
	at   time.Time
	rate float64
}

// rate records a sum of end offsets, and returns the records per second since the topic's previous sample.
func (s *topicSamples) rate(topic string, ends int64) float64 {
	s.Lock()
	defer s.Unlock()
	last, ok := s.last[topic]
	if ok && time.Since(last.at) < topicRateMin {
		return last.rate
	}
	next := topicSample{ends, time.Now(), admin.Unknown}
	if ok && time.Since(last.at) <= snapshotKeep {
		next.rate = topicRate(last.ends, ends, next.at.Sub(last.at))
	}
	if s.last == nil || !ok && len(s.last) >= topicSamplesMax {
		s.last = map[string]topicSample{}
	}
	s.last[topic] = next
	return next.rate
}
