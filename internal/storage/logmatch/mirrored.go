package logmatch

import (
	"cmp"
	"encoding/binary"
	"hash/crc64"
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// A Mirrored compares a mirror's copy with its source. Some sources store records instead of batches, and choose the boundaries and
// the compression for each fetch. One batch can then overlap many others, so a Mirrored remembers the last one that it has decoded
// on each side. It is not safe for concurrent use.
type Mirrored struct {
	Compacted bool // either side may have been compacted

	copied, source decoded
}

// Compare compares two whole batches at the offsets that both contain. Either may be nil. If their headers differ, their records
// decide. Such batches are Different if one is malformed, or exceeds record.DefaultMaxDecompressed or recordsMax.
func (m *Mirrored) Compare(copied, source record.Batch) Likeness {
	if copied == nil || source == nil {
		return Unknown
	}
	// Replicas compact independently, so a copy may have put a substitute at an offset that only one of them had freed.
	if m.Compacted && !SameRecords(copied, source) && (IsSubstitute(copied) || IsSubstitute(source)) {
		return Unknown
	}
	// A mirror raises the leader epochs that are missing or decrease at its source, but never lowers one.
	if copied.Magic() == source.Magic() && copied.LeaderEpoch() < source.LeaderEpoch() {
		return Different
	}
	if likeness := compareHeaders(copied, source, m.Compacted); likeness != Different {
		return likeness
	}
	if originOf(copied) != originOf(source) || !m.copied.load(copied) || !m.source.load(source) {
		return Different
	}
	first, end := max(m.copied.first, m.source.first), min(copied.NextOffset(), source.NextOffset())
	return compareDigests(m.copied.between(first, end), m.source.between(first, end), m.Compacted)
}

func compareDigests(a, b []digest, compacted bool) Likeness {
	equal := slices.Equal(a, b)
	switch {
	case equal && len(a) > 0:
		return Same
	case !equal && !compacted:
		return Different
	}
	for _, d := range a {
		if i, found := find(b, d.offset); found && b[i] != d {
			return Different
		}
	}
	return Unknown
}

// An origin is what a batch's header says about each of its records, wherever the batch starts.
type origin struct {
	producer               int64
	producerEpoch          int16
	sequenceAtZero         int64 // the sequence number that offset 0 would have
	transactional, control bool
}

func originOf(b record.Batch) origin {
	o := origin{producer: b.ProducerID(), sequenceAtZero: -1, transactional: b.IsTransactional(), control: b.IsControl()}
	if o.producer >= 0 {
		o.producerEpoch = b.ProducerEpoch()
	}
	if o.producer >= 0 && b.BaseSequence() >= 0 {
		o.sequenceAtZero = (int64(b.BaseSequence()) - b.BaseOffset()) & math.MaxInt32
	}
	return o
}

// A digest stands for the timestamp, key, value and headers of the record at an offset.
type digest struct {
	offset int64
	sum    uint64
}

func digestOf(r record.Record) digest {
	table := crc64.MakeTable(crc64.ECMA) // cached by that package
	var buffer [binary.MaxVarintLen64]byte
	sum := crc64.Checksum(binary.AppendVarint(buffer[:0], r.Timestamp), table)
	add := func(field []byte) {
		size := int64(len(field))
		if field == nil {
			size = -1
		}
		sum = crc64.Update(sum, table, binary.AppendVarint(buffer[:0], size))
		sum = crc64.Update(sum, table, field)
	}
	add(r.Key)
	add(r.Value)
	for _, header := range r.Headers {
		add([]byte(header.Key))
		add(header.Value)
	}
	return digest{r.Offset, sum}
}

func find(list []digest, offset int64) (int, bool) {
	return slices.BinarySearchFunc(list, offset, func(d digest, offset int64) int { return cmp.Compare(d.offset, offset) })
}

// recordsMax limits the digests of one batch to 32 MiB.
const recordsMax = 1 << 21

// A decoded has the digests of a batch's records, in the order of their offsets.
type decoded struct {
	valid   bool
	stamp   Stamp
	first   int64
	digests []digest
}

// load decodes a batch unless d already has it, and reports whether that was possible.
func (d *decoded) load(b record.Batch) bool {
	if d.valid && d.stamp == StampOf(b) {
		return true
	}
	*d = decoded{stamp: StampOf(b), first: b.BaseOffset(), digests: d.digests[:0]}
	previous := int64(-1)
	for r, err := range b.Records() {
		if err != nil || r.Offset <= previous || len(d.digests) == recordsMax {
			return false
		}
		d.first = min(d.first, r.Offset) // a compressed message has the offset of its last record
		d.digests, previous = append(d.digests, digestOf(r)), r.Offset
	}
	d.valid = true
	return true
}

// between returns the digests of the offsets [first, end).
func (d *decoded) between(first, end int64) []digest {
	from, _ := find(d.digests, first)
	n, _ := find(d.digests[from:], end)
	return d.digests[from : from+n]
}
