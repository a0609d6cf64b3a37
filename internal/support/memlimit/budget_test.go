package memlimit

import (
	"context"
	"runtime"
	"sync"
	"testing"
)

func TestBudget(t *testing.T) {
	b := NewBudget(100)
	if err := b.Acquire(t.Context(), 60); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := b.Acquire(ctx, 41); err == nil {
		t.Error("acquired more than the budget")
	}
	var wg sync.WaitGroup
	for range 20 {
		wg.Go(func() {
			if err := b.Acquire(t.Context(), 50); err != nil {
				t.Error(err)
			}
			b.Release(50)
		})
	}
	b.Release(60)
	wg.Wait()
	if err := b.Acquire(t.Context(), 1<<40); err != nil { // takes the whole budget
		t.Fatal(err)
	}
	b.Release(1 << 40)
	if b.mu.used != 0 || len(b.mu.waiters) != 0 {
		t.Errorf("%d used, %d waiters, want none", b.mu.used, len(b.mu.waiters))
	}
}

func TestTryAcquire(t *testing.T) {
	b := NewBudget(100)
	try := func(n int64, want bool) {
		t.Helper()
		if got := b.TryAcquire(n); got != want {
			t.Errorf("%d of 100, %d used: got %v", n, b.mu.used, got)
		}
	}
	try(60, true)
	try(41, false)
	try(40, true)
	try(1, false)
	b.Release(100)
	try(101, false)
	try(100, true)
	if b.Contended() {
		t.Error("Contended is true without waiters")
	}
	// Waiters take precedence over TryAcquire, and a canceled waiter unblocks the ones after it.
	ctx, cancel := context.WithCancel(t.Context())
	first, second := make(chan error), make(chan error)
	go func() { first <- b.Acquire(ctx, 80) }()
	waiters := func(n int) {
		for {
			b.mu.Lock()
			got := len(b.mu.waiters)
			b.mu.Unlock()
			if got == n {
				return
			}
			runtime.Gosched()
		}
	}
	waiters(1)
	go func() { second <- b.Acquire(t.Context(), 30) }()
	waiters(2)
	if !b.Contended() {
		t.Error("Contended is false with two waiters")
	}
	b.Release(50)
	try(1, false) // though 50 are free
	cancel()
	if err := <-first; err == nil {
		t.Error("a canceled Acquire succeeded")
	}
	if err := <-second; err != nil {
		t.Error(err)
	}
	if b.Contended() || b.mu.used != 80 {
		t.Errorf("%d used, contended %v", b.mu.used, b.Contended())
	}
	try(20, true)
	b.Release(100)
}
