package commitlog

import (
	"testing"

	"github.com/gregor-kafka/gregor/vfs"
)

// benchmarkOpen opens a log of 8 segments with 4 MiB each, in batches of about 1 KiB. The file system is in memory.
func benchmarkOpen(b *testing.B, clean bool) {
	o := testOptions(vfs.NewMem())
	o.Config.SegmentBytes, o.Config.IndexIntervalBytes = 4<<20, 4096
	l, err := Open(o)
	must(b, err)
	for a := newAppender(b, l, 1000); l.Size() < 32<<20-64<<10; {
		a.append(b)
	}
	end := l.Offsets().End
	must(b, l.Close())
	o.Clean = clean
	if clean {
		o.RecoveryPoint = end
	} else {
		b.SetBytes(l.Size())
	}
	b.ReportAllocs()
	for b.Loop() {
		if l, err = Open(o); err != nil || l.Offsets().End != end {
			b.Fatalf("the log does not end at %d: %v", end, err)
		}
		l.Abandon()
	}
}

// BenchmarkOpenClean opens a log after a clean shutdown, without a CleanState.
func BenchmarkOpenClean(b *testing.B) { benchmarkOpen(b, true) }

// BenchmarkRecover opens a log after a crash, and verifies all of it.
func BenchmarkRecover(b *testing.B) { benchmarkOpen(b, false) }
