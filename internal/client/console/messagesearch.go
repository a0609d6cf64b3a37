package console

import (
	"cmp"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/decode"
	"github.com/gregor-kafka/gregor/internal/client/search"
)

// maxShownGaps limits the gaps that a page lists for one step of a search.
const maxShownGaps = 5

// A searchState is a search across all of its pages and steps. Its counts travel in its cursor, so that the last page
// still knows what the earlier ones have missed.
type searchState struct {
	r       *request
	query   search.Query
	decoder *decode.Decoder

	Scanned, Matched, Failed  int64
	Skipped, Unstable         int64 // see search.Result
	OffsetsDone, OffsetsTotal int64
	Finished                  bool   // nothing is left to read
	Stopped                   string // why the last step ended
	Unavailable               searchProblems
}

// newSearch starts a search, or continues it at a result of Cursor.
func (r *request) newSearch(f *messageForm, cursor string) (s *searchState, err error) {
	s = &searchState{r: r, query: f.query, decoder: f.decoder}
	s.query.Cursor, err = splitCursor(cursor, s.counts()...)
	return s, err
}

func (s *searchState) counts() []*int64 {
	return []*int64{&s.Scanned, &s.Matched, &s.Failed, &s.Skipped, &s.Unstable}
}

// run performs one step. progress may be nil.
func (s *searchState) run(limit int, budget search.Budget, progress func(*searchState)) (*search.Result, error) {
	s.query.Limit, s.query.Budget = limit, budget
	result, err := search.Run(s.r.ctx, s.r.brokers, s.query, func(p search.Progress) {
		now := *s
		if progress != nil {
			now.add(p)
			progress(&now)
		}
	})
	if err != nil {
		return nil, searchError(err)
	}
	s.add(result.Progress)
	s.Skipped, s.Unstable = result.Skipped, s.Unstable+result.Unstable
	s.query.Cursor, s.Finished, s.Stopped = result.Cursor, result.Cursor == "", result.Stopped
	_, s.Unavailable = splitGaps(result.Gaps)
	return result, s.r.ctx.Err()
}

// runPage performs the steps of one response. The search of a time range stops before its second pass, which rarely finds a
// record. The page includes that pass, because the user would otherwise have to continue to an empty page.
func (s *searchState) runPage(limit int, budget search.Budget) (*search.Result, error) {
	start := time.Now()
	page, err := s.run(limit, budget, nil)
	if err != nil || s.Stopped != search.StoppedOrder {
		return page, err
	}
	room, next := limit-len(page.Records), *s
	rest := search.Budget{Bytes: max(budget.Bytes-page.Bytes, 1), Time: max(budget.Time-time.Since(start), 1)} // 0 is the default
	late, err := next.run(max(room, 1), rest, nil)
	if err != nil {
		return nil, err
	}
	if len(late.Records) > room { // the next page starts with this record
		s.Stopped = search.StoppedLimit
		return page, nil
	}
	*s = next
	page.Records = append(page.Records, late.Records...)
	page.Gaps = append(slices.DeleteFunc(page.Gaps, isUnavailable), late.Gaps...) // the second pass has tried those again
	page.FirstFailure = cmp.Or(page.FirstFailure, late.FirstFailure)
	return page, nil
}

func isUnavailable(gap search.Gap) bool { return gap.Reason == search.GapUnavailable }

func (s *searchState) add(p search.Progress) {
	s.Scanned, s.Matched, s.Failed = s.Scanned+p.Scanned, s.Matched+p.Matched, s.Failed+p.Failed
	s.OffsetsDone, s.OffsetsTotal = p.OffsetsDone, p.OffsetsTotal
}

// Complete reports whether the search has read and evaluated every record of its range. The offsets that an open
// transaction hides may have committed records.
func (s *searchState) Complete() bool {
	missed := s.Skipped + s.Failed + s.Unstable
	return s.Finished && missed == 0
}

// Warning says why records of this page, including those that did not match, may have been decoded wrongly.
func (s *searchState) Warning() string { return s.decoder.Warning() }

// Stuck reports whether only unavailable partitions are left to read.
func (s *searchState) Stuck() bool { return s.Stopped == search.StoppedUnavailable }

func (s *searchState) canContinue() bool { return !s.Finished && !s.Stuck() }

// Selective reports whether the search may have to read far more records than it shows.
func (s *searchState) Selective() bool { return s.Filtered() || s.ReadsPastEndTime() }

