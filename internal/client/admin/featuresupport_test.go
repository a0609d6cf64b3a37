package admin

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestFeaturesNeedTheirAPIs(t *testing.T) {
	earlier := &kmsg.ApiVersionsResponse{}
	current := &kmsg.ApiVersionsResponse{ApiKeys: []kmsg.ApiVersionsResponseApiKey{{ApiKey: kmsg.ShareFetch.Int16()}, {ApiKey: kmsg.StreamsGroupHeartbeat.Int16()}}}
	for _, test := range []struct {
		change FeatureChange
		named  bool
		other  *kmsg.ApiVersionsResponse
		want   string // the new level, the warnings and the error
	}{
		{FeatureChange{shareFeature, 0, 2}, true, current, `^2 \[\] <nil>$`},
		{FeatureChange{shareFeature, 0, 2}, true, earlier, `share.version cannot be raised, because brokers \[2\] do not serve ShareFetch`},
		{FeatureChange{streamsFeature, 0, 1}, true, earlier, `streams.version cannot be raised`},
		{FeatureChange{shareFeature, 0, 2}, false, earlier, `^0 \[share.version keeps its level, .*\] <nil>$`},
		{FeatureChange{shareFeature, 0, 2}, true, nil, `^2 \[brokers \[2\] are offline .*\] <nil>$`},
		{FeatureChange{shareFeature, 2, 0}, true, earlier, `^0 \[\] <nil>$`},
	} {
		plan, named := &FeaturePlan{Changes: []FeatureChange{test.change}}, map[string]int16{}
		if test.named {
			named[test.change.Name] = test.change.New
		}
		err := plan.checkAPIs(named, []int32{1, 2}, []*kmsg.ApiVersionsResponse{current, test.other})
		if got := fmt.Sprintf("%d %v %v", plan.Changes[0].New, plan.Warnings, err); !regexp.MustCompile(test.want).MatchString(got) {
			t.Errorf("%v: got %q, want %s", test.change, got, test.want)
		}
	}
}
