package recovery

import (
	"math"
	"slices"
	"testing"
)

func TestResolveLogEnd(t *testing.T) {
	const (
		clean, unclean = true, false
		intact, torn   = true, false
		nothing        = -1
	)
	type given map[offsetSource]int64
	f := func(name string, clean bool, found int64, intact bool, offsets given, want int64, wantRejected ...offsetSource) {
		t.Helper()
		e := endOffsetInputs{found: found, intact: intact, clean: clean}
		for w, offset := range offsets {
			e.offsets[w] = offset
		}
		v := resolveLogEnd(e)
		var rejected []offsetSource
		for _, r := range v.rejected {
			rejected = append(rejected, r.source)
		}
		if v.end != want || !slices.Equal(rejected, wantRejected) {
			t.Errorf("%s: got end %d (%s), rejected %v, want %d, %v", name, v.end, v.basis, rejected, want, wantRejected)
		}
	}
	agreed := func(end int64) given {
		return given{fromRecoveryPoint: end, fromHighWatermark: end, fromSnapshot: end, fromEpoch: end / 2}
	}
	with := func(offsets given, w offsetSource, offset int64) given {
		offsets[w] = offset
		return offsets
	}

	f("new", clean, nothing, torn, given{}, 0)
	f("all agree", clean, 150, intact, agreed(150), 150)
	f("crash, the file has more than the checkpoints", unclean, 180, intact, agreed(150), 180)
	f("power cut, less in the file than consumers saw", unclean, 142, intact, given{fromRecoveryPoint: 100, fromSnapshot: 100, fromHighWatermark: 150}, 150)
	f("torn tail above all sources", unclean, 142, torn, given{fromRecoveryPoint: 100, fromHighWatermark: 142}, 142)
	f("corrupt tail", clean, 142, torn, agreed(150), 150)
	f("corrupt tail, crash", unclean, 142, torn, agreed(150), 150)
	f("cut between two batches", clean, 142, intact, agreed(150), 150)
	f("cut between two batches, crash", unclean, 142, intact, agreed(150), 150)
	f("cut, and the high watermark lags", clean, 142, intact, given{fromRecoveryPoint: 150, fromSnapshot: 150, fromHighWatermark: 120}, 150)
	f("cut to nothing", clean, 0, torn, agreed(150), 150)
	f("no segment at all", clean, nothing, torn, agreed(400), 400)
	f("no segment, and one source", unclean, nothing, torn, given{fromHighWatermark: 5e9}, 5e9)
	f("KAFKA-8306: nothing but the log start", clean, nothing, torn, given{fromLogStart: 500}, 500)
	f("all records deleted", clean, 500, intact, with(agreed(500), fromLogStart, 500), 500)
	f("all records deleted, and lost in a crash", unclean, 80, intact, given{fromRecoveryPoint: 60, fromHighWatermark: 75, fromLogStart: 90}, 90)
	f("an epoch began, and its first batch is lost", unclean, 80, intact, given{fromRecoveryPoint: 60, fromEpoch: 90}, 90)
	f("rolled, and the batches before are lost", unclean, 80, intact, given{fromRecoveryPoint: 60, fromSegment: 90, fromSnapshot: 90}, 90)
	f("known from an earlier startup", unclean, 80, intact, given{fromRecoveryPoint: 80, fromHighWatermark: 80, fromLoss: 90}, 90)
	f("torn, and one source", clean, 142, torn, given{fromIndex: 147}, 147)
	f("torn, and others know more", clean, 142, torn, with(agreed(150), fromIndex, 147), 150)
	f("torn, and others know less", clean, 142, torn, given{fromRecoveryPoint: 100, fromHighWatermark: 145, fromIndex: 147}, 147)

	// One source is wrong.
	for w := range numSources {
		if w == fromSegment || w == fromLoss {
			continue
		}
		f("error after a clean shutdown", clean, 150, intact, with(agreed(150), w, 950), 150, w)
		f("huge error after a clean shutdown", clean, 150, intact, with(agreed(150), w, 1<<60), 150, w)
		f("huge error", unclean, 150, intact, with(agreed(150), w, 1<<60), 150, w)
		f("huge error with corruption", unclean, 142, torn, with(agreed(150), w, 1<<60), 150, w)
	}
	for _, w := range []offsetSource{fromHighWatermark, fromEpoch} {
		f("empty at a clean shutdown", clean, 0, torn, given{w: 90}, 0, w)
		f("emptied after a clean shutdown", clean, 0, torn, given{fromRecoveryPoint: 90, w: 90}, 90)
		f("empty after a crash", unclean, 0, torn, given{w: 90}, 90)
	}
	f("error with a missing file", clean, nothing, torn, with(agreed(150), fromHighWatermark, 950), 150, fromHighWatermark)
	f("recovery point beyond the end", unclean, 150, intact, with(agreed(150), fromRecoveryPoint, 1150), 150, fromRecoveryPoint)
	for _, w := range []offsetSource{fromRecoveryPoint, fromHighWatermark, fromSnapshot} {
		f("index of another log", clean, 150, torn, given{w: 150, fromIndex: 210}, 150, fromIndex)
	}
	f("index of another log, far", clean, 150, torn, given{fromIndex: 1 << 40}, 150, fromIndex)
	f("file without batches after the end", clean, 150, intact, with(agreed(150), fromSegment, 500), 150, fromSegment)
	f("recovery point only, too low", clean, 150, intact, given{fromRecoveryPoint: 50}, 150)
	f("stray snapshot", unclean, 150, intact, given{fromRecoveryPoint: 100, fromHighWatermark: 150, fromSnapshot: 200}, 150, fromSnapshot)
	f("stray snapshot after what was flushed", unclean, 150, intact, given{fromRecoveryPoint: 150, fromSnapshot: 200}, 150, fromSnapshot)
	f("cut after a batch, and the last shutdown's snapshot is left", unclean, 150, intact, given{fromRecoveryPoint: 100, fromHighWatermark: 145, fromSnapshot: 200}, 200)
	f("the same, and no checkpoint", unclean, 150, intact, given{fromSnapshot: 200}, 200)
	f("stray file", unclean, 150, intact, given{fromRecoveryPoint: 100, fromHighWatermark: 145, fromSegment: 200}, 150, fromSegment)
	f("stray snapshot after a clean shutdown", clean, 150, intact, given{fromRecoveryPoint: 100, fromSnapshot: 200}, 150, fromSnapshot)
	f("the same, but an empty file contradicts no snapshot", clean, 0, intact, given{fromRecoveryPoint: 100, fromSnapshot: 200}, 200)
	f("cut after a batch after a clean shutdown, and the snapshot is all that is left", clean, 150, intact, given{fromSnapshot: 200}, 200)
	f("snapshot after a corrupt tail", unclean, 142, torn, given{fromRecoveryPoint: 100, fromSnapshot: 150}, 150)
	f("snapshot of another log", unclean, 150, intact, given{fromRecoveryPoint: 100, fromSnapshot: 1 << 40}, 150, fromSnapshot)
	f("near, and nothing contradicts it", unclean, 150, intact, given{fromRecoveryPoint: 150, fromHighWatermark: 950, fromSnapshot: 150}, 950)
	f("two errors", unclean, 150, intact, given{fromHighWatermark: 1 << 60, fromSnapshot: 1 << 50}, 150, fromHighWatermark, fromSnapshot)
	f("far, and two agree", unclean, 150, intact, given{fromRecoveryPoint: 7e9, fromHighWatermark: 7e9 + 5, fromSnapshot: 1 << 50}, 7e9+5, fromSnapshot)
}

