package dump

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/offline/files"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/vfs"
)

// This file decides which batches are marked as not committed. The next marker of a batch's producer decides, so a second
// scanner reads ahead of the output, into later segments if necessary. The transaction indexes alone would not do, because
// they do not tell a committed transaction from an open one.

// An outcome is how the transaction of a batch has ended.
type outcome struct {
	mark   string // as in gregor consume; empty if the batch is committed or not transactional
	reason string // why it is unresolved
}

var (
	committed = outcome{}
	aborted   = outcome{mark: "aborted"}

	noMarker       = unresolved("no marker follows in this directory, so they are open or have ended in a segment that is not here")
	noRemoteMarker = unresolved("neither this remote segment nor its manifest says how they have ended")
	markerInDoubt  = unresolved("their marker may be in data that is corrupt or cannot be read")
	markerLost     = unresolved("their marker is lost; see gregor topics decide")
)

func unresolved(reason string) outcome { return outcome{"unresolved", reason} }

func endedBy(abort bool) outcome {
	if abort {
		return aborted
	}
	return committed
}

type marker struct {
	offset int64
	abort  bool
}

// A lookahead finds the outcomes of the batches of one log, which must be requested in the order of their offsets.
type lookahead struct {
	fs      vfs.FS
	paths   []string       // the segments, from the one that has needed the first outcome
	opened  int            // how many of them were opened
	scanner *files.Scanner // of the last of those; nil after its end
	scanned int64          // the last offset that was scanned
	asked   int64          // the last offset whose outcome was requested

	markers map[int64][]marker // by producer ID, ascending
	holes   []int64            // each is the last offset before data that could not be read, ascending

	lost     []checkpoint.LostTransaction
	indexed  map[int64][]segment.AbortedTxn // by producer ID; nil until a hole requires the transaction indexes
	manifest []remote.Outcome               // of a remote segment
	unended  outcome                        // of a transaction about which nothing is found
}

// outcomeOf returns the outcome of a valid batch. It prints each reason for an unresolved one once per file.
func (l *logDump) outcomeOf(b record.Batch) (outcome, error) {
	hasRecords := !b.IsControl() && b.Count() > 0
	if b.Magic() < 2 || !b.IsTransactional() || !hasRecords {
		return committed, nil
	}
	if !l.ahead.continuesWith(l.source, b.BaseOffset()) {
		if err := l.startLookahead(); err != nil {
			return committed, err
		}
	}
	o := l.ahead.outcome(l.ctx, b.ProducerID(), b.BaseOffset())
	if err := l.ctx.Err(); err != nil {
		return o, err
	}
	isNews := o.reason != "" && !slices.Contains(l.explained, o.reason)
	if isNews && l.o.Warnings != nil {
		l.explained = append(l.explained, o.reason)
		fmt.Fprintf(l.o.Warnings, "warning: %s: transactions are unresolved, the first at offset %d: %s\n", l.path, b.BaseOffset(), o.reason)
	}
	return o, nil
}

// continuesWith reports whether a has already reached a segment, and can still answer for an offset in it. a may be nil.
func (a *lookahead) continuesWith(path string, offset int64) bool {
	return a != nil && offset > a.asked && slices.Contains(a.paths[:a.opened], path)
}

func (d *dumper) dropLookahead() {
	d.ahead.close()
	d.ahead = nil
}

// startLookahead replaces the lookahead with one that starts at the current file.
func (l *logDump) startLookahead() error {
	l.dropLookahead()
	dir := filepath.Dir(l.source)
	a := &lookahead{fs: l.o.FS, paths: []string{l.source}, scanned: -1, asked: -1, markers: map[int64][]marker{}, unended: noMarker}
	l.ahead = a
	if l.remote != nil {
		again, err := l.remote.reopen()
		a.fs, a.manifest, a.unended = again, l.remote.outcomes, noRemoteMarker
		return err
	}
	entries, err := a.fs.ReadDir(dir)
	if err != nil { // the file itself may be readable
		a.unended = unresolved(fmt.Sprintf("the later segments cannot be listed: %v", err))
	}
	_, first := files.Classify(l.source)
	for _, e := range entries { // sorted by name, and therefore by base offset
		if kind, base := files.Classify(e.Name()); kind == files.LogFile && base > first {
			a.paths = append(a.paths, filepath.Join(dir, e.Name()))
		}
	}
	a.lost, err = checkpoint.ReadTransactions(a.fs, filepath.Join(dir, checkpoint.TransactionsFile))
	if err != nil && l.o.Warnings != nil {
		fmt.Fprintf(l.o.Warnings, "warning: transactions whose marker is lost may be marked wrongly: %v\n", err)
	}
	return nil
}

