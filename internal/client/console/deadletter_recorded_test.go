package console

import (
	"bytes"
	"encoding/json"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// These tests use records that real applications wrote; see testdata/README.md.

func (f *fixture) testdata(name string) []byte {
	f.Helper()
	data, err := os.ReadFile("testdata/" + name)
	f.must(err)
	return data
}

// recorded returns the records of a file by the topic that they were written to.
func (f *fixture) recorded(name string) map[string]kgo.Record {
	f.Helper()
	byTopic := map[string]kgo.Record{}
	for line := range bytes.Lines(f.testdata(name)) {
		var source struct{ Topic string }
		f.must(json.Unmarshal(line, &source))
		for r, err := range (&records.Parser{Input: records.JSON}).Records(bytes.NewReader(line)) {
			f.must(err)
			byTopic[source.Topic] = kgo.Record{Key: r.Key, Value: r.Value, Headers: r.Headers}
		}
	}
	return byTopic
}

func TestRecordedDeadLetters(t *testing.T) {
	const (
		negative    = "java.lang.ArithmeticException: amount is negative"
		notAnInt    = "org.apache.kafka.common.errors.SerializationException: Size of data received by IntegerDeserializer is not 4"
		invalidJSON = "com.fasterxml.jackson.core.io.JsonEOFException: Unexpected end-of-input"
	)
	cases := map[string]struct {
		topic     string
		partition int32
		cause     string
	}{
		"spring-listener-dlt":     {"spring-listener", 2, negative},
		"spring-key-dlt":          {"spring-key", 2, notAnInt},
		"spring-value-dlt":        {"spring-value", 2, notAnInt},
		"spring-retries-dlt":      {"spring-retries", 2, negative},
		"connect-converter-dlt":   {"connect-converter", 2, invalidJSON},
		"connect-transform-dlt":   {"connect-transform", 2, `java.text.ParseException: Unparseable date: "order-1"`},
		"streams-value-dlt":       {"streams-value", 2, notAnInt},
		"streams-processor-dlt":   {"streams-processor", 2, negative},
		"streams-serializer-dlt":  {"streams-serializer", 2, negative},
		"streams-repartition-dlt": {"streams-repartition-customers-repartition", 0, negative},
		"streams-large-dlt":       {"streams-large", 2, "org.apache.kafka.common.errors.RecordTooLargeException"},

		// These also have the headers of an earlier failure in another topic.
		"spring-after-streams-dlt":  {"spring-listener", 1, negative},
		"connect-after-connect-dlt": {"connect-transform", 1, invalidJSON},
		"streams-after-spring-dlt":  {"streams-value", 1, notAnInt},
		"streams-after-streams-dlt": {"streams-processor", 1, negative},
	}
	withConsole(t, 1, "", func(f *fixture) {
		letters := f.recorded("dead-letters.jsonl")
		f.changeEqual(slices.Sorted(maps.Keys(letters)), slices.Sorted(maps.Keys(cases)))
		f.createTopic("dlt", 1)
		created := map[string]bool{}
		for name, c := range cases {
			f.Log(name)
			if !created[c.topic] {
				f.createTopic(c.topic, 3)
				created[c.topic] = true
			}
			letter := letters[name]
			letter.Topic = "dlt"
			target := f.replayOf(letter)
			origin := recordPlace{topic.Partition{Topic: c.topic, Partition: c.partition}, 0}
			f.page("record"+strings.TrimPrefix(target, "replay")).shows("Cause "+c.cause, "The headers name "+origin.String()).linksTo(origin.URL())

			var choices []string
			if letter.Value == nil {
				choices = []string{"empty", "write"}
			}
			letter.Topic, letter.Partition = c.topic, c.partition
			f.replays(target, letter, choices...)
			letter.Headers = headersOf("trace", "abc")
			f.replays(target, letter, append(choices, "error-headers", "remove")...)
		}
	})
}

func TestDeadLetterWithoutContentsNeedsAChoice(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.createTopic("dlt", 1)
		f.createTopic("streams-large", 3)
		letter := f.recorded("dead-letters.jsonl")["streams-large-dlt"]
		letter.Topic = "dlt"
		target := f.replayOf(letter)
		f.page(target).shows("no key and no value", "replay streams-large-2@0 instead")
		f.changeRejects(target, "empty", "replay the original record streams-large-2@0", "timestamp", "now")
		f.replays(target, letter, "to-topic", "dlt")
		letter.Topic, letter.Partition, letter.Value = "streams-large", 2, []byte("tea")
		f.replays(target, letter, "value", "tea", "value-encoding", "text")
	})
}

func TestRecordsOfConfluentsSerializerForGo(t *testing.T) {
	withRegistry(t, func(f *brokerFixture) {
		f.register("1", schema.Avro, string(f.testdata("order.avsc")))
		f.register("2", schema.Avro, string(f.testdata("payment.avsc")))
		f.register("3", schema.Protobuf, string(f.testdata("order.proto")))
		f.register("4", schema.JSON, string(f.testdata("order.schema.json")))
		originals, edited := f.recorded("confluent-go.jsonl"), f.recorded("confluent-go-edited.jsonl")
		f.changeEqual(len(originals), 9)
		for name, record := range originals {
			f.Log(name)
			record.Topic = "orders"
			target := f.replayOf(record)
			f.page("record" + strings.TrimPrefix(target, "replay")).shows(`"item" : "tea"`)
			f.replays(target, record)

			text := strings.NewReplacer(`"tea"`, `"pie"`, `"tags": null`, `"tags": []`).Replace(f.page(target).browserForm().Get("value"))
			record.Value = edited[name].Value
			f.replays(target, record, "value", text)
			f.changeEqual(f.page(f.replayOf(record)).browserForm().Get("value"), text)
		}
	})
}
