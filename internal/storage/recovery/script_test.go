package recovery

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/storage/txnindex"
	"github.com/gregor-kafka/gregor/vfs"
)

// TestScripts recovers the directories that the files in testdata describe. A case has this form:
//
//	clean|crash [point=N] [hw=N] [start=N] [compact] [durable] [tiered] [sizes] [epochs-show-start] [background]
//	            [replicated] [next-epoch=N]
//	log BATCH... | BATCH...    the healthy log, with | between its segments; by default 0 1 | 2 3 | 4 5
//	write FILE BATCH...        a FILE such as 4.log has no leading zeros
//	remove PATTERN...
//	copy FILE FILE
//	index BASE OFFSET BYTES    the only entry of an offset index, which points BYTES before the end of the .log file
//	epoch OFFSET               where the only leader epoch starts
//	lost|unsynced|skipped FIRST END
//
// A BATCH is an offset, optionally followed by :txn, :commit, :abort, :flipped, :zeros, :torn or :epoch256. FIRST+LAST is a
// compressed v1 message with those two offsets.
//
// The result has the actions, with ! for a warning and !! for an error, and then the loaded log.
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, file string) {
		datadriven.RunTest(t, file, func(t *testing.T, d *datadriven.TestData) string {
			l := scriptedLog(t, d)
			var actions []string
			l.OnAction = func(a Action) { actions = append(actions, describeAction(a)) }
			r, err := Run(&l.Options)
			must(t, err)
			text := describeResult(t, r)
			if len(actions) > 0 {
				text = strings.Join(actions, ", ") + "\n" + text
			}
			return text
		})
	})
}

func scriptedLog(t *testing.T, d *datadriven.TestData) *testLog {
	layout, changes := "0 1 | 2 3 | 4 5", d.Input
	if rest, ok := strings.CutPrefix(d.Input, "log "); ok {
		layout, changes, _ = strings.Cut(rest, "\n")
	}
	files, sizes := map[int64][]byte{}, map[int64]int64{}
	for part := range strings.SplitSeq(layout, "|") {
		data := batchesOf(t, strings.Fields(part))
		base := record.Batch(data).BaseOffset()
		files[base], sizes[base] = data, int64(len(data))
	}
	l := newLogOf(t, files)
	l.Clean, l.Compact, l.Durable, l.Tiered = d.Cmd == "clean", d.HasArg("compact"), d.HasArg("durable"), d.HasArg("tiered")
	l.EpochsShowStart = d.HasArg("epochs-show-start")
	l.Replicated = d.HasArg("replicated")
	if next := 0; d.MaybeScanArgs(t, "next-epoch", &next) {
		l.NextEpoch = int32(next)
	}
	d.MaybeScanArgs(t, "point", &l.RecoveryPoint)
	d.MaybeScanArgs(t, "hw", &l.HighWatermark)
	l.LogStartKnown = d.MaybeScanArgs(t, "start", &l.LogStart)
	if d.HasArg("sizes") {
		l.SizesAtShutdown = sizes
	}
	for line := range strings.Lines(changes) {
		words := strings.Fields(line)
		l.change(words[0], words[1:])
	}
	return l
}

func (l *testLog) change(verb string, args []string) {
	switch verb {
	case "write":
		l.write(longName(args[0]), batchesOf(l.T, args[1:]))
	case "copy":
		l.write(longName(args[1]), l.read(longName(args[0])))
	case "remove":
		for _, pattern := range args {
			l.removeMatching(pattern)
		}
	case "index":
		base := number(l.T, args[0])
		position := int64(len(l.read(logName(base)))) - number(l.T, args[2])
		entry := binary.BigEndian.AppendUint32(nil, uint32(number(l.T, args[1])-base))
		l.write(longName(args[0]+".index"), binary.BigEndian.AppendUint32(entry, uint32(position)))
	case "epoch":
		l.write(checkpoint.LeaderEpochs, []byte("0\n1\n0 "+args[0]+"\n"))
	case "lost", "unsynced", "skipped":
		ranges := map[string][]checkpoint.Loss{verb: {{First: number(l.T, args[0]), End: number(l.T, args[1])}}}
		table := checkpoint.LossTable{Lost: ranges["lost"], Unsynced: ranges["unsynced"], Skipped: ranges["skipped"]}
		must(l.T, table.Write(l.mem, testDir+"/"+checkpoint.Losses))
	default:
		l.Fatalf("unknown change %q", verb)
	}
}

// removeMatching removes the files that match, or the directory if the pattern is a dot.
func (l *testLog) removeMatching(pattern string) {
	if pattern == "." {
		must(l.T, vfs.RemoveAll(l.mem, testDir))
		return
	}
	dir, err := readListing(l.mem, testDir)
	must(l.T, err)
	removed := false
	for _, name := range dir.names {
		if ok, _ := path.Match(pattern, shortName(name)); ok {
			l.remove(name)
			removed = true
		}
	}
	if !removed {
		l.Fatalf("no file matches %q", pattern)
	}
}

