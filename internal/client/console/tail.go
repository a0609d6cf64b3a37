package console

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/search"
)

const (
	// A tail shows this many records per second, after a burst. It counts the others, and says that it has dropped them.
	tailRate  = 20
	tailBurst = 300

	tailRows     = tailBurst + 100        // that the browser keeps; the link to dropped records is below the rows of a burst
	tailInterval = 150 * time.Millisecond // the shortest time between two events
	tailPollTime = 5 * time.Second        // how long the JSON form waits for a record
)

// A tailView is what the page of a live tail shows before its first event.
type tailView struct {
	Form   *messageForm
	State  *tailState
	Events string
}

// A tailState is the argument of the template "state". The counts include the tail's earlier streams.
type tailState struct {
	Matched, Dropped, Failed int64
	Lag                      int64 // in offsets
	Hidden                   int64 // see search.Progress
	Unavailable              searchProblems
	Warning                  string // of the decoder
}

func (s *tailState) counts() []*int64 { return []*int64{&s.Matched, &s.Dropped, &s.Failed} }

// Kept returns tailRows once the browser has removed older rows, and 0 before.
func (s tailState) Kept() int {
	if s.Matched-s.Dropped > tailRows {
		return tailRows
	}
	return 0
}

// A tailUpdate is the argument of the template "update": what has happened since the previous event.
type tailUpdate struct {
	Rows     []*shownRecord
	Dropped  int64
	Browse   string // the URL of a page with the dropped records
	Columns  int    // of the table
	Problems searchProblems

	room    int // for Rows
	dropped search.Ranges
}

// add appends records, of which the rate allows admitted more. It drops the oldest ones of the whole update, so that no
// shown record lies between the dropped ones of a partition.
func (u *tailUpdate) add(ctx context.Context, f *messageForm, list []*kgo.Record, admitted int) {
	u.room += admitted
	excess := len(u.Rows) + len(list) - u.room
	oldRows := min(excess, len(u.Rows))
	for _, row := range u.Rows[:oldRows] {
		u.dropped.Include(row.Partition, row.Offset)
	}
	for _, record := range list[:excess-oldRows] {
		u.dropped.Include(record.Partition, record.Offset)
	}
	u.Dropped += int64(excess)
	u.Rows = append(u.Rows[oldRows:], f.showRows(ctx, list[excess-oldRows:])...)
}

// Rate returns tailRate.
func (tailUpdate) Rate() int { return tailRate }

// tailPage shows the records that arrive after the page has been rendered.
func tailPage(r *request) (*page, error) {
	f, err := r.messageForm()
	if err != nil {
		return nil, err
	}
	v := &tailView{Form: f}
	p := &page{template: "tail", Title: f.Topic, Parents: topicParents(f.Topic)[:1], Tabs: f.tabs("tail"), View: v}
	if f.err != nil {
		return r.rejectForm(p, f)
	}
	release, err := r.startRead(readTail)
	if err != nil {
		return nil, err
	}
	defer release()
	switch r.format {
	case formatEvents:
		return nil, r.streamTail(f)
	case formatJSON:
		return nil, r.pollTail(f)
	}
	// Finding the end requires only the permission to describe the topic. A fetch shows whether the user may read it.
	// They run concurrently, because each of them waits for the leaders that hang.
	readable := make(chan error, 1)
	go func() {
		_, err := search.Run(r.ctx, r.brokers, search.Query{Topic: f.Topic, Partitions: f.query.Partitions, Limit: 1}, nil)
		readable <- searchError(err)
	}()
	_, start, err := r.tailUntil(f.query, pageTimeout, func([]*kgo.Record, search.Progress) bool { return true })
	if err := cmp.Or(err, <-readable); err != nil {
		return nil, err
	}
	v.State = new(tailState)
	p.Data, v.Events = start, r.urlWith("format", formatEvents, "resume", joinCursor(start.Cursor, v.State.counts()...))
	return p, nil
}

