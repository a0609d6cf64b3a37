package replica

import (
	"testing"
	"time"
)

func sessionParts(n int) []FetchPartition {
	parts := make([]FetchPartition, n)
	for i := range parts {
		parts[i].Name, parts[i].Index = []byte("t"), int32(i)
	}
	return parts
}

func TestSessionsShareAMemoryLimit(t *testing.T) {
	now := time.Unix(0, 0)
	c := NewSessions(SessionOptions{Slots: 100, BytesMax: 250 * sessionPartitionBytes, Now: func() time.Time { return now }})
	f := func(follower, want bool) {
		t.Helper()
		s := c.Open(sessionParts(100), false, follower)
		if kept := s != nil && c.Done(s) != 0; kept != want {
			t.Fatalf("follower: %v: the session is kept: %v, want %v", follower, kept, want)
		}
	}
	f(false, true)
	f(false, true)
	f(false, false)
	f(true, true)
	now = now.Add(time.Hour) // the others are no longer used
	f(false, true)
	if got := c.Stats().Sessions; got != 1 {
		t.Errorf("got %d sessions, want 1", got)
	}
}

// Even without a memory limit, partitions that do not exist cannot fill the cache.
func TestSessionsOfMissingPartitionsAreLimited(t *testing.T) {
	c := NewSessions(SessionOptions{Slots: 100})
	var ids []int32
	for range 3 {
		ids = append(ids, c.Done(c.Open(sessionParts(80_000), false, false)))
	}
	if got := c.Stats().Sessions; got != 2 {
		t.Errorf("got %d sessions, want the 2 that fit", got)
	}
	for _, id := range ids {
		c.Close(id)
	}
	if got := c.mu.ofConsumers; got != (sessionMemory{}) {
		t.Errorf("%+v is still charged", got)
	}
}

func TestSessionMayGrowUpToTheLimits(t *testing.T) {
	const all, missing = 2 * sessionMissingBytesMax, sessionMissingBytesMax
	c, s := NewSessions(SessionOptions{Slots: 100, BytesMax: all}), new(Session)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.chargeLocked(new(Session), sessionMemory{20, 10})
	c.chargeLocked(s, sessionMemory{7, 5})
	for m, want := range map[sessionMemory]bool{{all - 20, missing - 10}: true, {all - 19, missing - 10}: false, {all - 20, missing - 9}: false} {
		if got := c.fitsLocked(s, m, time.Now()); got != want {
			t.Errorf("%+v: fits %t, want %t", m, got, want)
		}
	}
}

func TestSessionIsChargedForForgottenPartitions(t *testing.T) {
	c := NewSessions(SessionOptions{Slots: 1})
	s := c.Open(sessionParts(1001), false, false)
	s.Retain(activeOf(s)[:1])
	c.Done(s)
	if bytes, _ := c.Memory(); bytes < 1000*sessionVacancyBytes || bytes > 2000*sessionVacancyBytes {
		t.Errorf("%d bytes are charged", bytes)
	}
}

func TestConnectionsMakeRoomForSessionsWithAnID(t *testing.T) {
	c := NewSessions(SessionOptions{Slots: 1, BytesMax: 500 * sessionPartitionBytes})
	s := c.OfConnection(t.Context(), 100, false)
	if c.Open(sessionParts(450), false, false) == nil || !s.removed {
		t.Error("the session of a connection keeps another one out")
	}
}
