package segment

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"
)

var errCorruptBytes = errors.New("corrupt bytes")

// recordingHealth returns a health that records each corrupt range that it reports.
func recordingHealth() (*health, *[]string) {
	var names []string
	h := new(health)
	h.mu.onCorruption = func(_ string, d Damage) { names = append(names, fmt.Sprintf("%d+%d", d.Position, d.Size)) }
	return h, &names
}

// Each corrupt range, identified by position and size, is reported once.
func TestCorruptionIsReportedOnce(t *testing.T) {
	h, names := recordingHealth()
	f := func(want string, list ...Damage) {
		t.Helper()
		*names = nil
		found := h.setLocked(new(fileSet), list)
		if got := fmt.Sprint(*names); got != want || found != (len(*names) > 0) {
			t.Errorf("%v: reported %s, found %v, want %s", list, got, found, want)
		}
		if len(h.list()) != len(list) {
			t.Errorf("%v: the list is %v", list, h.list())
		}
	}
	a, b := Damage{Position: 10, Size: 5}, Damage{Position: 20, Size: 5}
	f("[10+5]", a)
	f("[]", a)
	f("[20+5]", a, b)
	f("[]", b)
	f("[10+5]", a)
	f("[10+7]", Damage{Position: 10, Size: 7})
	f("[]")
	f("[10+5 20+5]", a, b)
}

// A truncation drops the corrupt ranges that do not end before it, and shortens or drops lost offset ranges.
func TestTruncateDropsCorruptRanges(t *testing.T) {
	bytesLost := Damage{Position: 10, Size: 10, First: 5, End: 8, Err: errCorruptBytes}
	loss := Damage{Position: 20, First: 8, End: 12, Err: errCorruptBytes}
	f := func(position, offset int64, want ...Damage) {
		t.Helper()
		h, _ := recordingHealth()
		h.setLocked(new(fileSet), []Damage{bytesLost, loss})
		h.truncateLocked(new(fileSet), position, offset)
		if !slices.Equal(h.list(), want) {
			t.Errorf("truncated at byte %d, offset %d: got %v, want %v", position, offset, h.list(), want)
		}
	}
	shorter := loss
	shorter.End = 9
	f(30, 20, bytesLost, loss)
	f(20, 12, bytesLost, loss)
	f(20, 9, bytesLost, shorter)
	f(20, 8, bytesLost)
	f(19, 8)
	f(10, 5)
}

// A lost offset after the last batch yields a *CorruptError, and any later offset ErrNotFound.
func TestLossAt(t *testing.T) {
	f := func(list []Damage, offset int64, want bool) {
		t.Helper()
		h, _ := recordingHealth()
		h.setLocked(new(fileSet), list)
		err := h.lossAt(new(fileSet), offset)
		if _, lost := errors.AsType[*CorruptError](err); lost != want || !lost && err != ErrNotFound {
			t.Errorf("offset %d with %v: got %v", offset, list, err)
		}
	}
	loss := []Damage{{Position: 20, First: 8, End: 12, Err: errCorruptBytes}}
	f(loss, 8, true)
	f(loss, 11, true)
	f(loss, 12, false)
	f(nil, 8, false)
	f([]Damage{{Position: 10, Size: 10, First: 8, End: 12}}, 9, false)
}

func TestCorruptRangeLookup(t *testing.T) {
	list := corruptRanges{{Position: 10, Size: 5, First: 3, End: 5}, {Position: 20, Size: 5, First: 7, End: 8}}
	at := func(position int64, want int) {
		t.Helper()
		if d, ok := list.at(position); ok != (want >= 0) || ok && d != list[want] {
			t.Errorf("byte %d: got %v, %v", position, d, ok)
		}
	}
	at(9, -1)
	at(10, 0)
	at(14, 0)
	at(15, -1)
	at(20, 1)
	at(25, -1)
	with := func(offset int64, want int) {
		t.Helper()
		if d, ok := list.with(offset); ok != (want >= 0) || ok && d != list[want] {
			t.Errorf("offset %d: got %v, %v", offset, d, ok)
		}
	}
	with(2, -1)
	with(3, 0)
	with(4, 0)
	with(5, -1)
	with(7, 1)
	with(8, -1)
}

// spanOf returns a span of batches that have ten bytes and one offset each.
func spanOf(from, to int64) span { return span{boundary{from, from / 10}, boundary{to, to / 10}} }

