package record

import (
	"fmt"
	"math"
)

// An Origin says whether a client or a coordinator appends.
type Origin int8

const (
	// Client is a producer. It may not write control records.
	Client Origin = iota
	// Coordinator is a part of the broker: a group or transaction coordinator.
	Coordinator
)

// AsProduced, as a TargetCodec, keeps what the producer chose (compression.type=producer).
const AsProduced Codec = -1

// ValidateOptions holds the topic settings that a leader applies to new records. Validate does not modify it, so a log
// can share one value among all appends.
type ValidateOptions struct {
	Magic         int8  // format of the log: 0, 1 or 2 (message.format.version)
	Now           int64 // milliseconds since the Unix epoch
	Origin        Origin
	TargetCodec   Codec // compression.type, AsProduced for producer
	Level         int   // compression level of the target codec; 0 selects its default
	TimestampType TimestampType

	// A CreateTime timestamp before Now-BeforeMaxMs or after Now+AfterMaxMs is rejected. The fields correspond to
	// message.timestamp.before.max.ms (default: the largest int64) and message.timestamp.after.max.ms (default: one
	// hour).
	BeforeMaxMs, AfterMaxMs int64

	Compacted       bool // cleanup.policy contains compact: each record needs a key
	MaxMessageBytes int  // limit for a batch with its header, both before and after rebuilding; 0 is no limit
	MaxDecompressed int  // of all records of a compressed batch; 0 is DefaultMaxDecompressed
	MaxRecordBytes  int  // of one record of a compressed batch (max.decompressed.message.bytes); 0 is no limit

	// TrustCompressed checks only the header and the checksum of a client's compressed batch, unless it has to be rebuilt
	// or Compacted is set. MaxDecompressed and MaxRecordBytes then do not apply.
	TrustCompressed bool
}

// reading returns the limits for decompression. If l is nil, the stream takes a lease of its own.
func (o *ValidateOptions) reading(l *lease) readOptions {
	return readOptions{maxTotal: o.MaxDecompressed, maxRecord: o.MaxRecordBytes, lease: l, budget: decompression}
}

// Validated is a record set that may be appended once Stamp has assigned its offsets.
type Validated struct {
	// Set is exactly one v2 batch with offsets from 0. For a log of format v0 or v1 it is a wrapper or a sequence of
	// messages. It is the input, modified in place, unless Rebuilt is true.
	Set             []byte
	Magic           int8
	Rebuilt         bool // converted or recompressed
	Converted       bool // to another format
	SourceCodec     Codec
	Count           int
	LastOffsetDelta int32
	MaxTimestamp    int64
	LogAppendTime   int64 // Options.Now if the timestamp type is LogAppendTime, else -1

	wrapped *wrappedSet // the messages that Stamp must compress, or nil
}

// Validate applies a partition leader's rules to a set from a client or coordinator. It corresponds to Kafka's
// LogValidator plus those checks of UnifiedLog that do not need the log's state. It writes the topic's timestamp type
// and the maximum timestamp into set, and drops an incomplete batch at the end. After an error set is unchanged.
//
// The error is a *CorruptError, an *InvalidRecordError (which lists the invalid records, if any), a *TooLargeError,
// ErrUnsupportedForFormat or ErrUnsupportedCompression.
//
// A batch that already has the log's format and the topic's codec is used in place, without any allocation if it is an
// uncompressed v2 batch. Any other set is rebuilt in the log's format: as one v2 batch, one message per record, or one
// wrapper.
func Validate(set []byte, o *ValidateOptions) (Validated, error) { return ValidateWith(set, o, nil) }

// ValidateWith is Validate with a Checker, which may be nil. A Checker applies even with o.TrustCompressed.
func ValidateWith(set []byte, o *ValidateOptions, checker Checker) (Validated, error) {
	first, sourceCodec, set, err := scanSet(set, o)
	if err != nil {
		return Validated{}, err
	}
	target := o.TargetCodec
	if target == AsProduced {
		target = sourceCodec
	}
	v := validation{o: *o, checker: checker, maxTimestamp: -1}
	inPlace := o.Magic == 2 && !first.isMessage() && (sourceCodec == target || sourceCodec == None && first.IsControl())
	if checker != nil && !inPlace {
		if err := v.checkRebuilt(set); err != nil {
			return Validated{}, err
		}
	}
	if o.Magic < 2 {
		return v.validateMessages(set, first, sourceCodec, target)
	}
	var b Batch
	switch {
	case first.isMessage():
		b, err = v.rebuildBatch(set, v.builderOptions(target))
	case inPlace:
		b, err = first, v.checkInPlace(first)
	default:
		b, err = v.rebuildBatch(set, v.builderOptions(target).withIdentityOf(first))
	}
	if err != nil {
		return Validated{}, err
	}
	return Validated{
		Set:             b,
		Magic:           2,
		Rebuilt:         !inPlace,
		Converted:       first.isMessage(),
		SourceCodec:     sourceCodec,
		Count:           int(b.Count()),
		LastOffsetDelta: b.LastOffsetDelta(),
		MaxTimestamp:    b.MaxTimestamp(),
		LogAppendTime:   o.logAppendTime(),
	}, nil
}

