package schemaregistry_test

import (
	"crypto/md5"
	"encoding/binary"
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/storage/record"
)

const (
	validateKeys     = "confluent.key.schema.validation=true"
	validateValues   = "confluent.value.schema.validation=true"
	validatePayloads = "gregor.schema.validation=payload"
	valueStrategy    = "confluent.value.subject.name.strategy=io.confluent.kafka.serializers.subject."
)

// framed returns a key or value in Confluent's wire format.
func framed(id int, payload string) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{0}, uint32(id)), payload...)
}

func valued(id int, payload string) record.Record { return record.Record{Value: framed(id, payload)} }

// withGUID returns a record whose header names the schema with a text.
func withGUID(text, indexes, payload string) record.Record {
	guid := md5.Sum([]byte(text))
	return record.Record{Value: []byte(payload), Headers: []record.Header{{Key: "other"}, {Key: "__value_schema_id", Value: []byte("\x01" + string(guid[:]) + indexes)}}}
}

func (n *node) wantAccepted(name string, records ...record.Record) {
	n.Helper()
	if err := n.produce(name, record.None, records...); err != nil {
		n.Errorf("%s: %v", name, err)
	}
}

func (n *node) wantRejected(name string, r record.Record, reasons ...string) {
	n.Helper()
	n.wantText(n.produce(name, record.None, r), append(reasons, kerr.InvalidRecord.Message, "[0] ")...)
}

func TestValidationOfIDs(t *testing.T) {
	withNode(t, func(n *node) {
		n.check(errors.Join(n.tryCreate("t", 1, validateValues), n.tryCreate("plain", 1)))
		n.WantID("t-value", schema(`"int"`), 1)
		n.WantID("t-key", schema(`"string"`), 2)
		n.WantID(":.c:t-value", numbered(1), 1)
		n.WantID(":.c:t-key", numbered(2), 2)
		n.WantID(":.c:t", numbered(3), 3)

		n.wantAccepted("plain", record.Record{Value: []byte("anything")})
		n.wantAccepted("t", valued(1, "the payload is not checked"), record.Record{Key: []byte("nor the key")}, withGUID(`"int"`, "", "x"))
		n.wantRejected("t", record.Record{Value: []byte("plain text")}, "the value has no schema ID")
		n.wantRejected("t", record.Record{Value: []byte{}}, "the value has no schema ID")
		n.wantRejected("t", record.Record{Value: []byte{0, 0, 0, 1}}, "the value has no schema ID")
		n.wantRejected("t", valued(-1, ""), "the value has no schema ID")
		n.wantRejected("t", valued(3, ""), "ID 3", "not in the registry")
		n.wantRejected("t", valued(2, ""), "not registered under the subject t-value")
		n.wantRejected("t", withGUID(`"string"`, "", "x"), "not registered under the subject t-value")
		n.wantRejected("t", withGUID(`"long"`, "", "x"), guidOf(`"long"`), "not in the registry")

		// An admitted ID does not carry over to another ID, or to a record whose header names another schema.
		good, overridden := valued(1, "a payload of some length"), withGUID(`"string"`, "", "")
		overridden.Value = good.Value
		err := n.produce("t", record.None, good, good, valued(2, "a payload of some length"), good, good, overridden, good)
		n.wantText(err, "[2] the value names", "[5] the value names")

		n.check(n.tryAlter("t", validateKeys))
		err = n.produce("t", record.None, good, record.Record{Key: framed(1, ""), Value: good.Value}, good)
		n.wantText(err, "[1] the key names")
		n.wantAccepted("t", record.Record{Key: framed(2, ""), Value: framed(1, "")})
		n.wantRejected("t", record.Record{Key: framed(1, ""), Value: framed(1, "")}, "the key names", "t-key")

		n.Must("DELETE /subjects/t-value", "")
		n.wantRejected("t", valued(1, ""), "deleted from the subject t-value")

		// A deleted ID passes while the subject has the same schema under another one.
		n.Must("PUT /mode/t-value", `{"mode":"IMPORT"}`)
		n.Must("POST /subjects/t-value/versions", schema(`"int"`, `"id":9`))
		n.wantAccepted("t", valued(1, ""))
		if got := len(n.stored("t")); got != 5 {
			n.Errorf("the topic has %d records, want the 5 accepted ones", got)
		}
	})
}

