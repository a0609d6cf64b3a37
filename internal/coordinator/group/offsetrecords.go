package group

import (
	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/extension"
)

// A coordinator decodes millions of offset commit records during a failover. The decoders of kmsg take several times as long
// as those in this file, and allocate.

// topicIDTag is the tag of the topic ID in the value of an offset commit record.
const topicIDTag = 0

// decodeOffsetKey decodes the key of an offset commit record. The names point into key.
func decodeOffsetKey(key []byte) (group, topic []byte, partition int32, err error) {
	b := kbin.Reader{Src: key}
	b.Int16()
	group = b.Span(int(b.Int16()))
	topic = b.Span(int(b.Int16()))
	partition = b.Int32()
	return group, topic, partition, b.Complete()
}

// decode sets o from the value of an offset commit record.
func (o *offset) decode(value []byte) error {
	*o = offset{leaderEpoch: noEpoch}
	if err := checkVersion(value, offsetVersionMax); err != nil {
		return err
	}
	b := kbin.Reader{Src: value}
	version := b.Int16()
	flexible := version >= 4
	o.offset = b.Int64()
	if version >= 3 {
		o.leaderEpoch = b.Int32()
	}
	if flexible {
		o.metadata = b.CompactString()
	} else {
		o.metadata = b.String()
	}
	o.committedMs = b.Int64()
	if version == offsetVersionExpiry {
		o.setExpiry(b.Int64())
	}
	if !flexible {
		return b.Complete()
	}
	for n := b.Uvarint(); n > 0 && b.Ok(); n-- {
		tag := b.Uvarint()
		switch field := b.Span(int(b.Uvarint())); {
		case tag == topicIDTag && copy(o.topicID[:], field) < len(o.topicID):
			return kbin.ErrNotEnoughData
		case tag == extension.MirrorOffsetTag && len(field) > 0:
			o.mark = copyMark(field[0])
		case tag == extension.KnownPartitionsTag:
			known := kbin.Reader{Src: field}
			o.knownPartitions = max(known.Int32(), 0)
			o.atLogStart = known.Bool()
			o.setMembers(memberSet(known.Src))
		}
	}
	return b.Complete()
}

// appendTo appends the value of an offset commit record. offset.metadata.max.bytes can allow more than 32,767 bytes of metadata,
// for which kmsg returns nil, and a record without a value would delete the offset.
func (o *offset) appendTo(b []byte) []byte {
	if o.expiresMs() != noExpiry { // only requests with 16-bit string lengths set an expiry time
		b = kbin.AppendInt16(b, offsetVersionExpiry)
		b = kbin.AppendInt64(b, o.offset)
		b = kbin.AppendString(b, o.metadata)
		b = kbin.AppendInt64(b, o.committedMs)
		return kbin.AppendInt64(b, o.expiresMs())
	}
	b = kbin.AppendInt16(b, offsetVersion)
	b = kbin.AppendInt64(b, o.offset)
	b = kbin.AppendInt32(b, o.leaderEpoch)
	b = coordinator.AppendString(b, o.metadata)
	b = kbin.AppendInt64(b, o.committedMs)
	tagCount := len(b)
	b = append(b, 0)
	if !o.topicID.IsZero() {
		b[tagCount]++
		b = append(append(b, topicIDTag, byte(len(o.topicID))), o.topicID[:]...)
	}
	if o.mark != unmarked {
		b[tagCount]++
		b = append(kbin.AppendUvarint(b, extension.MirrorOffsetTag), 1, byte(o.mark))
	}
	if o.knownPartitions > 0 {
		b[tagCount]++
		b = kbin.AppendUvarint(b, extension.KnownPartitionsTag)
		b = kbin.AppendUvarint(b, uint32(5+len(o.members())))
		b = kbin.AppendBool(kbin.AppendInt32(b, o.knownPartitions), o.atLogStart)
		b = append(b, o.members()...)
	}
	return b
}
