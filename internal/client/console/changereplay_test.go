package console

import (
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/testkit/recordgen"
)

// browserForm returns what a browser would post for a form, after the user has set pairs of name and value.
func (r response) browserForm(pairs ...string) url.Values {
	form := r.changeInputs()
	for _, m := range regexp.MustCompile(`(?s)<select [^>]*name="([^"]*)"[^>]*><option value="([^"]*)"(.*?)</select>`).FindAllStringSubmatch(r.body, -1) {
		form.Set(m[1], m[2])
		if selected := regexp.MustCompile(`value="([^"]*)" selected`).FindStringSubmatch(m[3]); selected != nil {
			form.Set(m[1], selected[1])
		}
	}
	for pair := range slices.Chunk(pairs, 2) {
		form.Set(pair[0], pair[1])
	}
	return form
}

// replayOf produces a record, and returns the URL of its replay form.
func (f *fixture) replayOf(r kgo.Record) string {
	f.Helper()
	f.produce(&r)
	return urlOf("replay", "topic", r.Topic, "partition", r.Partition, "offset", r.Offset)
}

// replays submits a replay form with some edits, and checks the new record.
func (f *fixture) replays(target string, want kgo.Record, edits ...string) {
	f.Helper()
	offset := f.changeTopic(want.Topic).Partitions[want.Partition].End
	f.applyChange(target, f.page(target).browserForm(edits...)).hasStatus(http.StatusOK).shows(fmt.Sprintf("%s-%d at offset %d", want.Topic, want.Partition, offset))
	f.changeStored(want.Topic, want.Partition, offset, want)
}

func headersOf(pairs ...string) (headers []kgo.RecordHeader) {
	for pair := range slices.Chunk(pairs, 2) {
		headers = append(headers, kgo.RecordHeader{Key: pair[0], Value: []byte(pair[1])})
	}
	return headers
}

func TestReplayWithEdits(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.createTopic("orders", 1)
		f.createTopic("wide", 3)
		headers := append(headersOf(changeHostile, changeHostile, "", "", "a=b", `"quoted"`, " ", " x ", "n", "\x00\x00\x00\x02", "n", "a=\\n"), kgo.RecordHeader{Key: "null"})
		for _, data := range [][]byte{nil, {}, []byte("\n tea\n\tpie \n"), []byte("a\r\nb"), []byte(changeHostile), {0, 0, 0, 0, 1, 0xff}} {
			record := kgo.Record{Topic: "orders", Key: data, Value: data, Headers: headers}
			target := f.replayOf(record)
			f.replays(target, record)
			f.post(target, f.page(target).browserForm()).shows("Edited nothing").hides("edited copy")
			f.replays(target, kgo.Record{Topic: "orders", Key: data, Value: []byte("new\n"), Headers: headers}, "value", "new\r\n", "value-encoding", "text")
			f.replays(target, kgo.Record{Topic: "orders", Key: []byte{0xff}, Value: data}, "key", "/w==", "key-encoding", "base64", "headers", "")
		}

		key := []byte("k")
		target := f.replayOf(kgo.Record{Topic: "orders", Key: key, Value: []byte{0xff}, Headers: headers})
		added := f.page(target).browserForm().Get("headers") + "\r\nmore=\"\\xff\""
		f.replays(target, kgo.Record{Topic: "wide", Partition: 2, Key: key, Headers: append(slices.Clone(headers), headersOf("more", "\xff")...)},
			"to-topic", "wide", "to-partition", "2", "value", "", "value-encoding", "null", "headers", added)
		f.post(target, f.page(target).browserForm("value-encoding", "text")).shows("changed the encoding of the value but not its text")
		digest := f.previewChange(target, f.page(target).browserForm("key", ""))
		f.changeEqual(f.post(target, changeFields("digest", digest, "edit", "true")).browserForm().Get("key"), "")
		f.changeRejects(target, "headers", "header 2", "headers", "a=b\r\nc=\"open")
		f.changeRejects(target, "value", "illegal base64", "value", "a!")
		f.changeRejects(target, "value-encoding", "want one of base64, text, null", "value-encoding", "schema")

		// An edited key belongs to the partition of its hash.
		byKey := javaPartition([]byte("other"), 3)
		target = f.replayOf(kgo.Record{Topic: "wide", Partition: (byKey + 1) % 3, Key: key})
		f.replays(target, kgo.Record{Topic: "wide", Partition: byKey, Key: []byte("other")}, "key", "other")

		large := kgo.Record{Topic: "orders", Key: []byte(strings.Repeat("k", editedKeyBytes+1)), Value: []byte("v")}
		target = f.replayOf(large)
		f.page(target).shows("no room for the key")
		large.Value = []byte("edited")
		f.replays(target, large, "value", "edited")
		if log := f.log.String(); strings.Contains(log, "forged") || !strings.Contains(log, "edited copy of orders-0@") {
			f.Errorf("the log has the contents of a record, or lacks the edits:\n%s", log)
		}
	})
}

