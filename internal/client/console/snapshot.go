package console

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"sync"
	"time"
)

const (
	// A snapshot is stale after snapshotFresh, or after ten times the time that it took to load, whichever is longer.
	snapshotFresh = 4 * time.Second

	// A request waits for a new snapshot instead of showing one that is older than snapshotMaxAge.
	snapshotMaxAge = time.Minute

	// A request waits up to snapshotPatience for the successor of a snapshot that is older than snapshotTrusted, and than
	// twenty times the time that it took to load. An outage could have begun since then.
	snapshotTrusted  = 10 * time.Second
	snapshotPatience = 5 * time.Second

	// snapshotQuick is how long a request waits for the successor of a stale snapshot that loaded in less than that time.
	snapshotQuick = 40 * time.Millisecond

	// A session frees a snapshot that it has not replaced for snapshotKeep.
	snapshotKeep = 5 * time.Minute
)

// snapshotChanges counts the changes that a session has made to the cluster.
type snapshotChanges struct {
	sync.Mutex
	count int // guarded by the mutex; only grows
}

// forget makes the next request of each page load a new snapshot, so that the page shows a change at once.
func (s *session) forget() {
	c := stateOf[snapshotChanges](s)
	c.Lock()
	defer c.Unlock()
	c.count++
}

func (s *session) changeCount() int {
	c := stateOf[snapshotChanges](s)
	c.Lock()
	defer c.Unlock()
	return c.count
}

// A snapshot is the result of a query that is too slow to repeat for each request. It is immutable.
type snapshot[T any] struct {
	value   T
	taken   time.Time // when the query started
	took    time.Duration
	changes int // the session's changeCount when the query started
}

// A snapshotLoader runs the query. previous is the session's last value, or the zero value.
type snapshotLoader[T any] func(ctx context.Context, s *session, previous T) (T, error)

// A snapshotCache holds a session's only snapshot of type T, and runs at most one query at a time.
type snapshotCache[T any] struct {
	sync.Mutex               // guards all fields; taken before the session's lock, and not held during a query
	latest     *snapshot[T]  // of the last query that succeeded; nil before it, and once it has expired
	failure    error         // of the last query
	running    *snapshotLoad // nil between queries, and otherwise equal to last
	last       *snapshotLoad // the newest run; the only one whose replaced is open, and which may free latest
}

// A snapshotLoad is one run of a query.
type snapshotLoad struct {
	changes  int
	started  time.Time
	done     chan struct{}
	err      error         // valid once done is closed
	replaced chan struct{} // closed when the next run starts
}

// overdue returns an error if a run, which may be nil, takes much longer than the previous one did.
func (run *snapshotLoad) overdue(previous time.Duration) error {
	if run != nil && time.Since(run.started) > snapshotFresh+2*previous {
		return errors.New("the cluster has not responded to the last refresh yet")
	}
	return nil
}

// snapshotOf returns the session's snapshot of type T, and starts to replace it in the background if it is stale. It
// waits, until ctx ends, only if there is none that is recent enough. If the last query failed, p gets a note.
func snapshotOf[T any](ctx context.Context, s *session, p *page, load snapshotLoader[T]) (*snapshot[T], error) {
	c, changes := stateOf[snapshotCache[T]](s), s.changeCount()
	for waited := false; ; waited = true {
		c.Lock()
		latest, failure := c.latest, c.failure
		usable := latest != nil && latest.changes >= changes && time.Since(latest.taken) <= snapshotMaxAge
		stale := !usable || !waited && time.Since(latest.taken) >= max(snapshotFresh, min(10*latest.took, snapshotMaxAge/2))
		if stale && c.running == nil {
			c.start(s, load)
		}
		running := c.running
		c.Unlock()

		var patience <-chan time.Time
		switch {
		case usable && stale && running != nil && time.Since(latest.taken) > max(snapshotTrusted, 20*latest.took):
			patience = time.After(snapshotPatience - time.Since(running.started))
		case usable && (!stale || running == nil || latest.took >= snapshotQuick):
			p.loadedAt(latest.taken, cmp.Or(failure, running.overdue(latest.took)))
			return latest, nil
		case usable:
			patience = time.After(snapshotQuick)
		case running == nil:
			return nil, errors.New("the session has ended")
		}
		select {
		case <-running.done:
			if running.err != nil && !usable && running.changes >= changes {
				return nil, running.err
			}
		case <-patience:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// start runs the query in the background, unless the session has ended. The caller must hold the lock.
func (c *snapshotCache[T]) start(s *session, load snapshotLoader[T]) {
	run := &snapshotLoad{changes: s.changeCount(), started: time.Now(), done: make(chan struct{}), replaced: make(chan struct{})}
	if !s.background(func(ctx context.Context) { c.load(ctx, s, run, load); c.expire(ctx, run) }) {
		return
	}
	if c.last != nil {
		close(c.last.replaced)
	}
	c.running, c.last = run, run
}

func (c *snapshotCache[T]) load(ctx context.Context, s *session, run *snapshotLoad, load snapshotLoader[T]) {
	ctx, cancel := context.WithTimeout(ctx, pageTimeout)
	defer cancel()
	next := &snapshot[T]{taken: time.Now(), changes: run.changes}
	c.Lock()
	if c.latest != nil {
		next.value = c.latest.value
	}
	c.Unlock()
	next.value, run.err = load(ctx, s, next.value)
	next.took = time.Since(next.taken)

	c.Lock()
	defer c.Unlock()
	c.running, c.failure = nil, run.err
	if run.err == nil {
		c.latest = next
	}
	close(run.done)
}

// expire frees the snapshot unless another run follows within snapshotKeep.
func (c *snapshotCache[T]) expire(ctx context.Context, run *snapshotLoad) {
	select {
	case <-run.replaced:
	case <-ctx.Done():
	case <-time.After(snapshotKeep):
	}
	c.Lock()
	defer c.Unlock()
	if c.last == run {
		c.latest = nil
	}
}

// announce gives the age of the snapshot in the header Age, for the readers of a JSON form.
func (s *snapshot[T]) announce(r *request) {
	if r.streaming == nil {
		r.w.Header().Set("Age", strconv.Itoa(int(time.Since(s.taken).Seconds())))
	}
}
