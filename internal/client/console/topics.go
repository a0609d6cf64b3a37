package console

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

func topicRoutes() []route {
	return []route{
		{path: "topics", section: "topics", get: topicsPage, live: true},
		{path: "deleted-topics", section: "topics", get: deletedTopicsPage},
		{path: "topic", section: "topics", get: topicPage, live: true},
		{path: "topic-configs", section: "topics", get: topicConfigsPage},
	}
}

// A topicRow is a topic in the list of topics.
type topicRow struct {
	admin.TopicMeasurement
	Records int64   `json:"records"`          // or admin.Unknown, which leaves Offsets as an upper bound
	Rate    float64 `json:"recordsPerSecond"` // or admin.Unknown
	Skew    float64 `json:"skew"`             // or admin.Unknown
}

// shownRecords returns the number of records, or else its upper bound.
func (t *topicRow) shownRecords() int64 {
	if t.Records >= 0 {
		return t.Records
	}
	return t.Offsets
}

// A topicSurvey holds all topics. It keeps nothing per partition, so that its size depends only on the number of topics.
type topicSurvey struct {
	rows                 []topicRow // sorted by name
	measured             time.Time
	interval             time.Duration // that the rates cover; 0 if there are none
	sizesErr, offsetsErr error
}

// surveyTopics measures all topics, and derives their rates from the previous survey.
func surveyTopics(ctx context.Context, s *session, previous topicSurvey) (next topicSurvey, err error) {
	var list []admin.TopicMeasurement
	if list, next.sizesErr, next.offsetsErr, err = s.client.MeasureTopics(ctx); err != nil {
		return next, err
	}
	next.measured, next.rows = time.Now(), make([]topicRow, len(list))
	if d := next.measured.Sub(previous.measured); d >= topicRateMin && d <= snapshotKeep {
		next.interval = d
	}
	extents := make([]topicExtent, len(list))
	for i, t := range list {
		extents[i] = topicExtent{t.Name, t.ID, t.EndOffsets, t.Offsets, t.Size}
	}
	old, records := previous.rows, s.countRecords(ctx, extents...)
	for i, t := range list {
		next.rows[i] = topicRow{t, records[i], admin.Unknown, topicSkew(t.LargestPartition, t.Size, t.Partitions)}
		for len(old) > 0 && old[0].Name < t.Name {
			old = old[1:]
		}
		if len(old) > 0 && old[0].Name == t.Name && old[0].ID == t.ID {
			next.rows[i].Rate = topicRate(old[0].EndOffsets, t.EndOffsets, next.interval)
		}
	}
	return next, nil
}

// topicRateMin is the shortest interval for a rate.
const topicRateMin = time.Second

// topicRate returns the records per second between two sums of end offsets, or admin.Unknown. The sum falls after an
// unclean leader election.
func topicRate(before, after int64, interval time.Duration) float64 {
	if before < 0 || after < before || interval < topicRateMin {
		return admin.Unknown
	}
	return float64(after-before) / interval.Seconds()
}

// topicSkew returns the size of the largest partition divided by the mean size, or admin.Unknown for an empty topic.
func topicSkew(largest, total int64, partitions int) float64 {
	if total <= 0 {
		return admin.Unknown
	}
	return float64(largest) * float64(partitions) / float64(total)
}

// topicsView is what the list of topics shows. The totals are those of the rows that match the filter.
type topicsView struct {
	*list[topicRow]
	Taken    time.Time
	Interval time.Duration

	Partitions, Unhealthy, Offline, Unknown int
	Size, LargestSize                       int64
	Rate                                    float64
	Unsized, Unrated                        int // topics that the totals lack
}

func topicsPage(r *request) (*page, error) {
	p := &page{template: "topics", Title: "Topics"}
	s, err := snapshotOf(r.ctx, r.session, p, surveyTopics)
	if err != nil {
		return nil, err
	}
	s.announce(r)
	p.note("Some sizes are unknown", s.value.sizesErr)
	p.note("Some record counts and rates are unknown", s.value.offsetsErr)
	l, err := topicListing().apply(r, s.value.rows)
	if err != nil {
		return nil, err
	}
	v := &topicsView{list: l, Taken: s.taken, Interval: s.value.interval.Round(time.Second), Size: admin.Unknown, Rate: admin.Unknown}
	for _, t := range l.Matches {
		v.add(t)
	}
	if i := slices.IndexFunc(l.Matches, func(t *topicRow) bool { return t.Reason != "" }); i >= 0 {
		p.Notes = append(p.Notes, fmt.Sprintf("Some partitions are impaired or unknown. In topic %s, %s.", l.Matches[i].Name, l.Matches[i].Reason))
	}
	p.Data, p.View = l.Rows, v
	return p, nil
}

func (v *topicsView) add(t *topicRow) {
	v.Partitions += t.Partitions
	v.Unhealthy += t.Unhealthy - t.Unknown
	v.Unknown += t.Unknown
	v.Offline += t.Offline
	if t.Size < 0 {
		v.Unsized++
	} else {
		v.Size, v.LargestSize = max(v.Size, 0)+t.Size, max(v.LargestSize, t.Size)
	}
	if t.Rate < 0 {
		v.Unrated++
	} else {
		v.Rate = max(v.Rate, 0) + t.Rate
	}
}

func topicListing() listing[topicRow] {
	type row = topicRow
	name := func(t *row) string { return t.Name }
	return listing[row]{noun: "topics", text: name,
		columns: []column[row]{
			textColumn("name", "Topic", name),
			numberColumn("records", "Records", (*row).shownRecords),
			numberColumn("partitions", "Partitions", func(t *row) int { return t.Partitions }),
			numberColumn("replicas", "Replicas", func(t *row) int { return t.ReplicationFactor }),
			numberColumn("size", "Size", func(t *row) int64 { return t.Size }),
			numberColumn("disk", "On disk", func(t *row) int64 { return t.DiskSize }),
			numberColumn("rate", "Records/s", func(t *row) float64 { return t.Rate }),
			numberColumn("skew", "Skew", func(t *row) float64 { return t.Skew }),
			numberColumn("health", "Health", func(t *row) int64 { return int64(t.Offline)<<40 + int64(t.Impaired)<<20 + int64(t.Unhealthy) }),
		},
		subsets: []subset[row]{
			{"regular", "Regular", func(t *row) bool { return !t.Internal }},
			{"all", "With internal", nil},
			{"unhealthy", "Unhealthy", func(t *row) bool { return !t.Healthy() }},
		},
	}
}