// ReadsPastEndTime reports whether the search reads to the end of the log, because timestamps may be out of order.
func (s *searchState) ReadsPastEndTime() bool {
	q := s.query
	return q.To != nil && !q.AssumeOrdered && admin.TimeRangeOf(admin.Position{}, *q.To).HasEnd()
}

// PageFull reports whether the last step has ended because the page has no room.
func (s *searchState) PageFull() bool { return s.Stopped == search.StoppedLimit }

func (s *searchState) Filtered() bool { return s.query.Filter != nil }
func (s *searchState) Oldest() bool   { return s.query.Oldest }

// Cursor returns the text that continues the search, or "" if it is finished.
func (s *searchState) Cursor() string {
	if s.Finished {
		return ""
	}
	return joinCursor(s.query.Cursor, s.counts()...)
}

// Next returns the URL of the next page.
func (s *searchState) Next() string { return s.r.urlWith("cursor", s.Cursor(), "resume", "") }

// A searchReport is the JSON form of a page of messages, without the records. The counts include the earlier pages.
type searchReport struct {
	Complete        bool         `json:"complete"`
	Stopped         string       `json:"stopped,omitempty"`
	Cursor          string       `json:"cursor,omitempty"`
	Scanned         int64        `json:"scanned"`
	Matched         int64        `json:"matched"`
	Failed          int64        `json:"failed"`
	FirstFailure    string       `json:"firstFailure,omitempty"` // of this page
	Warning         string       `json:"warning,omitempty"`      // of this page
	OffsetsDone     int64        `json:"offsetsDone"`
	OffsetsTotal    int64        `json:"offsetsTotal"`
	OffsetsSkipped  int64        `json:"offsetsSkipped"`
	OffsetsUnstable int64        `json:"offsetsUnstable"`
	Gaps            []search.Gap `json:"gaps"`                  // of this page
	FromWarning     string       `json:"fromWarning,omitempty"` // says that the start of the range is outside the log
}

func (s *searchState) report(last *search.Result) searchReport {
	stopped := s.Stopped
	if stopped == "" && s.Failed > 0 {
		stopped = "failures"
	}
	if stopped == "" && s.Unstable > 0 {
		stopped = "transaction"
	}
	return searchReport{s.Complete(), stopped, s.Cursor(), s.Scanned, s.Matched, s.Failed, last.FirstFailure, s.Warning(),
		s.OffsetsDone, s.OffsetsTotal, s.Skipped, s.Unstable, append([]search.Gap{}, last.Gaps...), last.Warning}
}

// searchProblems is the argument of the template "message-problems".
type searchProblems struct {
	Gaps     []search.Gap
	MoreGaps int
	Failure  string
}

// splitGaps separates the offsets that a search has skipped for good from those that it will try again.
func splitGaps(gaps []search.Gap) (skipped, unavailable searchProblems) {
	for _, gap := range gaps {
		p := &skipped
		if isUnavailable(gap) {
			p = &unavailable
		}
		if len(p.Gaps) < maxShownGaps {
			p.Gaps = append(p.Gaps, gap)
		} else {
			p.MoreGaps++
		}
	}
	return skipped, unavailable
}

// problemsOf returns what a step has missed for good. It leaves out the failure if the page already shows one.
func problemsOf(p search.Progress, failureShown bool) searchProblems {
	problems, _ := splitGaps(p.Gaps)
	if !failureShown {
		problems.Failure = p.FirstFailure
	}
	return problems
}

// searchError gives an error of package search its HTTP status.
func searchError(err error) error {
	if errors.Is(err, search.ErrInvalidQuery) {
		return &statusError{err, http.StatusBadRequest}
	}
	return err
}

// joinCursor puts counts before a cursor, each followed by a dot.
func joinCursor(cursor string, counts ...*int64) string {
	var b []byte
	for _, n := range counts {
		b = append(strconv.AppendInt(b, *n, 10), '.')
	}
	return string(b) + cursor
}

// splitCursor reverses joinCursor. It leaves the counts unchanged if text is empty.
func splitCursor(text string, counts ...*int64) (cursor string, _ error) {
	if text == "" {
		return "", nil
	}
	for _, count := range counts {
		number, rest, _ := strings.Cut(text, ".")
		n, err := strconv.ParseUint(number, 10, 62)
		if err != nil || rest == "" {
			return "", errorf(http.StatusBadRequest, "invalid cursor: the link is incomplete; start a new search")
		}
		*count, text = int64(n), rest
	}
	return text, nil
}
