package archive

import (
	"encoding/json"
	"testing"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

func TestGapsOfEarlierReleasesGetCodes(t *testing.T) {
	f := func(encoded string, want Missing) {
		t.Helper()
		var g Gap
		if err := json.Unmarshal([]byte(encoded), &g); err != nil || g.Missing != want {
			t.Errorf("%s: got %+v and %v, want %+v", encoded, g.Missing, err, want)
		}
	}
	id := topic.Partition{Topic: "a-1", Partition: 2}
	f(`{"topic":"a-1","what":"topic a-1"}`, Missing{Code: TopicUnread, Topic: "a-1"})
	f(`{"topic":"a-1","what":"the records of a-1-2 from offset 7"}`, UnreadFrom(id, 7))
	f(`{"topic":"a-1","what":"offsets 3 to 4 of a-1-2","reason":"they are corrupt in the cluster","heldBy":"b"}`, Corrupt(id, 3, 4))
	f(`{"topic":"a-1","what":"offsets 3 to 4 of a-1-2","reason":"backup b has them","heldBy":"b"}`, Missing{Code: LostByCluster, Topic: "a-1"})
	f(`{"what":"some groups"}`, Missing{Code: GroupsUnread})
	f(`{"what":"the offsets of group g"}`, Missing{Code: GroupsUnread})
	f(`{"what":"the offsets of 1 group, such as g","heldBy":"b"}`, Missing{Code: LostByCluster})
	f(`{"what":"the keys of groups-0 that were overwritten during the backup"}`, Missing{Code: Incomplete})
	f(`{"code":"settings-unread","what":"some groups"}`, Missing{Code: SettingsUnread})
}
