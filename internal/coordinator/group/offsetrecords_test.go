package group

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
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
