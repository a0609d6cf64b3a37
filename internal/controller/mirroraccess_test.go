package controller

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
)

func TestLocalGroupConfigOverridesEqualValue(t *testing.T) {
	img, source := metadata.NewImage(""), mirrorstate.GroupConfigs{Mirror: "m", Group: "g", Configs: map[string]string{"k": "v"}}
	f := func(follows bool, records ...metadata.Record) {
		t.Helper()
		var err error
		if img, _, err = img.Apply(records, img.Offset+1, 1); err != nil {
			t.Fatal(err)
		}
		if _, got := mirrorstate.FollowGroupConfigs(img, source).Copied["k"]; got != follows {
			t.Errorf("got follows=%t, want %t", got, follows)
		}
	}
	f(true, mirrorstate.Record(mirrorstate.MirrorKey("m"), mirrorstate.Mirror{Topics: ".*", Groups: ".*"}), mirrorstate.Record(source.Key(), source),
		&metadata.ConfigRecord{ResourceType: metadata.ResourceGroup, ResourceName: "g", Name: "k", Value: new("v")})
	f(false, localGroupConfigs(img, source.Resource(), []metadata.Record{&metadata.ConfigRecord{Name: "k", Value: new("v")}})...)
	f(true, localGroupConfigs(img, source.Resource(), []metadata.Record{&metadata.ConfigRecord{Name: "k"}})...)
}
