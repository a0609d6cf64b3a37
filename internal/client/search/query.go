package search

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/filter"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// The defaults and limits of a Query.
const (
	DefaultLimit       = 50
	LimitMax           = 100_000
	DefaultBudgetBytes = 1 << 30
	DefaultBudgetTime  = 10 * time.Second

	// ResultBytesMax limits the size of the records that one call returns. A single record may be larger.
	ResultBytesMax = 16 << 20
)

var (
	// ErrInvalidQuery matches the errors about a Query, including its cursor.
	ErrInvalidQuery = errors.New("invalid query")

	// ErrRecreated means that the topic was deleted and created again after the search began. It matches ErrInvalidQuery.
	ErrRecreated = fmt.Errorf("%w: the topic was deleted and created again; start a new search", ErrInvalidQuery)

	// ErrNoRecord means that a partition has no record at an offset.
	ErrNoRecord = errors.New("no record")
)

// A Query selects records of one topic.
type Query struct {
	Topic      string
	Partitions []int32 // nil for all

	// From is inclusive, and To is exclusive, in both orders. They default to the log start offset and the current end.
	// A time selects records by their timestamps; see the package comment.
	From, To *admin.Position

	// Ranges replaces Partitions, From and To, which must then be nil.
	Ranges Ranges

	// AssumeOrdered ends each partition at its first record whose timestamp is not before To.
	AssumeOrdered bool

	// SkipOffline makes a partition unavailable as soon as it has no reachable leader, instead of waiting for an election.
	// It may differ between the calls of a search.
	SkipOffline bool

	Oldest        bool // oldest first instead of newest first
	ReadCommitted bool // without it, records that are not committed have a mark; see records.Uncommitted
	Filter        *filter.Filter
	Limit         int // the most records to return; 0 for DefaultLimit
	ResultBytes   int // lowers ResultBytesMax, unless it is 0
	Budget        Budget

	// Cursor continues an earlier call. It fixes the partitions and their offsets. Limit and Budget may differ from the
	// earlier call, and the other fields must not.
	Cursor string
}

// A Budget limits the work of one call of Run. A zero field means the default. Run exceeds the budget by as much as it
// needs to read one more range of a partition, so that continuing always makes progress.
type Budget struct {
	Bytes int64 // fetched
	Time  time.Duration
}

// Progress describes the work of one call, except that OffsetsDone and OffsetsTotal include the earlier calls. In the
// results of successive calls, each record counts once.
type Progress struct {
	Scanned      int64 `json:"scanned"` // records whose timestamp was checked or that were given to the filter
	Bytes        int64 `json:"bytes"`   // fetched
	Matched      int64 `json:"matched"`
	Failed       int64 `json:"failed"` // records for which the filter returned an error
	OffsetsDone  int64 `json:"offsetsDone"`
	OffsetsTotal int64 `json:"offsetsTotal"`

	// The remaining fields are set in a Result and by Tail, but not while Run is in progress.

	Cursor       string `json:"-"` // continues after the returned records; empty if nothing is left to read
	Gaps         []Gap  `json:"-"`
	FirstFailure string `json:"-"` // the error of one of the Failed records, with its partition and offset
	Failing      int    `json:"-"` // partitions of a tail whose last request has failed, also before they are unavailable
	Hidden       int64  `json:"-"` // offsets of a tail that are past the last stable offset, with ReadCommitted
}

// A Result is one page of a search.
type Result struct {
	Records []*kgo.Record
	Progress

	// Complete means that this call and the earlier ones have read every offset of the range. Otherwise Stopped is one
	// of the Stopped constants, and Cursor is set unless Stopped is StoppedGaps.
	Complete bool
	Stopped  string

	// Skipped is the number of deleted and corrupt offsets in the Gaps of this call and the earlier ones.
	Skipped int64

	// Unstable is the number of offsets that ReadCommitted removed from the range because they are past the last stable
	// offset. It is only set by the call that fixes the range.
	Unstable int64

	// Warning says that Query.From is outside the logs. It is only set by the call that fixes the range.
	Warning string
}

// The reasons why a Result is not complete.
const (
	StoppedLimit       = "limit"       // the page is full, by Limit or by ResultBytesMax
	StoppedBytes       = "bytes"       // Budget.Bytes is used up
	StoppedTime        = "time"        // Budget.Time is used up, or the context has ended
	StoppedUnavailable = "unavailable" // only unavailable partitions are left, and the cursor tries them again
	StoppedOrder       = "order"       // only offsets after the first record at Query.To are left, and the cursor reads them
	StoppedGaps        = "gaps"        // nothing is left to read, but offsets were skipped
)

// A Gap is a range of offsets that could not be read. Offsets that compaction has removed are not gaps.
type Gap struct {
	Partition int32  `json:"partition"`
	First     int64  `json:"first"` // -1 if the partition's offsets are unknown
	Last      int64  `json:"last"`  // inclusive; -1 if unknown
	Reason    string `json:"reason"`
	Detail    string `json:"detail,omitempty"`
}

// The reasons for a Gap.
const (
	GapDeleted     = "deleted"     // removed after the search began, by retention or DeleteRecords
	GapCorrupt     = "corrupt"     // skipped
	GapUnavailable = "unavailable" // not skipped: the cursor still includes the offsets
)

func (g Gap) String() string {
	text := fmt.Sprintf("offsets %d to %d of partition %d are %s", g.First, g.Last, g.Partition, g.Reason)
	if g.Last < 0 {
		text = fmt.Sprintf("partition %d is %s", g.Partition, g.Reason)
	}
	if g.Detail != "" {
		text += ": " + g.Detail
	}
	return text
}

func invalidf(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrInvalidQuery, fmt.Sprintf(format, args...))
}

// prepare validates q and fills in its defaults.
func (q *Query) prepare() error {
	if err := topic.ValidateName(q.Topic); err != nil {
		return invalidf("%v", err)
	}
	hasPosition := q.From != nil || q.To != nil
	switch {
	case q.Ranges != nil && (q.Partitions != nil || hasPosition):
		return invalidf("offsets cannot be combined with partitions, a start or an end")
	case q.Limit < 0 || q.Limit > LimitMax:
		return invalidf("limit %d: want 1 to %d", q.Limit, LimitMax)
	case q.Budget.Bytes < 0 || q.Budget.Time < 0:
		return invalidf("the budget is negative")
	}
	q.From, q.To = cmp.Or(q.From, new(admin.Position)), cmp.Or(q.To, new(admin.End()))
	q.Limit = cmp.Or(q.Limit, DefaultLimit)
	q.Budget = Budget{cmp.Or(q.Budget.Bytes, DefaultBudgetBytes), cmp.Or(q.Budget.Time, DefaultBudgetTime)}
	return nil
}

func (q *Query) resultBytes() int { return min(cmp.Or(q.ResultBytes, ResultBytesMax), ResultBytesMax) }
