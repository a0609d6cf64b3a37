package console

import (
	"bytes"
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
		if i := bytes.LastIndex(trace, []byte(causedBy)); i >= 0 {
			trace = trace[i+len(causedBy):]
		}
		line, _, _ := bytes.Cut(trace, []byte("\n"))
		return bytes.TrimSpace(line)
	}
	return nil
}

// originalRecord returns a link to the record that a dead letter's headers name, or nil. The prefixes are those of
// Spring Kafka, its retry topics, Spring Cloud Stream and Kafka Connect.
func originalRecord(headers []kgo.RecordHeader) *link {
	first := func(name string) string { // later ones name the retry topics
		i := slices.IndexFunc(headers, func(h kgo.RecordHeader) bool { return h.Key == name })
		if i < 0 {
			return ""
		}
		return showHeaderLine(headers[i], changeNameBytes).Value
	}
	for _, prefix := range []string{"kafka_dlt-original-", "kafka_original-", "x-original-", "__connect.errors."} {
		name := first(prefix + "topic")
		partition, badPartition := strconv.ParseUint(first(prefix+"partition"), 10, 31)
		offset, badOffset := strconv.ParseUint(first(prefix+"offset"), 10, 63)
		if badPartition == nil && badOffset == nil && topic.ValidateName(name) == nil {
			return &link{Label: fmt.Sprintf("%s-%d@%d", name, partition, offset), URL: urlOf("record", "topic", name, "partition", partition, "offset", offset)}
		}
	}
	return nil
}
