package replica

import (
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/vfs"
)

// A producer waits for the first sync of a log, in which one operation fails.
func TestSyncIsRetriedOnlyIfItCouldNotStart(t *testing.T) {
	f := func(name, value string, kind vfs.OpKind, file string, fault error, committed bool, after time.Duration) {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				fsys := vfs.NewMem()
				b := openTestManager(t, fsys, func(c *commitlog.Config) { c.FlushMessages = 1 })
				defer b.Close()
				b.create("t", 1, testNode, []int32{testNode}, []int32{testNode})
				var failed atomic.Bool
				fsys.SetHook(func(op vfs.Op) error {
					if op.Kind == kind && strings.HasSuffix(op.Name, file) && !failed.Swap(true) {
						synctest.Wait() // until the producer waits
						return fault
					}
					return nil
				})
				p, began := b.partition("t"), time.Now()
				_, err := p.Append(set(t, value), client)
				wantError(t, err, nil)
				err = p.AwaitCommitted(t.Context(), p.Tenure(), 1, began.Add(time.Minute))
				if (err == nil) != committed || time.Since(began) != after {
					t.Errorf("got %v after %v, want committed: %t after %v", err, time.Since(began), committed, after)
				}
			})
		})
	}
	large := strings.Repeat("a", 100<<10) // too large for the journal
	f("no fault", large, vfs.OpSync, ".log", nil, true, 0)
	f("out of descriptors", large, vfs.OpSyncDir, "data", syscall.EMFILE, true, flushRetryDelay)
	f("failed sync", large, vfs.OpSync, ".log", syscall.EIO, false, 0)
	// Without the journal, the log syncs its own files.
	f("journal out of descriptors", "a", vfs.OpSyncDir, "data", syscall.EMFILE, true, 0)
	f("journal on a full disk", "a", vfs.OpWrite, "gregor-journal", syscall.ENOSPC, true, 0)
}

// The sync takes a minute, and the event comes after a second.
func TestWhatEndsTheWaitForASync(t *testing.T) {
	f := func(name string, event func(*testManager), timeout time.Duration, want error, after time.Duration) {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				fsys := vfs.NewMem()
				b := openTestManager(t, fsys, nil)
				defer b.Close()
				b.create("t", 1, testNode, []int32{testNode}, []int32{testNode})
				p, began := b.partition("t"), time.Now()
				_, err := p.Append(set(t, "a"), client)
				wantError(t, err, nil)
				fsys.SetHook(func(op vfs.Op) error {
					if op.Kind == vfs.OpSync && strings.HasSuffix(op.Name, ".log") {
						time.Sleep(time.Minute - time.Since(began))
					}
					return nil
				})
				time.AfterFunc(time.Second, func() { event(b) })
				wantError(t, p.Sync(t.Context(), began.Add(timeout)), want)
				if got := time.Since(began); got != after {
					t.Errorf("the wait took %v, want %v", got, after)
				}
				time.Sleep(2 * time.Minute) // until the sync has ended
			})
		})
	}
	nothing := func(*testManager) {}
	f("synced", nothing, time.Hour, nil, time.Minute)
	f("deadline", nothing, 2*time.Second, ErrTimedOut, 2*time.Second)
	f("no longer the leader", func(b *testManager) { b.lead(1, metadata.NoLeader) }, time.Hour, ErrNotLeaderOrFollower, time.Second)
}
