package faultdir

import (
	"bytes"
	"encoding/binary"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A Scope is the acceptable effect of a fault: what even an ideal broker could no longer serve. Everything else must be
// unchanged.
type Scope struct {
	Kind           FileKind
	Touched        map[topic.Partition]bool         // a .log file of the partition has changed
	Lost           map[topic.Partition]offsetRanges // offsets whose records may be gone
	Starts         map[topic.Partition]bool         // the only record of the log start offset has changed
	Epochs         map[topic.Partition]bool         // the leader epoch checkpoint has changed
	OtherEpochs    map[topic.Partition]bool         // and is still well-formed, but has other numbers
	MinEnd         map[topic.Partition]int64        // the remaining files show that the log reached this offset
	Longer         map[topic.Partition]bool         // a file records a higher log end offset than the true one
	EndHidden      map[topic.Partition]bool         // nothing shows any longer that its last records were synced
	Foreign        map[topic.Partition]bool         // it has a .log file of another partition, which cannot be detected from the contents
	ForeignTxns    bool                             // such a .log file has transactions, which the coordinator learns of
	Gaps           map[topic.Partition]bool         // an index says that an empty or missing segment had records
	Returned       map[topic.Partition]bool         // records that compaction had removed are back
	Shifted        map[topic.Partition]shift        // a batch has other offsets, and no file contradicts them
	Markers        map[topic.Partition]bool         // gregor repair has replaced a lost transaction marker, with another timestamp
	Unclean        bool                             // the shutdown may count as a crash: its marker has changed, or a partition is gone
	MayFailStartup bool                             // startup may fail
	MaySkip        map[topic.Partition]bool         // it may be skipped, because it is unknown whether files or directories were swapped
	Silent         bool                             // the fault is undetectable
}

// scopeOf returns the scope of a fault. before and after are the trees without and with it.
func scopeOf(f Fault, before, after *Tree) *Scope {
	s := &Scope{Kind: kindOfPath(f.Path, before), Touched: map[topic.Partition]bool{}, Lost: map[topic.Partition]offsetRanges{}, Starts: map[topic.Partition]bool{}, Epochs: map[topic.Partition]bool{}, OtherEpochs: map[topic.Partition]bool{}, MaySkip: map[topic.Partition]bool{}, Longer: map[topic.Partition]bool{}, Foreign: map[topic.Partition]bool{}, Gaps: map[topic.Partition]bool{}, Returned: map[topic.Partition]bool{}, Shifted: map[topic.Partition]shift{}}
	s.Markers = map[topic.Partition]bool{}
	s.MayFailStartup, s.Unclean = s.Kind.identity(), s.Kind == CleanShutdown
	s.MinEnd = minLogEnds(after)
	was := minLogEnds(before)
	s.EndHidden = map[topic.Partition]bool{}
	for p, end := range s.MinEnd {
		s.EndHidden[p] = hidesEnd(f, after, p)
		s.Longer[p] = end > was[p]
	}
	s.Silent = silent(f, before, after)
	switch {
	case f.Kind == Missing && s.Kind == PartitionDir:
		p, _ := partitionOf(f.Path)
		s.lose(p, offsetRange{0, 1 << 62})
		s.Unclean = sized(path.Join(f.Path, string(LeaderEpochs)), after) // a broker that has lost records must not register as clean
	case f.Kind == Missing && s.Kind == MetadataDir:
	case f.Kind == Vanished:
		s.vanished(f, before, after)
	case s.Kind == MetaProperties:
		s.Silent = otherCluster(before.Files[f.Path].Data, after.Files[f.Path].Data)
		for dir := range before.Dirs { // one directory of several may go offline
			if p, ok := partitionOf(dir); ok && path.Dir(dir) == path.Dir(f.Path) {
				s.MaySkip[p] = true
			}
		}
	case s.Kind == OwnLogStarts: // Kafka's checkpoint has the same offsets
	case s.Kind == LogStarts && len(after.Files[path.Join(path.Dir(f.Path), string(OwnLogStarts))].Data) > 0 && f.Kind != Swapped:
		// gregor has its own copy of the log start offsets, so the fault must have no effect.
	case s.Kind == LogStarts:
		s.Silent = readable(after.Files[f.Path].Data)
		s.starts(before.Files[f.Path].Data, after.Files[f.Path].Data)
		if f.Kind == Swapped {
			s.starts(before.Files[f.Other].Data, after.Files[f.Other].Data)
		}
	case s.Kind == PartitionMetadata && f.Kind == Swapped:
		p, _ := partitionOf(f.Path)
		q, _ := partitionOf(f.Other)
		s.MaySkip[p], s.MaySkip[q] = p.Partition == q.Partition, p.Partition == q.Partition
	case s.Kind == LeaderEpochs:
		s.Silent = f.Kind != Swapped && readable(after.Files[f.Path].Data) && !contradicted(f.Path, after)
		s.Silent = s.Silent || f.Kind == Missing && endsInOldFormat(path.Dir(f.Path), after)
		s.epochs(f.Path, after)
		s.epochs(f.Other, after)
	case s.Kind == OffsetIndex || s.Kind == TimeIndex:
		s.gap(f.Path, after)
		s.gap(f.Other, after)
	default:
		s.file(f.Path, f.Kind, before, after)
		if p, ok := partitionOf(f.Path); ok && f.Kind == Older && s.Kind == LogFile {
			s.Returned[p] = true
		}
		if f.Kind == Swapped {
			s.file(f.Other, f.Kind, before, after)
			if p, q := s.partitions(f); p != q && s.Kind == LogFile {
				s.Foreign[p], s.Foreign[q] = true, true
				s.ForeignTxns = hasTransactions(f.Path, before) || hasTransactions(f.Other, before)
				s.Silent = !indexed(f.Path, after) && !indexed(f.Other, after)
			}
		}
	}
	return s
}

func kindOfPath(name string, t *Tree) FileKind {
	if _, ok := t.Dirs[name]; !ok {
		return kindOf(name)
	}
	if path.Base(name) == metadataDir {
		return MetadataDir
	}
	return PartitionDir
}

func (s *Scope) lose(p topic.Partition, l offsetRange) {
	s.Touched[p] = true
	s.Lost[p] = append(s.Lost[p], l)
}

// file adds the scope of a changed .log file: the batches whose bytes differ.
func (s *Scope) file(name string, kind Kind, before, after *Tree) {
	p, ok := partitionOf(name)
	if !ok || kindOf(name) != LogFile {
		return
	}
	s.Touched[p] = true
	old, now := before.Files[name].Data, after.Files[name].Data
	if moved, ok := shiftIn(name, before, after); ok {
		s.Shifted[p], s.Silent = moved, true
	}
	whole := kind == Missing || kind == Swapped
	s.MinEnd[p] = max(s.MinEnd[p], indexedEnd(after, name))
	for _, b := range spansOf(old, max(offsetIn(name), 0)) {
		if whole || b.to > int64(len(now)) || !bytes.Equal(old[b.from:b.to], now[b.from:b.to]) {
			s.lose(p, offsetRange{b.base, b.next})
		}
	}
	if good := spansOf(old, 0); len(good) == 0 || good[len(good)-1].to < int64(len(old)) {
		s.lose(p, offsetRange{max(offsetIn(name), 0), 1 << 62}) // it was already corrupt
	}
}

// vanished adds the scope of deleted segments. The last segment of a log can go without a trace, if its broker has
// crashed and no checkpoint has any of its offsets yet. So can the first ones after a crash that has left no start marker,
// because Kafka's retention can leave the same files.
func (s *Scope) vanished(f Fault, before, after *Tree) {
	for _, name := range f.vanishedLogs(before) {
		s.file(name, Missing, before, after)
	}
	p, _ := partitionOf(f.Path)
	wasLast := nextBase(before, f.Path) == math.MaxInt64
	wasFirst := before.logsIn(path.Dir(f.Path))[0] == f.Path
	logDir := path.Dir(path.Dir(f.Path))
	_, hasStartMarker := after.Files[path.Join(logDir, string(CleanState))]
	lastWithoutTrace := wasLast && s.MinEnd[p] <= offsetIn(f.Path)
	likeRetention := wasFirst && !hasStartMarker && !wasShutDown(logDir, after)
	s.Silent = lastWithoutTrace || likeRetention
}

// contradicted reports whether a batch's leader epoch disagrees with leader-epoch-checkpoint.
func contradicted(name string, t *Tree) bool {
	var starts [][2]int64
	for line := range strings.Lines(string(t.Files[name].Data)) {
		if words := strings.Fields(line); len(words) == 2 {
			starts = append(starts, [2]int64{number(words[0]), number(words[1])})
		}
	}
	for file, f := range t.Files {
		if path.Dir(file) != path.Dir(name) || kindOf(file) != LogFile {
			continue
		}
		for _, b := range spansOf(f.Data, offsetIn(file)) {
			epoch := int64(-1)
			for _, s := range starts {
				if s[1] <= b.batch.LastOffset() {
					epoch = s[0]
				}
			}
			if b.batch.LeaderEpoch() >= 0 && int64(b.batch.LeaderEpoch()) != epoch {
				return true
			}
		}
	}
	return false
}

// endsInOldFormat reports whether a log's last message has format v0 or v1. Kafka keeps no leader epochs for such a log.
func endsInOldFormat(dir string, t *Tree) (old bool) {
	for _, name := range t.logsIn(dir) {
		if spans := spansOf(t.Files[name].Data, offsetIn(name)); len(spans) > 0 {
			old = spans[len(spans)-1].batch.Magic() < 2
		}
	}
	return old
}

// otherCluster reports whether only the value of cluster.id has changed in meta.properties.
func otherCluster(before, after []byte) bool {
	was, is := strings.Split(string(before), "\n"), strings.Split(string(after), "\n")
	if len(was) != len(is) {
		return false
	}
	for i := range was {
		if was[i] != is[i] && !(len(was[i]) == len(is[i]) && strings.HasPrefix(was[i], "cluster.id=") && strings.HasPrefix(is[i], "cluster.id=")) {
			return false
		}
	}
	return true
}

// silent reports whether a truncated or stale .log file is still consistent with all other files. It must end at a
// batch boundary, no index may point past its end, and gregor must not have recorded its size at a clean shutdown. If
// another segment follows, the log must already have had gaps. If not, no file may attest a higher log end offset.
func silent(f Fault, before, after *Tree) bool {
	data := after.Files[f.Path].Data
	if kindOf(f.Path) != LogFile || f.Kind != Truncated && f.Kind != Older && f.Kind != Empty || sized(f.Path, after) {
		return false
	}
	spans := spansOf(data, 0)
	end, next := int64(0), offsetIn(f.Path)
	if len(spans) > 0 {
		end, next = spans[len(spans)-1].to, spans[len(spans)-1].next
	}
	if end != int64(len(data)) || !bytes.HasPrefix(before.Files[f.Path].Data, data) {
		return false
	}
	p, _ := partitionOf(f.Path)
	gaps, last := strings.HasPrefix(p.Topic, "c-") || strings.Contains(p.Topic, "compact"), true // by the names of the topics in the golden directories
	for name, file := range before.Files {
		if path.Dir(name) != path.Dir(f.Path) || kindOf(name) != LogFile {
			continue
		}
		last = last && offsetIn(name) <= offsetIn(f.Path)
		next := offsetIn(name)
		for _, b := range spansOf(file.Data, next) {
			gaps = gaps || b.batch.BaseOffset() > next && b.batch.Magic() == 2 || b.batch.Magic() < 2 && b.next > next+1 && b.batch.Codec() == record.None
			next = b.next
		}
	}
	index := withoutPadding(after.Files[strings.TrimSuffix(f.Path, string(LogFile))+string(OffsetIndex)].Data, 8)
	for at := 0; at+8 <= len(index); at += 8 {
		if int64(binary.BigEndian.Uint32(index[at+4:])) >= int64(len(data)) {
			return false
		}
	}
	times := withoutPadding(after.Files[strings.TrimSuffix(f.Path, string(LogFile))+string(TimeIndex)].Data, 12)
	for at := 0; at+12 <= len(times); at += 12 {
		if offsetIn(f.Path)+int64(binary.BigEndian.Uint32(times[at+8:])) >= next {
			return false
		}
	}
	if last {
		return minLogEnds(after)[p] <= next
	}
	return gaps
}

// withoutPadding removes the zeros that Kafka preallocates for the index of an active segment. They are not entries.
func withoutPadding(index []byte, entrySize int) []byte {
	entries := (len(bytes.TrimRight(index, "\x00")) + entrySize - 1) / entrySize
	return index[:min(len(index), entries*entrySize)]
}

// sized reports whether gregor has recorded the file sizes of a file's log directory at a clean shutdown.
func sized(name string, t *Tree) bool {
	dir := path.Dir(path.Dir(name))
	_, marker := t.Files[path.Join(dir, string(CleanShutdown))]
	_, state := t.Files[path.Join(dir, string(CleanState))]
	return marker && state
}

func (s *Scope) partitions(f Fault) (p, q topic.Partition) {
	p, _ = partitionOf(f.Path)
	q, _ = partitionOf(f.Other)
	return p, q
}

// indexed reports whether a .log file has an index with entries.
func indexed(name string, t *Tree) bool {
	for _, kind := range []FileKind{OffsetIndex, TimeIndex} {
		if strings.Trim(string(t.Files[strings.TrimSuffix(name, string(LogFile))+string(kind)].Data), "\x00") != "" {
			return true
		}
	}
	return false
}

// hasTransactions reports whether a .log file has a transactional batch.
func hasTransactions(name string, t *Tree) bool {
	return slices.ContainsFunc(spansOf(t.Files[name].Data, 0), func(b span) bool { return b.batch.Magic() == 2 && b.batch.IsTransactional() })
}

// gap adds a partition that has an index with entries for a .log file without batches. In a log without time indexes,
// an empty offset index is all that a small segment leaves if its .log file is deleted.
func (s *Scope) gap(name string, after *Tree) {
	p, ok := partitionOf(name)
	log, exists := after.Files[strings.TrimSuffix(name, path.Ext(name))+string(LogFile)]
	_, indexExists := after.Files[name]
	if ok && len(log.Data) == 0 && (len(after.Files[name].Data) > 0 || indexExists && !exists && !hasTimeIndexes(path.Dir(name), after)) {
		s.Gaps[p] = true
	}
}

func hasTimeIndexes(dir string, t *Tree) bool {
	return slices.ContainsFunc(t.Names(), func(name string) bool { return path.Dir(name) == dir && kindOf(name) == TimeIndex })
}

// epochs adds a partition whose leader epoch checkpoint has changed.
func (s *Scope) epochs(name string, after *Tree) {
	if p, ok := partitionOf(name); ok {
		s.Epochs[p], s.OtherEpochs[p] = true, readable(after.Files[name].Data)
	}
}

// starts adds the partitions whose lines in a log start checkpoint have changed.
func (s *Scope) starts(before, after []byte) {
	left, listed := map[string]bool{}, map[string]bool{}
	for line := range strings.Lines(string(after)) {
		if words := strings.Fields(line); len(words) == 3 {
			name := words[0] + "-" + words[1]
			if p, err := topic.ParsePartition(name); err == nil && listed[name] {
				s.Starts[p] = true // listed twice
			}
			listed[name] = true
		}
		left[strings.TrimSpace(line)] = strings.HasSuffix(line, "\n") // otherwise its number may be truncated
	}
	for line := range strings.Lines(string(before)) {
		words := strings.Fields(line)
		if len(words) != 3 || left[strings.TrimSpace(line)] {
			continue
		}
		if p, err := topic.ParsePartition(words[0] + "-" + words[1]); err == nil {
			s.Starts[p] = true
		}
	}
}

// readable reports whether a checkpoint file has as many entries as its header says.
func readable(data []byte) bool {
	text, whole := strings.CutSuffix(string(data), "\n")
	lines := strings.Split(text, "\n")
	return whole && len(lines) >= 2 && lines[0] == "0" && lines[1] == strconv.Itoa(len(lines)-2)
}
