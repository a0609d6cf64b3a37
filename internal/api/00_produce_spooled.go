package api

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/api/spool"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// A request that is too large for memory has a spool.Stub in place of each record set. A field is whichever of the two the request
// has. These methods hide the difference.

// peek returns at least the first batch header of a field's record set, if there is one, and the size of the set.
func (p *produceWork) peek(field []byte) (head []byte, size int) {
	if p.spooled == nil {
		return field, len(field)
	}
	stub := spool.Stub(field)
	return stub.Head(), stub.Size()
}

// load returns a field's record set. Unless it fails, the caller must pass the set to unload.
func (p *produceWork) load(t *produceTopic, i int32, field []byte) ([]byte, error) {
	if p.spooled == nil {
		return field, nil
	}
	partition, err := p.admitPartition(t, i) // these errors come first, as with a set in memory
	if err != nil {
		return nil, err
	}
	set, err := p.spooled.Load(p.ctx, field)
	if err == nil {
		return set, nil
	}
	if err != spool.ErrTooLarge {
		return nil, errcode.New(kerr.KafkaStorageError, "the request is too large for the broker's memory, and cannot be stored: "+err.Error())
	}
	log, err := partition.Log()
	if err != nil {
		return nil, err
	}
	size := spool.Stub(field).Size()
	if limit := log.Config().MaxMessageBytes; size > limit {
		return nil, &record.TooLargeError{Size: size, Max: limit}
	}
	return nil, fmt.Errorf("%w for the broker's memory: it has %d bytes; raise %s", record.ErrTooLarge, size, wire.LimitRequestMemory)
}

func (p *produceWork) unload(set []byte) {
	if p.spooled != nil {
		p.spooled.Unload(set)
	}
}
