package console

import (
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// mirrorsView has the list of mirrors, or one mirror with its topics, or one mirror with the partitions of a topic.
type mirrorsView struct {
	Unsupported bool // the cluster has no mirroring
	Notices     []clusterNotice

	Mirrors    *list[mirrorRow]
	Mirror     *mirrorRow
	Topics     *list[mirrorTopicRow]
	Topic      *mirrorTopicRow
	Partitions *list[mirrorPartitionRow]
}

// mirrorFigures are the cells that mirrors, topics and partitions share.
type mirrorFigures struct {
	render.MirrorFigures
	State   mirroring.State
	Class   string // of the state's badge
	lagRank int64  // an unknown lag sorts as the largest
}

// mirrorFiguresOf returns the cells of a mirror or of a part of it. It looks healthy only if its lag is known and troubled is false.
func mirrorFiguresOf(state mirroring.State, p mirroring.Progress, troubled bool) mirrorFigures {
	f := mirrorFigures{MirrorFigures: render.MirrorFiguresOf(state, p), State: state, Class: "warn", lagRank: math.MaxInt64}
	switch {
	case state == mirroring.Promoted:
		f.lagRank = -1
	case p.Lag.Records != nil:
		f.Lag, f.lagRank = human.Grouped(*p.Lag.Records), *p.Lag.Records
	}
	switch {
	case state == mirroring.Failed:
		f.Class = "bad"
	case troubled:
	case state == mirroring.Promoted:
		f.Class = ""
	case state == mirroring.Mirroring && p.Lag.Records != nil:
		f.Class = "ok"
	}
	return f
}

type mirrorRow struct {
	*mirroring.Mirror
	Figures               mirrorFigures
	Contact, GroupsSynced time.Time
	Readiness, Retention  string
}

type mirrorTopicRow struct {
	*mirroring.Topic
	Figures mirrorFigures
	Reason  string // of the first partition that has one
	Missed  int64
}

type mirrorPartitionRow struct {
	mirroring.Partition
	Figures mirrorFigures
	Contact time.Time
}

// timeOfMillis converts Unix milliseconds, of which 0 means unknown.
func timeOfMillis(ms int64) time.Time {
	if ms == 0 {
		return time.Time{}
	}
	return time.UnixMilli(ms)
}

func mirrorRowOf(m *mirroring.Mirror) mirrorRow {
	return mirrorRow{
		m, mirrorFiguresOf(m.State, m.Progress, len(m.Problems)+len(m.Risks) > 0), timeOfMillis(m.LastContact), timeOfMillis(m.Groups.Synced),
		render.MirrorReadiness(m), render.MirrorRetention(m.Definition),
	}
}

func mirrorTopicRowOf(t *mirroring.Topic) mirrorTopicRow {
	row := mirrorTopicRow{Topic: t}
	for _, p := range t.Partitions {
		if row.Reason == "" && p.Reason != "" {
			row.Reason = fmt.Sprintf("Partition %d: %s", p.Partition, p.Reason)
		}
		if p.Missed != nil {
			row.Missed += p.Missed.Records
		}
	}
	row.Figures = mirrorFiguresOf(t.State, t.Progress, row.Reason != "")
	return row
}

// mirrorsPage lists the mirrors. With the parameter name it shows one of them, and with topic also that topic's partitions.
func mirrorsPage(r *request) (*page, error) {
	if name := r.param("name"); name != "" {
		return mirrorPage(r, name, r.param("topic"))
	}
	mirrors, err := r.client.ListMirrors(r.ctx)
	v := mirrorsView{Unsupported: errors.Is(err, admin.ErrNoMirroring)}
	if err != nil && !v.Unsupported {
		return nil, err
	}
	rows := make([]mirrorRow, len(mirrors))
	for i, m := range mirrors {
		rows[i] = mirrorRowOf(&mirrors[i])
		for _, text := range m.Problems {
			n := clusterNoticeOf("bad", "Problem", text)
			n.Link = link{Label: m.Name, URL: urlOf("mirrors", "name", m.Name)}
			v.Notices = append(v.Notices, n)
		}
	}
	if v.Mirrors, err = mirrorListing().apply(r, rows); err != nil {
		return nil, err
	}
	return &page{template: "mirrors", Title: "Mirrors", Data: mirrors, View: v}, nil
}

func mirrorPage(r *request, name, topic string) (*page, error) {
	m, err := r.client.DescribeMirror(r.ctx, name, "")
	if err != nil {
		return nil, err
	}
	m.Topics = slices.DeleteFunc(m.Topics, func(t mirroring.Topic) bool { return topic != "" && t.Name != topic })
	p := &page{template: "mirrors", Title: name, Parents: []link{{Label: "Mirrors", URL: "mirrors"}}, Data: m}
	v := mirrorsView{Mirror: new(mirrorRowOf(m)), Notices: mirrorNotices(m)}
	topics := make([]mirrorTopicRow, len(m.Topics))
	for i := range m.Topics {
		topics[i] = mirrorTopicRowOf(&m.Topics[i])
	}
	switch {
	case topic == "":
		v.Topics, err = mirrorTopicListing().apply(r, topics)
	case len(topics) == 0:
		err = errorf(http.StatusNotFound, "mirror %q has no topic %q", name, topic)
	default:
		p.Title, p.Parents, v.Topic = topic, append(p.Parents, link{Label: name, URL: urlOf("mirrors", "name", name)}), &topics[0]
		var rows []mirrorPartitionRow
		for _, part := range v.Topic.Partitions {
			figures := mirrorFiguresOf(part.State, part.Progress, part.Reason != "")
			rows = append(rows, mirrorPartitionRow{part, figures, timeOfMillis(part.LastContact)})
		}
		v.Partitions, err = mirrorPartitionListing().apply(r, rows)
	}
	if err != nil {
		return nil, err
	}
	p.View = v
	return p, nil
}

func mirrorNotices(m *mirroring.Mirror) (list []clusterNotice) {
	for _, text := range m.Problems {
		list = append(list, clusterNoticeOf("bad", "Problem", text))
	}
	if m.Groups.Error != "" && m.State != mirroring.Promoted {
		list = append(list, clusterNoticeOf("warn", "Warning", "group offsets are not being copied: "+m.Groups.Error))
	}
	for _, p := range m.Groups.Problems {
		if m.State != mirroring.Promoted {
			list = append(list, clusterNoticeOf("warn", "Warning", p.String()))
		}
	}
	for _, text := range m.Notices {
		list = append(list, clusterNoticeOf("", "Notice", text))
	}
	return list
}

// mirrorColumns returns the columns of the template "mirror-figures", between others.
func mirrorColumns[T any](first column[T], figures func(*T) *mirrorFigures, rest ...column[T]) []column[T] {
	return slices.Concat([]column[T]{
		first,
		textColumn("state", "State", func(row *T) string { return string(figures(row).State) }),
		numberColumn("lag", "Lag", func(row *T) int64 { return figures(row).lagRank }),
		{label: "Time lag", numeric: true}, {label: "Copied", numeric: true}, {label: "Remaining", numeric: true},
	}, rest)
}

func mirrorListing() listing[mirrorRow] {
	type row = mirrorRow
	return listing[row]{noun: "mirrors", columns: mirrorColumns(
		textColumn("name", "Mirror", func(m *row) string { return m.Name }), func(m *row) *mirrorFigures { return &m.Figures },
		numberColumn("topics", "Topics", func(m *row) int { return m.NumTopics }), plainColumn[row]("Last contact"), plainColumn[row]("Source"))}
}

func mirrorTopicListing() listing[mirrorTopicRow] {
	type row = mirrorTopicRow
	name := func(t *row) string { return t.Name }
	return listing[row]{noun: "topics", text: name, columns: mirrorColumns(
		textColumn("name", "Topic", name), func(t *row) *mirrorFigures { return &t.Figures },
		numberColumn("partitions", "Partitions", func(t *row) int { return len(t.Partitions) }), plainColumn[row]("Remarks"))}
}

func mirrorPartitionListing() listing[mirrorPartitionRow] {
	type row = mirrorPartitionRow
	number := numberColumn("partition", "Partition", func(p *row) int32 { return p.Partition.Partition })
	number.numeric = false // the header of its row
	return listing[row]{noun: "partitions", columns: mirrorColumns(number, func(p *row) *mirrorFigures { return &p.Figures },
		numberColumn("end", "Log end", func(p *row) int64 { return p.LogEnd }), numberColumn("source", "Source end", func(p *row) int64 { return p.SourceEnd }),
		plainColumn[row]("Last contact"), plainColumn[row]("Remarks"))}
}
