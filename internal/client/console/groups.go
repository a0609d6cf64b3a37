package console

import (
	"cmp"
	"context"
	"math"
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
func (g *groupRow) Lags() groupLag {
	if g.Totals == nil {
		return groupLag{Records: admin.Unknown, Seconds: admin.Unknown, Partial: true, SecondsPartial: true,
			Omitted: []string{"any partition (" + g.Incomplete + ")"}, rank: math.MaxInt64}
	}
	return groupLagOf(g.Totals, g.Type)
}

// A groupLag is the lag in several partitions. Either number may be admin.Unknown.
type groupLag struct {
	Records, Seconds        int64
	Partial, SecondsPartial bool     // the true number may be higher
	PastEnd                 bool     // the group is past the log end in some partitions, which are not counted
	Omitted                 []string // what Records leaves out

	// rank sorts by the number of records that may be unread, so that a lag that is not known is not taken for a low one.
	rank int64
}

func groupLagOf(t *admin.GroupTotals, groupType string) groupLag {
	l := groupLag{Records: t.Lag, Seconds: t.LagSeconds, Partial: t.LagAccuracy != admin.Exact, PastEnd: t.PastEnd > 0, rank: t.Lag + t.UncommittedOffsets}
	l.SecondsPartial = l.Partial || t.Lag > 0 && t.LagSecondsAccuracy != admin.Exact
	if l.Partial {
		l.Omitted = t.Omissions(groupType)
	}
	l.Omitted = append(l.Omitted, t.Losses()...)
	if t.LagAccuracy == admin.NotKnown {
		l.Records = admin.Unknown
	}
	if t.Unavailable+t.Unreported > 0 {
		l.rank = math.MaxInt64
	}
	return l
}

// add includes the lag of another group in a sum.
func (l *groupLag) add(other groupLag) {
	if other.Records >= 0 {
		l.Records = max(l.Records, 0) + other.Records
	}
	l.Seconds = max(l.Seconds, other.Seconds)
	l.Partial, l.SecondsPartial = l.Partial || other.Partial, l.SecondsPartial || other.SecondsPartial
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
	if err == nil && next.incomplete == nil {
		next.incomplete = s.client.CheckGroupVisibility(ctx)
	}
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

	Incomplete, MembersIncomplete bool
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
	incomplete := s.value.incomplete != nil
	v := &groupsView{list: l, Taken: s.taken, Lag: groupLag{Records: admin.Unknown, Seconds: admin.Unknown, Partial: incomplete, SecondsPartial: incomplete}}
	v.Incomplete, v.MembersIncomplete = incomplete, incomplete
	for _, g := range l.Matches {
		v.MembersIncomplete = v.MembersIncomplete || g.MemberCount == admin.Unknown
		lag := g.Lags()
		v.Lag.add(lag)
		v.Members, v.LargestLag = v.Members+max(g.MemberCount, 0), max(v.LargestLag, lag.Records)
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
		numberColumn("lag", "Lag", func(g *row) int64 { return g.Lags().rank }),
		numberColumn("seconds", "Time lag", func(g *row) int64 { return g.Lags().Seconds }),
	}}
}