func TestVerifyProgressFind(t *testing.T) {
	d := &verifyProgress{[]span{spanOf(10, 30), spanOf(50, 70)}}
	f := func(offset, end int64, want int) {
		t.Helper()
		sp, _ := d.find(&verifyScope{end: end}, offset)
		if got := slices.Index(d.verified, sp); got != want {
			t.Errorf("offset %d: got span %d, want %d", offset, got, want)
		}
	}
	f(0, 100, -1)
	f(1, 100, 0)
	f(3, 100, 0)
	f(4, 100, -1)
	f(5, 100, 1)
	f(8, 100, -1)
	f(8, 70, 1)
}

// unverifiedSegment returns a reopened segment of ten batches with offsets 0-19, none of which is verified yet.
func unverifiedSegment(t *testing.T) (s *Segment, f *openFile, at func(batch int) int64) {
	t.Helper()
	m := newFS(t)
	s = create(t, m, 0, smallConfig())
	fill(t, s, 20)
	size := s.Size() / 10
	must(t, s.Close())
	s = open(t, m, 0, smallConfig())
	s.EnableQuarantine(20)
	f, err := s.log.acquire()
	must(t, err)
	t.Cleanup(f.release)
	return s, f, func(batch int) int64 { return int64(batch) * size }
}

// Verified spans are merged, and their number is limited.
func TestVerifyProgressWith(t *testing.T) {
	p := new(verifyProgress)
	f := func(added span, want ...span) {
		t.Helper()
		p = p.with(added, 10_000)
		if !slices.Equal(p.verified, want) {
			t.Errorf("with %v: got %v, want %v", added, p.verified, want)
		}
	}
	f(spanOf(0, 20), spanOf(0, 20))
	f(spanOf(50, 50), spanOf(0, 20))
	f(spanOf(50, 60), spanOf(0, 20), spanOf(50, 60))
	f(spanOf(40, 70), spanOf(0, 20), spanOf(40, 70))
	f(spanOf(50, 60), spanOf(0, 20), spanOf(40, 70))
	f(spanOf(20, 40), spanOf(0, 70))
	for at := int64(100); at < 9000; at += 20 {
		p = p.with(spanOf(at, at+10), 10_000)
	}
	if len(p.verified) != spansMax || p.with(spanOf(70, 10_000), 10_000) != nil {
		t.Errorf("got %v, want %d spans that include the largest", p.verified, spansMax)
	}
}

// A read verifies only the bytes that it needs, and only once.
func TestReadsVerifyOnce(t *testing.T) {
	s, _, at := unverifiedSegment(t)
	read := func(offset int64, size int) *verifyProgress {
		t.Helper()
		sl, err := s.Read(offset, size, s.Size(), WholeFirst)
		must(t, err)
		sl.Release()
		return s.health.progress.Load()
	}
	verified := func(d *verifyProgress) (bytes int64) {
		for _, sp := range d.verified {
			bytes += sp.size()
		}
		return bytes
	}
	one := read(8, 1)
	if got := verified(one); got == 0 || got > at(3) {
		t.Errorf("the first read verified %d bytes", got)
	}
	if again := read(8, 1); again != one {
		t.Error("repeating the read verified the bytes again")
	}
	if again := read(9, int(at(1))); again != one {
		t.Error("a read of the same batch verified it again")
	}
	more := read(8, int(at(2)))
	if more == one || verified(more) <= verified(one) {
		t.Error("a longer read did not verify more bytes")
	}
	if read(0, int(at(10))) != nil {
		t.Error("the whole file was read, but is still marked as unverified")
	}
}

// A truncation drops exactly the verified spans that extend past it.
func TestTruncateDropsVerifiedSpans(t *testing.T) {
	f := func(position int64, want ...span) {
		t.Helper()
		h, _ := recordingHealth()
		h.scope.Store(&verifyScope{end: 100, bound: 50})
		h.progress.Store(&verifyProgress{[]span{spanOf(0, 20), spanOf(30, 40)}})
		h.truncate(new(fileSet), position, 25)
		if got := h.progress.Load().verified; !slices.Equal(got, want) {
			t.Errorf("truncated at %d: got %v, want %v", position, got, want)
		}
		if g := h.scope.Load(); *g != (verifyScope{min(position, 100), 25}) {
			t.Errorf("truncated at %d: scope %+v", position, g)
		}
	}
	a, b := spanOf(0, 20), spanOf(30, 40)
	f(200, a, b)
	f(40, a, b)
	f(39, a)
	f(20, a)
	f(19)
}