// tailUntil runs a tail until a delivery is enough or the time has passed, and returns the last delivery.
func (r *request) tailUntil(q search.Query, limit time.Duration, enough func([]*kgo.Record, search.Progress) bool) (list []*kgo.Record, last search.Progress, _ error) {
	ctx, cancel := context.WithTimeout(r.ctx, limit)
	defer cancel()
	errEnough := errors.New("enough")
	err := search.Tail(ctx, r.brokers, q, func(records []*kgo.Record, p search.Progress) error {
		list, last = records, p
		if enough(records, p) {
			return errEnough
		}
		return nil
	})
	switch {
	case err != nil && !errors.Is(err, errEnough):
		return nil, last, searchError(err)
	case last.Cursor == "":
		return nil, last, ctx.Err()
	}
	return list, last, nil
}

// pollTail is the JSON form of a tail. It waits a few seconds for the records after the parameter cursor, and drops none.
func (r *request) pollTail(f *messageForm) error {
	q := f.query
	q.Cursor = r.param("cursor")
	list, p, err := r.tailUntil(q, tailPollTime, func(list []*kgo.Record, p search.Progress) bool {
		skipped, _ := splitGaps(p.Gaps)
		return len(list) > 0 || len(skipped.Gaps) > 0
	})
	if err != nil {
		return err
	}
	return r.writeRecords(f, struct {
		Cursor       string       `json:"cursor"`
		Failed       int64        `json:"failed"`
		FirstFailure string       `json:"firstFailure,omitempty"`
		Gaps         []search.Gap `json:"gaps"`
	}{p.Cursor, p.Failed, p.FirstFailure, append([]search.Gap{}, p.Gaps...)}, list)
}

// streamTail sends records until the browser disconnects. It drops the records that exceed the rate.
func (r *request) streamTail(f *messageForm) (err error) {
	q, before := f.query, tailState{}
	if q.Cursor, err = splitCursor(r.resumePoint(), before.counts()...); err != nil {
		return err
	}
	return r.stream(func(s *eventStream) error {
		var (
			state  = before
			update tailUpdate
			gaps   []search.Gap
			rate   leakyBucket
			sent   time.Time
		)
		err := search.Tail(r.ctx, r.brokers, q, func(list []*kgo.Record, p search.Progress) error {
			update.add(r.ctx, f, list, rate.admit(len(list), tailRate, tailBurst))
			gaps = append(gaps, p.Gaps...)
			if wait := time.Since(sent); wait < tailInterval || update.Dropped > 0 && wait < time.Second { // at most one notice per second
				return nil // Tail calls again within a second
			}
			slices.Reverse(update.Rows)
			update.Browse, update.Columns = f.browse(update.dropped), fixedColumns+len(f.Fields)
			update.Problems = problemsOf(search.Progress{Gaps: gaps, FirstFailure: p.FirstFailure}, state.Failed > 0)
			state = tailState{Matched: before.Matched + p.Matched, Dropped: state.Dropped + update.Dropped, Failed: before.Failed + p.Failed, Lag: p.OffsetsTotal - p.OffsetsDone}
			_, state.Unavailable = splitGaps(p.Gaps)
			state.Warning, state.Hidden = f.decoder.Warning(), p.Hidden
			err := s.advance(joinCursor(p.Cursor, state.counts()...), "tail",
				pendingPatch{patch{Target: "records", Mode: "prepend", Keep: tailRows}, "update", update},
				pendingPatch{patch{Target: "problems", Mode: "prepend", Keep: 2 * maxShownGaps}, "message-problems", update.Problems},
				pendingPatch{patch{Target: "state", Freshness: tailFreshness(p)}, "state", state})
			update, gaps, sent = tailUpdate{}, nil, time.Now()
			return err
		})
		return cmp.Or(searchError(err), r.ctx.Err())
	})
}

// tailFreshness calls a tail stale while a partition is unavailable. It returns nil while the tail retries a request, so
// that a change of leaders passes unnoticed and a longer failure counts as silence.
func tailFreshness(p search.Progress) *freshness {
	switch _, unavailable := splitGaps(p.Gaps); {
	case len(unavailable.Gaps) > 0:
		return &freshness{Stale: plural(int64(p.Failing), "partition") + " cannot be read"}
	case p.Failing > 0:
		return nil
	}
	return &freshness{AgeMs: new(int64)}
}

// browse returns the URL of the page of messages with the form's matches among some offsets.
func (f messageForm) browse(offsets search.Ranges) string {
	f.Partition, f.From, f.To = "", "", ""
	f.Offsets, f.Order = offsets.String(), "oldest"
	return f.url("messages")
}
