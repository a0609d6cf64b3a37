package group

import (
	"bytes"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
)

func parseOffset(value []byte) (*offset, error) {
	o := new(offset)
	return o, o.decode(value)
}

// The decoders agree with those of kmsg on every version, and on every truncation of a record.
func TestOffsetDecodersMatchKmsg(t *testing.T) {
	key := offsetKey("group", "topic", 7)
	for n := range len(key) + 1 {
		var want kmsg.OffsetCommitKey
		wantErr := want.ReadFrom(key[:n])
		group, topic, partition, err := decodeOffsetKey(key[:n])
		if (err == nil) != (wantErr == nil) || err == nil && (string(group) != want.Group || string(topic) != want.Topic || partition != want.Partition) {
			t.Errorf("key %x: got %q, %q, %d, %v; want %+v, %v", key[:n], group, topic, partition, err, want, wantErr)
		}
	}
	for version := range int16(offsetVersionMax + 1) {
		v := kmsg.OffsetCommitValue{Version: version, Offset: 1, LeaderEpoch: 2, Metadata: "m", CommitTimestamp: 3, ExpireTimestamp: 4, TopicID: [16]byte{15: 5}}
		v.UnknownTags.Set(9, []byte("unknown"))
		value := v.AppendTo(nil)
		for n := range len(value) + 1 {
			var want kmsg.OffsetCommitValue
			wantErr := want.ReadFrom(value[:n])
			got, err := parseOffset(value[:n])
			if (err == nil) != (wantErr == nil) ||
				err == nil && (got.offset != want.Offset || got.metadata != want.Metadata || got.committedMs != want.CommitTimestamp || got.topicID != want.TopicID) {
				t.Errorf("value %x: got %+v, %v; want %+v, %v", value[:n], got, err, want, wantErr)
			}
		}
	}
}

func TestOffsetEncoderMatchesKmsg(t *testing.T) {
	f := func(o offset, want kmsg.OffsetCommitValue) {
		t.Helper()
		o.offset, o.leaderEpoch, o.metadata, o.committedMs = 1, 2, "m", 3
		want.Offset, want.LeaderEpoch, want.Metadata, want.CommitTimestamp = 1, 2, "m", 3
		if got := o.appendTo(nil); !bytes.Equal(got, want.AppendTo(nil)) {
			t.Errorf("%+v: got %x, want %x", o, got, want.AppendTo(nil))
		}
	}
	id := [16]byte{15: 5}
	var marked kmsg.Tags
	marked.Set(extension.MirrorOffsetTag, []byte{1})
	f(offset{}, kmsg.OffsetCommitValue{Version: 4})
	f(offset{topicID: id}, kmsg.OffsetCommitValue{Version: 4, TopicID: id})
	f(offset{mark: 1}, kmsg.OffsetCommitValue{Version: 4, UnknownTags: marked})
	f(offset{topicID: id, mark: 1}, kmsg.OffsetCommitValue{Version: 4, TopicID: id, UnknownTags: marked})
	f(offset{rare: &rareFields{expiresMs: 4}, topicID: id, mark: 1}, kmsg.OffsetCommitValue{Version: 1, ExpireTimestamp: 4})
}

func TestOffsetWithLongMetadataIsStored(t *testing.T) {
	want := offset{offset: 1, metadata: strings.Repeat("m", 1<<15)}
	got, err := parseOffset(offsetRecord("group", "topic", 0, &want).Value)
	if err != nil || *got != want {
		t.Errorf("got offset %d with %d bytes of metadata, error %v", got.offset, len(got.metadata), err)
	}
}
