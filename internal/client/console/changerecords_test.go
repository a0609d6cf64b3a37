package console

import (
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/search"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// changeHostile has markup, a forged log line, control and bidirectional characters, and invalid UTF-8.
const changeHostile = "\n\"></textarea><script>x</script>\nlevel=INFO forged\x00\x1b\u202e\xff\\n "

// changeStored checks the key, the value and the headers of a record, and tells null from empty.
func (f *fixture) changeStored(name string, partition int32, offset int64, want kgo.Record) *kgo.Record {
	f.Helper()
	got, err := search.Get(f.Context(), f.brokers, topic.Partition{Topic: name, Partition: partition}, offset)
	f.must(err)
	f.changeEqual([]any{got.Key, got.Value, append([]kgo.RecordHeader{}, got.Headers...)}, []any{want.Key, want.Value, append([]kgo.RecordHeader{}, want.Headers...)})
	return got
}

func TestChangeProduce(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		const target = "produce?topic=orders"
		f.get(target).hasStatus(http.StatusNotFound)
		f.createTopic("orders", 3, "max.message.bytes=2000")
		f.page(target)
		for i, c := range []struct {
			form []string
			want kgo.Record
		}{
			{nil, kgo.Record{Value: []byte{}}},
			{[]string{"key", " k", "value-encoding", "null"}, kgo.Record{Key: []byte(" k")}},
			{[]string{"key-encoding", "base64", "value", "AP8N\r\nCg==", "value-encoding", "base64", "headers", "h=/w", "headers-encoding", "base64"},
				kgo.Record{Key: []byte{}, Value: []byte("\x00\xff\r\n"), Headers: []kgo.RecordHeader{{Key: "h", Value: []byte{0xff}}}}},
			{[]string{"value", "\r\nsecret\r\n", "headers", "a=b=secret\r\nnull\r\na="},
				kgo.Record{Value: []byte("\nsecret\n"), Headers: []kgo.RecordHeader{{Key: "a", Value: []byte("b=secret")}, {Key: "null"}, {Key: "a", Value: []byte{}}}}},
		} {
			f.applyChange(target, changeFields(append(c.form, "partition", "2")...)).hasStatus(http.StatusOK).shows("Wrote the record to orders-2")
			f.changeStored("orders", 2, int64(i), c.want)
		}
		f.changeAudited(4, `new="record in orders-2: key null, value of 8 bytes, 3 headers"`, "at offset 3")

		// The values survive an error in the form, and Edit in the preview.
		form := f.post(target, changeFields("key", changeHostile, "value", changeHostile, "partition", "x")).hasStatus(http.StatusBadRequest).changeInputs()
		form.Set("partition", "1")
		preview := f.post(target, form).hasStatus(http.StatusOK).shows("Value (base64)").hides("gregor produce")
		edit := f.post(target, changeFields("digest", preview.changeDigest(), "edit", "true"))
		if strings.Contains(edit.body, "<script>") {
			f.Errorf("the form has markup from the record:\n%s", edit.body)
		}
		form = edit.changeInputs()
		f.applyChange(target, form).hasStatus(http.StatusOK)
		f.changeStored("orders", 1, 0, kgo.Record{Key: []byte(changeHostile), Value: []byte(changeHostile)})
		form.Set("key", "edited")
		f.applyChange(target, form).hasStatus(http.StatusOK)
		f.changeStored("orders", 1, 1, kgo.Record{Key: []byte("edited"), Value: []byte(changeHostile)})
		if log := f.log.String(); strings.Contains(log, "secret") || strings.Contains(log, "forged") {
			f.Errorf("the log has the contents of a record:\n%s", log)
		}

		f.changeRejects(target, "partition", "want 0 to 2", "partition", "3", "value", "kept\r\n")
		f.changeRejects(target, "value", "illegal base64", "value", "a!", "value-encoding", "base64")
		f.changeRejects(target, "value", "a null value has no text", "value", "a", "value-encoding", "null")
		f.changeRejects(target, "key-encoding", "want one of text, base64", "key-encoding", "hex")
		f.applyChange(target, changeFields("value", strings.Repeat("x", 3000))).hasStatus(http.StatusBadRequest).shows("MESSAGE_TOO_LARGE")
		f.createTopic("compacted", 1, "cleanup.policy=compact")
		f.applyChange("produce?topic=compacted", changeFields("value", "a")).hasStatus(http.StatusBadRequest).shows("only records with a key")

		for range 5 { // a null key has a random partition, which the confirmation must keep
			f.applyChange(target, changeFields("value", "a")).hasStatus(http.StatusOK)
		}
		byKey := &kgo.Record{Topic: "orders", Key: []byte("alice")}
		f.must(f.client(kgo.RecordPartitioner(kgo.StickyKeyPartitioner(nil))).ProduceSync(f.Context(), byKey).FirstErr())
		digest := f.post(target, changeFields("key", "alice", "value", `{"item": "tea", "note": "it's urgent"}`, "headers", "source=console")).
			shows("record in "+topic.Partition{Topic: "orders", Partition: byKey.Partition}.String(),
				`printf %s '{"item": "tea", "note": "it'\''s urgent"}' | gregor produce orders --partition`, "--key alice --header source=console --whole").changeDigest()
		f.changeRecreate("orders", 3)
		f.confirmChange(target, digest).hasStatus(http.StatusConflict)
	})
}

