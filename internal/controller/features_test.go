package controller

import (
	"fmt"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

func TestUpdateFeatures(t *testing.T) {
	const version, elr, kraft = metadata.MetadataVersion, metadata.ELRVersion, metadata.KRaftVersion
	img, rules, voters := metadata.NewImage("c"), testRules(), Voters{IDs: []int32{9}}
	apply := func(records ...metadata.Record) {
		var err error
		if img, _, err = img.Apply(records, 0, 1); err != nil {
			t.Fatal(err)
		}
	}
	f := func(rejection string, updates ...FeatureUpdate) {
		t.Helper()
		records, err := updateFeatures(img, updates, voters, &rules)
		if (err == nil) != (rejection == "") || !strings.Contains(fmt.Sprint(err), rejection) {
			t.Fatalf("%v: got %v, want %q", updates, err, rejection)
		}
		if err == nil {
			apply(records...)
		}
	}
	features := []metadata.BrokerFeature{{Name: version, MinSupportedVersion: 7, MaxSupportedVersion: 30}, {Name: elr, MaxSupportedVersion: 1}, {Name: kraft, MaxSupportedVersion: 1}}
	one := metadata.ConfigResource{Type: metadata.ResourceBroker, Name: "1"}
	apply(&metadata.FeatureLevelRecord{Name: version, FeatureLevel: 14}, &metadata.RegisterBrokerRecord{BrokerID: 1, Features: features},
		&metadata.ConfigRecord{ResourceType: one.Type, ResourceName: one.Name, Name: minISRKey, Value: new("2")})
	f("", FeatureUpdate{version, 15, false})
	f("Controller 9 has not registered", FeatureUpdate{version, 20, false})
	apply(&metadata.RegisterControllerRecord{ControllerID: 9, Features: []metadata.ControllerFeature{metadata.ControllerFeature(features[0])}})
	f("Controller 9 does not support this feature", FeatureUpdate{elr, 1, false})
	voters.IDs = nil
	f("Broker 1 only supports versions 7-30", FeatureUpdate{version, 31, false})
	f("Local controller 0 does not support this feature", FeatureUpdate{"unknown.version", 1, false})
	f("Broker 1 does not support this feature", FeatureUpdate{metadata.ShareVersion, 1, false})
	f("depends on metadata.version level 23", FeatureUpdate{elr, 1, false})
	f("depends on metadata.version level 21", FeatureUpdate{kraft, 1, false})
	f("twice", FeatureUpdate{version, 16, false}, FeatureUpdate{version, 17, false})
	f("", FeatureUpdate{elr, 1, false}, FeatureUpdate{version, 25, false}, FeatureUpdate{kraft, 1, false})
	f("Can't downgrade the version of this feature", FeatureUpdate{version, 23, false})
	f("Can't downgrade to a newer version", FeatureUpdate{version, 26, true})
	f("might delete metadata", FeatureUpdate{version, 22, true})
	f("", FeatureUpdate{version, 23, true})
	voters.KRaftVersion = 1
	f("might delete metadata", FeatureUpdate{kraft, 0, true})

	all := metadata.ConfigResource{Type: metadata.ResourceBroker}
	if got := fmt.Sprint(img.Features(), img.Configs(all), img.Configs(one)); got != "map[eligible.leader.replicas.version:1 metadata.version:23] map[min.insync.replicas:1] map[]" {
		t.Errorf("got %s", got)
	}
	two := map[string]string{minISRKey: "2"}
	if checkMinISR(img, all, nil) == nil || checkMinISR(img, one, two) == nil || checkMinISR(img, all, two) != nil || checkMinISR(img, one, nil) != nil {
		t.Error("min.insync.replicas is not one value for all brokers")
	}
}
