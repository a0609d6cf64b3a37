package producer

import (
	"math"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// batchesKept is the number of batches per producer that are remembered to detect retries. It is the most that an
// idempotent producer may have in flight.
const batchesKept = 5

// The memory of the parts of a State. TestBytesMatchTheHeap compares them with the heap.
const (
	entryBytes     = 48 + 32 // with its slot in the map
	extensionBytes = 64
	batchBytes     = 24
	guardBytes     = 96
	endedBytes     = 56
)

// An entry is the state of one producer ID. Most producers write one batch and no transaction, so the entry has room
// for only that, in 48 bytes.
type entry struct {
	id            int64
	lastTimestamp int64 // of the last batch or marker

	// The newest batch, if count is above 0.
	newestOffset   int64
	newestSequence int32
	newestDelta    int32

	more *extension // nil until needed

	// arrivedSec is when the broker got the last batch, in Unix seconds, or 0 if unknown.
	arrivedSec uint32
	epoch      int16
	count      int8 // of the known batches; above 1 only with an extension
	flags      entryFlags
}

type entryFlags uint8

const (
	// newEpoch means that the epoch began after batches or markers that the entry has seen. Without it, an entry that
	// has no batches does not show where the sequences continue: the producer may have expired, or this replica may
	// lack them.
	newEpoch entryFlags = 1 << iota

	// estimated means that arrivedSec may be days too late. It delays the expiry, but does not keep the producer from
	// counting as idle.
	estimated

	// copied means that arrivedSec is the time of a copy, which rankCopies has not examined yet.
	copied

	// incomplete means that the entry may lack earlier batches of this epoch, because it was trimmed or is from a
	// snapshot.
	incomplete

	// searched means that a retry was not found in the log, and that the producer has not written since.
	searched
)

// An extension is the rest of a producer that has written several batches, a transaction or a marker.
type extension struct {
	txn              segment.Place // first offset of the open transaction, -1 for none
	older            []BatchInfo   // the batches before the newest, from new to old
	newestTimestamp  int64         // a marker changes only lastTimestamp
	coordinatorEpoch int32         // of the last marker, -1 for none
}

// A BatchInfo describes a data batch, so that a retry of it can get the same response.
type BatchInfo struct {
	LastSequence int32
	OffsetDelta  int32 // LastOffset - first offset
	LastOffset   int64
	Timestamp    int64
}

func batchInfoOf(b record.Batch) BatchInfo {
	return BatchInfo{
		LastSequence: b.LastSequence(),
		OffsetDelta:  b.LastOffsetDelta(),
		LastOffset:   b.LastOffset(),
		Timestamp:    b.MaxTimestamp(),
	}
}

func (b BatchInfo) firstSequence() int32 {
	wrapsAround := 0 <= b.LastSequence && b.LastSequence < b.OffsetDelta
	if wrapsAround {
		return math.MaxInt32 - (b.OffsetDelta - b.LastSequence) + 1
	}
	return b.LastSequence - b.OffsetDelta
}

// FirstOffset returns the base offset of the batch.
func (b BatchInfo) FirstOffset() int64 { return b.LastOffset - int64(b.OffsetDelta) }

func noTxn() segment.Place { return segment.Place{Offset: -1} }

func (p *entry) has(f entryFlags) bool { return p.flags&f != 0 }

func (p *entry) bytes() int64 {
	if p.more == nil {
		return entryBytes
	}
	return entryBytes + extensionBytes + batchBytes*int64(cap(p.more.older))
}

func (p *entry) extend() *extension {
	if p.more == nil {
		p.more = &extension{txn: noTxn(), newestTimestamp: p.lastTimestamp, coordinatorEpoch: -1}
	}
	return p.more
}

// txn returns the start of the open transaction. Its offset is -1 if there is none.
func (p *entry) txn() segment.Place {
	if p.more == nil {
		return noTxn()
	}
	return p.more.txn
}

func (p *entry) inTxn() bool { return p.txn().Offset >= 0 }

// coordinatorEpoch returns that of the last marker, or -1.
func (p *entry) coordinatorEpoch() int32 {
	if p.more == nil {
		return -1
	}
	return p.more.coordinatorEpoch
}

func (p *entry) lastSequence() int32 {
	if p.count == 0 {
		return -1
	}
	return p.newestSequence
}

// lastOffset returns the last offset of the producer's last data batch, or -1.
func (p *entry) lastOffset() int64 {
	if p.count == 0 {
		return -1
	}
	return p.newestOffset
}

// batch returns the known batch that is age batches older than the newest.
func (p *entry) batch(age int8) BatchInfo {
	if age > 0 {
		return p.more.older[age-1]
	}
	b := BatchInfo{p.newestSequence, p.newestDelta, p.newestOffset, p.lastTimestamp}
	if p.more != nil {
		b.Timestamp = p.more.newestTimestamp
	}
	return b
}

// find returns the remembered batch with exactly these sequences.
func (p *entry) find(first, last int32) (BatchInfo, bool) {
	if p.count > 0 && p.newestSequence == last && p.batch(0).firstSequence() == first {
		return p.batch(0), true
	}
	if p.more != nil {
		for _, b := range p.more.older {
			if b.LastSequence == last && b.firstSequence() == first {
				return b, true
			}
		}
	}
	return BatchInfo{}, false
}

// add makes b the newest batch and the last write.
func (p *entry) add(b BatchInfo) {
	if p.count > 0 {
		previous := p.batch(0)
		if p.count < batchesKept {
			p.appendOlder(BatchInfo{})
		}
		copy(p.more.older[1:], p.more.older)
		p.more.older[0] = previous
	} else {
		p.count = 1
	}
	p.flags &^= searched
	p.newestSequence = b.LastSequence
	p.newestDelta = b.OffsetDelta
	p.newestOffset = b.LastOffset
	p.lastTimestamp = b.Timestamp
	if p.more != nil {
		p.more.newestTimestamp = b.Timestamp
	}
}

// appendOlder adds a batch before all known ones, of which there must be at least one.
func (p *entry) appendOlder(b BatchInfo) {
	x := p.extend()
	x.older = append(x.older, b)
	p.count++
}

// setEpoch forgets the batches of the previous epoch if the epoch changes.
func (p *entry) setEpoch(epoch int16) {
	if p.epoch == epoch {
		return
	}
	p.epoch = epoch
	p.count = 0
	p.flags &^= incomplete // the entry sees this epoch from its start
	p.flags |= newEpoch
	if p.more != nil {
		p.more.older = p.more.older[:0]
	}
}

func (p *entry) info() Info {
	return Info{p.id, p.epoch, p.lastSequence(), p.lastTimestamp, p.coordinatorEpoch(), p.txn().Offset}
}
