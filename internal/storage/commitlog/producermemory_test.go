package commitlog

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/recovery"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/vfs"
)

const producerBytes = 80 // of a producer with one batch

var webClient = statebudget.Creator{Principal: "User:web", ClientID: "page"}

// A smallBroker has logs that share a producer.Pool. It is for a bubble.
type smallBroker struct {
	t       *testing.T
	account *statebudget.Account
	pool    *producer.Pool
}

// newSmallBroker returns a broker whose leaders admit that many producers. With 0 it has no limit.
func newSmallBroker(t *testing.T, producers int64) *smallBroker {
	account := statebudget.New(6 * producers * producerBytes).Account(statebudget.Producers)
	return &smallBroker{t, account, producer.NewPool(account, nil)}
}

func (b *smallBroker) options(fs vfs.FS) Options {
	o := runningOptions(fs)
	o.Config.SegmentBytes, o.Config.SegmentIndexBytes, o.Config.SegmentMs = 1<<30, 1<<20, 1<<40
	o.Disk = &Disk{Producers: b.pool, StartedMs: agoMs(0)}
	return o
}

func (b *smallBroker) open() *Log { return openLog(b.t, b.options(vfs.NewMem())) }

func batchNow(t *testing.T, id int64, sequence int32) []byte {
	return spec{timestamp: agoMs(0), producer: &record.Producer{ID: id, BaseSequence: sequence}}.build(t)
}

func send(l *Log, set []byte) (AppendInfo, error) {
	return l.AppendAsLeader(slices.Clone(set), 0, AppendOptions{Origin: record.Client, Creator: webClient})
}

func wantSent(t *testing.T, l *Log, set []byte, want error) AppendInfo {
	t.Helper()
	info, err := send(l, set)
	if !errors.Is(err, want) {
		t.Fatalf("producer %d: got %v, want %v", record.Batch(set).ProducerID(), err, want)
	}
	return info
}

// fillUp writes with new producers from an ID on, and returns the first one that is refused.
func fillUp(t *testing.T, l *Log, id int64) int64 {
	t.Helper()
	for end := id + 100_000; id < end; id++ {
		if _, err := send(l, batchNow(t, id, 0)); err != nil {
			if !errors.Is(err, ErrNoProducerMemory) || !strings.Contains(err.Error(), "kind producers") {
				t.Fatal(err)
			}
			return id
		}
	}
	t.Fatal("no producer was refused")
	return 0
}

// copyRest copies the rest of the leader's log in small fetches, and calls after for each.
func copyRest(t *testing.T, leader, follower *Log, committed int64, after func()) {
	t.Helper()
	for follower.Offsets().End < leader.Offsets().End {
		r, err := leader.Read(follower.Offsets().End, 8<<10, ReadLogEnd, segment.WholeFirst)
		must(t, err)
		_, err = follower.AppendCopies(contents(t, r), 0, committed)
		must(t, err)
		after()
	}
}

func TestIdleProducersGiveWayAcrossLogs(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := newSmallBroker(t, 1000)
		quiet, busy := b.open(), b.open()
		wantSent(t, quiet, spec{timestamp: agoMs(0), producer: &record.Producer{ID: 1}, txn: true}.build(t), nil)
		for id := int64(2); id < 300; id++ {
			wantSent(t, quiet, batchNow(t, id, 0), nil)
		}
		var sets [][]byte
		const interval = 2 * time.Second
		for id := int64(1000); id < 6000; id++ {
			time.Sleep(interval)
			sets = append(sets, batchNow(t, id, 0))
			wantSent(t, busy, sets[len(sets)-1], nil)
			if b.account.Short() || b.account.Used() > b.account.Limit() {
				t.Fatalf("producer %d: short of memory with %d bytes", id, b.account.Used())
			}
		}
		if got := quiet.Producers(); len(got) != 1 || got[0].TxnStartOffset != 0 {
			t.Errorf("the quiet log has %d producers, want only the open transaction", len(got))
		}
		for _, set := range sets[len(sets)-700:] { // more than those that are not idle
			if !wantSent(t, busy, set, nil).Duplicate {
				t.Fatalf("producer %d is forgotten before older ones", record.Batch(set).ProducerID())
			}
		}
		wantSent(t, quiet, batchNow(t, 2, 1), nil) // a forgotten producer continues
		must(t, quiet.Close())
		busy.Abandon()
		if used := b.account.Used(); used != 0 {
			t.Errorf("closed logs count %d bytes", used)
		}
	})
}