func (a *lookahead) outcome(ctx context.Context, producer, offset int64) outcome {
	a.asked = offset
	m, found := a.nextMarker(ctx, producer, offset)
	end := int64(math.MaxInt64)
	if found {
		end = m.offset
	}
	for _, t := range a.lost {
		covers := t.FirstOffset <= offset && offset < t.EndOffset
		if t.ProducerID != producer || !covers || end < t.EndOffset { // a repair has restored the marker
			continue
		}
		if t.Outcome == checkpoint.Undecided {
			return markerLost
		}
		return endedBy(t.Outcome == checkpoint.Abort)
	}
	i, _ := slices.BinarySearch(a.holes, offset)
	crossesHole := i < len(a.holes) && a.holes[i] < end
	switch {
	case crossesHole && a.indexedAsAborted(producer, offset):
		return aborted
	case crossesHole:
		return markerInDoubt
	case found:
		return endedBy(m.abort)
	}
	for _, o := range a.manifest {
		if o.ProducerID == producer && o.FirstOffset <= offset {
			return endedBy(o.Aborted)
		}
	}
	return a.unended
}

// nextMarker returns the first marker of a producer after an offset, and forgets the earlier ones.
func (a *lookahead) nextMarker(ctx context.Context, producer, offset int64) (_ marker, found bool) {
	for ctx.Err() == nil {
		list := a.markers[producer]
		i, _ := slices.BinarySearchFunc(list, offset, func(m marker, offset int64) int { return cmp.Compare(m.offset, offset) })
		if i < len(list) {
			a.markers[producer] = list[i:]
			return list[i], true
		}
		delete(a.markers, producer)
		if !a.advance() {
			break
		}
	}
	return marker{}, false
}

// advance scans one more span, and reports whether there was one. It does not report corruption, which the output does if it
// gets that far.
func (a *lookahead) advance() bool {
	if a.scanner == nil {
		if a.opened == len(a.paths) {
			return false
		}
		path := a.paths[a.opened]
		a.opened++
		_, base := files.Classify(path)
		s, err := files.OpenScanner(a.fs, path, base)
		if err != nil {
			a.holes = append(a.holes, a.scanned)
			return true
		}
		a.scanner = s
	}
	switch sp, err := a.scanner.Next(); {
	case err == io.EOF:
		a.close()
	case err != nil:
		a.close()
		a.holes = append(a.holes, a.scanned)
	case sp.Err != nil || sp.Batch == nil:
		a.holes = append(a.holes, a.scanned)
	default:
		a.add(sp.Batch)
	}
	return true
}

func (a *lookahead) add(b record.Batch) {
	a.scanned = max(a.scanned, b.LastOffset())
	if b.Magic() < 2 {
		return
	}
	t, isControl := b.ControlType()
	if isControl && (t == record.ControlAbort || t == record.ControlCommit) {
		a.markers[b.ProducerID()] = append(a.markers[b.ProducerID()], marker{b.BaseOffset(), t == record.ControlAbort})
	}
}

// indexedAsAborted reports whether a transaction index lists the transaction of a batch. An index that cannot be read lists none.
func (a *lookahead) indexedAsAborted(producer, offset int64) bool {
	if a.indexed == nil {
		a.indexed = map[int64][]segment.AbortedTxn{}
		for _, path := range a.paths {
			data, _ := files.Read(a.fs, strings.TrimSuffix(path, ".log")+".txnindex")
			list, err := files.DecodeTxns(data)
			if err != nil {
				continue
			}
			for _, t := range list {
				a.indexed[t.ProducerID] = append(a.indexed[t.ProducerID], t)
			}
		}
	}
	return slices.ContainsFunc(a.indexed[producer], func(t segment.AbortedTxn) bool { return t.FirstOffset <= offset && offset < t.LastOffset })
}

// close closes the segment that is being scanned. a may be nil.
func (a *lookahead) close() {
	if a != nil && a.scanner != nil {
		_ = a.scanner.Close() // it was only read
		a.scanner = nil
	}
}

// appendMark appends the field of the text output for a batch that is not committed.
func (o outcome) appendMark(dst []byte, sep string) []byte {
	if o.mark == "" {
		return dst
	}
	return append(append(append(dst, sep...), "transaction: "...), o.mark...)
}
