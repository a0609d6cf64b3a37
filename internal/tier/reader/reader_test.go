package reader

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
)

const (
	uncommitted = commitlog.ReadUncommitted
	committed   = commitlog.ReadCommitted
)

func whole(offset int64) Query { return Query{offset, 1 << 20, uncommitted, segment.WholeFirst} }

func TestEveryOffset(t *testing.T) {
	inLayouts(t, func(f *fixture) {
		large := strings.Repeat("x", 5000) // gets entries in the offset index
		values := []string{"A", large, "B", large, large, "C", "D", "E"}
		f.tier(strings.Join(values[:6], " ") + " | e D | E")
		for i := range slices.Backward(values) {
			f.want(int64(i), uncommitted, strings.Join(values[i:], " "))
		}
	})
}

// Every flipped bit of an object without checksums gives an error with the object and the offsets, and no wrong record.
func TestBitFlips(t *testing.T) {
	run(t, remote.Options{Layout: remote.Local}, func(f *fixture) {
		s := f.tier("A e B C | D")[0]
		object := f.storage.Object(&s)
		good, _ := f.store.Bytes(object)
		for bit := range 8 * len(good) {
			bad := slices.Clone(good)
			bad[bit/8] ^= 1 << (bit % 8)
			f.store.Set(object, bad)
			f.storage.Reject(&s, 0, s.Size, nil) // empties the cache
			got, err := f.consume(0, 1<<20, uncommitted)
			offset := int64(bit / 8 / (len(good) / 3))
			corrupt, ok := errors.AsType[*remote.CorruptError](err)
			if !ok || corrupt.Object != object || corrupt.Start > offset || corrupt.End < offset || got != strings.TrimSpace("A B C"[:2*offset]) {
				f.Fatalf("byte %d, bit %d: got %q, %v", bit/8, bit%8, got, err)
			}
		}
	})
}

func TestCorruptionIsReportedUntilRepaired(t *testing.T) {
	run(t, remote.Options{Layout: remote.Local}, func(f *fixture) {
		s := f.tier("A B C | D")[0]
		object := f.storage.Object(&s)
		good, _ := f.store.Bytes(object)
		good = slices.Clone(good)
		f.store.Corrupt(object, 2*s.Size/3-1)
		for range 2 {
			_, _, err := f.fetch(whole(1))
			logtest.WantError(f, err, segment.ErrCorrupt, object, "offsets 1 to 1")
		}
		f.want(2, uncommitted, "C D")
		if n := strings.Count(f.logged.String(), object); n != 1 || len(f.Corruptions()) != 1 {
			f.Errorf("logged %d times, listed %v", n, f.Corruptions())
		}
		f.store.Set(object, good)
		f.fetch(whole(1)) // may find the corrupt bytes in the cache
		f.want(0, uncommitted, "A B C D")
		if len(f.Corruptions()) != 0 {
			f.Errorf("still listed: %v", f.Corruptions())
		}
	})
}

func TestMissingObject(t *testing.T) {
	inLayouts(t, func(f *fixture) {
		s := f.tier("A | B C | D")[1]
		f.store.Remove(f.storage.Object(&s))
		got, err := f.consume(0, 1<<20, uncommitted)
		logtest.WantError(f, err, remote.ErrMissing, f.storage.Object(&s), "offsets 1 to 2")
		if got != "A" || !errors.Is(err, segment.ErrCorrupt) || len(f.Corruptions()) != 1 {
			f.Errorf("got %q, %v, and %v", got, err, f.Corruptions())
		}
		f.must(f.catalog.Update(f.Context(), &s, remote.DeleteStarted))
		if len(f.Corruptions()) != 0 {
			f.Errorf("a deleted segment is still listed: %v", f.Corruptions())
		}
	})
}

// Overlapping segments give each offset once, and stand in for each other.
func TestKAFKA15168(t *testing.T) {
	for lost := range 5 {
		inLayouts(t, func(f *fixture) {
			other := f.newLog()
			f.write(other, "A t1 | B a1 | C D |")
			f.seqs[1] = 0
			list := append(f.upload(other), f.tier("A t1 B | a1 C D | E")...)
			for _, key := range f.store.Keys("") {
				if strings.Contains(key, list[lost].ID.String()) && !strings.HasSuffix(key, ".txnindex") {
					f.store.Remove(key)
				}
			}
			f.want(0, uncommitted, "A t1 B C D E")
			f.want(0, committed, "A B C D E")
		})
	}
}

// The records that an unclean election has discarded are not served, and neither are their markers and timestamps.
func TestKAFKA15241(t *testing.T) {
	inLayouts(t, func(f *fixture) {
		old := f.newLog()
		f.write(old, "A t1 a1 @90 |")
		f.upload(old)
		f.seqs[1] = 0
		f.write(f.log, "A t1 | e c1 @50 | E")
		f.log.SetTieredEnd(1)
		f.upload(f.log)
		f.deleteLocal()
		f.want(0, committed, "A t1 @50 E")
		f.wantLookup(60, -1)
		f.wantLookup(commitlog.MaxTimestamp, 3)
	})
}

