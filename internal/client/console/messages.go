package console

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/search"
)

const (
	messageRows    = 50  // on a page, by default
	maxMessageRows = 500 // for the parameter limit

	searchMoment     = time.Second // a page waits this long for a search, and leaves the rest to its event stream
	progressInterval = 400 * time.Millisecond
)

// searchBudget limits the work of a search until the user continues it.
var searchBudget = search.Budget{Bytes: 4 << 30, Time: 30 * time.Second}

func messageRoutes() []route {
	return []route{
		{path: "messages", section: "topics", get: messagesOrPartitionsPage, long: true},
		{path: "tail", section: "topics", get: tailPage, long: true},
		{path: "download", section: "topics", get: downloadMessages, long: true},
		{path: "record", section: "topics", get: recordPage},
	}
}

// A messagesView is what the page of messages shows.
type messagesView struct {
	Form       *messageForm
	State      *searchState // nil if the form is invalid
	Rows       []*shownRecord
	Columns    []columnChoice
	Problems   searchProblems
	Unused     bool   // the search has shown that the topic has no records
	Start      string // the URL of the first page, on later ones
	Events     string // the URL of the stream that continues the search
	JSONL, CSV string
}

// messagesOrPartitionsPage shows the partitions to a user who may not read the records, because links to a
// topic lead here. The response keeps the status of the rejection.
func messagesOrPartitionsPage(r *request) (*page, error) {
	p, rejection := messagesPage(r)
	if r.format != "" || statusOf(rejection) != http.StatusForbidden {
		return p, rejection
	}
	var cancel context.CancelFunc
	r.ctx, cancel = context.WithTimeout(r.ctx, pageTimeout)
	defer cancel()
	p, err := r.partitionsPage(r.param("topic"))
	if err != nil {
		return nil, rejection
	}
	p.status = http.StatusForbidden
	p.note("The records need the permission Read on the topic", rejection)
	return p, nil
}

// messagesPage lists the records that a search finds. Without a filter, that is every record.
func messagesPage(r *request) (*page, error) {
	f, err := r.messageForm()
	if err != nil {
		return nil, err
	}
	v := &messagesView{Form: f, JSONL: f.url("download"), CSV: f.url("download", "format", "csv")}
	p := &page{template: "messages", Title: f.Topic, Parents: topicParents(f.Topic)[:1], Tabs: f.tabs("messages"), View: v}
	if f.err != nil {
		return r.rejectForm(p, f)
	}
	limit := int64(messageRows)
	if r.param("limit") != "" {
		if limit, err = r.integer("limit", 1, maxMessageRows); err != nil {
			return nil, err
		}
	}
	release, err := r.startRead(readSearch)
	if err != nil {
		return nil, err
	}
	defer release()
	if r.format == formatEvents {
		return nil, r.streamSearch(f, limit)
	}
	f.query.SkipOffline = r.format == "" && !f.Filtered() && r.param("cursor") == "" // Continue waits for them
	if v.State, err = r.newSearch(f, r.param("cursor")); err != nil {
		return nil, err
	}
	budget := searchBudget
	canStream := r.format != formatJSON && r.param("wait") == "" // a form without JavaScript sets wait
	if canStream && v.State.Selective() {
		budget.Time = searchMoment
	}
	result, err := v.State.runPage(int(limit), budget)
	if implausible, ok := errors.AsType[*admin.ImplausibleError](err); ok {
		f.reject("range", implausible)
		v.State = nil
		return r.rejectForm(p, f)
	}
	if err != nil {
		return nil, err
	}
	if result.Warning != "" {
		p.Notes = append(p.Notes, "From: "+result.Warning)
	}
	if r.format == formatJSON {
		return nil, r.writeRecords(f, v.State.report(result), result.Records)
	}
	p.Data, v.Rows, v.Problems = result, f.showRows(r.ctx, result.Records), problemsOf(result.Progress, false)
	v.Columns = r.columnChoices(f, result.Records)
	if r.param("cursor") != "" {
		v.Start = r.urlWith("cursor", "")
	}
	mayHide := f.query.ReadCommitted && v.State.OffsetsTotal > 0 // the form can then ask for the other records
	sawWholeTopic := v.State.Complete() && !f.hasRange() && v.Start == ""
	v.Unused = sawWholeTopic && v.State.Scanned == 0 && !mayHide
	if room := limit - int64(len(v.Rows)); budget != searchBudget && room > 0 && v.State.canContinue() {
		v.Events = r.urlWith("format", formatEvents, "cursor", "", "resume", joinCursor(v.State.Cursor(), &room))
	}
	return p, nil
}

// rejectForm responds to a form with an invalid parameter. A page shows the error next to the input.
func (r *request) rejectForm(p *page, f *messageForm) (*page, error) {
	if r.format != "" {
		return nil, f.err
	}
	p.status = http.StatusBadRequest
	return p, nil
}

// searchOver is the resume point of a stream that has nothing more to send.
const searchOver = "end"

// streamSearch continues a search until the page is full or the budget is used. It searches in steps of growing length,
// and sends the matches of each step. The resume point has the number of rows that the page lacks, and the cursor.
// The progress within a step has its own element, which a pause hides, because a pause discards the step.
func (r *request) streamSearch(f *messageForm, limit int64) error {
	if r.resumePoint() == searchOver {
		return r.stream(func(*eventStream) error { return nil })
	}
	room := limit
	cursor, err := splitCursor(r.resumePoint(), &room)
	if err != nil {
		return err
	}
	state, err := r.newSearch(f, cursor)
	if err != nil {
		return err
	}
	return r.stream(func(s *eventStream) error {
		var shown time.Time
		progress := func(now *searchState) {
			if time.Since(shown) >= progressInterval {
				shown = time.Now()
				_ = s.patch(patch{Target: "progress"}, "messages", "state", now) // a lost connection ends r.ctx
			}
		}
		room, budget, point := min(room, limit), searchBudget, ""
		for step := searchMoment; point != searchOver; step = min(2*step, 4*searchMoment) {
			start, failed := time.Now(), state.Failed > 0
			result, err := state.run(int(room), search.Budget{Bytes: budget.Bytes, Time: min(step, budget.Time)}, progress)
			if err != nil {
				return err
			}
			room, budget.Bytes, budget.Time = room-int64(len(result.Records)), budget.Bytes-result.Bytes, budget.Time-time.Since(start)
			point = joinCursor(state.Cursor(), &room)
			budgetUsed := budget.Bytes <= 0 || budget.Time <= 0
			if room <= 0 || budgetUsed || !state.canContinue() {
				point = searchOver
			}
			err = s.advance(point, "messages",
				pendingPatch{patch{Target: "records", Mode: "append"}, "message-rows", f.showRows(r.ctx, result.Records)},
				pendingPatch{patch{Target: "problems", Mode: "append"}, "message-problems", problemsOf(result.Progress, failed)},
				pendingPatch{patch{Target: "state"}, "state", state},
				pendingPatch{patch{Target: "progress"}, "nothing", nil},
				pendingPatch{patch{Target: "more"}, "more", state})
			if err != nil {
				return err
			}
		}
		return nil
	})
}