func TestOnlyNewProducersAreRefused(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := newSmallBroker(t, 1000)
		l, other := b.open(), b.open()
		wantSent(t, l, batchNow(t, 1, 0), nil)
		wantSent(t, l, batchNow(t, 1, 1), nil)
		first := batchNow(t, 10, 0)
		wantSent(t, l, first, nil)
		refused := fillUp(t, l, 11)
		if by, _ := b.account.MainCreator(); by != webClient || !b.account.Short() || refused < 990 {
			t.Errorf("refused producer %d, with the main creator %v and short %t", refused, by, b.account.Short())
		}
		wantSent(t, l, batchNow(t, 1, 2), nil)
		wantSent(t, other, batchNow(t, 1, 0), nil) // an active producer writes to a further partition
		wantSent(t, other, batchNow(t, refused, 0), ErrNoProducerMemory)
		if !wantSent(t, l, first, nil).Duplicate {
			t.Error("a recent producer is forgotten")
		}
		if _, err := l.Guard(record.Producer{ID: refused}, true, webClient); !errors.Is(err, ErrNoProducerMemory) {
			t.Errorf("the guard of a new producer: got %v", err)
		}
		_, err := l.Guard(record.Producer{ID: 1, BaseSequence: 3}, false, webClient)
		must(t, err)
		_, err = l.AppendAsLeader(record.EndTxnMarker(record.EndTxn{ProducerID: 5, Timestamp: agoMs(0)}), 0, AppendOptions{Origin: record.Coordinator})
		must(t, err)

		time.Sleep(producer.IdleTime - time.Second)
		wantSent(t, l, batchNow(t, refused, 0), ErrNoProducerMemory)
		time.Sleep(2 * time.Second)
		wantSent(t, l, batchNow(t, refused+1, 0), nil)
		wantSent(t, l, batchNow(t, refused, 1), ErrNoProducerMemory) // it was in flight, and must not overtake
		wantSent(t, l, batchNow(t, refused, 0), nil)
		wantSent(t, l, batchNow(t, refused, 1), nil)
	})
}

func TestAdmittedProducersMayGrow(t *testing.T) {
	f := func(name string, batchOf func(t *testing.T, id int64, sequence int32) []byte) {
		bubble.Test(t, func(t *testing.T) {
			b, fs := newSmallBroker(t, 1000), vfs.NewMem()
			leader := openLog(t, b.options(fs))
			var admitted int64
			for ; ; admitted++ {
				if _, err := send(leader, batchOf(t, admitted, 0)); err != nil {
					break
				}
			}
			const batches = 5
			for sequence := int32(1); sequence < batches; sequence++ {
				time.Sleep(time.Second)
				for id := range admitted {
					wantSent(t, leader, batchOf(t, id, sequence), nil)
				}
			}
			must(t, leader.Flush())
			wantAllKnown := func(who string, b *smallBroker, l *Log) {
				t.Helper()
				if used := b.account.Used(); used > b.account.Limit()*8/5 || int64(l.NumProducers()) != admitted || admitted < 500 {
					t.Fatalf("%s: %s has %d of %d producers in %d bytes", name, who, l.NumProducers(), admitted, used)
				}
				for id := int64(0); id < admitted; id += 37 {
					for i := range int64(batches) {
						sequence := (id + i) % batches
						info := wantSent(t, l, batchOf(t, id, int32(sequence)), nil)
						if !info.Duplicate || info.FirstOffset != sequence*admitted+id {
							t.Fatalf("%s: %s: the retry of producer %d, sequence %d: got %+v", name, who, id, sequence, info)
						}
					}
					wantSent(t, l, batchOf(t, id/2, batches+1), producer.ErrOutOfOrderSequence)
				}
			}
			wantAllKnown("the leader", b, leader)

			other := newSmallBroker(t, 1000)
			follower := other.open()
			copyRest(t, leader, follower, 0, func() {})
			wantAllKnown("a follower", other, follower)

			restarted := newSmallBroker(t, 1000)
			wantAllKnown("a recovered log", restarted, openLog(t, restarted.options(fs.CrashClone(rand.New(rand.NewPCG(1, 1))))))
		})
	}
	f("idempotent", batchNow)
	f("transactional", func(t *testing.T, id int64, sequence int32) []byte {
		return spec{timestamp: agoMs(0), producer: &record.Producer{ID: id, BaseSequence: sequence}, txn: true}.build(t)
	})
}