// A fetch in a gap that compaction has left gets the next record, also from the next segment or the local log.
func TestKAFKA15388(t *testing.T) {
	inLayouts(t, func(f *fixture) {
		f.write(f.log, "A B C | D E | F G | H")
		for i, kept := range [][]int64{{1}, {3}, {5}} {
			u, err := f.log.NextUpload(t.Context(), kept[0], time.Now())
			f.must(err)
			s, set := u.Segment, logtest.Values(f, record.BuilderOptions{BaseOffset: kept[0], LeaderEpoch: new(int32)}, "kept")
			s.ID[0], s.Size, u.Files.Log = byte(i+1), int64(len(set)), strings.NewReader(string(set))
			u.Files.OffsetIndex, u.Files.TimeIndex = nil, nil
			_, err = f.storage.Upload(f.Context(), &s, u.Files)
			u.Release()
			f.must(errors.Join(err, f.catalog.AddFinished(f.Context(), s)))
		}
		f.log.SetTieredEnd(6)
		f.deleteLocal()
		for offset, count := range []int{3, 3, 2, 2, 1, 1, 0} {
			f.want(int64(offset), uncommitted, strings.Repeat("kept ", count)+"H")
		}
	})
}

func TestAbortedTransactions(t *testing.T) {
	for script, want := range map[string]string{
		"t1 a1 t1 c1 | A":                          "t1 A",
		"t1 A | B | C a1 | D":                      "A B C D",
		"t1 t2 | A c2 | B | a1":                    "t2 A B",
		"t1 t2 | a2 t2 | t3 c2 a3 | c1":            "t1 t2",
		"t1 c1 t1 | t2 a2 | t1 a1 t1 | t1 c1 t2 A": "t1 t1 t1",
	} {
		inLayouts(t, func(f *fixture) {
			f.tier(script)
			f.want(0, committed, want)
		})
	}
}

// read_committed downloads no transaction index that cannot matter.
func TestKAFKA16780(t *testing.T) {
	run(t, remote.Options{Layout: remote.Local}, func(f *fixture) {
		f.tier("t1 t2 c2 | " + strings.Repeat("A | ", 100) + "a1 | t3 a3 | t4 a4 | B")
		for offset, want := range map[int64]int{0: 1, 50: 0} {
			f.store.ResetCounts()
			if _, aborted, err := f.fetch(Query{offset, 1 << 20, committed, segment.WholeFirst}); err != nil || len(aborted) != want {
				f.Errorf("offset %d: got %v, %v", offset, aborted, err)
			}
			if got := f.store.Gets(".txnindex"); got != want {
				f.Errorf("offset %d: %d transaction indexes were downloaded, want %d", offset, got, want)
			}
		}
	})
}

// A marker that moves to the remote tier during a read is still found (redpanda#7043, KAFKA-16073).
func TestRedpanda7043(t *testing.T) {
	inLayouts(t, func(f *fixture) {
		f.tier("t1 A | a1")
		f.store.Slow(time.Second)
		if _, err := f.Read(f.source, Query{0, 1 << 20, committed, segment.WholeFirst}); err != ErrPending {
			f.Fatal(err)
		}
		synctest.Wait()
		f.store.Heal()
		f.tier("| B")
		f.want(0, committed, "A B")
	})
}

// A read of a segment that retention deletes meanwhile is out of range, and is no corruption.
func TestKAFKA15352(t *testing.T) {
	inLayouts(t, func(f *fixture) {
		s := f.tier("A | B | C")[0]
		f.store.Hang()
		f.Read(f.source, whole(0))
		synctest.Wait()
		f.must(f.log.IncrementLogStart(1))
		for _, key := range f.store.Keys("") {
			if strings.Contains(key, s.ID.String()) {
				f.store.Remove(key)
			}
		}
		f.store.Heal()
		<-f.woken
		if _, _, err := f.fetch(whole(0)); !errors.Is(err, commitlog.ErrOffsetOutOfRange) || f.logged.Len() > 0 {
			f.Errorf("got %v, and the log has %s", err, &f.logged)
		}
		f.want(1, uncommitted, "B C")
	})
}

// A consumer advances although every fetch ends before its download, and nothing is downloaded twice.
func TestAiven404(t *testing.T) {
	run(t, remote.Options{}, func(f *fixture) {
		f.tier("A | B")
		f.store.Slow(10 * time.Second)
		for range 3 { // also if the consumer comes back after the result has expired
			if _, err := f.Read(f.source, whole(0)); err != ErrPending {
				f.Fatal(err)
			}
			time.Sleep(500 * time.Millisecond)
		}
		time.Sleep(time.Minute)
		read, err := f.Read(f.source, whole(0))
		read.Slice.Release()
		if err != nil || read.Slice.Size() == 0 || f.store.Gets(".log") != 1 || f.Tasks() != 0 {
			f.Errorf("got %d bytes, %v, after %d downloads", read.Slice.Size(), err, f.store.Gets(".log"))
		}
	})
}

