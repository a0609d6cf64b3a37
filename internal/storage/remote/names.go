package remote

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

const (
	logSuffix      = ".log"
	indexesSuffix  = ".indexes"
	manifestSuffix = ".rsm-manifest"

	// LocalRoot precedes the keys of the layout Local.
	LocalRoot = "kafka-tiered-storage/"
	idLength  = 22 // of a UUID's text
)

// localSuffix returns the suffix of an index in the layout Local.
func (k IndexKind) localSuffix() string {
	return [indexKinds]string{".index", ".timeindex", ".snapshot", ".leader_epoch_checkpoint", ".txnindex"}[k]
}

// suffixes returns the suffixes of a segment's objects, in the order in which they are written.
func (l Layout) suffixes() []string {
	if l == Local {
		return []string{logSuffix, ".index", ".timeindex", ".txnindex", ".snapshot", ".leader_epoch_checkpoint"}
	}
	return []string{logSuffix, indexesSuffix, manifestSuffix}
}

// directory returns the part of a partition's keys between the prefix and the name of the segment.
func (l Layout) directory(p Partition) string {
	if l == Local {
		return fmt.Sprintf("%s%s-%d-%s/", LocalRoot, p.Topic, p.Index, p.TopicID)
	}
	return fmt.Sprintf("%s-%s/%d/", p.Topic, p.TopicID, p.Index)
}

// name returns the part of a segment's keys between the prefix and the suffix.
func (l Layout) name(seg *Segment) string {
	return fmt.Sprintf("%s%020d-%s", l.directory(seg.Partition), seg.Start, seg.ID)
}

// parse is the inverse of name, for a name that is followed by a suffix. It accepts only what name returns.
func (l Layout) parse(key string) (seg Segment, suffix string, ok bool) {
	slash, dot := strings.LastIndexByte(key, '/'), strings.LastIndexByte(key, '.')
	if slash < 0 || dot < slash {
		return seg, "", false
	}
	directory, index := key[:slash], ""
	if l == Local {
		directory, seg.TopicID = cutID(strings.TrimPrefix(directory, LocalRoot))
		seg.Topic, index = cutLast(directory, '-')
	} else {
		directory, index = cutLast(directory, '/')
		seg.Topic, seg.TopicID = cutID(directory)
	}
	start, id := cutID(key[slash+1 : dot])
	// An invalid number or ID leaves a value that fails the comparison with the key.
	partition, _ := strconv.ParseUint(index, 10, 31)
	offset, _ := strconv.ParseUint(start, 10, 63)
	seg.Index, seg.Start, seg.ID = int32(partition), int64(offset), id
	return seg, key[dot:], topic.ValidateName(seg.Topic) == nil && l.name(&seg) == key[:dot]
}

// cutID splits TEXT-UUID.
func cutID(s string) (string, uuid.UUID) {
	if len(s) <= idLength {
		return "", uuid.Zero
	}
	id, _ := uuid.Parse(s[len(s)-idLength:])
	return s[:len(s)-idLength-1], id
}

func cutLast(s string, separator byte) (before, after string) {
	i := strings.LastIndexByte(s, separator)
	return s[:max(i, 0)], s[i+1:]
}

// stem returns the key of a segment's objects without the suffix, as this Storage writes them.
func (s *Storage) stem(seg *Segment) string { return s.options.Prefix + s.options.Layout.name(seg) }

// readStem is stem for reading: the CustomMetadata may name another prefix and key.
func (s *Storage) readStem(seg *Segment) string {
	prefix, name := s.options.Prefix, s.options.Layout.name(seg)
	if s.options.Layout == Aiven {
		if value, ok := customString(seg.Custom, prefixTag); ok {
			prefix = value
		}
		if value, ok := customString(seg.Custom, keyTag); ok {
			name = value
		}
	}
	return prefix + name
}

// ParseKey returns the partition, ID and start offset in the key of a segment's object.
func (s *Storage) ParseKey(key string) (Segment, bool) {
	seg, suffix, ok := s.options.Layout.parse(strings.TrimPrefix(key, s.options.Prefix))
	return seg, ok && slices.Contains(s.options.Layout.suffixes(), suffix)
}

// IsState reports whether a key is that of an object of PutState.
func (s *Storage) IsState(key string) bool {
	return strings.HasPrefix(key, s.options.Prefix+StatePrefix)
}

// Object returns the key of a segment's log.
func (s *Storage) Object(seg *Segment) string { return s.readStem(seg) + logSuffix }

// IndexObject returns the key of the object that holds an index of a segment.
func (s *Storage) IndexObject(seg *Segment, kind IndexKind) string {
	if s.options.Layout == Local {
		return s.readStem(seg) + kind.localSuffix()
	}
	return s.readStem(seg) + indexesSuffix
}

// The CustomMetadata of Aiven's plugin is one section of tagged fields.
const (
	sizeTag = iota
	prefixTag
	keyTag
)

// customFields returns the names of the fields, by tag.
func customFields() []string { return []string{"REMOTE_SIZE", "OBJECT_PREFIX", "OBJECT_KEY"} }

// custom returns the configured CustomMetadata for a segment whose objects have the given total size.
func (s *Storage) custom(seg *Segment, size int64) []byte {
	if len(s.options.CustomFields) == 0 {
		return nil
	}
	values := [][]byte{binary.AppendVarint(nil, size), compactString(s.options.Prefix), compactString(Aiven.name(seg))}
	b := []byte{0}
	for tag, field := range customFields() {
		if slices.Contains(s.options.CustomFields, field) {
			b = appendTagged(b, byte(tag), values[tag])
		}
	}
	return b
}

// CustomWithPrefix returns CustomMetadata that makes readers look for a segment under another prefix than their own.
func CustomWithPrefix(prefix string) []byte {
	return appendTagged([]byte{0}, prefixTag, compactString(prefix))
}

// appendTagged appends a field to a section, whose first byte counts the fields.
func appendTagged(section []byte, tag byte, value []byte) []byte {
	section[0]++
	return append(binary.AppendUvarint(append(section, tag), uint64(len(value))), value...)
}

func compactString(s string) []byte {
	return append(binary.AppendUvarint(nil, uint64(len(s))+1), s...)
}

// customString returns a string field of CustomMetadata. Metadata in another format has no fields.
func customString(b []byte, tag uint64) (string, bool) {
	next := func() uint64 {
		v, n := binary.Uvarint(b)
		if n <= 0 {
			b = nil
			return 0
		}
		b = b[n:]
		return v
	}
	for count := next(); count > 0 && len(b) > 0; count-- {
		found, size := next(), next()
		if size > uint64(len(b)) {
			break
		}
		if found == tag {
			b = b[:size]
			length := next()
			return string(b), length == uint64(len(b))+1
		}
		b = b[size:]
	}
	return "", false
}