func (o *ValidateOptions) logAppendTime() int64 {
	if o.TimestampType == LogAppendTime {
		return o.Now
	}
	return -1
}

// Stamp assigns offsets starting at base, and sets the leader epoch of a v2 batch. It normally changes only fields that
// no CRC covers. The exception is a compressed v0 set, which is compressed here because its inner offsets are absolute.
// The error is a *TooLargeError.
func (v *Validated) Stamp(base int64, leaderEpoch int32) error {
	if v.Magic == 2 {
		b := Batch(v.Set)
		b.SetBaseOffset(base)
		b.SetLeaderEpoch(leaderEpoch)
		return nil
	}
	return v.stampMessages(base)
}

// scanSet checks the batches of a set without parsing their records. It returns the first batch, the codec of the last
// compressed batch, and the set without an incomplete tail. Size and checksum errors in any batch take precedence over
// other errors.
func scanSet(set []byte, o *ValidateOptions) (first Batch, codec Codec, whole []byte, err error) {
	size := 0
	var mixed error
	for size < len(set) {
		b, err := First(set[size:])
		if err == ErrShort {
			break
		}
		if err == nil {
			err = checkFrame(b, o)
		}
		if err != nil {
			return nil, None, nil, at(size, err)
		}
		if first == nil {
			first = b
		}
		if b.Magic() != first.Magic() && mixed == nil {
			mixed = invalid("record set mixes formats: a v%d batch follows a v%d batch", b.Magic(), first.Magic())
		}
		if c := b.Codec(); c != None {
			codec = c
		}
		size += len(b)
	}
	switch {
	case first == nil:
		err = invalid("record set contains no complete batch")
	case len(first) < size && (!first.isMessage() || codec != None):
		err = invalid("record set contains more than one batch")
	case mixed != nil:
		err = mixed
	default:
		err = checkHeader(first, codec, o)
	}
	return first, codec, set[:size], err
}

// checkFrame checks the size and the checksum of a batch.
func checkFrame(b Batch, o *ValidateOptions) error {
	switch {
	case o.Origin == Client && !b.isMessage() && b.BaseOffset() != 0:
		return invalid("base offset is %d, but must be 0 in a produced batch", b.BaseOffset())
	case tooLarge(b, o):
		return &TooLargeError{Size: len(b), Max: o.MaxMessageBytes}
	}
	return b.checkCRC()
}

func tooLarge(b Batch, o *ValidateOptions) bool {
	return o.MaxMessageBytes > 0 && len(b) > o.MaxMessageBytes
}

// checkHeader checks the fields of the first batch against each other and against the
// format of the log.
func checkHeader(b Batch, codec Codec, o *ValidateOptions) error {
	switch {
	case codec > Zstd:
		return &InvalidRecordError{Reason: fmt.Sprintf("codec %d", codec), Err: ErrUnsupportedCompression}
	case b.isMessage():
		return nil
	case b.LastOffsetDelta() < 0:
		return invalid("invalid offset range [%d, %d]", b.BaseOffset(), b.LastOffset())
	case b.Count() <= 0:
		return invalid("invalid record count %d", b.Count())
	case b.Count()-1 != b.LastOffsetDelta():
		return invalid("record count %d does not match the offset range [%d, %d]", b.Count(), b.BaseOffset(), b.LastOffset())
	case o.Origin == Client && b.IsControl():
		return invalid("clients may not write control records")
	case o.Origin == Client && b.ProducerID() != -1 && b.BaseSequence() < 0:
		return invalid("invalid sequence number %d for producer %d", b.BaseSequence(), b.ProducerID())
	case o.Magic < 2 && b.IsTransactional():
		return fmt.Errorf("%w: transactional records in format v%d", ErrUnsupportedForFormat, o.Magic)
	case o.Magic < 2 && b.ProducerID() != -1:
		return fmt.Errorf("%w: records of an idempotent producer in format v%d", ErrUnsupportedForFormat, o.Magic)
	}
	return nil
}