// A failed read is retried if it found new corruption, or if another read quarantined a range in the meantime.
func TestHandleCorruption(t *testing.T) {
	s, f, at := unverifiedSegment(t)
	handle := func(name string, err error, seen *corruptRanges, want bool) {
		t.Helper()
		if got := s.health.handleCorruption(&s.files, f, err, seen); got != want {
			t.Errorf("%s: got %v", name, got)
		}
	}
	bad := s.files.corrupt(0, 0, errTorn)
	handle("no corruption", io.EOF, nil, false)
	handle("nothing found", errTorn, nil, false)
	flip(t, s.files.fs, s.Path(LogFile), at(3)*8+70*8)
	handle("found", bad, nil, true)
	handle("found by another read", bad, nil, true)
	seen := s.health.quarantine.Load()
	handle("known", bad, seen, false)
	flip(t, s.files.fs, s.Path(LogFile), at(7)*8+70*8)
	seen = s.health.quarantine.Load()
	handle("in quarantine, so no new scan", s.files.quarantined((*seen)[0]), seen, false)
	handle("more", bad, seen, true)

	withoutQuarantine := create(t, newFS(t), 0, smallConfig())
	if withoutQuarantine.health.handleCorruption(&withoutQuarantine.files, f, errTorn, nil) {
		t.Error("handleCorruption requested a retry with quarantine off")
	}
}

// Scrub reports whether it found new corruption. It keeps the ranges that it cannot detect itself: lost offsets, and
// corrupt ranges that were copied in after quarantine was enabled.
func TestScrubReportsNewCorruption(t *testing.T) {
	s, _, at := unverifiedSegment(t)
	scrub := func(name string, want bool, ranges ...string) {
		t.Helper()
		found, err := s.Scrub(nil)
		must(t, err)
		var got []string
		for _, d := range s.CorruptRanges() {
			got = append(got, fmt.Sprintf("%d-%d", d.First, d.End))
		}
		if found != want || !slices.Equal(got, ranges) {
			t.Errorf("%s: found %v, corrupt ranges %v", name, found, got)
		}
	}
	scrub("good", false)
	flip(t, s.files.fs, s.Path(LogFile), at(3)*8+70*8)
	scrub("a bit flip", true, "6-8")
	scrub("the same", false, "6-8")
	flip(t, s.files.fs, s.Path(LogFile), at(5)*8+70*8) // a batch of the same size
	scrub("another bit", true, "6-8", "10-12")
	s.AddLoss(20, 25, errCorruptBytes)
	scrub("a loss", false, "6-8", "10-12", "20-25")

	withoutQuarantine := create(t, newFS(t), 0, smallConfig())
	fill(t, withoutQuarantine, 20)
	if found, err := withoutQuarantine.Scrub(nil); found || err != nil {
		t.Errorf("with quarantine off: %v, %v", found, err)
	}
	flip(t, s.files.fs, s.Path(LogFile), at(3)*8+70*8)
	flip(t, s.files.fs, s.Path(LogFile), at(5)*8+70*8)
	scrub("repaired", false, "20-25")
	d := Damage{Position: s.Size(), Size: 10, First: 25, End: 27, Err: errCorruptBytes}
	s.health.setLocked(&s.files, append(slices.Clone(s.CorruptRanges()), d))
	scrub("copied", false, "20-25", "25-27")
	s.health.setLocked(&s.files, nil)
}

// Scrub reads each byte once and calls pace before each read.
func TestScrubPace(t *testing.T) {
	m := newFS(t)
	s := create(t, m, 0, Config{})
	for i := range int64(40) {
		must(t, s.Append(batch(t, i, 1, t0, 20_000)))
	}
	s.EnableQuarantine(40)
	total := 0
	_, err := s.Scrub(func(n int) error { total += n; return nil })
	must(t, err)
	if size := int(s.Size()); total < size || total > size+size/100 {
		t.Errorf("read %d bytes of %d", total, size)
	}
	stop := errors.New("stop")
	if found, err := s.Scrub(func(int) error { return stop }); found || err != stop {
		t.Errorf("stopped: %v, %v", found, err)
	}
}
