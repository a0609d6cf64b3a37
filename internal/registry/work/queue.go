package work

import (
	"context"
	"slices"
	"sync"
	"time"
)

// waitMax lets a client get an error before its own timeout, which is usually 30 seconds.
const waitMax = 10 * time.Second

// A Queue shares an amount, such as bytes, among users. Waiting users are served in rotation, however many requests each has, and
// none holds more than half. One request counts as three eighths at most, and small ones pass those that do not fit, so that a stalled
// client does not block them. It is safe for concurrent use.
type Queue struct {
	size, half, most int64

	mu struct {
		sync.Mutex
		used    int64
		held    map[User]int64
		waiters []*waiter // by round
		round   int64     // the highest that was served
	}
}

type waiter struct {
	user          User
	amount, round int64
	ready         chan struct{}
}

// NewQueue returns a Queue of a positive size.
func NewQueue(size int64) *Queue {
	q := &Queue{size: size, half: max(size/2, 1), most: max(size/8*3, 1)}
	q.mu.held = map[User]int64{}
	return q
}

// Acquire waits for an amount. If it returns nil, the caller must call Release.
func (q *Queue) Acquire(ctx context.Context, user User, amount int64) error {
	ctx, cancel := context.WithTimeout(ctx, waitMax)
	defer cancel()
	w := q.join(user, amount)
	select {
	case <-w.ready:
	case <-ctx.Done():
		if q.leave(w) {
			return ctx.Err()
		}
	}
	return nil
}

// TryAcquire is like Acquire, but does not wait.
func (q *Queue) TryAcquire(user User, amount int64) bool { return !q.leave(q.join(user, amount)) }

// Release returns the amount of one Acquire or TryAcquire.
func (q *Queue) Release(user User, amount int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	amount = min(amount, q.most)
	q.mu.used -= amount
	q.mu.held[user] -= amount
	if q.mu.held[user] == 0 {
		delete(q.mu.held, user)
	}
	q.grantLocked()
}

// Used returns the amount that is held.
func (q *Queue) Used() int64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.mu.used
}

// join adds a waiter to the first round in which its user has none.
func (q *Queue) join(user User, amount int64) *waiter {
	q.mu.Lock()
	defer q.mu.Unlock()
	w, at := &waiter{user, min(amount, q.most), q.mu.round + 1, make(chan struct{})}, 0
	for ; at < len(q.mu.waiters) && q.mu.waiters[at].round <= w.round; at++ {
		if other := q.mu.waiters[at]; other.user == user && other.round == w.round {
			w.round++
		}
	}
	q.mu.waiters = slices.Insert(q.mu.waiters, at, w)
	q.grantLocked()
	return w
}

// leave removes a waiter. It returns false if that has been served.
func (q *Queue) leave(w *waiter) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	i := slices.Index(q.mu.waiters, w)
	if i >= 0 {
		q.mu.waiters = slices.Delete(q.mu.waiters, i, i+1)
		q.grantLocked()
	}
	return i >= 0
}

func (q *Queue) grantLocked() {
	var passed []User // they wait for what they hold themselves, which must not delay the others
	full := false
	for i := 0; i < len(q.mu.waiters); {
		switch w := q.mu.waiters[i]; {
		case w.amount > q.size/16 && (full || slices.Contains(passed, w.user)):
			i++
		case q.mu.held[w.user]+w.amount > q.half:
			passed, i = append(passed, w.user), i+1
		case q.mu.used+w.amount > q.size:
			full, i = true, i+1
		default:
			q.mu.used += w.amount
			q.mu.held[w.user] += w.amount
			q.mu.round, q.mu.waiters = max(q.mu.round, w.round), slices.Delete(q.mu.waiters, i, i+1)
			close(w.ready)
		}
	}
}
