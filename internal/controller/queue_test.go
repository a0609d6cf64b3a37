package controller

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// A fakeQuorum accepts proposals immediately, and commits them when the test tells it to.
type fakeQuorum struct {
	mu        sync.Mutex // guards tail, which periodic tasks change concurrently
	tail      quorum.Tail
	stale     int           // the number of proposals to reject as stale
	rejection error         // returned for every proposal
	commit    chan error    // the outcome of all proposals; closing it commits them
	proposed  []int         // numbers of records
	called    chan struct{} // receives one value per proposal
}

func newFakeQuorum(t *testing.T) *fakeQuorum {
	q := &fakeQuorum{tail: quorum.Tail{Image: metadata.NewImage("c")}, commit: make(chan error), called: make(chan struct{}, 100)}
	rules := testRules()
	records, _, err := registerBroker(q.tail.Image, registration(1), 0, &rules)
	if err != nil {
		t.Fatal(err)
	}
	if q.tail, err = tailAfter(q.tail, records); err != nil {
		t.Fatal(err)
	}
	return q
}

// tailAfter returns the tail after records are appended.
func tailAfter(tail quorum.Tail, records []metadata.Record) (quorum.Tail, error) {
	next := tail.NextOffset + int64(len(records))
	img, _, err := tail.Image.Apply(records, next-1, 1)
	return quorum.Tail{Image: img, NextOffset: next}, err
}

func (q *fakeQuorum) Tail() quorum.Tail {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.tail
}

func (q *fakeQuorum) Propose(_ context.Context, tail quorum.Tail, records []metadata.Record) (func(context.Context) error, error) {
	q.called <- struct{}{}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.rejection != nil {
		return nil, q.rejection
	}
	if q.stale > 0 {
		q.stale--
		return nil, quorum.ErrStale
	}
	if len(records) > 0 {
		q.proposed = append(q.proposed, len(records))
		var err error
		if q.tail, err = tailAfter(tail, records); err != nil {
			return nil, err
		}
	}
	return func(ctx context.Context) error {
		select {
		case err := <-q.commit:
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	}, nil
}

// createOne creates a topic and returns the error of the topic or of the request.
func createOne(ctx context.Context, c *Controller, name string) error {
	created, err := c.CreateTopics(ctx, []NewTopic{{Name: name, Partitions: 1, ReplicationFactor: 1}}, false)
	if err != nil {
		return err
	}
	return created[0].Err
}

// Requests are decided in order, each on the earlier proposals. No response is sent before the commit, not even a
// rejection that depends on uncommitted records.
func TestDecidesOnProposed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		q := newFakeQuorum(t)
		c := New(Options{Quorum: q, Rules: testRules()})
		defer c.Close()
		responses := make(chan error, 3)
		for _, name := range []string{"a", "b", "a"} {
			go func() { responses <- createOne(t.Context(), c, name) }()
			synctest.Wait()
		}
		if len(q.proposed) != 2 || q.tail.Image.NumTopics() != 2 || len(responses) > 0 {
			t.Errorf("before the commit: %d proposals, %d topics, %d responses", len(q.proposed), q.tail.Image.NumTopics(), len(responses))
		}
		close(q.commit)
		synctest.Wait()
		rejected := 0
		for range 3 {
			if err := <-responses; err != nil {
				rejected++
				if KindOf(err) != TopicAlreadyExists {
					t.Error(err)
				}
			}
		}
		if rejected != 1 {
			t.Errorf("%d rejected, want 1", rejected)
		}
	})
}

// If the records that a decision builds on fail to commit, the request fails too.
func TestCommitFailureFailsDependentRequests(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		q := newFakeQuorum(t)
		c := New(Options{Quorum: q, Rules: testRules()})
		defer c.Close()
		responses := make(chan error, 2)
		for range 2 {
			go func() { responses <- createOne(t.Context(), c, "a") }()
			synctest.Wait()
		}
		broken := errors.New("the disk is gone")
		for range 2 {
			q.commit <- broken
		}
		for range 2 {
			if err := <-responses; !errors.Is(err, broken) {
				t.Errorf("got %v", err)
			}
		}
	})
}

// A decision on stale metadata is made again on the newest metadata.
func TestDecidesAgain(t *testing.T) {
	q := newFakeQuorum(t)
	q.stale = 3
	close(q.commit)
	c := New(Options{Quorum: q, Rules: testRules()})
	defer c.Close()
	if err := createOne(t.Context(), c, "a"); err != nil || len(q.proposed) != 1 || len(q.called) != 4 {
		t.Errorf("got %v after %d proposals, of which %d were accepted", err, len(q.called), len(q.proposed))
	}
}

func TestNotController(t *testing.T) {
	q := newFakeQuorum(t)
	c := New(Options{Quorum: q, Rules: testRules()})
	f := func(name string, want Kind) {
		t.Helper()
		if err := createOne(t.Context(), c, name); KindOf(err) != want {
			t.Errorf("%s: got %v, want %v", name, err, want)
		}
	}
	q.rejection = quorum.ErrNotLeader
	f("on a node that does not lead", NotController)
	q.rejection = nil
	go func() { q.commit <- quorum.ErrNotLeader }()
	f("that leads no more when it is committed", NotController)
	appended := errors.Join(quorum.ErrNotLeader, quorum.ErrOutcomeUnknown)
	go func() { q.commit <- appended }()
	f("whose successor may commit only other records", NotController) // without brokers, the topic has no records
	go func() { q.commit <- appended }()
	err := c.change(t.Context(), func(*metadata.Image) ([]metadata.Record, error) {
		return []metadata.Record{&metadata.TopicRecord{Name: "t", TopicID: [16]byte{1: 1}}}, nil
	})
	if KindOf(err) != OutcomeUnknown {
		t.Errorf("records that the successor may commit: got %v, want %v", err, OutcomeUnknown)
	}
	go func() { q.commit <- quorum.ErrClosed }()
	f("that stops", NotController)
	c.Close()
	f("that has stopped", NotController)
}

// A caller can stop waiting without delaying the next request.
func TestCallerStopsWaiting(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		q := newFakeQuorum(t)
		c := New(Options{Quorum: q, Rules: testRules()})
		defer c.Close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := createOne(ctx, c, "a"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v", err)
		}
		if err := createOne(ctx, c, "b"); !errors.Is(err, context.DeadlineExceeded) || len(q.proposed) != 1 {
			t.Errorf("canceled request: %v, %d proposals", err, len(q.proposed))
		}
		close(q.commit)
		if err := createOne(t.Context(), c, "c"); err != nil {
			t.Error(err)
		}
	})
}

// Validation proposes nothing.
func TestValidateOnly(t *testing.T) {
	q := newFakeQuorum(t)
	close(q.commit)
	c := New(Options{Quorum: q, Rules: testRules()})
	defer c.Close()
	created, err := c.CreateTopics(t.Context(), []NewTopic{{Name: "a", Partitions: 1, ReplicationFactor: 1}}, true)
	if err != nil || created[0].Err != nil || len(q.proposed) > 0 {
		t.Errorf("got %+v, %v, and %d proposals", created, err, len(q.proposed))
	}
}
