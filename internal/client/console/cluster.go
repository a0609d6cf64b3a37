package console

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/extension/selfrepair"
	"github.com/gregor-kafka/gregor/internal/extension/timeseries"
	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/problem"
)

func clusterRoutes() []route {
	return []route{
		{path: "./", section: "./", get: clusterPage, live: true},
		{path: "broker", section: "./", get: brokerPage, live: true},
		{path: "disks", section: "disks", get: disksPage, live: true},
		{path: "reassignments", section: "reassignments", get: reassignmentsPage, live: true},
		{path: "mirrors", section: "mirrors", get: mirrorsPage, live: true},
	}
}

// clusterData is the JSON form of the cluster page. It has all fields of `gregor cluster describe -o json`.
type clusterData struct {
	*admin.Overview
	History *traffic `json:"history"`
}

type clusterView struct {
	Notices []clusterNotice
	Online  int // brokers that respond
	Voters  int
	Fullest *diskView // nil if no disk reports its size
	Traffic trafficView
	Brokers *list[brokerRow]
	Members *list[quorumRow]
	Racks   bool // some broker has a rack
	Rates   bool // some broker has a history
}

// A clusterNotice is a problem, a warning or a status.
type clusterNotice struct {
	Class, Label string
	Parts        []string // text and commands in turn
	Link         link
	Code         problem.Code
	Details      []string // a failed request, and consequences
}

// clusterNoticeOf returns a notice for a message that has its commands in backticks.
func clusterNoticeOf(class, label, message string) clusterNotice {
	return clusterNotice{Class: class, Label: label, Parts: strings.Split(shorten(2000, message), "`")}
}

// A brokerRow is a row of the table of brokers.
type brokerRow struct {
	admin.Node
	Status, Class string
	In, Out, P99  string
	Disk          *diskView // the fullest one, or nil

	now timeseries.Point
}

type quorumRow struct {
	admin.QuorumMember
	Role   string
	Behind string
	Broker bool
}

func clusterPage(r *request) (*page, error) {
	o, err := r.client.Overview(r.ctx)
	if err != nil {
		return nil, err
	}
	data := clusterData{o, clusterTraffic(r, o)}
	v := clusterView{Notices: clusterNotices(o), Fullest: fullestDisk(o.Disks), Traffic: data.History.view("all groups")}
	var brokers []brokerRow
	for _, n := range o.Nodes {
		if n.Quorum != "" {
			v.Voters++
		}
		if isBroker(o, n) {
			b := o.Brokers[n.ID]
			brokers = append(brokers, brokerRowOf(o, n))
			if b != nil && b.Responded() {
				v.Online, v.Rates = v.Online+1, v.Rates || b.TimeSeries != nil
			}
			v.Racks = v.Racks || n.Rack != ""
		}
	}
	if v.Brokers, err = brokerListing(v.Racks, v.Rates).apply(r, brokers); err != nil {
		return nil, err
	}
	if v.Members, err = quorumListing().apply(r, quorumRows(o)); err != nil {
		return nil, err
	}
	return &page{template: "cluster", Title: "Cluster", Data: data, View: v}, nil
}

// clusterNotices returns the problems, then the warnings, and then the status of self-repair.
func clusterNotices(o *admin.Overview) (list []clusterNotice) {
	for _, p := range o.Problems {
		if p.CausedBy != "" {
			cause := &list[len(list)-1]
			cause.Details = append(cause.Details, shorten(2000, p.AsConsequence()))
			continue
		}
		message := p.Message
		if !strings.Contains(message, p.Remedy) {
			message += "; " + p.Remedy
		}
		n := clusterNoticeOf("bad", "Problem", message)
		n.Code = p.Code
		if p.Detail != "" {
			n.Details = []string{shorten(2000, p.Detail)}
		}
		switch p.Kind {
		case admin.Unauthorized:
			n.Class, n.Label = "", "Limited view"
		case admin.StorageFailure:
			n.Link = link{Label: "Disks", URL: "disks"}
		case admin.MirrorFailure:
			n.Link = link{Label: "Mirrors", URL: "mirrors"}
		case admin.Offline, admin.UnavailablePartitions, admin.UnderReplicated:
			n.Link = link{Label: "Topics", URL: "topics"}
		}
		list = append(list, n)
	}
	list = append(list, holdNotices(o.Holds)...)
	for _, n := range diskNotices(o.Disks) {
		n.Link = link{Label: "Disks", URL: "disks"}
		list = append(list, n)
	}
	for _, w := range o.Warnings {
		list = append(list, clusterNoticeOf("warn", "Warning", w))
	}
	for _, n := range repairNotices(o.Repair) {
		n.Link = link{Label: "Reassignments", URL: "reassignments"}
		list = append(list, n)
	}
	if len(list) == 0 {
		list = append(list, clusterNoticeOf("ok", "Healthy", "No problems found in the quorum, the brokers, their disks or the partitions."))
	}
	return list
}

