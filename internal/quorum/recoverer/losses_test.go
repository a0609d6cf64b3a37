package recoverer

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/metatest"
)

func TestLosses(t *testing.T) {
	type records = []metadata.Record
	// Both branches have topic-1. want has the losses, and then the other configs that only kept sets.
	f := func(kept, other records, want string) {
		t.Helper()
		image := func(r records) *metadata.Image { return imageOf(append(metatest.TopicRecords(1), r...)...) }
		loses, sets := losses(image(kept), []*metadata.Image{image(other), image(other)})
		if got := strings.Join(loses, "; ") + "|" + strings.Join(sets, "; "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	// added checks a change that only the branch without it loses.
	added := func(want string, r ...metadata.Record) {
		t.Helper()
		f(nil, r, want+"|")
		f(r, r, "|")
		f(r, nil, "|")
	}
	set := func(kind int8, name, key, value string) records {
		return records{&metadata.ConfigRecord{ResourceType: kind, ResourceName: name, Name: key, Value: &value}}
	}
	ofTopic := func(key, value string) records { return set(metadata.ResourceTopic, "topic-1", key, value) }
	partition := func(replica int32) records {
		return records{&metadata.PartitionRecord{TopicID: metatest.TopicID(1), PartitionID: 1, Replicas: []int32{replica}, Directories: make([]uuid.UUID, 1)}}
	}
	user := func(key byte) records {
		return records{&metadata.UserScramCredentialRecord{Name: "ann", Mechanism: 1, StoredKey: []byte{key}}}
	}
	quota := func(rate float64) records {
		return records{&metadata.ClientQuotaRecord{Entity: []metadata.EntityData{{EntityType: "user"}}, Key: "producer_byte_rate", Value: rate}}
	}
	added("topic topic-2", append(metatest.TopicRecords(2), set(metadata.ResourceTopic, "topic-2", "retention.ms", "5")...)...)
	added("topic topic-1: the partitions from 1 on", partition(1)...)
	f(partition(1), partition(2), "topic topic-1: a replica assignment|")
	added(`an ACL of User:ann on "t"`, &metadata.AccessControlEntryRecord{ID: uuid.UUID{1}, Principal: "User:ann", ResourceName: "t"})
	added("a SCRAM credential of ann", user(1)...)
	f(user(1), user(2), "a SCRAM credential of ann|")
	added("a delegation token of User:ann", &metadata.DelegationTokenRecord{Owner: "User:ann", TokenID: "a"})
	added("client quotas", quota(1)...)
	f(quota(1), quota(2), "client quotas|")
	added("the upgrade of group.version to level 1", &metadata.FeatureLevelRecord{Name: "group.version", FeatureLevel: 1})

	const retention, deletes = "topic topic-1: retention.ms is ", ", which can delete records|"
	f(ofTopic("retention.ms", "5"), ofTopic("retention.ms", "5"), "|")
	f(ofTopic("retention.ms", "5"), ofTopic("retention.ms", "6"), retention+`"5" instead of "6"`+deletes)
	f(ofTopic("retention.ms", "6"), ofTopic("retention.ms", "5"), retention+`"6" instead of "5"|`)
	f(ofTopic("retention.ms", "5"), ofTopic("retention.ms", "-1"), retention+`"5" instead of "-1"`+deletes)
	f(ofTopic("retention.ms", "-1"), ofTopic("retention.ms", "5"), retention+`"-1" instead of "5"|`)
	f(nil, ofTopic("retention.ms", "-1"), retention+`the default instead of "-1"`+deletes)
	f(nil, ofTopic("retention.ms", "604800000"), retention+`the default instead of "604800000"|`)
	f(nil, ofTopic("cleanup.policy", ""), `topic topic-1: cleanup.policy is the default instead of ""`+deletes)
	f(ofTopic("segment.ms", "5"), nil, `|topic topic-1: segment.ms is "5" instead of the default`)
	f(set(metadata.ResourceGroup, "g", "consumer.session.timeout.ms", "5"), nil, `|group g: consumer.session.timeout.ms is "5" instead of the default`)
	f(nil, set(metadata.ResourceBroker, "", "num.io.threads", "5"), `broker defaults: num.io.threads is the default instead of "5"|`)
	f(nil, set(metadata.ResourceClientMetrics, "m", "interval.ms", "5"), `client metrics m: interval.ms is the default instead of "5"|`)
	for _, prefix := range []string{extension.RollbackKeyPrefix, extension.DeletedTopicKeyPrefix, extension.UndeleteKeyPrefix} {
		added("", set(metadata.ResourceBroker, extension.HistoryIDBroker, prefix+"1", "state")...)
	}
}

func TestAbridge(t *testing.T) {
	var list []string
	for i := range lossesMax {
		list = append(list, fmt.Sprintf("%03d", i))
	}
	if got := abridge(list); !slices.Equal(got, list) {
		t.Errorf("got %q, want the whole list", got)
	}
	if got := abridge([]string{"z", "y", "z"}, list); len(got) != lossesMax+1 || got[0] != "y" || got[lossesMax] != "2 more" {
		t.Errorf("got %q, want the first list first, and two items left out", got)
	}
}
