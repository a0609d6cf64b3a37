package decode

import (
	"bytes"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/offlinetest"
)

type internalRecord struct {
	topic, schema      string
	key, value         []byte
	wantKey, wantValue string // parts of the JSON
}

func internalRecords() []internalRecord {
	shareKey := "\x00\x00" + "\x00\x01g" + strings.Repeat("\x00", 16) + "\x00\x00\x00\x03"
	return []internalRecord{{
		topic.ConsumerOffsets, "OffsetCommit",
		(&kmsg.OffsetCommitKey{Version: 1, Group: "billing", Topic: "orders", Partition: 3}).AppendTo(nil),
		(&kmsg.OffsetCommitValue{Version: 3, Offset: 1<<53 + 1, Metadata: "\xff"}).AppendTo(nil),
		`{"group":"billing","topic":"orders","partition":3}`, `"offset":9007199254740993`,
	}, {
		topic.TransactionState, "TransactionLog",
		(&kmsg.TxnMetadataKey{TransactionalID: "tx"}).AppendTo(nil),
		(&kmsg.TxnMetadataValue{ProducerID: 1<<63 - 1, State: 1}).AppendTo(nil),
		`{"transactionalId":"tx"}`, `"producerId":9223372036854775807`,
	}, {
		topic.ShareGroupState, "ShareSnapshot",
		[]byte(shareKey), []byte("\x00\x00" + strings.Repeat("\x00", 19) + "\x07" + strings.Repeat("\x00", 16) + "\x01\x00"),
		`"groupId":"g"`, `"startOffset":7`,
	}}
}

func TestInternalTopics(t *testing.T) {
	d := &Decoder{}
	for _, r := range internalRecords() {
		key := checked(t, r.key, decodeKey(d, r.topic, r.key))
		value := checked(t, r.value, decodeValue(d, r.topic, r.key, r.value))
		if key.Format != "internal" || key.Schema != r.schema+"Key" || !bytes.Contains(plainJSON(key), []byte(r.wantKey)) {
			t.Errorf("%s: key %s %s %s", r.topic, key.Schema, plainJSON(key), key.Error)
		}
		if value.Format != "internal" || value.Schema != r.schema+"Value" || !bytes.Contains(plainJSON(value), []byte(r.wantValue)) {
			t.Errorf("%s: value %s %s %s", r.topic, value.Schema, plainJSON(value), value.Error)
		}
		wantFailure(t, decodeValue(d, r.topic, r.key, r.value[:len(r.value)-1]), r.schema+"Value")
		wantFailure(t, decodeValue(d, r.topic, nil, r.value), "key: ")
		wantFailure(t, decodeKey(d, r.topic, []byte{0, 99}), "unknown record type 99")
		wantFailure(t, decodeValue(d, r.topic, r.key, make([]byte, 10<<20)), "only up to")
		if v := decodeValue(d, r.topic, r.key, nil); v.Format != "null" {
			t.Errorf("%s: tombstone %+v", r.topic, v)
		}
		if v := decodeKey(d, "orders", r.key); v.Format == "internal" {
			t.Errorf("the key of an ordinary topic is %s", plainJSON(v))
		}
	}
}

func TestInternalTimestampsAreReadable(t *testing.T) {
	value := (&kmsg.OffsetCommitValue{Version: 1, Offset: 5, CommitTimestamp: 1700000000123, ExpireTimestamp: -1}).AppendTo(nil)
	wantReadable(t, decodeValue(nil, topic.ConsumerOffsets, internalRecords()[0].key, value),
		`{"version":"1","data":{"offset":5,"metadata":"","commitTimestamp":"2023-11-14T22:13:20.123Z","expireTimestamp":-1}}`)
}

// The JSON has the numbers and the state that Kafka prints for the same bytes.
func TestRemoteLogMetadata(t *testing.T) {
	values, texts := offlinetest.RemoteLogVectors(t)
	for i, value := range values {
		v := checked(t, value, decodeValue(nil, topic.RemoteLogMetadata, nil, value))
		want := []string{`State":"` + regexp.MustCompile(`state=(\w+)`).FindStringSubmatch(texts[i])[1] + `"`, `"name":"orders"`}
		for _, m := range regexp.MustCompile(`([a-z]\w+)=(-?\d+)[,}]`).FindAllStringSubmatch(texts[i], -1) {
			want = append(want, `"`+m[1]+`":`+m[2])
		}
		if strings.Contains(texts[i], "txnIdxEmpty=true") {
			want = append(want, `"txnIndexEmpty":true`)
		}
		for _, part := range want {
			if !bytes.Contains(plainJSON(v), []byte(part)) {
				t.Errorf("%s %s lacks %s", plainJSON(v), v.Error, part)
			}
		}
	}
}

func FuzzInternalTopics(f *testing.F) {
	for _, r := range internalRecords() {
		f.Add(r.key, r.value)
	}
	values, _ := offlinetest.RemoteLogVectors(f)
	for _, value := range values {
		f.Add([]byte{0, 2}, value)
	}
	f.Fuzz(func(t *testing.T, key, value []byte) {
		for _, name := range []string{topic.ConsumerOffsets, topic.TransactionState, topic.ShareGroupState, topic.RemoteLogMetadata} {
			checked(t, key, decodeKey(nil, name, key))
			checked(t, value, decodeValue(nil, name, key, value))
		}
	})
}