// Only a read that may return a whole first batch exceeds its limit, also with the result of another read.
func TestKAFKA19462(t *testing.T) {
	inLayouts(t, func(f *fixture) {
		f.tier("A B | C")
		f.Read(f.source, whole(0))
		<-f.woken
		for range 2 {
			read, err := f.Read(f.source, Query{0, 10, uncommitted, segment.CutFirst})
			read.Slice.Release()
			if err != nil || read.Slice.Size() > 10 || !read.Slice.FirstBatchIncomplete() {
				f.Errorf("got %d bytes, %v", read.Slice.Size(), err)
			}
		}
	})
}

// Until the metadata is replayed, reads fail after a wait and local records are served.
func TestKAFKA19599(t *testing.T) {
	run(t, remote.Options{}, func(f *fixture) {
		f.tier("A | B")
		f.Reader = New(f.storage, catalog.New(catalog.Options{Now: time.Now}), testSettings(), slog.New(slog.DiscardHandler))
		defer f.Close()
		began := time.Now()
		f.want(1, uncommitted, "B")
		if time.Since(began) != 0 {
			f.Error("the local read has waited")
		}
		if _, _, err := f.fetch(whole(0)); !errors.Is(err, catalog.ErrNotReady) || time.Since(began) != 250*time.Millisecond {
			f.Errorf("got %v after %v", err, time.Since(began))
		}
	})
}

func TestOffsetInNoSegment(t *testing.T) {
	run(t, remote.Options{}, func(f *fixture) {
		s := f.tier("A | B | C")[0]
		f.must(f.catalog.Update(f.Context(), &s, remote.DeleteStarted))
		if _, _, err := f.fetch(whole(0)); err != commitlog.ErrOffsetOutOfRange {
			f.Error(err)
		}
	})
}

func TestStoreFailure(t *testing.T) {
	inLayouts(t, func(f *fixture) {
		f.tier("@5 | B")
		f.store.Down()
		if _, _, err := f.fetch(whole(0)); !errors.Is(err, commitlog.ErrStorage) || len(f.Corruptions()) > 0 {
			f.Error(err)
		}
		f.store.Hang()
		ctx, cancel := context.WithTimeout(f.Context(), time.Second)
		defer cancel()
		if _, _, err := f.Lookup(ctx, f.source, commitlog.LookupRequest{Timestamp: 5}); err != context.DeadlineExceeded {
			f.Error(err)
		}
		f.store.Heal()
		f.want(0, uncommitted, "@5 B")
	})
}

func TestQuota(t *testing.T) {
	run(t, remote.Options{}, func(f *fixture) {
		s := f.tier(strings.Repeat("A ", 10) + "| B")[0]
		settings := testSettings()
		settings.BytesPerSecond = s.Size / 10
		f.Configure(settings)
		began := time.Now()
		if got, err := f.consume(0, 1<<20, uncommitted); err != nil || len(got) != 21 || time.Since(began).Round(time.Second) != 9*time.Second {
			f.Errorf("got %q, %v after %v", got, err, time.Since(began))
		}
	})
}

// A read that finds too many others is woken when one of them has ended.
func TestReadLimit(t *testing.T) {
	run(t, remote.Options{ReadAhead: -1}, func(f *fixture) {
		f.tier("A | B | C")
		settings := testSettings()
		settings.Reads = 1
		f.Configure(settings)
		f.store.Slow(time.Second)
		f.Read(f.source, whole(0))
		f.Read(f.source, whole(1))
		if f.Tasks() != 1 {
			f.Errorf("%d reads are running", f.Tasks())
		}
		f.want(1, uncommitted, "B C")
	})
}

// Lookups by time and of the largest timestamp cover both tiers, and nothing below the log start.
func TestKAFKA17552(t *testing.T) {
	inLayouts(t, func(f *fixture) {
		f.tier("@10 @90 @20 | @15 @60 | @60 @30 | @40 @60")
		for timestamp, want := range map[int64]int64{0: 0, 11: 1, 90: 1, 91: -1, -3: 1, -5: 6, -6: 7} {
			f.wantLookup(timestamp, want)
		}
		f.must(f.log.IncrementLogStart(2))
		for timestamp, want := range map[int64]int64{0: 2, 21: 4, 61: -1, -3: 4} {
			f.wantLookup(timestamp, want)
		}
		f.write(f.log, "@70")
		f.wantLookup(61, 9)
		f.wantLookup(commitlog.MaxTimestamp, 9)
	})
}
