package metalog

import (
	"encoding/binary"
	"slices"
	"sort"

	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// An Ancestry lists the latest leader epochs of a metadata log, oldest first and without omissions. Raft assumes that
// an epoch has one leader, but voters that were restored from a backup elect another in the same epoch. An Ancestry
// tells the two logs apart, also after snapshots have replaced their batches. It is never modified in place.
type Ancestry []EpochStart

// An EpochStart is the beginning of a leader epoch.
type EpochStart struct {
	Epoch  int32  `json:"epoch"`
	Offset int64  `json:"offset"` // the end offset of the previous epoch
	Stamp  uint32 `json:"stamp"`  // checksum of its first batch, the LeaderChange, which covers the leader and the time
}

// A Point is the end of a batch in one particular log.
type Point struct {
	OffsetAndEpoch
	Stamp uint32 // of the epoch; 0 if unknown
}

const (
	ancestryMax    = 1000 // epochs
	epochStartSize = 16
)

// after returns the index of the first epoch above the given one.
func (l Ancestry) after(epoch int32) int {
	return sort.Search(len(l), func(i int) bool { return l[i].Epoch > epoch })
}

// Excludes reports whether the log is known not to pass through p. The last epoch counts as endless.
func (l Ancestry) Excludes(p Point) bool {
	i := l.after(p.Epoch)
	switch {
	case p.Offset == 0:
		return false // every log begins with the empty one
	case i < len(l) && l[i].Offset < p.Offset:
		return true // a later epoch begins before p
	case i == 0:
		return false // p is older than all listed epochs, so nothing is known about it
	}
	own := l[i-1]
	lacksEpoch := own.Epoch != p.Epoch // the list has no omissions
	hasOtherElection := p.Stamp != 0 && own.Stamp != p.Stamp
	return lacksEpoch || hasOtherElection
}

// Divergence returns the point at which this log left the epoch in which another log ends, or nil if the other log is
// not known to continue past that point.
func (l Ancestry) Divergence(end OffsetAndEpoch) *OffsetAndEpoch {
	if i := l.after(end.Epoch); i < len(l) && l[i].Offset < end.Offset {
		return &OffsetAndEpoch{l[i].Offset, end.Epoch}
	}
	return nil
}

// Point returns the Point of an end in this log.
func (l Ancestry) Point(end OffsetAndEpoch) Point {
	if i := l.after(end.Epoch); i > 0 && l[i-1].Epoch == end.Epoch {
		return Point{end, l[i-1].Stamp}
	}
	return Point{OffsetAndEpoch: end}
}

// Since returns the part that Excludes needs for points of the given epoch and later ones.
func (l Ancestry) Since(epoch int32) Ancestry { return l[max(0, l.after(epoch)-1):] }

// before returns the epochs that start before an offset.
func (l Ancestry) before(offset int64) Ancestry {
	return l[:sort.Search(len(l), func(i int) bool { return l[i].Offset >= offset })]
}

// with returns the ancestry with further epochs.
func (l Ancestry) with(starts ...EpochStart) Ancestry {
	all := slices.Concat(l, starts)
	return all[max(0, len(all)-ancestryMax):]
}

// Encode returns the epoch, the offset and the stamp of each entry, in big-endian order.
func (l Ancestry) Encode() (b []byte) {
	for _, s := range l {
		b = binary.BigEndian.AppendUint32(b, uint32(s.Epoch))
		b = binary.BigEndian.AppendUint64(b, uint64(s.Offset))
		b = binary.BigEndian.AppendUint32(b, s.Stamp)
	}
	return b
}

// DecodeAncestry is the inverse of Encode. For any other input it returns the empty ancestry, which excludes nothing.
func DecodeAncestry(b []byte) (l Ancestry) {
	if len(b)%epochStartSize != 0 || len(b) > ancestryMax*epochStartSize {
		return nil
	}
	for entry := range slices.Chunk(b, epochStartSize) {
		s := EpochStart{
			Epoch:  int32(binary.BigEndian.Uint32(entry)),
			Offset: int64(binary.BigEndian.Uint64(entry[4:])),
			Stamp:  binary.BigEndian.Uint32(entry[12:]),
		}
		// The methods search by epoch and by offset, so both must be in order.
		if n := len(l); n > 0 && (s.Epoch <= l[n-1].Epoch || s.Offset < l[n-1].Offset) {
			return nil
		}
		l = append(l, s)
	}
	return l
}

// Ancestry returns the ancestry of the log.
func (l *Log) Ancestry() Ancestry {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.ancestry
}

// beginEpochLocked adds the epoch of a batch to the ancestry, unless it is there. An empty ancestry requires a batch
// that is known to be the first of its epoch.
func (l *Log) beginEpochLocked(batch record.Batch) {
	if own := l.mu.ancestry; len(own) == 0 || own[len(own)-1].Epoch < batch.LeaderEpoch() {
		l.mu.ancestry = own.with(EpochStart{batch.LeaderEpoch(), batch.BaseOffset(), batch.CRC()})
	}
}
