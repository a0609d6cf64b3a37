package faultdir

import (
	"encoding/binary"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// minLogEnds returns for each partition the highest log end offset that any file in the tree attests. It considers
// recovery points, high watermarks, the names of segments and producer snapshots, leader epochs, and valid batches. A
// broker cannot know whether any higher offset was ever acknowledged.
func minLogEnds(t *Tree) map[topic.Partition]int64 {
	ends := map[topic.Partition]int64{}
	raise := func(p topic.Partition, end int64) { ends[p] = max(ends[p], end) }
	for name, file := range t.Files {
		kind := kindOf(name)
		switch kind {
		case RecoveryPoints, HighWatermarks, LogStarts:
			for p, offset := range entries(file.Data) {
				raise(p, offset)
			}
			continue
		}
		p, ok := partitionOf(name)
		if !ok {
			continue
		}
		switch kind {
		case LogFile:
			raise(p, offsetIn(name))
			if spans := spansOf(file.Data, 0); len(spans) > 0 && spans[0].batch.LastOffset() >= offsetIn(name) && spans[len(spans)-1].next <= nextBase(t, name) {
				raise(p, spans[len(spans)-1].next)
			}
		case ProducerSnapshot, OffsetIndex, TimeIndex, TxnIndex:
			raise(p, offsetIn(name))
		case LeaderEpochs:
			for line := range strings.Lines(string(file.Data)) {
				if words := strings.Fields(line); readable(file.Data) && len(words) == 2 {
					raise(p, number(words[1]))
				}
			}
		}
	}
	return ends
}

// indexedEnd returns the offset after the last batch that the offset index of a .log file refers to. It returns 0 if
// the index is inconclusive: the shutdown was not clean, or another segment follows. An entry that points past the end
// of the file counts only if an earlier entry matches a batch.
func indexedEnd(t *Tree, name string) int64 {
	_, clean := t.Files[path.Join(path.Dir(path.Dir(name)), checkpoint.CleanShutdown)]
	spans := spansOf(t.Files[name].Data, offsetIn(name))
	if !clean || len(spans) == 0 || nextBase(t, name) != math.MaxInt64 {
		return 0
	}
	last, index := spans[len(spans)-1], t.Files[strings.TrimSuffix(name, string(LogFile))+string(OffsetIndex)].Data
	end, fits := int64(0), false
	for at := 0; at+8 <= len(index); at += 8 {
		next := offsetIn(name) + int64(binary.BigEndian.Uint32(index[at:])) + 1
		position := int64(binary.BigEndian.Uint32(index[at+4:]))
		fits = fits || slices.ContainsFunc(spans, func(s span) bool { return s.from == position && position > 0 })
		if position >= last.to && next > last.next && fits {
			end = next
		}
	}
	return end
}

// nextBase returns the base offset of the next segment, or math.MaxInt64 if there is none.
func nextBase(t *Tree, name string) int64 {
	next := int64(math.MaxInt64)
	dir := path.Dir(name) + "/"
	for other := range t.Files {
		if strings.HasPrefix(other, dir) && kindOf(other) == LogFile && offsetIn(other) > offsetIn(name) {
			next = min(next, offsetIn(other))
		}
	}
	return next
}

// entries parses an offset checkpoint file. A malformed file has no entries.
func entries(data []byte) map[topic.Partition]int64 {
	list := map[topic.Partition]int64{}
	if !readable(data) {
		return list
	}
	for line := range strings.Lines(string(data)) {
		if words := strings.Fields(line); len(words) == 3 {
			if p, err := topic.ParsePartition(path.Base(words[0]) + "-" + words[1]); err == nil {
				list[p] = number(words[2])
			}
		}
	}
	return list
}

func number(s string) int64 {
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil {
		return -1
	}
	return n
}
