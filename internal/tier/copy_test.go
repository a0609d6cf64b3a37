package tier

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
	"github.com/gregor-kafka/gregor/vfs"
)

// No time passes in this test, so only the roll can have started the uploads.
func TestRollStartsUpload(t *testing.T) {
	run(t, func(w *world) {
		leader, follower := w.node(1).lead(0), w.node(2)
		follower.write(0, 15, 15)
		w.wantSegments("")
		leader.write(0, 10, 10)
		leader.append(0, 10)
		w.wantSegments("0-9 10-19")
		follower.dropLocal()
		follower.wantOffsets(0, 15, 19)
		s := leader.status()
		w.want("status", fmt.Sprint(s.Leader, s.TieredEnd, s.RemoteSegments, s.RemoteBytes, s.LagSegments), fmt.Sprint(true, 19, 2, 20*batchSize, 0))
		w.wantText("upload", s.Upload, "offsets from 20 are in the active segment")
		pass(time.Minute)
		w.want("lag", leader.status().LagMs, 60_000)
		w.want("copied bytes", leader.Stats().Topics["t"].CopyBytes.Load(), 20*batchSize)
	})
}

func TestHighWatermarkStartsUpload(t *testing.T) {
	run(t, func(w *world) {
		n := w.node(1).lead(0)
		_, err := n.log.AppendAsLeader(logtest.Values(w, record.BuilderOptions{}, "a"), 0, commitlog.AppendOptions{Origin: record.Client})
		w.must(err)
		w.must(n.log.Roll())
		pass(round)
		w.wantSegments("")
		w.wantText("upload", n.status().Upload, "waiting for the followers")
		n.log.IncrementHighWatermark(1)
		pass(0)
		w.wantSegments("0-0")
	})
}

func TestUploadLagLimit(t *testing.T) {
	run(t, func(w *world) {
		n := w.node(1, func(s *Settings) { s.UploadLagMax = 8 * time.Second }).lead(0)
		pass(time.Second)
		n.append(0, 3)
		pass(5 * time.Second)
		w.wantSegments("")
		pass(3 * time.Second)
		w.wantSegments("0-2")
		w.store.Down()
		for range 5 {
			n.append(0, 1)
			pass(10 * time.Second)
		}
		w.want("segments rolled during the outage", n.status().LagSegments, 1)
	})
}

func TestCopyQuota(t *testing.T) {
	for name, limit := range map[string]func(*Settings){
		"broker": func(s *Settings) { s.CopyBytesPerSecond = batchSize },
		"plugin": func(s *Settings) { s.UploadBytesPerSecond = 2 * batchSize },
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(w *world) {
				n := w.node(1, limit).lead(0)
				n.write(0, 10, 10, 10)
				pass(11 * time.Second)
				w.want("tiered end", n.log.TieredEnd(), 19)
				n.settings.CopyBytesPerSecond, n.settings.UploadBytesPerSecond = 0, 0
				n.Reconfigure(n.settings)
				pass(0)
				w.wantSegments("0-9 10-19 20-29")
			})
		})
	}
}

func TestStoreFailureLosesNothing(t *testing.T) {
	for name, fault := range map[string]storetest.Fault{
		"down": {Err: storetest.ErrDown}, "throttling": {Err: storetest.ErrThrottled}, "expired": {Err: storetest.ErrExpired},
		"hangs": {Hang: true}, "responses are lost": {Err: storetest.ErrDown, AfterEffect: true},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(w *world) {
				n := w.node(1).lead(0)
				n.write(0, 10)
				w.store.SetFault(fault)
				n.write(0, 10, 10)
				pass(time.Minute)
				w.wantText("problems", strings.Join(problem.Lines(n.Problems()), "\n"), "object store s3://b/own/ has been failing")
				w.wantText("upload", n.status().Upload, "waiting for the object store")
				pass(time.Hour)
				n.dropLocal()
				n.wantOffsets(0, 10, 9)
				w.want("attempts", n.Stats().Total.CopyRequests.Load(), 2)
				if lines := strings.Count(w.logged.String(), "\n"); lines > 30 {
					w.Errorf("an hour's outage logged %d lines:\n%s", lines, &w.logged)
				}
				w.store.Heal()
				pass(probeIntervalMax)
				n.wantOffsets(0, 10, 29)
				pass(round)
				w.wantSegments("0-9 10-19 20-29")
				w.want("problems", n.Problems(), "[]")
				w.want("last error", n.status().LastError, "")
			})
		})
	}
}

func TestSlowStoreIsReported(t *testing.T) {
	run(t, func(w *world) {
		n := w.node(1).lead(0)
		w.failOn(storetest.Put, ".log", storetest.Fault{Delay: 2 * time.Minute})
		for range 11 {
			n.write(0, 1)
			pass(time.Minute)
		}
		w.wantText("problems", strings.Join(problem.Lines(n.Problems()), "\n"), "written faster than they are uploaded: 1, the first is t-0")
		w.store.Heal()
		pass(2 * time.Minute)
		w.want("problems", n.Problems(), "[]")
	})
}

