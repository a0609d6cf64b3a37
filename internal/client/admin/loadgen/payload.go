package loadgen

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
)

// A value starts with the number of its producer (4 bytes) and its index among that producer's records (8 bytes). The rest
// is a range of the corpus, which these two numbers select.
const (
	idSize = 12

	// corpusSize exceeds the size of a batch, so that a codec finds no repeated ranges in it.
	corpusSize = 4 << 20
)

// A marker is a record that is not part of the load. Its value has only an ID, with markerProducer and the marker as the index.
type marker int64

const (
	startMarker marker = iota
	endMarker

	markerProducer = math.MaxInt32
)

func (m marker) value() []byte { return appendID(nil, markerProducer, int64(m)) }

func appendID(value []byte, producer int, index int64) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(value, uint32(producer)), uint64(index))
}

// parseID returns the numbers at the start of a value. They are not negative if ok is true.
func parseID(value []byte) (producer int, index int64, ok bool) {
	if len(value) < idSize {
		return 0, 0, false
	}
	producer, index = int(int32(binary.BigEndian.Uint32(value))), int64(binary.BigEndian.Uint64(value[4:]))
	return producer, index, producer >= 0 && index >= 0
}

// partitionOf returns the partition of a record. Each producer starts at another one.
func partitionOf(producer int, index int64, partitions int) int32 {
	return int32((uint64(producer) + uint64(index)) % uint64(partitions))
}

// A payload creates and validates the values of a run. It is safe for concurrent use.
type payload struct {
	corpus     []byte
	bodySize   int
	partitions int
}

func newPayload(kind string, recordSize, partitions int) *payload {
	p := &payload{bodySize: recordSize - idSize, partitions: partitions}
	source := rand.NewChaCha8([32]byte{}) // every run sends the same data, so that runs can be compared
	size := corpusSize + p.bodySize
	if kind == "random" {
		p.corpus = make([]byte, size)
		_, _ = source.Read(p.corpus) // never fails
	} else {
		p.corpus = jsonEvents(rand.New(source), size)
	}
	return p
}

// jsonEvents returns at least size bytes of events with fixed field names, a few recurring words, and random IDs.
func jsonEvents(r *rand.Rand, size int) []byte {
	types := []string{"page_view", "search", "add_to_cart", "checkout", "payment", "refund"}
	countries := []string{"US", "DE", "IN", "BR", "JP", "FR", "GB", "NG"}
	agents := []string{"Mozilla/5.0 (X11; Linux x86_64)", "Mozilla/5.0 (Windows NT 10.0; Win64; x64)", "shop-app/7.2 (Android 15)"}
	events := make([]byte, 0, size+512)
	for at := int64(1_800_000_000_000); len(events) < size; at += r.Int64N(20) {
		events = fmt.Appendf(events, `{"id":"%016x","timestamp":%d,"type":%q,"user":{"id":%d,"country":%q,"agent":%q},`+
			`"item":{"sku":"SKU-%05d","quantity":%d,"price":%d.99,"currency":"EUR"}}`+"\n",
			r.Uint64(), at, types[r.IntN(len(types))], r.IntN(1_000_000), countries[r.IntN(len(countries))], agents[r.IntN(len(agents))],
			r.IntN(20_000), 1+r.IntN(4), r.IntN(200))
	}
	return events
}

// body returns the part of a value after the ID. The records of one producer in one partition get consecutive ranges.
func (p *payload) body(producer int, index int64) []byte {
	const spread = 1_000_003 // a prime, which gives each producer and partition another start
	stream := uint64(producer)*uint64(p.partitions) + uint64(partitionOf(producer, index, p.partitions))
	position := (stream*spread + uint64(index)/uint64(p.partitions)*uint64(p.bodySize)) % corpusSize
	return p.corpus[position:][:p.bodySize]
}

func (p *payload) value(producer int, index int64) []byte {
	return append(appendID(make([]byte, 0, idSize+p.bodySize), producer, index), p.body(producer, index)...)
}

// matches reports whether a value that starts with this ID has the right content and is in the right partition.
func (p *payload) matches(value []byte, partition int32, producer int, index int64) bool {
	return partition == partitionOf(producer, index, p.partitions) && bytes.Equal(value[idSize:], p.body(producer, index))
}
