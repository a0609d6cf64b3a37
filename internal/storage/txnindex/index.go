package txnindex

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// ErrSegmentsChanged means that a segment left the log, or that the log was truncated, while the caller was using an
// older view of it. The caller should retry with a new view.
var ErrSegmentsChanged = errors.New("the segments of the log changed during the operation")

// A View is the state of a log as this package needs it. It is valid while the append lock is held.
type View struct {
	Segments  []*segment.Segment // sorted by base offset; the last one is active
	LogStart  int64
	Producers *producer.State // at the log end
	Snapshots *producer.Snapshots
	Compact   bool // cleanup.policy includes compact

	Partition topic.Partition
	Logger    *slog.Logger

	// Failed is the error that made the log reject writes, or nil. The indexes of a failed log are not rewritten.
	Failed error

	// WriteFailed, if not nil, is called when a write fails. It returns the error for the caller.
	WriteFailed func(op string, err error) error
}

// checkOrder checks the order of the segments, on which every search for a marker relies.
func (v *View) checkOrder() error {
	for i := 1; i < len(v.Segments); i++ {
		if base := v.Segments[i].BaseOffset(); base < v.Segments[i-1].BaseOffset() {
			return fmt.Errorf("%v: segment %d follows segment %d", v.Partition, base, v.Segments[i-1].BaseOffset())
		}
	}
	return nil
}

func (v *View) writeFailed(op string, err error) error {
	if err == nil || v.WriteFailed == nil {
		return err
	}
	return v.WriteFailed(op, err)
}

// A Log gives readers access to a log. Lock and Unlock are those of its append lock, and View is called between them.
type Log interface {
	sync.Locker
	View() View
}

// An Index holds the results of Resolve for the segments of one log, and the content of its gregor-transactions file.
// The zero value describes a log without that file. Readers load the fields without a lock; changing them requires the
// append lock.
type Index struct {
	results  atomic.Pointer[map[*segment.Segment]*result] // immutable; omits the segments whose result is empty
	recorded atomic.Pointer[Recorded]                     // nil if empty

	// generation increases with every change that can make a running scan wrong.
	generation atomic.Uint64

	// version increases with every published result.
	version atomic.Uint64

	// wanted is 1 more than the base offset from which VerifyWanted scans, or 0. Readers change it without the lock.
	wanted atomic.Int64

	// producersWrong is true if the producer state at startup had the wrong open transactions. The entries that this
	// process derives from it then get no summary, so that the next one compares them with the batches.
	producersWrong bool

	// scanning has a channel for each segment that a reader is scanning. It is closed when the scan ends.
	scanning map[*segment.Segment]chan struct{}
}

// A result is what readers need to know about a segment in addition to its .txnindex file.
type result struct {
	open  []segment.OpenTxn // transactions that continue after the segment; some may have no records in it
	ended []segment.OpenTxn // transactions that end in a corrupt range of the segment

	// closed are transactions that start before the segment and are known to have their marker in it, with a correct
	// index entry if it is an ABORT. The list may be incomplete: it only saves the search for the marker.
	closed []segment.OpenTxn

	// inferred is true if open omits a transaction for which no marker was found.
	inferred bool

	// provisional is true if the segment has unresolved transactions, so that later batches contributed to the result.
	provisional bool

	// stale is true if the .txnindex file is correct but open is unknown, as it is after compaction.
	stale bool

	// reach caches how far readers must look for the markers of the open transactions.
	reach atomic.Pointer[reach]
}

// isTrivial reports whether the .txnindex file alone describes the records of the segment. r may be nil.
func (r *result) isTrivial() bool {
	return r == nil || len(r.open) == 0 && r.restsOnMarkers()
}

// restsOnMarkers reports whether the result is current and follows from the readable markers of the segment alone.
func (r *result) restsOnMarkers() bool {
	markerLost := len(r.ended) > 0 || r.provisional || r.inferred
	return !markerLost && !r.stale
}

// A reach is the base offset of the last segment in which an open transaction ends, as of one generation.
type reach struct {
	generation uint64
	base       int64
}

// New returns the Index of a log whose gregor-transactions file has the given content.
func New(recorded Recorded) *Index {
	x := new(Index)
	x.setRecorded(recorded)
	return x
}

// Recorded returns the current content of gregor-transactions.
func (x *Index) Recorded() Recorded {
	if r := x.recorded.Load(); r != nil {
		return *r
	}
	return Recorded{}
}

func (x *Index) setRecorded(r Recorded) {
	x.generation.Add(1)
	if r.IsEmpty() {
		x.recorded.Store(nil)
		return
	}
	x.recorded.Store(&Recorded{r.list, r.corrupt})
}

// writeRecorded makes r current and writes it, unless it lists the same as the current one.
func (x *Index) writeRecorded(v View, r Recorded) error {
	if slices.Equal(r.list, x.Recorded().list) {
		return nil
	}
	x.setRecorded(r)
	path := filepath.Join(v.Snapshots.Dir, checkpoint.TransactionsFile)
	return checkpoint.WriteTransactions(v.Snapshots.FS, path, r.list)
}