func TestChangeFollowsProducersOfKey(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.createTopic("users", 6, "cleanup.policy=compact")
		crc := func(key string) int32 { return int32(crc32.ChecksumIEEE([]byte(key)) % 6) }
		var written []*kgo.Record
		for i := range 30 {
			key := fmt.Sprint("user-", i)
			written = append(written, &kgo.Record{Topic: "users", Partition: crc(key), Key: []byte(key), Value: []byte("v")})
		}
		home, other := crc("user-1"), (crc("user-1")+1)%6
		f.produce(append(written, &kgo.Record{Topic: "users", Partition: other, Key: []byte("user-1"), Value: []byte("v")})...)

		const target = "produce?topic=users"
		for _, key := range []string{"user-2", "user-3", "new-1", "new-2"} {
			f.post(target, changeFields("key", key, "value", "w")).shows(fmt.Sprint("record in users-", crc(key)))
		}
		f.applyChange(target, changeFields("key", "user-1", "value-encoding", "null")).
			shows(fmt.Sprintf("users-%d at offset", home), fmt.Sprintf("users-%d at offset", other))
	})
}

func TestChangeReplay(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.createTopic("orders", 2)
		f.createTopic("retries", 1)
		binary := make([]byte, 1000)
		rand.NewChaCha8([32]byte{}).Read(binary)
		then := time.Now().Add(-time.Hour)
		original := kgo.Record{Topic: "orders", Partition: 1, Key: []byte{}, Value: binary, Timestamp: then,
			Headers: []kgo.RecordHeader{{Key: changeHostile, Value: []byte("\r\n")}, {Key: "null"}, {Key: "empty", Value: []byte{}}}}
		f.produce(new(original))

		const target = "replay?topic=orders&partition=1&offset=0"
		form := f.page(target).shows("orders-1@0").changeInputs()
		preview := f.post(target, form).shows("record in orders-1 none copy of orders-1@0", base64.StdEncoding.EncodeToString(binary))
		f.confirmChange(target, preview.changeDigest()).shows("orders-1 at offset 1")
		if got := f.changeStored("orders", 1, 1, original); time.Since(got.Timestamp) > time.Minute {
			f.Errorf("the copy has the timestamp %v", got.Timestamp)
		}
		f.applyChange(target, changeFields("to-topic", "retries", "timestamp", "original")).shows("retries-0 at offset 0")
		f.changeEqual(f.changeStored("retries", 0, 0, original).Timestamp.UnixMilli(), then.UnixMilli())

		large := kgo.Record{Topic: "orders", Value: make([]byte, 3<<20)} // fits only if it is compressed
		f.must(f.client(kgo.ProducerBatchMaxBytes(4<<20)).ProduceSync(f.Context(), new(large)).FirstErr())
		f.applyChange("replay?topic=orders&partition=0&offset=0", changeFields("to-topic", "retries")).shows("value of 3,145,728 bytes", "retries-0 at offset 1")

		f.changeRejects(target, "to-topic", "does not exist", "to-topic", "missing")
		f.changeRejects(target, "to-partition", "want 0 to 0", "to-topic", "retries", "to-partition", "1")
		f.post("replay?topic=orders&partition=1&offset=9", form).hasStatus(http.StatusNotFound)
		f.get("replay?topic=orders&partition=1&offset=x").hasStatus(http.StatusBadRequest)

		digest := f.previewChange(target, changeFields("to-topic", "retries"))
		f.changeRecreate("orders", 2)
		original.Value = make([]byte, len(binary))
		f.produce(&original)
		f.confirmChange(target, digest).hasStatus(http.StatusConflict)
		f.changeEqual(f.changeTopic("retries").Partitions[0].End, int64(2))
	})
}

func TestChangeWithoutAcknowledgement(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		const target = "produce?topic=orders"
		f.createTopic("orders", 1)
		f.open(func(o *Options) { // drops the Produce requests
			o.Brokers.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
				conn, err := f.brokers.Dial(ctx, network, address)
				return changeLossyConn{conn}, err
			}
		})
		digest := f.previewChange(target, changeFields("value", "never-arrives"))
		for range 2 {
			f.confirmChange(target, digest).hasStatus(http.StatusGatewayTimeout).shows("may have been written")
		}
		f.changeAudited(2, "outcome=repeated")
		f.changeEqual(strings.Count(f.log.String(), "outcome=failed"), 1)
	})
}

type changeLossyConn struct{ net.Conn }

func (c changeLossyConn) Write(data []byte) (int, error) {
	if bytes.Contains(data, []byte("never-arrives")) {
		return len(data), nil
	}
	return c.Conn.Write(data)
}
