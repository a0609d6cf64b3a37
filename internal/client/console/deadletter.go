package console

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/filter"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// failureCause returns the innermost exception of a dead letter's last Java stack trace, or nil.
func failureCause(headers []kgo.RecordHeader) []byte {
	const causedBy = "\nCaused by: "
	for _, h := range slices.Backward(headers) {
		if !strings.HasSuffix(h.Key, "stacktrace") || filter.HeaderIsBinary(h.Value) {
			continue
		}
		trace := h.Value
		if _, cause, found := bytes.CutLast(trace, []byte(causedBy)); found {
			trace = cause
		}
		line, _, _ := bytes.Cut(trace, []byte("\n"))
		return bytes.TrimSpace(line)
	}
	return nil
}

// A recordPlace says where a record is stored.
type recordPlace struct {
	topic.Partition
	offset int64
}

func (p recordPlace) String() string { return fmt.Sprintf("%v@%d", p.Partition, p.offset) }

// URL returns the address of the record's page.
func (p recordPlace) URL() string {
	return urlOf("record", "topic", p.Topic, "partition", p.Partition.Partition, "offset", p.offset)
}

// A headerFamily is the set of headers that one library adds to a dead letter.
type headerFamily struct {
	origin string   // followed by topic, partition and offset
	others []string // the prefixes of the other headers
}

const retryTopicsOrigin = "kafka_original-"

// headerFamilies returns the families of Spring Kafka, its retry topics, Spring Cloud Stream, Kafka Connect, Kafka Streams
// and share groups.
func headerFamilies() []headerFamily {
	return []headerFamily{
		{"kafka_dlt-original-", []string{"kafka_dlt-"}},
		{retryTopicsOrigin, []string{retryTopicsOrigin, "kafka_exception-", "kafka_key-exception-", "retry_topic-"}},
		{"x-original-", []string{"x-original-timestamp", "x-exception-"}}, // applications have headers such as x-original-url
		{"__connect.errors.", []string{"__connect.errors."}},
		{"__streams.errors.", []string{"__streams.errors."}},
		{"__dlq.errors.", []string{"__dlq.errors."}},
	}
}

func (f headerFamily) has(name string) bool {
	rest, ofOrigin := strings.CutPrefix(name, f.origin)
	locatesOrigin := ofOrigin && slices.Contains([]string{"topic", "partition", "offset"}, rest)
	return locatesOrigin || slices.ContainsFunc(f.others, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// withoutErrorHeaders returns a copy of the headers that lacks those of all headerFamilies.
func withoutErrorHeaders(headers []kgo.RecordHeader) []kgo.RecordHeader {
	families := headerFamilies()
	return slices.DeleteFunc(slices.Clone(headers), func(h kgo.RecordHeader) bool {
		return slices.ContainsFunc(families, func(f headerFamily) bool { return f.has(h.Key) })
	})
}

// originalRecord returns the record that a dead letter's headers name, or nil. Any producer can write those headers, so
// the result is well-formed, but need not exist.
//
// The last failure counts. Libraries append their headers to those of earlier failures, which may have been in another topic
// with another value, because applications pass headers on.
func originalRecord(headers []kgo.RecordHeader) *recordPlace {
	families := headerFamilies()
	for _, h := range slices.Backward(headers) {
		prefix, namesTopic := strings.CutSuffix(h.Key, "topic")
		i := slices.IndexFunc(families, func(f headerFamily) bool { return f.origin == prefix })
		if namesTopic && i >= 0 {
			return families[i].place(headers)
		}
	}
	return nil
}

// place returns the record that the family's headers name, or nil if they are incomplete or invalid.
func (f headerFamily) place(headers []kgo.RecordHeader) *recordPlace {
	value := func(name string) (text string) {
		for _, h := range headers {
			if h.Key != f.origin+name {
				continue
			}
			text = showHeaderLine(h, changeNameBytes).Value
			if f.origin == retryTopicsOrigin { // later ones name the retry topics
				break
			}
		}
		return text
	}
	name := value("topic")
	partition, badPartition := strconv.ParseUint(value("partition"), 10, 31)
	offset, badOffset := strconv.ParseUint(value("offset"), 10, 63)
	if cmp.Or(badPartition, badOffset, topic.ValidateName(name)) != nil {
		return nil
	}
	return &recordPlace{topic.Partition{Topic: name, Partition: int32(partition)}, int64(offset)}
}
