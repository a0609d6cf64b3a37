package faultdir

import (
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// kindsOf returns the faults that a kind of file can have. A kind that is listed twice is twice as likely.
func kindsOf(k FileKind) []Kind {
	kinds := []Kind{Flip, Flip, Truncated, Truncated, Zero, Missing, Empty, Doubled, Copied, Swapped, Swapped, Older}
	switch k {
	case PartitionDir, MetadataDir:
		return []Kind{Missing}
	case LogFile:
		return append(kinds, Vanished, Vanished, Vanished)
	}
	return kinds
}

// weight returns the relative frequency with which a kind of file is chosen.
func weight(k FileKind) int {
	switch k {
	case LogFile:
		return 20
	case MetadataLog, TxnIndex:
		return 8
	case PartitionDir, MetadataDir, OtherFile, MetadataCompanion:
		return 2
	}
	return 5
}

// A chooser picks random faults for a tree.
type chooser struct {
	tree   *Tree
	older  func(name string) ([]byte, bool)
	byKind map[FileKind][]string
	kinds  []FileKind // each repeated according to its weight
}

func newChooser(t *Tree, older func(string) ([]byte, bool)) *chooser {
	c := &chooser{tree: t, older: older, byKind: map[FileKind][]string{}}
	for _, name := range t.Names() {
		k := kindOf(name)
		c.byKind[k] = append(c.byKind[k], name)
	}
	for _, dir := range slices.Sorted(maps.Keys(t.Dirs)) {
		if path.Base(dir) == metadataDir {
			c.byKind[MetadataDir] = append(c.byKind[MetadataDir], dir)
		} else if _, ok := partitionOf(dir + "/x"); ok {
			c.byKind[PartitionDir] = append(c.byKind[PartitionDir], dir)
		}
	}
	for _, k := range slices.Sorted(maps.Keys(c.byKind)) {
		for range weight(k) {
			c.kinds = append(c.kinds, k)
		}
	}
	return c
}

// choose returns a fault that really changes the tree.
func (c *chooser) choose(rng *rand.Rand) Fault {
	for {
		k := pick(rng, c.kinds)
		f := Fault{Kind: pick(rng, kindsOf(k)), Path: pick(rng, c.byKind[k]), Quiet: rng.IntN(4) == 0}
		if c.fill(rng, k, &f) {
			return f
		}
	}
}

func pick[T any](rng *rand.Rand, list []T) T { return list[rng.IntN(len(list))] }

// fill chooses the remaining fields of a fault. It returns false if the fault would not change the file.
func (c *chooser) fill(rng *rand.Rand, k FileKind, f *Fault) bool {
	data := c.tree.Files[f.Path].Data
	size := int64(len(data))
	switch f.Kind {
	case Flip:
		if size == 0 {
			return false
		}
		f.At, f.Size, f.Quiet = rng.Int64N(c.used(data)), rng.Int64N(8), false
	case Zero:
		if size == 0 {
			return false
		}
		f.At = rng.Int64N(c.used(data))
		f.Size = 1 + rng.Int64N(min(4096, size-f.At))
		f.Quiet = false
		return strings.Trim(string(data[f.At:f.At+f.Size]), "\x00") != ""
	case Truncated:
		f.At, f.Quiet = c.truncation(rng, k, data), false
		return size > 0 && f.At < size
	case Empty, Doubled:
		f.Quiet = false
		return size > 0
	case Copied:
		f.Other, f.Quiet = c.copyName(rng, k, f.Path), false
		_, exists := c.tree.Files[f.Other]
		return !exists
	case Swapped:
		f.Other = c.sibling(rng, k, f.Path)
		return f.Other != "" && string(c.tree.Files[f.Other].Data) != string(data)
	case Vanished:
		// Kafka keeps no list of its segments, so in its directories this fault looks like compaction or retention.
		_, listed := c.tree.Files[path.Join(path.Dir(f.Path), string(TxnSummaries))]
		f.Size = 1 + rng.Int64N(3)
		return listed && size > 0
	case Older:
		f.Quiet = false
		old, ok := c.older(f.Path)
		return ok && string(old) != string(data)
	}
	return true
}

// used returns the size of a file without most of its trailing zeros.
func (c *chooser) used(data []byte) int64 {
	n := len(data)
	for n > 0 && data[n-1] == 0 {
		n--
	}
	return int64(min(len(data), n+24))
}

// truncation returns the size to truncate a file to. For a .log file, it prefers batch boundaries and batch headers.
func (c *chooser) truncation(rng *rand.Rand, k FileKind, data []byte) int64 {
	if spans := spansOf(data, 0); (k == LogFile || k == MetadataLog) && len(spans) > 0 && rng.IntN(3) > 0 {
		at := pick(rng, spans).from
		if rng.IntN(2) == 0 {
			at += rng.Int64N(record.HeaderSize)
		}
		return at
	}
	return rng.Int64N(c.used(data) + 1)
}

// copyName returns a name for a stray copy of a file.
func (c *chooser) copyName(rng *rand.Rand, k FileKind, name string) string {
	dir, base := path.Dir(name), path.Base(name)
	options := []string{base + ".bak", base + ".tmp", base + "~", "copy-of-" + base}
	if ext := path.Ext(base); len(base) == 20+len(ext) && kindOf(name) != OtherFile {
		n := offsetIn(base)
		for _, other := range []int64{n + 1, n + 1 + rng.Int64N(100), n + 1000, n + 1_000_000, 0} {
			options = append(options, segmentName(other, ext), segmentName(other, ext))
		}
		options = append(options, base+".deleted", base+".cleaned", base+".swap")
	}
	return path.Join(dir, pick(rng, options))
}

// sibling returns another file of the same kind, in the same or another directory, or "" if there is none.
func (c *chooser) sibling(rng *rand.Rand, k FileKind, name string) string {
	var near, far []string
	for _, other := range c.byKind[k] {
		switch {
		case other == name:
		case path.Dir(other) == path.Dir(name):
			near = append(near, other)
		default:
			far = append(far, other)
		}
	}
	if len(near) > 0 && (len(far) == 0 || rng.IntN(2) == 0) {
		return pick(rng, near)
	}
	if len(far) > 0 {
		return pick(rng, far)
	}
	return ""
}