func number(t *testing.T, text string) int64 {
	n, err := strconv.ParseInt(text, 10, 64)
	must(t, err)
	return n
}

const offsetDigits = 20

func longName(name string) string {
	if digits := strings.Index(name, "."); digits > 0 {
		return strings.Repeat("0", offsetDigits-digits) + name
	}
	return name
}

func shortName(name string) string {
	if offset, ok := checkpoint.LeadingOffset(name); ok {
		return fmt.Sprint(offset, name[offsetDigits:])
	}
	return name
}

func batchesOf(t *testing.T, words []string) (data []byte) {
	for _, word := range words {
		if first, last, ok := strings.Cut(word, "+"); ok {
			data = append(data, wrapperOf(t, number(t, first), number(t, last))...)
			continue
		}
		text, kind, _ := strings.Cut(word, ":")
		offset := number(t, text)
		b := batchAt(t, offset)
		switch kind {
		case "", "flipped", "zeros", "torn", "epoch256":
		case "txn":
			builder := record.NewBuilder(record.BuilderOptions{Producer: &record.Producer{ID: 8}, Transactional: true})
			must(t, builder.Append(record.Record{Timestamp: 1000 + offset}))
			b = builder.Build()
		case "commit":
			b = record.EndTxnMarker(record.EndTxn{Type: record.ControlCommit, ProducerID: 8})
		case "abort":
			b = record.EndTxnMarker(record.EndTxn{Type: record.ControlAbort, ProducerID: 8})
		default:
			t.Fatalf("unknown batch %q", word)
		}
		b.SetBaseOffset(offset)
		b.SetLeaderEpoch(0)
		switch kind {
		case "flipped":
			b[len(b)/2] ^= 1
		case "zeros":
			clear(b)
		case "epoch256":
			b.SetLeaderEpoch(256)
		case "torn":
			b = b[:len(b)/2]
		}
		data = append(data, b...)
	}
	return data
}

func wrapperOf(t *testing.T, offsets ...int64) []byte {
	b, err := record.NewSetBuilder(record.SetOptions{Magic: 1, Codec: record.Gzip})
	must(t, err)
	for _, offset := range offsets {
		must(t, b.Append(record.Record{Offset: offset, Timestamp: 1000 + offset}))
	}
	return b.Build()
}

func describeAction(a Action) string {
	text := strings.Repeat("!", int(a.Severity)) + string(a.Kind)
	for _, name := range a.Files {
		text += " " + shortName(name)
	}
	switch a.Kind {
	case SyncDir, SyncSnapshots, WriteLosses, WriteRecorded, TrimRecorded, ResolvePending:
	default:
		if len(a.Files) == 0 {
			text += fmt.Sprint(" ", a.Offset)
		}
	}
	return text
}

func describeResult(t *testing.T, r *Result) string {
	bases := func(segments []*segment.Segment) (list []int64) {
		for _, s := range segments {
			list = append(list, s.BaseOffset())
		}
		return list
	}
	var quarantined, aborted []string
	for _, s := range r.Segments {
		for _, d := range s.CorruptRanges() {
			quarantined = append(quarantined, fmt.Sprintf("{%d %d}", d.First, d.End))
		}
		stored, _, err := s.StoredAborted()
		must(t, err)
		for _, a := range stored {
			aborted = append(aborted, fmt.Sprintf("{%d %d}", a.FirstOffset, a.LastOffset+1))
		}
	}
	var open []int64
	for _, txn := range r.Producers.OpenTxns() {
		open = append(open, txn.FirstOffset)
	}
	if r.Producers.End != r.End {
		t.Errorf("the producer state ends at %d, and the log at %d", r.Producers.End, r.End)
	}
	recorded, err := txnindex.ReadRecorded(r.Snapshots.FS, testDir)
	if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, checkpoint.ErrCorrupt) {
		must(t, err)
	}
	table := r.Losses.Table()
	text := fmt.Sprintf("[%d,%d) point=%d", r.LogStart, r.End, r.RecoveryPoint)
	for _, field := range [][2]any{
		{"segments", bases(r.Segments)}, {"to-sync", bases(r.Unsynced)}, {"quarantined", quarantined}, {"lost", table.Lost},
		{"unsynced", table.Unsynced}, {"skipped", table.Skipped}, {"aborted", aborted}, {"open", open},
		{"recorded", recorded.List()}, {"created", r.Created},
	} {
		if value := fmt.Sprint(field[1]); value != "[]" && value != "false" {
			text += fmt.Sprintf(" %s=%s", field[0], value)
		}
	}
	return text + "\n"
}