// record publishes the outcomes that Resolve decided. On a full disk they are kept in memory only.
func (x *Index) record(v View, r Result) error {
	for _, u := range r.Undecided {
		v.Logger.Error("transaction is undecided because its marker is lost in a corrupt range; "+
			"read_committed consumers get an error for its records until the segment is repaired or "+
			"`gregor topics decide` is run",
			"partition", v.Partition, "producer", u.ProducerID, "first", u.FirstOffset, "end", u.EndOffset)
	}
	had := x.Recorded()
	err := x.writeRecorded(v, r.Recorded)
	if vfs.IsFull(err) {
		v.Logger.Warn("cannot write gregor-transactions because the disk is full", "partition", v.Partition, "err", err)
		return nil
	}
	if err != nil {
		x.setRecorded(had) // so that the next attempt writes the file
	}
	return err
}

// resultOf returns the published result of s, or nil if it is empty. ok is false if s must be scanned first.
func (x *Index) resultOf(s *segment.Segment) (r *result, ok bool) {
	ok = s.TxnsComplete() && s.TxnIndexVerified() // loaded first, because the writer sets these flags last
	if results := x.results.Load(); results != nil {
		r = (*results)[s]
	}
	summaryOutdated := s.TxnsRecalled() && hasCorruption(s) // the summary is that of a healthy segment
	resultStale := r != nil && r.stale
	return r, ok && !summaryOutdated && !resultStale
}

// copyOfResult returns a copy of the published result of s, which is never nil.
func (x *Index) copyOfResult(s *segment.Segment) *result {
	r, _ := x.resultOf(s)
	if r == nil {
		return new(result)
	}
	return &result{ // without reach, which depends on open
		open:        r.open,
		ended:       r.ended,
		closed:      r.closed,
		inferred:    r.inferred,
		provisional: r.provisional,
		stale:       r.stale,
	}
}

// setResult publishes the result of s, which may be nil, and drops those of segments that have left the log.
func (x *Index) setResult(segments []*segment.Segment, s *segment.Segment, r *result) {
	x.version.Add(1)
	if r != nil && r.isTrivial() && len(r.closed) == 0 {
		r = nil
	}
	old := x.results.Load()
	if old == nil && r == nil {
		return
	}
	next := map[*segment.Segment]*result{}
	if old != nil {
		for other, kept := range *old {
			i := segment.Floor(segments, other.BaseOffset())
			stillInLog := i >= 0 && segments[i] == other
			if stillInLog && other != s {
				next[other] = kept
			}
		}
	}
	if r != nil {
		next[s] = r
	}
	if len(next) == 0 {
		x.results.Store(nil)
		return
	}
	x.results.Store(&next)
}

// OpenAfter returns the transactions that are known to continue after a segment. It reads nothing.
func (x *Index) OpenAfter(s *segment.Segment) []segment.OpenTxn {
	if r, _ := x.resultOf(s); r != nil {
		return r.open
	}
	return nil
}

// An update publishes what a scan found. It runs under the append lock.
type update func(View) error

// scanUnlocked runs scan on a segment without the append lock, and then runs its update with the lock. It starts over
// if the log changed in a way that can make the scan wrong; appends do not. Only one reader scans a segment at a time.
func (x *Index) scanUnlocked(log access, s *segment.Segment, scan func(sc *scanner, i int) (update, error)) error {
	for {
		sc, i, err := x.beginScan(log, s)
		if err != nil {
			return err
		}
		publish, err := scan(sc, i)
		if done, err := x.endScan(log, sc, i, publish, err); done {
			return err
		}
	}
}

// beginScan waits until no other reader is scanning s, and returns a scanner and the position of s in its list.
func (x *Index) beginScan(log access, s *segment.Segment) (*scanner, int, error) {
	log.Lock()
	defer log.Unlock()
	for running := x.scanning[s]; running != nil; running = x.scanning[s] {
		if log.Short { // the running scan may be a long one
			return nil, 0, ErrNotReady
		}
		log.Unlock()
		<-running
		log.Lock()
	}
	v := log.View()
	i := slices.Index(v.Segments, s)
	if i < 0 {
		return nil, 0, ErrSegmentsChanged
	}
	if x.scanning == nil {
		x.scanning = map[*segment.Segment]chan struct{}{}
	}
	x.scanning[s] = make(chan struct{})
	sc := x.newScanner(v)
	sc.policy = log.ScanPolicy
	return sc, i, nil
}

// endScan wakes the readers that wait for a scan, and calls publishScan.
func (x *Index) endScan(log access, sc *scanner, i int, publish update, scanErr error) (done bool, err error) {
	log.Lock()
	defer log.Unlock()
	close(x.scanning[sc.segments[i]])
	delete(x.scanning, sc.segments[i])
	if len(x.scanning) == 0 {
		x.scanning = nil
	}
	return x.publishScan(log.View(), sc, i, publish, scanErr)
}

// publishScan publishes the outcome of a scan. done is false if the scan is stale, in which case its error is void too.
func (x *Index) publishScan(v View, sc *scanner, i int, publish update, scanErr error) (done bool, err error) {
	n := len(sc.segments)
	invalidated := x.generation.Load() != sc.generation
	segmentsKept := len(v.Segments) >= n && slices.Equal(v.Segments[:n], sc.segments)
	rolled := sc.isActive(i) && len(v.Segments) > n
	switch {
	case invalidated, !segmentsKept:
		return false, nil
	case rolled: // its open transactions are needed now, and the scan may lack its last batches
		return false, nil
	case scanErr != nil || publish == nil:
		return true, scanErr
	}
	return true, publish(v)
}