// recordErrorsMax limits the number of invalid records that an error lists. Kafka lists all of them.
const recordErrorsMax = 1000

// A validation accumulates the results of checking records.
type validation struct {
	checker      Checker         // may be nil
	o            ValidateOptions // a copy, so that the caller's options do not escape to the heap
	maxTimestamp int64
	walked       int64               // number of records that walk has processed
	rejected     *InvalidRecordError // nil if no record is invalid so far
}

// checkInPlace checks the records of a v2 batch and sets its timestamp type and maximum timestamp.
func (v *validation) checkInPlace(b Batch) error {
	var err error
	switch {
	case v.checker != nil:
		err = v.checkEach(b)
	case v.trustsRecords(b):
		v.maxTimestamp = b.MaxTimestamp()
	default:
		var c cursor
		o := v.o.reading(nil)
		c.open(b, &o)
		err = v.checkRecords(b, &c)
		c.close()
	}
	if err != nil {
		return err
	}
	if v.o.TimestampType == LogAppendTime {
		b.SetMaxTimestamp(LogAppendTime, v.o.Now)
	} else {
		b.SetMaxTimestamp(CreateTime, v.maxTimestamp)
	}
	return nil
}

// checkRecords checks the records of a v2 batch.
func (v *validation) checkRecords(b Batch, c *cursor) error {
	declared, baseTimestamp := b.TimestampType(), b.BaseTimestamp()
	for fast := declared == CreateTime; ; {
		fast = fast && v.passOrdinary(c, baseTimestamp, nil)
		if !c.next() {
			break
		}
		if err := v.checkCurrent(b, c); err != nil {
			return err
		}
	}
	if c.err != nil {
		return c.err
	}
	return v.result()
}

// checkCurrent checks the record at a cursor. The offset deltas of a batch must be 0, 1, 2 and so on.
func (v *validation) checkCurrent(b Batch, c *cursor) error {
	index := c.read - 1
	if c.offsetDelta != index {
		return invalid("record %d has offset delta %d, but offset deltas must be consecutive from 0", index, c.offsetDelta)
	}
	// Use the record's own timestamp even if the batch declares LogAppendTime, because that is what the log stores.
	v.checkRecord(index, !c.key.isNull(), b.BaseTimestamp()+c.timestampDelta, b.TimestampType())
	return nil
}

// checkRecord checks the key and the timestamp of one record.
func (v *validation) checkRecord(index int32, hasKey bool, timestamp int64, declared TimestampType) {
	o := &v.o
	v.maxTimestamp = max(v.maxTimestamp, timestamp)
	switch {
	case o.Compacted && !hasKey:
		v.reject(index, false, "compacted topic cannot accept a record without key")
	case o.TimestampType == CreateTime && timestamp != -1:
		if timestamp < o.Now-o.BeforeMaxMs || timestamp > o.latest() {
			v.reject(index, true, fmt.Sprintf("timestamp %d is out of range [%d, %d]",
				timestamp, o.Now-o.BeforeMaxMs, o.latest()))
		}
	case declared == LogAppendTime:
		v.reject(index, true, "producer must not set the timestamp type to LogAppendTime")
	}
}

// latest returns Now + AfterMaxMs, saturating at the largest int64.
func (o *ValidateOptions) latest() int64 {
	if o.AfterMaxMs > math.MaxInt64-o.Now {
		return math.MaxInt64
	}
	return o.Now + o.AfterMaxMs
}

func (v *validation) reject(index int32, timestamp bool, message string) {
	if v.rejected == nil {
		v.rejected = new(InvalidRecordError)
	}
	v.rejected.Timestamp = v.rejected.Timestamp || timestamp
	if len(v.rejected.Records) < recordErrorsMax {
		v.rejected.Records = append(v.rejected.Records, RecordError{Index: index, Message: message})
	}
}

// result returns an *InvalidRecordError that lists the rejected records, or nil if there are none.
func (v *validation) result() error {
	if v.rejected == nil {
		return nil
	}
	v.rejected.Reason = "one or more records have been rejected"
	return v.rejected
}
