package console

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

func groupRoutes() []route {
	return []route{
		{path: "groups", section: "groups", get: groupsPage, live: true},
		{path: "group", section: "groups", get: groupPage, live: true},
		{path: "transactions", section: "transactions", get: transactionsPage, live: true},
	}
}

// A groupRow is a group in the list of groups.
type groupRow struct{ admin.GroupSummary }

// ID returns the group's ID.
func (g *groupRow) ID() string { return g.Group.Group }

// Lags returns the group's total lag.
func (g *groupRow) Lags() groupLag { return groupLagOf(g.Totals) }

// A groupLag is the lag in several partitions. Either number may be admin.Unknown.
type groupLag struct {
	Records, Seconds int64
	Partial          bool // the end offsets of some partitions are unknown, so the lag may be higher
	PastEnd          bool // the group is past the log end in some partitions, which are not counted
}

// groupLagOf returns an unknown lag if t is nil, or if no partition has a lag.
func groupLagOf(t *admin.GroupTotals) groupLag {
	if t == nil || t.Lag == 0 && t.LagSeconds < 0 {
		return groupLag{Records: admin.Unknown, Seconds: admin.Unknown, PastEnd: t != nil && t.PastEnd > 0}
	}
	return groupLag{t.Lag, t.LagSeconds, t.Unavailable+t.PastEnd > 0, t.PastEnd > 0}
}

// A groupSurvey holds all groups, with their totals by topic but without their partitions.
type groupSurvey struct {
	rows       []groupRow // sorted by ID
	incomplete error
	times      *admin.RecordTimes // only surveyGroups may use it
}

func surveyGroups(ctx context.Context, s *session, previous groupSurvey) (next groupSurvey, err error) {
	next.times = cmp.Or(previous.times, new(admin.RecordTimes))
	var list []admin.GroupSummary
	list, next.incomplete, err = s.client.SummarizeGroups(ctx, admin.LagOptions{Seconds: true, Times: next.times})
	next.rows = make([]groupRow, len(list))
	for i, g := range list {
		g.Partitions = nil
		next.rows[i].GroupSummary = g
	}
	return next, err
}

// groupsView is what the list of groups shows. The totals are those of the rows that match the filter.
type groupsView struct {
	*list[groupRow]
	Taken      time.Time
	Members    int
	Lag        groupLag
	LargestLag int64
}

func groupsPage(r *request) (*page, error) {
	p := &page{template: "groups", Title: "Groups"}
	s, err := snapshotOf(r.ctx, r.session, p, surveyGroups)
	if err != nil {
		return nil, err
	}
	s.announce(r)
	p.note("This list is incomplete", s.value.incomplete)
	l, err := groupListing().apply(r, s.value.rows)
	if err != nil {
		return nil, err
	}
	v := &groupsView{list: l, Taken: s.taken, Lag: groupLagOf(nil)}
	v.Lag.Partial = s.value.incomplete != nil
	for _, g := range l.Matches {
		lag := g.Lags()
		v.Members += max(g.MemberCount, 0)
		v.LargestLag, v.Lag.Seconds = max(v.LargestLag, lag.Records), max(v.Lag.Seconds, lag.Seconds)
		v.Lag.Partial = v.Lag.Partial || g.Totals == nil || g.Totals.Unavailable > 0 || lag.PastEnd
		if lag.Records >= 0 {
			v.Lag.Records = max(v.Lag.Records, 0) + lag.Records
		}
	}
	p.Data, p.View = l.Rows, v
	return p, nil
}

func groupListing() listing[groupRow] {
	type row = groupRow
	subsets := []subset[row]{{"all", "All", nil}}
	for _, kind := range admin.GroupTypes() {
		subsets = append(subsets, subset[row]{kind, strings.ToUpper(kind[:1]) + kind[1:], func(g *row) bool { return g.Type == kind }})
	}
	return listing[row]{noun: "groups", text: (*row).ID, subsets: subsets, columns: []column[row]{
		textColumn("id", "Group", (*row).ID),
		textColumn("type", "Type", func(g *row) string { return g.Type }),
		textColumn("state", "State", func(g *row) string { return g.State }),
		plainColumn[row]("Topics"),
		numberColumn("members", "Members", func(g *row) int { return g.MemberCount }),
		numberColumn("lag", "Lag", func(g *row) int64 { return g.Lags().Records }),
		numberColumn("seconds", "Time lag", func(g *row) int64 { return g.Lags().Seconds }),
	}}
}
