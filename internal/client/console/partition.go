package console

import (
	"cmp"
	"errors"
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/extension/logview"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

func partitionRoutes() []route {
	return []route{
		{path: "partition", section: "topics", get: partitionPage, live: true},
		{path: "explain", section: "topics", get: explainPage},
	}
}

// partitionView is what the page of a partition shows.
type partitionView struct {
	*admin.PartitionDetail
	NeedsGregor bool
	Drawing     *logDrawing // nil if no offset is known
	Zooms       []link

	SegmentList  *list[logview.Segment]
	EpochList    *list[logview.Epoch]
	GroupList    *list[admin.GroupPosition]
	ProducerList *list[admin.PartitionProducer]
}

func partitionPage(r *request) (*page, error) {
	id, err := r.partition()
	if err != nil {
		return nil, err
	}
	d, err := r.client.InspectPartition(r.ctx, id)
	if err != nil {
		return nil, err
	}
	v := &partitionView{PartitionDetail: d, NeedsGregor: errors.Is(d.LeaderErr, admin.ErrNeedsGregor)}
	p := &page{template: "partition", Title: id.String(), Parents: topicParents(id.Topic), Data: d, View: v}
	switch {
	case admin.Denied(d.LeaderErr):
		p.Notes = append(p.Notes, "Segments, epochs and producers are not shown, because they need the permission Read on the topic.")
	case v.ConfigsHidden():
		p.Notes = append(p.Notes, "Retention, compaction and the lifetime of records are not shown, because they need the permission DescribeConfigs on the topic.")
	case !v.NeedsGregor:
		p.note("The leader has not described its log", d.LeaderErr)
	}
	p.note("Groups may be missing", d.GroupsErr)
	from, err := v.zoom(r)
	if err != nil {
		return nil, err
	}
	v.Drawing = drawLog(d, from)
	return p, v.fillLists(r)
}

// zoom sets the links to the parts of the log that are worth a drawing, and returns the first offset of the selected part.
func (v *partitionView) zoom(r *request) (from int64, _ error) {
	type part struct {
		key, label string
		from       int64
	}
	first, end := logExtent(v.PartitionDetail)
	parts := []part{{"", "Whole log", first}, {"local", "Local", first}, {"active", "Active segment", first}, {"lag", "Lag", end}}
	if l := v.Log; l != nil && len(l.Segments) > 0 {
		parts[1].from, parts[2].from = l.LocalStart, l.Segments[len(l.Segments)-1].Base
	}
	positions := []int64{v.LastStable}
	for _, replica := range v.Replicas {
		positions = append(positions, replica.End)
	}
	for _, g := range v.Groups {
		positions = append(positions, g.Committed)
	}
	for _, offset := range positions {
		if offset > first && offset < end {
			parts[3].from = min(parts[3].from, offset-(end-offset)/10-1) // leaves a margin
		}
	}
	selected := slices.IndexFunc(parts, func(p part) bool { return p.key == r.param("zoom") })
	if selected < 0 {
		return 0, errorf(http.StatusBadRequest, "invalid zoom %q: want local, active or lag", r.param("zoom"))
	}
	from = first
	for i, p := range parts {
		useful := p.from > first && p.from < end
		if i == selected && useful {
			from = p.from
		}
		if i == 0 || i == selected || useful {
			v.Zooms = append(v.Zooms, link{Label: p.label, URL: r.urlWith("zoom", p.key), Current: i == selected})
		}
	}
	return from, nil
}

func (v *partitionView) fillLists(r *request) error {
	var errs [4]error
	if l := v.Log; l != nil {
		v.SegmentList, errs[0] = partitionSegments(l).apply(r, newestFirst(l.Segments))
		v.EpochList, errs[1] = listing[logview.Epoch]{noun: "leader epochs", prefix: "epochs-", columns: []column[logview.Epoch]{
			plainColumn[logview.Epoch]("Epoch"), {label: "First offset", numeric: true}, {label: "Offsets", numeric: true},
		}}.apply(r, newestFirst(l.Epochs))
	}
	type group = admin.GroupPosition
	v.GroupList, errs[2] = listing[group]{noun: "groups", prefix: "groups-", columns: []column[group]{
		textColumn("id", "Group", func(g *group) string { return g.Group }),
		plainColumn[group]("Type"), plainColumn[group]("State"),
		numberColumn("offset", "Offset", func(g *group) int64 { return g.Committed }),
		numberColumn("lag", "Lag", func(g *group) int64 { return g.Lag }),
	}}.apply(r, v.Groups)
	type producer = admin.PartitionProducer
	v.ProducerList, errs[3] = listing[producer]{noun: "producers", prefix: "producers-", columns: []column[producer]{
		{key: "id", label: "Producer ID", compare: func(a, b *producer) int { return cmp.Compare(a.ProducerID, b.ProducerID) }},
		{label: "Epoch", numeric: true}, {label: "Last sequence", numeric: true},
		{key: "written", label: "Last timestamp", compare: func(a, b *producer) int { return a.LastWrite.Compare(b.LastWrite) }},
		plainColumn[producer]("Open transaction"),
	}}.apply(r, v.Producers)
	return errors.Join(errs[:]...)
}

func partitionSegments(l *logview.Log) listing[logview.Segment] {
	type row = logview.Segment
	s := listing[row]{noun: "segments", columns: []column[row]{
		{key: "offset", label: "Base offset", compare: func(a, b *row) int { return cmp.Compare(a.Base, b.Base) }},
		numberColumn("offsets", "Offsets", func(s *row) int64 { return s.End - s.Base }),
		numberColumn("size", "Size", func(s *row) int64 { return s.Bytes }),
		{key: "newest", label: "Newest timestamp", compare: func(a, b *row) int { return a.Newest.Compare(b.Newest) }},
	}}
	if !l.ConfigsHidden {
		s.columns = append(s.columns, plainColumn[row]("Expires"))
	}
	s.columns = append(s.columns, plainColumn[row]("State"))
	if len(l.Segments) < l.SegmentCount {
		s.noun = "segments and ranges"
	}
	return s
}

func newestFirst[T any](list []T) []T {
	list = slices.Clone(list)
	slices.Reverse(list)
	return list
}

// ConfigsHidden reports whether the leader has left out the configs and the predictions. It then explains no record either.
func (v *partitionView) ConfigsHidden() bool { return v.Log != nil && v.Log.ConfigsHidden }

// Span returns the number of offsets in a range, or admin.Unknown.
func (*partitionView) Span(start, end int64) int64 {
	if start < 0 || end < 0 {
		return admin.Unknown
	}
	return max(end-start, 0)
}

// Offsets formats a range of offsets.
func (*partitionView) Offsets(start, end int64) string { return logview.Offsets(start, end) }

// Ms formats a limit in milliseconds, which is negative if there is none.
func (*partitionView) Ms(ms int64) string {
	if ms < 0 {
		return "unlimited"
	}
	return logview.FormatMs(ms)
}

// Limit formats a limit in bytes, which is negative if there is none.
func (*partitionView) Limit(bytes int64) string {
	if bytes < 0 {
		return "unlimited"
	}
	return human.Bytes(bytes)
}

// Percent returns a fraction as a percentage.
func (*partitionView) Percent(fraction float64) float64 { return math.Round(100 * fraction) }

// Due reports whether the next retention check deletes a segment.
func (v *partitionView) Due(s *logview.Segment) bool {
	return s.End <= dueBelow(v.Log) && s.Base < s.End
}

// dueBelow returns the offset below which the next retention check deletes the segments.
func dueBelow(l *logview.Log) int64 {
	if next := l.Retention.Next; next != nil && !next.Due.IsZero() && !next.Due.After(l.Now) && next.WaitsFor == "" {
		return next.End
	}
	return 0
}

// Until formats the time from the leader's present to t.
func (v *partitionView) Until(t time.Time) string {
	switch ms := t.UnixMilli() - v.Log.Now.UnixMilli(); {
	case t.IsZero():
		return unknown
	case ms <= 0:
		return "expired"
	default:
		return "in " + logview.FormatMs(ms)
	}
}

// Joining returns the number of replicas that a reassignment is still copying.
func (v *partitionView) Joining() (n int) {
	for _, r := range v.Replicas {
		if r.Adding && !r.InSync {
			n++
		}
	}
	return n
}

// InSync returns the size of the ISR.
func (v *partitionView) InSync() (n int) {
	for _, r := range v.Replicas {
		if r.InSync {
			n++
		}
	}
	return n
}

// FirstOf returns the first offset of a range that is not below the log start, or else its last offset.
func (v *partitionView) FirstOf(start, end int64) int64 {
	return max(start, min(v.LogStart, end-1))
}
