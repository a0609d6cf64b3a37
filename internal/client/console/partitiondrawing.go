package console

import (
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/extension/logview"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

const (
	logGroupLanesMax = 10
	logBlockWidthMin = 0.8 // in percent; narrower segments are drawn as one block
	logMarkWidthMin  = 0.4 // keeps a corrupt range and the active segment visible
	logTextWidthMin  = 9   // of a block that has room for a word
)

// A logDrawing shows a partition as lanes on one axis of offsets. Each lane has its own label and value, so no two texts
// overlap at any width. Positions are percentages of the axis.
type logDrawing struct {
	From, To   int64
	Ticks      []logTick
	Bands      []logBand
	Guides     []logMark // vertical lines through all lanes
	Legend     []logMark
	MoreGroups int
}

type logTick struct {
	X    float64
	Text string
}

// A logBand is a group of lanes.
type logBand struct {
	Title string
	Lanes []logLane
}

type logLane struct {
	Label, URL   string
	Badge, Level string // Level is a class of the badge
	Value, Note  string
	Tall         bool
	Description  string // for screen readers, if Value and Note do not say everything
	Blocks       []logMark
	Points       []logMark
}

// A logMark is a block or a point in a lane.
type logMark struct {
	X, Width    float64
	Class       string
	Text, Title string
}

// logExtent returns the lowest and the highest offset that a drawing must show. Both are negative if none is known.
func logExtent(d *admin.PartitionDetail) (first, end int64) {
	first, end = d.LogStart, max(d.End, d.HighWatermark)
	if d.Log != nil && len(d.Log.Segments) > 0 {
		first = min(first, d.Log.Segments[0].Base)
	}
	for _, r := range d.Replicas {
		end = max(end, r.End)
	}
	if d.HighWatermark < 0 {
		for _, g := range d.Groups {
			end = max(end, g.Committed)
		}
	}
	if first < 0 && end >= 0 {
		first = 0
	}
	return first, end
}

// drawLog draws the offsets of a partition from an offset on. It returns nil if there are none.
func drawLog(d *admin.PartitionDetail, from int64) *logDrawing {
	_, end := logExtent(d)
	if from < 0 || end <= from {
		return nil
	}
	g := &logDrawing{From: from, To: end}
	g.addTicks()
	if d.Log != nil {
		g.addLog(d.Log)
	}
	g.addOffsets(d)
	g.addReplicas(d)
	g.addGroups(d)
	return g
}

// x returns the position of an offset. Offsets outside the axis are at its ends.
func (g *logDrawing) x(offset int64) float64 {
	return math.Round(float64(min(max(offset, g.From), g.To)-g.From)/float64(g.To-g.From)*10_000) / 100
}

// block returns the visible part of the offsets [start, end), or nothing.
func (g *logDrawing) block(start, end int64, class, title string) []logMark {
	if end <= g.From || end <= start {
		return nil
	}
	return []logMark{{X: g.x(start), Width: math.Round((g.x(end)-g.x(start))*100) / 100, Class: class, Title: title}}
}

// labeled is like block, and writes a word into a block that is wide enough.
func (g *logDrawing) labeled(start, end int64, class, text string) []logMark {
	marks := g.block(start, end, class, text+": "+logview.Offsets(start, end))
	if len(marks) > 0 && marks[0].Width >= logTextWidthMin {
		marks[0].Text = text
	}
	return marks
}

// visibleMarks widens blocks that would be too narrow to see.
func visibleMarks(marks []logMark) []logMark {
	for i := range marks {
		marks[i].Width = max(marks[i].Width, logMarkWidthMin)
		marks[i].X = min(marks[i].X, 100-marks[i].Width)
	}
	return marks
}

// addTicks labels round offsets that are far enough from each other and from the ends.
func (g *logDrawing) addTicks() {
	step := int64(1)
	for i := 0; step < (g.To-g.From)/5; i++ {
		if i%3 == 1 {
			step = step / 2 * 5
		} else {
			step *= 2
		}
	}
	margin := 3 + 3*float64(len(strconv.FormatInt(g.To, 10))) // one and a half labels on the narrowest axis that has them
	for n := g.From/step + 1; n <= (g.To-1)/step; n++ {
		if x := g.x(n * step); x > margin && x < 100-margin {
			g.Ticks = append(g.Ticks, logTick{x, strconv.FormatInt(n*step, 10)})
		}
	}
}

func (g *logDrawing) explainClass(class, text string) {
	for _, m := range g.Legend {
		if m.Class == class {
			return
		}
	}
	g.Legend = append(g.Legend, logMark{Class: class, Text: text})
}

func (g *logDrawing) addLog(l *logview.Log) {
	band, label := logBand{Title: "Log"}, "Segments"
	if t := l.Tier; t != nil {
		label = "Local"
		band.Lanes = append(band.Lanes, g.segmentLane(l, "Remote", t.Segments, t.Bytes))
	}
	band.Lanes = append(band.Lanes, g.segmentLane(l, label, l.LocalSegments, l.LocalBytes))
	removal := func(label string, r *logview.Removal) {
		if r != nil && r.When(l.Now) != "never" {
			offsets := logview.Offsets(r.Base, r.End)
			band.Lanes = append(band.Lanes, logLane{Label: label, Value: r.When(l.Now), Description: offsets, Blocks: visibleMarks(g.block(r.Base, r.End, "next", offsets))})
		}
	}
	removal("Deleted next", l.Retention.Next)
	if l.Tier != nil && l.Tier.TierPolicy != nil {
		removal("Leaves disk next", l.Tier.NextLocal)
	}
	if c := l.Compaction; c != nil {
		held := max(c.FirstDirty, c.FirstUncleanable)
		lane := logLane{Label: "Compaction", Value: fmt.Sprintf("%.0f%% dirty", 100*c.DirtyRatio), Description: fmt.Sprintf("clean below offset %d, cleanable below offset %d", c.FirstDirty, held)}
		lane.Blocks = slices.Concat(g.labeled(l.LogStart, c.FirstDirty, "clean", "clean"), g.labeled(c.FirstDirty, held, "dirty", "dirty"), g.labeled(held, l.End, "held", "not cleanable"))
		band.Lanes = append(band.Lanes, lane)
	}
	if n := len(l.Epochs); n > 0 {
		lane := logLane{Label: "Leader epochs", Value: plural(int64(l.EpochCount), "epoch")}
		for _, e := range l.Epochs {
			lane.Blocks = append(lane.Blocks, g.labeled(e.Start, e.End, "epoch", fmt.Sprint("epoch ", e.Epoch))...)
		}
		band.Lanes = append(band.Lanes, lane)
	}
	g.Bands = append(g.Bands, band)
}

// segmentLane draws the segments of one tier.
func (g *logDrawing) segmentLane(l *logview.Log, label string, count int, bytes int64) logLane {
	remote := label == "Remote"
	lane := logLane{Label: label, Tall: true, Value: human.Bytes(bytes), Note: plural(int64(count), "segment")}
	classOf := func(s *logview.Segment) (class, text string) {
		switch {
		case s.End <= dueBelow(l):
			return "due", "Due for deletion"
		case remote:
			return "remote", "Remote segment"
		case s.Active:
			return "active", "Active segment"
		}
		return "local", "Local segment"
	}
	narrow := func(s *logview.Segment) bool {
		return (g.x(s.End)-g.x(s.Base))/float64(max(s.Count, 1)) < logBlockWidthMin
	}
	segments := slices.DeleteFunc(slices.Clone(l.Segments), func(s logview.Segment) bool {
		return remote && !s.Remote || !remote && !s.Local || s.End <= max(g.From, s.Base)
	})
	for i := 0; i < len(segments); {
		s := segments[i]
		class, text := classOf(&s)
		merging := narrow(&s)
		for i++; merging && i < len(segments) && narrow(&segments[i]); i++ {
			if next, _ := classOf(&segments[i]); next != class {
				break
			}
			s.End, s.Count, s.Bytes = segments[i].End, s.Count+segments[i].Count, s.Bytes+segments[i].Bytes
		}
		g.explainClass(class, text)
		marks := g.block(s.Base, s.End, class, logview.Offsets(s.Base, s.End)+", "+human.Bytes(s.Bytes))
		count := plural(int64(s.Count), "segment")
		if s.Count > 1 {
			marks[0].Title += " in " + count
			if marks[0].Width >= 2*logTextWidthMin {
				marks[0].Text = count
			}
		}
		if s.Active {
			marks = visibleMarks(marks)
		}
		lane.Blocks = append(lane.Blocks, marks...)
	}
	if n := len(segments); n > 0 {
		lane.Description = logview.Offsets(segments[0].Base, segments[n-1].End)
	}
	for _, q := range l.Quarantine {
		if marks := g.block(q.Start, max(q.End, q.Start+1), "corrupt", "quarantined: "+logview.Offsets(q.Start, q.End)); !remote && marks != nil {
			lane.Blocks = append(lane.Blocks, visibleMarks(marks)...)
			g.explainClass("corrupt", "Quarantined")
		}
	}
	return lane
}

// point returns the mark for an offset. It is hollow if the offset is before the axis.
func (g *logDrawing) point(offset int64, class string) []logMark {
	if offset < g.From {
		class += " outside"
	}
	return []logMark{{X: g.x(offset), Class: class}}
}

func (g *logDrawing) addOffsets(d *admin.PartitionDetail) {
	band := logBand{Title: "Offsets"}
	add := func(label string, offset, next int64, class, note string) {
		if offset < 0 {
			return
		}
		lane := logLane{Label: label, Value: strconv.FormatInt(offset, 10), Points: g.point(offset, class)}
		lane.Blocks = g.block(g.From, offset, "done "+class, "")
		if next > offset {
			lane.Note, lane.Blocks = human.Grouped(next-offset)+" "+note, append(lane.Blocks, g.block(offset, next, "rest "+class, "")...)
		}
		band.Lanes = append(band.Lanes, lane)
		if offset > g.From && offset < g.To {
			g.Guides = append(g.Guides, lane.Points...)
		}
	}
	add("Log start", d.LogStart, 0, "bound", "")
	add("Last stable", d.LastStable, d.HighWatermark, "bound", "blocked")
	add("High watermark", d.HighWatermark, d.End, "bound", "unreplicated")
	if len(band.Lanes) > 0 {
		g.Bands = append(g.Bands, band)
	}
}

// position returns the lane of a reader that is at an offset and must get to end.
func (g *logDrawing) position(start, offset, end, lag int64, class string) logLane {
	lane := logLane{Value: unknown}
	if offset >= 0 {
		lane.Value, lane.Points = strconv.FormatInt(offset, 10), g.point(offset, class)
		lane.Blocks = slices.Concat(g.block(start, offset, "done "+class, ""), g.block(offset, end, "rest "+class, ""))
	}
	if lag > 0 {
		lane.Note = human.Grouped(lag) + " behind"
	}
	return lane
}

func (g *logDrawing) addReplicas(d *admin.PartitionDetail) {
	band := logBand{Title: "Replicas"}
	for _, r := range d.Replicas {
		class := "replica"
		if !r.InSync && !r.Adding {
			class = "lagging"
		}
		lane := g.position(d.LogStart, r.End, d.End, r.Lag, class)
		lane.Label, lane.URL = fmt.Sprint("Broker ", r.Broker), urlOf("broker", "id", r.Broker)
		switch {
		case r.Leader:
			lane.Badge = "leader"
		case r.Offline:
			lane.Badge, lane.Level = "offline", "bad"
		case !r.InSync && r.Adding:
			lane.Badge = "moving here"
		case !r.InSync:
			lane.Badge, lane.Level = "out of sync", "warn"
		}
		band.Lanes = append(band.Lanes, lane)
	}
	g.Bands = append(g.Bands, band)
}

func (g *logDrawing) addGroups(d *admin.PartitionDetail) {
	band := logBand{Title: "Groups"}
	for _, group := range d.Groups[:min(len(d.Groups), logGroupLanesMax)] {
		lane := g.position(d.LogStart, group.Committed, d.HighWatermark, group.Lag, "group")
		lane.Label, lane.URL = shorten(100, group.Group), urlOf("group", "id", group.Group)
		if group.Committed < d.LogStart {
			lane.Note, lane.Points = "below the log start", g.point(-1, "lagging") // retention has deleted unread records
		}
		band.Lanes = append(band.Lanes, lane)
	}
	g.MoreGroups = len(d.Groups) - len(band.Lanes)
	if len(band.Lanes) > 0 {
		g.Bands = append(g.Bands, band)
	}
}
