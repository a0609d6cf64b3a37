package reader

import (
	"container/list"
	"time"
)

const (
	// queueMax limits a queue. A read that finds no room tries again with its consumer's next fetch.
	queueMax = 1 << 17
	// placeKept is how long a read keeps its place after its fetch has ended.
	placeKept = 5 * time.Second
)

// A queue holds the reads that wait for a limited resource, in the order of their first attempts. Reader.mu guards it.
type queue struct {
	order  list.List // of *place
	places map[taskKey]*list.Element
}

// A place is a read in a queue.
type place struct {
	key     taskKey
	source  Source
	query   Query
	expires time.Time // after that, the consumer is taken to be gone
	turn    int       // the last quotaTurns.turn in which the read was called
}

// join appends a read, or renews its place. maxWait is how long its fetch may wait.
func (q *queue) join(key taskKey, s Source, query Query, maxWait time.Duration) *place {
	p := &place{key: key, source: s}
	if e := q.places[key]; e != nil {
		p = e.Value.(*place)
	} else if len(q.places) < queueMax {
		if q.places == nil {
			q.places = map[taskKey]*list.Element{}
		}
		q.places[key] = q.order.PushBack(p)
	}
	p.query, p.expires = query, time.Now().Add(maxWait+placeKept)
	return p
}

func (q *queue) leave(key taskKey) {
	if e := q.places[key]; e != nil {
		q.order.Remove(e)
		delete(q.places, key)
	}
}

// first returns up to n places. It removes the expired ones before them, whose partitions the caller must wake.
func (q *queue) first(n int) (live, expired []*place) {
	for e := q.order.Front(); e != nil && len(live) < n; {
		p := e.Value.(*place)
		e = e.Next()
		if time.Now().After(p.expires) {
			q.leave(p.key)
			expired = append(expired, p)
		} else {
			live = append(live, p)
		}
	}
	return live, expired
}

// wake signals the fetches of reads. The caller must not hold Reader.mu.
func wake(places []*place) {
	for _, p := range places {
		p.source.Wake()
	}
}