// repairNotices describes the work of self-repair. s may be nil.
func repairNotices(s *selfrepair.Status) (list []clusterNotice) {
	if s == nil {
		return nil
	}
	add := func(class, format string, args ...any) {
		list = append(list, clusterNoticeOf(class, "Self-repair", fmt.Sprintf(format, args...)))
	}
	for _, why := range s.Blocked {
		add("warn", "blocked: %s", why)
	}
	for _, cause := range s.Cancelled {
		add("warn", "cancelled while %v: `gregor cluster repair resume` continues it", cause)
	}
	if p := s.Plan; p != nil {
		copied := p.DoneBytes
		for _, m := range s.Moves {
			copied += min(m.Copied, m.Size)
		}
		add("", "%v: %s of %s done, %s of %s copied", p.Cause, human.Grouped(int64(p.Done)), plural(int64(p.Total), "replica"),
			human.Bytes(copied), human.Bytes(p.TotalBytes))
	}
	for _, why := range s.Waiting {
		add("", "waiting: %s", why)
	}
	return list
}

func brokerRowOf(o *admin.Overview, n admin.Node) brokerRow {
	row := brokerRow{Node: n, Status: "Online", Class: "ok", now: timeseries.UnknownPoint(time.Time{}, 0)}
	switch b := o.Brokers[n.ID]; {
	case b == nil:
		row.Status, row.Class = "Offline", "bad"
	case admin.Unauthenticated(b.Err):
		row.Status, row.Class = "Rejects credentials", "warn"
	case !b.Responded():
		row.Status, row.Class = "Not responding", "bad"
	case b.TimeSeries != nil:
		row.now = timeseries.Current(b.TimeSeries)
	}
	rate := chartBytes("/s")
	row.In, row.Out, row.P99 = rate.text(row.now.BytesIn, false), rate.text(row.now.BytesOut, false), formatMillis(row.now.ProduceP99)
	row.Disk = fullestDisk(slices.DeleteFunc(slices.Clone(o.Disks), func(d admin.Disk) bool { return d.Broker != n.ID }))
	return row
}

func brokerListing(racks, rates bool) listing[brokerRow] {
	type row = brokerRow
	id := numberColumn("id", "Broker", func(b *row) int32 { return b.ID })
	id.numeric = false
	columns := []column[row]{id, plainColumn[row]("Status"), plainColumn[row]("Address")}
	if racks {
		columns = append(columns, textColumn("rack", "Rack", func(b *row) string { return b.Rack }))
	}
	columns = append(columns, numberColumn("leaders", "Leaders", func(b *row) int { return b.Leaders }),
		numberColumn("replicas", "Replicas", func(b *row) int { return b.Replicas }))
	if rates {
		columns = append(columns, numberColumn("in", "In", func(b *row) float64 { return b.now.BytesIn }),
			numberColumn("out", "Out", func(b *row) float64 { return b.now.BytesOut }),
			numberColumn("p99", "Produce p99", func(b *row) float64 { return b.now.ProduceP99 }))
	}
	return listing[row]{noun: "brokers", columns: append(columns, numberColumn("disk", "Fullest disk", func(b *row) float64 {
		if b.Disk == nil {
			return admin.Unknown
		}
		return b.Disk.Percent
	}))}
}

func quorumRows(o *admin.Overview) (rows []quorumRow) {
	if o.Quorum == nil {
		return nil
	}
	for _, m := range o.Quorum.Members {
		row := quorumRow{QuorumMember: m, Role: "Observer", Behind: unknown, Broker: o.Brokers[m.ID] != nil}
		if m.Voter && m.ID == o.Quorum.Leader {
			row.Role = "Leader"
		} else if m.Voter {
			row.Role = "Voter"
		}
		if m.LagMs >= 1000 {
			row.Behind = formatAge(time.Duration(m.LagMs/1000) * time.Second)
		} else if m.LagMs >= 0 {
			row.Behind = "now"
		}
		rows = append(rows, row)
	}
	return rows
}

func quorumListing() listing[quorumRow] {
	type row = quorumRow
	return listing[row]{noun: "quorum members", prefix: "quorum-", columns: []column[row]{
		plainColumn[row]("Node"), plainColumn[row]("Role"), {label: "Log end offset", numeric: true}, {label: "Lag", numeric: true},
		{label: "Last caught up", numeric: true},
	}}
}

// holdsShownMax limits the holds on the page of the cluster.
const holdsShownMax = 20

func holdNotices(holds []hold.Hold) (list []clusterNotice) {
	for _, h := range holds[:min(len(holds), holdsShownMax)] {
		n := clusterNoticeOf("warn", "Hold", h.Scope()+": "+h.Cause)
		n.Code, n.Details = h.Code, h.Details()
		if h.Remedy == "" {
			n.Details = append(n.Details, "command: gregor holds accept "+h.ID)
		}
		list = append(list, n)
	}
	if more := len(holds) - holdsShownMax; more > 0 {
		list = append(list, clusterNoticeOf("warn", "Holds", fmt.Sprintf("`gregor holds list` shows %d more", more)))
	}
	return list
}
