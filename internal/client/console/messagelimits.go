package console

import (
	"net/http"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/search"
)

// A readKind is a kind of request that reads records. Each such request opens its own connections and holds fetch
// responses in memory, so the console limits their number and their rate.
type readKind int

const (
	readSearch readKind = iota // includes plain pages of messages, and single records
	readDownload
	readTail
	readKinds
)

// A readQuota limits the reads of one session, or of all sessions together.
type readQuota struct {
	running          [readKinds]int
	perSecond, burst float64 // for the start of a read of any kind
	scope            string  // for error messages
}

var (
	sessionReadQuota = readQuota{[...]int{readSearch: 3, readDownload: 2, readTail: 3}, 3, 60, "in this session"}
	consoleReadQuota = readQuota{[...]int{readSearch: 8, readDownload: 4, readTail: 8}, 20, 200, "in this console"}
	readKindNames    = [readKinds]string{readSearch: "searches", readDownload: "downloads", readTail: "live tails"}
)

// readLimitsFor divides a quarter of a heap limit, which may be 0 for none, among the reads of all sessions. It returns their quota,
// and the size of the records that one of them may hold.
func readLimitsFor(heap int64) (q readQuota, resultBytes int) {
	q = consoleReadQuota
	if heap == 0 {
		return q, search.ResultBytesMax
	}
	const fetchBytes = 3 << 20 // a response, and its decompressed records
	result := min(max(heap/256, 256<<10), search.ResultBytesMax)
	affordable := heap / 4 / (fetchBytes + 3*result)
	all := int64(q.running[readSearch] + q.running[readDownload] + q.running[readTail])
	least := [readKinds]int{readSearch: 2, readDownload: 1, readTail: 1}
	for kind, usual := range q.running {
		q.running[kind] = max(int(int64(usual)*min(affordable, all)/all), least[kind])
	}
	q.scope += " with its memory limit"
	return q, int(result)
}

// A readLimiter counts reads against a readQuota. The zero value is ready for use.
type readLimiter struct {
	mu struct {
		sync.Mutex
		running [readKinds]int // the reads that were acquired and not released; at most the quota
		starts  leakyBucket
	}
}

func (l *readLimiter) acquire(kind readKind, q readQuota) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.running[kind] >= q.running[kind] {
		return errorf(http.StatusTooManyRequests, "%d %s are already running %s: stop one, or try again later", q.running[kind], readKindNames[kind], q.scope)
	}
	if l.mu.starts.admit(1, q.perSecond, q.burst) == 0 {
		return errorf(http.StatusTooManyRequests, "more than %g searches, downloads and live tails per second were started %s: try again in a moment", q.perSecond, q.scope)
	}
	l.mu.running[kind]++
	return nil
}

func (l *readLimiter) release(kind readKind) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.running[kind]--
}

// A leakyBucket limits a rate. The zero value admits a full burst.
type leakyBucket struct {
	level float64
	at    time.Time
}

// admit returns how many of n events the rate allows now.
func (b *leakyBucket) admit(n int, perSecond, burst float64) int {
	now := time.Now()
	b.level, b.at = max(0, b.level-now.Sub(b.at).Seconds()*perSecond), now
	n = min(n, int(burst-b.level))
	b.level += float64(n)
	return n
}

// startRead admits a request that reads records. The caller must call release.
func (r *request) startRead(kind readKind) (release func(), err error) {
	own, all := stateOf[readLimiter](r.session), &r.console.reads
	if err = own.acquire(kind, sessionReadQuota); err == nil {
		if err = all.acquire(kind, r.console.readQuota); err == nil {
			return func() { all.release(kind); own.release(kind) }, nil
		}
		own.release(kind)
	}
	r.w.Header().Set("Retry-After", "1")
	return nil, err
}