// A replay without edits preserves any record, and so does a download that gregor produce reads.
func TestReplayAndDownloadPreserveRecords(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.createTopic("dlq", 1)
		f.createTopic("orders", 1)
		letters := recordgen.Records("dlq")
		f.produce(letters...)
		for _, r := range letters {
			target := urlOf("replay", "topic", "dlq", "partition", 0, "offset", r.Offset)
			f.applyChange(target, f.page(target).browserForm("to-topic", "orders")).hasStatus(http.StatusOK)
		}
		recordgen.Check(f, "replay", recordgen.Consume(f, f.client(kgo.ConsumeTopics("orders"))))

		var downloaded []*kgo.Record
		for r, err := range (&records.Parser{Input: records.Base64JSON}).Records(strings.NewReader(f.page("download?topic=dlq&order=oldest").body)) {
			f.must(err)
			downloaded = append(downloaded, r)
		}
		recordgen.Check(f, "download", downloaded)
	})
}

func TestReplayOfAbortedRecordNeedsAChoice(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.createTopic("orders", 1)
		c, record := f.client(kgo.TransactionalID("t")), kgo.Record{Topic: "orders", Value: []byte("cancelled")}
		f.must(c.BeginTransaction())
		f.must(c.ProduceSync(f.Context(), new(record)).FirstErr())
		f.must(c.EndTransaction(f.Context(), kgo.TryAbort))
		time.Sleep(time.Second) // virtual, for the marker
		const target = "replay?topic=orders&partition=0&offset=0"
		f.changeRejects(target, "uncommitted", "is aborted")
		f.replays(target, record, "uncommitted", "copy")
	})
}

func TestPreviewShowsWhatTheBytesDecodeTo(t *testing.T) {
	withRegistry(t, func(f *brokerFixture) {
		f.register("orders-value", schema.Avro, `{"type":"record","name":"Sale","fields":[{"name":"currency","type":"string","default":"EUR"},
			{"name":"amount","type":{"type":"bytes","logicalType":"decimal","precision":10,"scale":2}}]}`)
		f.post("produce?topic=orders", changeFields("value", `{"amount":"1200"}`, "value-schema", "orders-value")).
			shows(`Value as JSON { "currency": "EUR", "amount": 1200.00 }`)
	})
}

// A record that fits its topic only if it is compressed can be replayed, whichever of its parts is large.
func TestReplayOfCompressedRecord(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.createTopic("orders", 1, "max.message.bytes=100000")
		large := strings.Repeat("\tat Example.method\n", 10_000)
		for _, r := range []kgo.Record{{Key: []byte(large)}, {Value: []byte(large)}, {Headers: headersOf("stacktrace", large)}} {
			r.Topic = "orders"
			f.replays(f.replayOf(r), r)
		}
	})
}