func TestGrowthLeavesRoomForActiveProducers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := newSmallBroker(t, 1000)
		l, other := b.open(), b.open()
		admitted := fillUp(t, l, 0)
		for id := range admitted {
			wantSent(t, l, batchNow(t, id, 1), nil)
			if id%50 == 0 {
				wantSent(t, other, batchNow(t, id, 0), nil)
			}
		}
	})
}

func TestRetryOfTrimmedBatchThatIsNotFound(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l := newSmallBroker(t, 1000).open()
		admitted := fillUp(t, l, 0)
		must(t, l.Roll())
		for id := range admitted {
			wantSent(t, l, batchNow(t, id, 1), nil)
		}
		mustAppend(t, l, spec{timestamp: agoMs(0)}.build(t)) // it advances the high watermark
		must(t, l.IncrementLogStart(admitted))
		if n, err := l.DeleteOldSegments(hold.Unchecked(), time.Now()); n != 1 || err != nil {
			t.Fatalf("deleted %d segments: %v", n, err)
		}
		wantSent(t, l, batchNow(t, 0, 0), ErrUnknownRetry)
		wantSent(t, l, batchNow(t, 0, 2), nil)
	})
}

func TestFailoverAtTheLimitWritesNoDuplicate(t *testing.T) {
	f := func(name string, followerSize int64, leaders int, wantAllKnown bool) {
		bubble.Test(t, func(t *testing.T) {
			b := newSmallBroker(t, followerSize)
			var follower *Log
			var sets [][]byte
			for range leaders {
				leader := newSmallBroker(t, 2000).open()
				follower, sets = b.open(), nil
				for id := range fillUp(t, leader, 0) {
					sets = append(sets, batchNow(t, id, 0))
				}
				copyRest(t, leader, follower, 0, func() {
					if used := b.account.Used(); used > b.account.Limit()*8/5 {
						t.Fatalf("%s: the follower has %d bytes", name, used)
					}
				})
			}
			must(t, follower.TruncateTo(follower.Offsets().End-1))
			sets = sets[:len(sets)-1]
			known := 0
			for _, set := range sets {
				info, err := follower.AppendAsLeader(slices.Clone(set), 1, AppendOptions{Origin: record.Client}) // it needs no room
				switch {
				case info.Duplicate:
					known++
				case !errors.Is(err, ErrUnknownRetry):
					t.Fatalf("%s: the retry of producer %d: got %v, at offset %d", name, record.Batch(set).ProducerID(), err, info.FirstOffset)
				}
			}
			if (known == len(sets)) != wantAllKnown || !wantSent(t, follower, sets[len(sets)-1], nil).Duplicate {
				t.Errorf("%s: %d of %d retries are recognized", name, known, len(sets))
			}
			time.Sleep(time.Minute)
			_, err := follower.AppendAsLeader(batchNow(t, 1_000_000, 0), 1, AppendOptions{Origin: record.Client})
			must(t, err)
		})
	}
	f("equal brokers", 2000, 1, true)
	f("a smaller replica", 500, 1, false)
	f("a follower of several full leaders", 2000, 3, false)
}

// weekOfProducers returns a log in which 20,000 producers have written once, all but the last 2,000 over a day ago.
func weekOfProducers(t *testing.T) (*Log, *vfs.Mem) {
	fs := vfs.NewMem()
	l := openLog(t, newSmallBroker(t, 0).options(fs))
	for id := range int64(20_000) {
		if id%2000 == 0 {
			time.Sleep(25 * time.Hour)
		}
		wantSent(t, l, batchNow(t, id, 0), nil)
	}
	must(t, l.Flush())
	return l, fs
}

