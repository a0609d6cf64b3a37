package metadata

import (
	"fmt"
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

func TestOrigins(t *testing.T) {
	resource := ConfigResource{ResourceTopic, "t"}
	set := func(key string, value *string, origin int8) Record {
		return &ConfigRecord{ResourceType: ResourceTopic, ResourceName: "t", Name: key, Value: value, Origin: origin}
	}
	apply := func(img *Image, want string, records ...Record) *Image {
		t.Helper()
		img, _, err := img.Apply(records, img.Offset+int64(len(records)), 1)
		if err != nil {
			t.Fatal(err)
		}
		chosen, defaults := img.SplitTopicConfigs("t")
		if got := fmt.Sprint(chosen, defaults, img.DefaultedKeys(resource)); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		return img
	}
	const all = "map[c:3] map[a:1] [a b]"
	img := apply(NewImage("c"), all, &TopicRecord{Name: "t", TopicID: uuid.UUID{1}},
		set("b", nil, OriginDefault), set("a", new("1"), OriginDefault), set("c", new("3"), OriginUnknown))
	apply(img, "map[a:1 c:3] map[] [b]", set("a", new("1"), OriginUnknown)) // as Kafka's controller writes it
	apply(img, "map[] map[] []", &RemoveTopicRecord{TopicID: uuid.UUID{1}})
	apply(NewImage("c"), all, slices.Collect(img.Records())...)
}