func TestAgreement(t *testing.T) {
	f := func(found, lower, higher, want int64) {
		t.Helper()
		in := endOffsetInputs{found: found, offsets: endOffsets{fromSnapshot: lower, fromHighWatermark: higher}}
		if got := in.agreement(); got != want {
			t.Errorf("batches up to %d, sources %d and %d: got %d, want %d", found, lower, higher, got, want)
		}
	}
	const noFile, span, far = -1, maxSegmentOffsets, 1 << 60
	f(noFile, 7e9, 7e9+span, 7e9)
	f(noFile, 7e9, 7e9+span+1, 0)
	f(noFile, 200, far, 0)
	f(0, 200, far, 200)
	f(150, 150+span, far, 150+span)
	f(150, 151+span, far, 0)
}

// Each rule decides a case of its own. If a rule has a condition, the log end would be different without that rule.
func TestEndRules(t *testing.T) {
	cases := map[string]struct {
		in     endOffsetInputs
		source offsetSource
		end    int64
	}{
		"there is nothing to compare it with": {
			endOffsetInputs{found: -1, offsets: endOffsets{fromHighWatermark: 5e9}}, fromHighWatermark, 5e9},
		"it is more than one segment above all other sources": {
			endOffsetInputs{found: 150, offsets: endOffsets{fromHighWatermark: 151 + math.MaxInt32}}, fromHighWatermark, 150},
		"the log ended elsewhere at the clean shutdown": {
			endOffsetInputs{found: 150, intact: true, clean: true, offsets: endOffsets{fromRecoveryPoint: 150, fromHighWatermark: 950}}, fromHighWatermark, 150},
		"the log was empty at the clean shutdown": {
			endOffsetInputs{clean: true, offsets: endOffsets{fromEpoch: 90}}, fromEpoch, 0},
		"the file ends exactly at the high watermark or at a snapshot": {
			endOffsetInputs{found: 150, intact: true, offsets: endOffsets{fromRecoveryPoint: 950, fromHighWatermark: 150}}, fromRecoveryPoint, 150},
		"a segment without a snapshot follows an intact file": {
			endOffsetInputs{found: 150, intact: true, offsets: endOffsets{fromSegment: 200}}, fromSegment, 150},
		"the index belongs to another log": {
			endOffsetInputs{found: 150, clean: true, offsets: endOffsets{fromHighWatermark: 150, fromIndex: 210}}, fromIndex, 150},
		"the file ends exactly at a checkpoint below the snapshot": {
			endOffsetInputs{found: 150, intact: true, offsets: endOffsets{fromHighWatermark: 150, fromSnapshot: 200}}, fromSnapshot, 150},
		"the clean shutdown wrote a recovery point below the snapshot": {
			endOffsetInputs{found: 150, intact: true, clean: true, offsets: endOffsets{fromRecoveryPoint: 100, fromSnapshot: 200}}, fromSnapshot, 150},
		"nothing contradicts it": {
			endOffsetInputs{found: 150, intact: true, offsets: endOffsets{fromHighWatermark: 150 + math.MaxInt32}}, fromHighWatermark, 150 + math.MaxInt32},
	}
	for i, rule := range endRules {
		t.Run(rule.name, func(t *testing.T) {
			c, ok := cases[rule.name]
			if !ok {
				t.Fatal("the rule has no test case")
			}
			offset := loneOffset{&c.in, c.source, max(c.in.found, 0)}
			if got, end := offset.rule().name, resolveLogEnd(c.in).end; got != rule.name || end != c.end {
				t.Errorf("the rule %q decided that the log ends at %d, want %d", got, end, c.end)
			}
			later := endRules[i+1:]
			if k := slices.IndexFunc(later, func(r endRule) bool { return r.applies(offset) }); k >= 0 && later[k].accept == rule.accept {
				t.Errorf("the later rule %q would decide the same", later[k].name)
			}
		})
	}
}