func TestExpiredProducersAreNotBuilt(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		leader, fs := weekOfProducers(t)
		const peakMax = 5000
		wantLastDay := func(when string, l *Log, peak int) {
			t.Helper()
			l.ExpireProducers(time.Now())
			if got := l.NumProducers(); got != 2000 || peak > peakMax {
				t.Errorf("%s: got %d producers and a peak of %d, want 2000 and at most %d", when, got, peak, peakMax)
			}
		}

		o := newSmallBroker(t, 0).options(fs.CrashClone(rand.New(rand.NewPCG(1, 1))))
		recovered := openLog(t, o)
		snapshot, err := o.FS.Stat(recovered.mu.snapshots.Path(20_000)) // recovery writes what it has built
		must(t, err)
		wantLastDay("after a crash", recovered, int(snapshot.Size()/46))

		follower, peak := newSmallBroker(t, 0).open(), 0
		copyRest(t, leader, follower, leader.Offsets().End, func() { peak = max(peak, follower.NumProducers()) })
		wantLastDay("a new replica", follower, peak)
	})
}

func TestCopyKeepsLatestProducersWithOldTimestamps(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		leader, follower := newSmallBroker(t, 0).open(), newSmallBroker(t, 0).open()
		backfill := func(id int64) []byte {
			return spec{timestamp: 1, producer: &record.Producer{ID: id}}.build(t)
		}
		for id := range int64(5000) {
			wantSent(t, leader, backfill(id), nil)
		}
		copyRest(t, leader, follower, 3000, func() {}) // the follower is in sync from offset 3000 on
		follower.ExpireProducers(time.Now())
		must(t, follower.TruncateTo(4999))
		for id := int64(3000); id < 4999; id++ {
			if !wantSent(t, follower, backfill(id), nil).Duplicate {
				t.Fatalf("producer %d is forgotten", id)
			}
		}

		late := newSmallBroker(t, 0).open()
		copyRest(t, leader, late, 5000, func() {})
		late.ExpireProducers(time.Now())
		if got := late.NumProducers(); got != 1000 || !wantSent(t, late, backfill(4000), nil).Duplicate {
			t.Errorf("a replica that has copied all batches has %d producers, want the last 1000", got)
		}
	})
}

func TestStartWithLessMemory(t *testing.T) {
	f := func(clean bool) {
		bubble.Test(t, func(t *testing.T) {
			fs := vfs.NewMem()
			l := openLog(t, newSmallBroker(t, 0).options(fs))
			for id := range int64(20_000) {
				wantSent(t, l, batchNow(t, id, 0), nil)
			}
			must(t, l.Flush())
			if clean {
				must(t, l.Close())
			}
			b := newSmallBroker(t, 2000)
			o := b.options(fs.CrashClone(rand.New(rand.NewPCG(1, 1))))
			o.Clean, o.RecoveryPoint = clean, 20_000
			var peak int64
			o.OnRecovery = func(recovery.Action) { peak = max(peak, b.account.Used()) }
			l = openLog(t, o)
			if limit := b.account.Limit(); peak > 2*limit || b.account.Used() > limit*8/5 || l.NumProducers() < 2000 {
				t.Errorf("clean %t: got %d producers, %d bytes and a peak of %d", clean, l.NumProducers(), b.account.Used(), peak)
			}
			if !wantSent(t, l, batchNow(t, 19_000, 0), nil).Duplicate {
				t.Errorf("clean %t: one of the latest producers is forgotten", clean)
			}
			_, err := l.AppendAsLeader(batchNow(t, 5, 0), 0, AppendOptions{Origin: record.Client})
			if !errors.Is(err, ErrUnknownRetry) {
				t.Errorf("clean %t: the retry of an evicted producer: got %v", clean, err)
			}
		})
	}
	f(false)
	f(true)
}

// A snapshot that lacks idle producers is not taken for a wrong one, which would cost a replay from an earlier one.
func TestSnapshotAfterEvictionIsTrusted(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := newSmallBroker(t, 1000)
		o := b.options(vfs.NewMem())
		l := openLog(t, o)
		fillUp(t, l, 0)
		must(t, l.Roll())
		time.Sleep(time.Hour)
		b.pool.Maintain(agoMs(0))
		wantSent(t, l, batchNow(t, 5000, 0), nil)
		want := l.NumProducers()
		must(t, l.Close())
		o.Clean, o.RecoveryPoint = true, l.Offsets().End
		o.OnRecovery = func(a recovery.Action) {
			if strings.Contains(a.Reason, "producer snapshot") {
				t.Errorf("recovery: %s", a.Reason)
			}
		}
		if got := openLog(t, o).NumProducers(); got != want || want > 900 || b.account.Short() {
			t.Errorf("got %d producers, want %d; short %t", got, want, b.account.Short())
		}
	})
}