// The store works, but one partition's objects are rejected.
func TestPartitionFailureIsReported(t *testing.T) {
	run(t, func(w *world) {
		n := w.node(1).lead(0)
		w.failOn(storetest.Put, ".indexes", storetest.Fault{Err: storetest.ErrExpired})
		n.write(0, 10)
		pass(time.Minute)
		w.wantText("problems", strings.Join(problem.Lines(n.Problems()), "\n"), "the first is t-0, which has failed to upload for 1m")
		w.wantText("last error", n.status().LastError, "ExpiredToken")
		w.want("objects of failed uploads", w.store.Keys("own/t-"), []string{})
		w.store.Heal()
		pass(grace + 2*round)
		w.wantSegments("0-9")
	})
}

// aiven#820 and aiven#596: an upload that never ends is canceled, counted and retried.
func TestAiven820(t *testing.T) {
	run(t, func(w *world) {
		n := w.node(1).lead(0)
		var first string
		w.store.SetHook(func(r storetest.Request) storetest.Fault {
			if !strings.HasSuffix(r.Key, ".log") || r.Op != storetest.Put {
				return storetest.Fault{}
			}
			if first == "" {
				first = r.Key
			}
			return storetest.Fault{Hang: r.Key == first}
		})
		n.write(0, 10)
		w.wantText("upload", n.status().Upload, "uploading offsets 0 to 9")
		pass(uploadStalled + time.Minute)
		n.wantOffsets(0, 0, 9)
		w.want("errors", n.Stats().Total.CopyErrors.Load(), 1)
		w.wantText("log", w.logged.String(), "no progress")
	})
}

// The Manager has not been told yet that the leadership has ended.
func TestFormerLeaderDoesNotFinishUpload(t *testing.T) {
	run(t, func(w *world) {
		n := w.node(1).lead(0)
		w.store.Slow(time.Second)
		n.write(0, 10)
		n.leaderEpoch.Store(-1)
		pass(round)
		w.wantSegments("0-9?")
		w.want("objects that an unclean leader may need", len(w.store.Keys("own/t-")), 3)
		n.wantOffsets(0, 0, -1)
		n.lead(1)
		pass(grace + 2*round)
		w.wantSegments("0-9")
	})
}

// Reading a full-size segment can take longer than a shutdown may.
func TestCloseInterruptsVerification(t *testing.T) {
	run(t, func(w *world) {
		n := w.node(1).lead(0)
		for range 20 {
			batch := logtest.Values(w, record.BuilderOptions{}, strings.Repeat("a", 500_000))
			_, err := n.log.AppendAsLeader(batch, 0, commitlog.AppendOptions{Origin: record.Client})
			w.must(err)
		}
		n.log.IncrementHighWatermark(20)
		var reads atomic.Int32
		n.disk.SetHook(func(op vfs.Op) error {
			if op.Kind == vfs.OpRead && strings.HasSuffix(op.Name, ".log") {
				reads.Add(1)
				time.Sleep(time.Second)
			}
			return nil
		})
		w.must(n.log.Roll())
		pass(2500 * time.Millisecond)
		w.want("reads before the shutdown", reads.Load(), 3)
		n.stop()
		w.want("reads after the shutdown", reads.Load(), 3)
		w.want("warnings", &w.logged, "")
		w.wantSegments("")

		n.disk.SetHook(nil)
		n.start()
		n.lead(1)
		pass(round)
		w.wantSegments("0-19")
	})
}

func TestAbandonedUploadIsSwept(t *testing.T) {
	run(t, func(w *world) {
		crashed, next := w.node(1).lead(0), w.node(2)
		w.store.SetHook(func(r storetest.Request) storetest.Fault {
			return storetest.Fault{Hang: r.Op == storetest.Delete || strings.HasSuffix(r.Key, "manifest")}
		})
		crashed.write(0, 10)
		crashed.stop()
		w.store.Heal()
		w.store.Set("own/another-cluster", nil)
		next.write(0, 5, 5)
		next.lead(1)
		pass(grace - round)
		w.want("objects within the grace period", len(w.store.Keys("own/t-")), 8)
		pass(3 * round)
		w.wantSegments("0-4 5-9")
		w.want("swept", next.Stats().Abandoned, 1)
		w.want("other objects", len(w.store.Keys("own/another")), 1)
	})
}

func TestCustomMetadataLimitStopsCopying(t *testing.T) {
	run(t, func(w *world) {
		n := w.node(1, func(s *Settings) { s.CustomMetadataMax = 2 })
		n.storage.Close()
		var err error
		n.storage, err = remote.New(w.store, remote.Options{Prefix: "own/", CustomFields: []string{"OBJECT_KEY"}})
		w.must(err)
		n.o.Storage = n.storage
		n.lead(0).write(0, 10)
		pass(grace + 2*round)
		w.wantSegments("")
		w.want("attempts", n.Stats().Total.CopyRequests.Load(), 1)
		w.wantText("problems", strings.Join(problem.Lines(n.Problems()), "\n"), "remote.log.metadata.custom.metadata.max.bytes")
	})
}