func TestReplayEditsWithTheRecordsSchema(t *testing.T) {
	withRegistry(t, func(f *brokerFixture) {
		f.register("orders-value", schema.Avro, orderV1)
		f.register("orders-value", schema.Avro, orderV2)
		f.register("json", schema.JSON, `{"type":"object","required":["n"]}`)
		f.register("events", schema.Protobuf, `syntax = "proto3"; message First {} message Second { int32 n = 1; string s = 2; }`)
		edits := func(value, from, to, want string, headers ...string) string {
			f.Helper()
			record := kgo.Record{Topic: "orders", Value: []byte(value), Headers: headersOf(headers...)}
			target := f.replayOf(record)
			f.replays(target, record)
			record.Value = []byte(want)
			f.replays(target, record, "value", strings.Replace(f.page(target).browserForm().Get("value"), from, to, 1))
			return target
		}
		target := edits("\x00\x00\x00\x00\x01\x0e", "7", "8", "\x00\x00\x00\x00\x01\x10") // not with the latest version
		f.post(target, f.page(target).browserForm("value", `{"id":8}`)).shows(`Changes to the value`, `- "id": 7`, `+ "id": 8`, `Value as JSON { "id": 8 }`)
		f.changeRejects(target, "value", "does not match the schema with ID 1", "value", `{"id":"x"}`)
		edits("\x0e", "7", "8", "\x10", schema.ValueHeader, "\x00\x00\x00\x00\x01")
		edits("\x00\x00\x00\x00\x03{\"n\":  12345678901234567890.10, \"m\":7}", ": 7", ": 8", "\x00\x00\x00\x00\x03{\"n\":12345678901234567890.10,\"m\":8}")
		edits("\x00\x00\x00\x00\x04\x02\x02\x12\x01x\x08\x07", "7", "8", "\x00\x00\x00\x00\x04\x02\x02\x08\x08\x12\x01x")
		edits("\x08\x07", "7", "8", "\x08\x08", schema.ValueHeader, "\x00\x00\x00\x00\x04\x02\x02")

		// JSON would lose a field that the schema lacks, and cannot show corrupt data or that of an unknown schema.
		for _, value := range []string{"\x00\x00\x00\x00\x04\x02\x02\x08\x07\x48\x01", "\x00\x00\x00\x00\x01\xff", "\x00\x00\x00\x00\x63\x0e"} {
			record := kgo.Record{Topic: "orders", Value: []byte(value)}
			target := f.replayOf(record)
			f.changeEqual(f.page(target).shows("cannot be edited as JSON").browserForm().Get("value-encoding"), "base64")
			f.replays(target, record)
		}
	})
}

func javaPartition(key []byte, partitions int) int32 {
	return int32(kgo.StickyKeyPartitioner(nil).ForTopic("").Partition(&kgo.Record{Key: key}, partitions))
}

func TestDeadLettersGoBack(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.createTopic("orders", 3)
		f.createTopic("dlt", 1)
		key := []byte("order-1")
		home := (javaPartition(key, 3) + 1) % 3 // as with another partitioner
		partition, offset := string([]byte{0, 0, 0, byte(home)}), "\x00\x00\x00\x00\x00\x00\x00\x07"
		own := headersOf("trace", "1", "x-original-url", "/cart")
		for _, family := range [][]string{
			{"kafka_dlt-original-topic", "orders", "kafka_dlt-original-partition", partition, "kafka_dlt-original-offset", offset, "kafka_dlt-exception-stacktrace", javaTrace(2)},
			{"kafka_original-topic", "orders", "kafka_original-partition", partition, "kafka_original-offset", offset, "kafka_original-topic", "orders-retry",
				"kafka_exception-message", "no", "retry_topic-attempts", "\x02"},
			{"x-original-topic", "orders", "x-original-partition", partition, "x-original-offset", offset, "x-original-timestamp-type", "CreateTime", "x-exception-fqcn", "a.B"},
			{"__connect.errors.topic", "orders", "__connect.errors.partition", fmt.Sprint(home), "__connect.errors.offset", "7", "__connect.errors.stage", "TASK_PUT"},
		} {
			letter := kgo.Record{Topic: "dlt", Key: key, Value: []byte("tea"), Headers: slices.Concat(own, headersOf(family...))}
			target := f.replayOf(letter)
			f.replays(target, letter, "to-topic", "dlt")
			letter.Topic, letter.Partition = "orders", home
			f.replays(target, letter)
			letter.Headers, letter.Value = own, []byte("pie")
			f.replays(target, letter, "error-headers", "remove", "value", "pie")
			f.post(target, changeFields("timestamp", "now")).shows(fmt.Sprint("record in orders-", home), "according to headers").hides("came from")
			f.post(target, changeFields("to-partition", fmt.Sprint((home+1)%3))).shows(fmt.Sprint("The record came from partition ", home))
		}

		forged := func(name, partition string) string {
			return f.replayOf(kgo.Record{Topic: "dlt", Headers: headersOf("__connect.errors.topic", name, "__connect.errors.partition", partition, "__connect.errors.offset", "0")})
		}
		for _, origin := range [][2]string{{"_schemas", "0"}, {"__consumer_offsets", "0"}, {changeHostile, "0"}, {"orders", "-1"}, {"orders", "4294967296"}} {
			form := f.page(forged(origin[0], origin[1]))
			if got := form.browserForm().Get("to-topic"); got != "dlt" || strings.Contains(form.body, "<script>") {
				f.Errorf("%q: the form offers the topic %q, or has markup from the headers", origin, got)
			}
		}
		f.changeRejects(forged("orders", "3"), "to-partition", "the headers name partition 3", "timestamp", "now")
		f.changeRejects(forged("missing", "0"), "to-topic", "does not exist", "timestamp", "now")
	})
}
