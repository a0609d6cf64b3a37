package api

import (
	"reflect"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

// versionsMax is above the highest version of every API.
const versionsMax = 32

// requestStats counts the requests of one API key.
type requestStats struct {
	versions metrics.Sharded[[versionsMax]atomic.Int64]
	times    requestTimes
	errors   [maxErrorCode + 2]atomic.Int64
}

// requestTimes measures the time from the last byte of a request to its response. A request that did not wait is
// recorded in one histogram only, because all of its time is local.
type requestTimes struct {
	shards metrics.Sharded[timeHistograms]
}

type timeHistograms struct {
	unwaiting metrics.Histogram
	waiting   struct{ total, local, remote metrics.Histogram }
}

// observe records a request. worked is the time that it spent before it began to wait, or 0 if it did not wait.
func (t *requestTimes) observe(total, worked time.Duration) {
	h := t.shards.Local()
	if worked == 0 {
		h.unwaiting.Observe(total)
		return
	}
	h.waiting.total.Observe(total)
	h.waiting.local.Observe(worked)
	h.waiting.remote.Observe(total - worked)
}

// sum adds up the shards.
func (t *requestTimes) sum() (total, local, remote *metrics.Histogram) {
	var totals, locals, remotes []*metrics.Histogram
	for h := range t.shards.All {
		totals = append(totals, &h.unwaiting, &h.waiting.total)
		locals = append(locals, &h.unwaiting, &h.waiting.local)
		remotes = append(remotes, &h.waiting.remote)
	}
	return metrics.Sum(totals...), metrics.Sum(locals...), metrics.Sum(remotes...)
}

// maxErrorCode is the highest error code that has its own counter. Higher codes are counted as UNKNOWN_SERVER_ERROR
// (-1).
const maxErrorCode = 159

// countError counts an error code in a response. It ignores 0.
func (s *requestStats) countError(code int16) { s.countErrors(code, 1) }

// countErrors counts n occurrences of an error code.
func (s *requestStats) countErrors(code int16, n int) {
	switch {
	case code == 0 || n == 0:
	case code < -1 || code > maxErrorCode:
		s.errors[0].Add(int64(n))
	default:
		s.errors[code+1].Add(int64(n))
	}
}

// RequestStats are the statistics of one API since startup.
type RequestStats struct {
	API      string
	Versions map[int16]int64 // the number of requests by version
	// Total is the time from the last byte of a request to its response. Local is the part before the request waits for
	// records, replicas, the disk or other group members. Remote is the rest, and includes only requests that waited.
	Total, Local, Remote *metrics.Histogram
	// Errors counts every nonzero error code in the responses, by Kafka's name for it.
	Errors map[string]int64
}

// RequestStats returns the statistics of all APIs that have received at least one request.
func (s *Server) RequestStats() (list []RequestStats) {
	for _, a := range s.apis {
		if a == nil {
			continue
		}
		r := RequestStats{API: a.key.Name(), Versions: map[int16]int64{}, Errors: map[string]int64{}}
		r.Total, r.Local, r.Remote = a.stats.times.sum()
		for counts := range a.stats.versions.All {
			for v := range a.max + 1 {
				if n := counts[v].Load(); n > 0 {
					r.Versions[v] += n
				}
			}
		}
		for i := range a.stats.errors {
			if n := a.stats.errors[i].Load(); n > 0 {
				r.Errors[errorName(int16(i-1))] += n
			}
		}
		if len(r.Versions) > 0 {
			list = append(list, r)
		}
	}
	return list
}

// errorName returns the current Kafka name of an error code.
func errorName(code int16) string {
	if code == kerr.NotLeaderForPartition.Code {
		return "NOT_LEADER_OR_FOLLOWER"
	}
	if e := kerr.TypedErrorForCode(code); e != nil && (code == -1 || e.Code == code) {
		return e.Message
	}
	return strconv.Itoa(int(code))
}

// codeFields locates the error codes in a response struct: its own ErrorCode field, and those in nested slices of
// structs.
type codeFields struct {
	code    int   // index of ErrorCode, or -1
	message field // ErrorMessage
	slices  []codeSlice
}

type codeSlice struct {
	index  int
	fields *codeFields
}

// findCodes locates the error codes in a kmsg struct. It returns nil if there are none.
func findCodes(t reflect.Type) *codeFields {
	found := &codeFields{code: -1, message: findErrorFields(t).message}
	for i := range t.NumField() {
		f := t.Field(i)
		switch {
		case f.Name == "ErrorCode" && f.Type.Kind() == reflect.Int16:
			found.code = i
		case f.Type.Kind() == reflect.Slice && f.Type.Elem().Kind() == reflect.Struct:
			if inner := findCodes(f.Type.Elem()); inner != nil {
				found.slices = append(found.slices, codeSlice{i, inner})
			}
		}
	}
	if found.code < 0 && found.slices == nil {
		return nil
	}
	return found
}

// count counts the error codes of a response.
func (f *codeFields) count(v reflect.Value, stats *requestStats) {
	if f == nil {
		return
	}
	if f.code >= 0 {
		stats.countError(int16(v.Field(f.code).Int()))
	}
	for _, s := range f.slices {
		list := v.Field(s.index)
		for i := range list.Len() {
			s.fields.count(list.Index(i), stats)
		}
	}
}