// The records of the batch are larger than what a reader of compressed batches keeps in memory.
func TestValidationOfCompressedBatches(t *testing.T) {
	withStoppedNode(t, func(n *node) {
		n.start()
		n.check(errors.Join(n.tryCreate("kept", 1, validateValues, validatePayloads), n.tryCreate("recompressed", 1, validateValues, validatePayloads, "compression.type=gzip")))
		large := string(binary.AppendVarint(nil, 300_000)) + strings.Repeat("x", 300_000)
		for _, name := range []string{"kept", "recompressed"} {
			n.WantID(name+"-value", schema(`"string"`), 1)
			for _, codec := range []record.Codec{record.None, record.Gzip, record.Snappy, record.LZ4, record.Zstd} {
				n.check(n.produce(name, codec, valued(1, "\x02a"), valued(1, large), withGUID(`"string"`, "", large)))
				err := n.produce(name, codec, valued(1, large), valued(9, large), valued(1, "\x02a"), valued(1, large[:200_000]))
				n.wantText(err, "[1] the value names the schema with the ID 9", "[3] the value does not match")
				if text := err.Error(); strings.Contains(text, "[0]") || strings.Contains(text, "[2]") {
					n.Errorf("%v: a valid record is named: %v", codec, err)
				}
			}
			if got := len(n.stored(name)); got != 15 {
				n.Errorf("%s has %d records, want the 15 accepted ones", name, got)
			}
		}
	})
}

func TestValidationOfPayloads(t *testing.T) {
	withNode(t, func(n *node) {
		n.wantText(n.tryCreate("t", 1, validatePayloads), kerr.InvalidConfig.Message, "confluent.value.schema.validation")
		n.check(n.tryCreate("t", 1, validateValues, validatePayloads))
		n.Must("PUT /config", `{"compatibility":"NONE"}`)

		n.WantID("t-value", schema(avroRecord(fieldA, optionalFieldB)), 1)
		n.wantAccepted("t", valued(1, "\x02\x00"), valued(1, "\x02\x02\x04hi"))
		n.wantRejected("t", valued(1, "\x02\x02\x08hi"), "does not match its schema with the ID 1")
		n.wantRejected("t", valued(1, "\x02\x04"), "does not match")
		n.wantRejected("t", valued(1, "\x02\x00extra"), "does not match")

		const messages = "syntax = \"proto3\";\n\nmessage A {\n  int32 n = 1;\n}\nmessage B {\n  string s = 1;\n}\n"
		n.Want("POST /subjects/t-value/versions", schema(messages, protobuf), schema(messages, `"id":2`))
		n.wantAccepted("t", valued(2, "\x00\x08\x01"), valued(2, "\x02\x02\x0a\x02hi"), withGUID(messages, "\x02\x02", "\x0a\x02hi"))
		n.wantRejected("t", valued(2, "\x02\x02\x0a\x05hi"), "does not match")
		n.wantRejected("t", valued(2, "\x02\x04"), "does not match")
		n.wantRejected("t", valued(2, ""), "index")

		n.WantID("t-value", schema(`{"properties":{"price":{"minimum":0}},"required":["price"]}`, jsonSchema), 3)
		n.wantAccepted("t", valued(3, `{"price":1}`), valued(1, "\x02\x00"))
		n.wantRejected("t", valued(3, `{"price":-1}`), "price")
		n.wantRejected("t", valued(3, `{}`), "price")
		n.wantRejected("t", valued(3, `{`), "does not match")
	})
}

func TestSubjectStrategies(t *testing.T) {
	withNode(t, func(n *node) {
		n.check(n.tryCreate("byRecord", 1, validateValues, valueStrategy+"RecordNameStrategy"))
		n.check(n.tryCreate("byBoth", 1, validateValues, valueStrategy+"TopicRecordNameStrategy"))
		n.wantText(n.tryCreate("t", 1, validateValues, valueStrategy+"Unknown"), kerr.InvalidConfig.Message)

		order := schema(`{"type":"record","name":"shop.Order","fields":[]}`)
		n.WantID("byRecord-value", order, 1)
		n.wantRejected("byRecord", valued(1, ""), "not registered under the subject shop.Order")
		n.WantID("shop.Order", order, 1)
		n.wantAccepted("byRecord", valued(1, ""))
		n.wantRejected("byBoth", valued(1, ""), "not registered under the subject byBoth-shop.Order")
		n.WantID("byBoth-shop.Order", order, 1)
		n.wantAccepted("byBoth", valued(1, ""))

		// Each message of a Protobuf schema has its own name. The map's entry type is not counted in the indexes.
		n.WantID("p.A.N", schema(`syntax="proto3"; package p; message A { map<string, int32> m = 1; message N {} } message B {}`, protobuf), 2)
		n.wantAccepted("byRecord", valued(2, "\x04\x00\x00"))
		n.wantText(n.produce("byRecord", record.None, valued(2, "\x04\x00\x00"), valued(2, "\x02\x02")), "[1] ", "subject p.B")

		n.WantID("int", schema(`"int"`), 3)
		n.wantRejected("byRecord", valued(3, ""), "no record name")
	})
}

// The schema may exist, so the producer must retry instead of dropping its records.
func TestValidationAfterLoss(t *testing.T) {
	withNode(t, func(n *node) {
		n.check(n.tryCreate("t", 1, validateValues))
		n.WantID("t-value", numbered(1), 1)
		n.unprotected(func() { n.check(n.tryDeleteTopic()) })
		n.wantAccepted("t", valued(1, "x"))
		n.start()
		n.wantText(n.produce("t", record.None, valued(1, "x")), kerr.NotEnoughReplicas.Message, "it was deleted")
	})
}
