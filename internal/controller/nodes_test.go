package controller

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

// setOnNode sets one dynamic config of a node and returns the error for that resource.
func (f *fleet) setOnNode(node, key, value string, direct bool) error {
	f.t.Helper()
	g := f.newContext()
	g.Controllers = []int32{8}
	a := AlterConfig{Resource: metadata.ConfigResource{Type: metadata.ResourceBroker, Name: node}, Changes: []ConfigChange{{key, ConfigSet, &value}}, Direct: direct}
	records, results, err := alterConfigs(f.img, []AlterConfig{a}, g)
	if err := f.apply(records, err); err != nil {
		f.t.Fatal(err)
	}
	return results[0]
}

// A dedicated controller has configs of its own, and loses its min.insync.replicas with the brokers when ELR is enabled.
func TestConfigsOfDedicatedController(t *testing.T) {
	f := newFleet(t)
	f.apply([]metadata.Record{&metadata.RegisterControllerRecord{ControllerID: 7}}, nil)
	for node, want := range map[string]Kind{"7": "", "8": "", "9": BrokerIDNotRegistered} {
		if err := f.setOnNode(node, minISRKey, "2", true); KindOf(err) != want {
			t.Errorf("node %s: got %v, want %q", node, err, want)
		}
	}
	rules := testRules()
	f.apply(enableELR(f.img, &rules), nil)
	if left := f.img.Configs(metadata.ConfigResource{Type: metadata.ResourceBroker, Name: "7"}); len(left) > 0 {
		t.Errorf("controller 7 keeps %v", left)
	}
}

// A request that no broker has checked can uncordon directories, but not cordon them.
func TestCordonAtTheController(t *testing.T) {
	f := newFleet(t)
	f.startBrokers(1)
	for _, step := range []struct {
		value  string
		direct bool
		want   Kind
	}{{"/a", true, InvalidConfig}, {"/a,/b", false, ""}, {"/b,/c", true, InvalidConfig}, {"/b", true, ""}, {"", true, ""}} {
		if err := f.setOnNode("1", CordonedKey, step.value, step.direct); KindOf(err) != step.want {
			t.Errorf("%+v: got %v", step, err)
		}
	}
}

func TestCordonNeedsMetadataVersion(t *testing.T) {
	f := newFleet(t)
	f.startBrokers(1)
	for _, step := range []struct {
		level      int16
		key, value string
		want       Kind
	}{
		{metadata.Level4_3IV0 - 1, CordonedKey, "*", InvalidConfig},
		{metadata.Level4_3IV0 - 1, CordonedKey, "", InvalidConfig},
		{metadata.Level4_3IV0, CordonedKey, "/a", ""},
		// An earlier release has stored values at any level.
		{metadata.Level4_3IV0 - 1, CordonedKey, "/a", InvalidConfig},
		{metadata.Level4_3IV0 - 1, "log.cleaner.threads", "2", ""},
		{metadata.Level4_3IV0 - 1, CordonedKey, "", ""},
	} {
		f.apply([]metadata.Record{&metadata.FeatureLevelRecord{Name: metadata.MetadataVersion, FeatureLevel: step.level}}, nil)
		if err := f.setOnNode("1", step.key, step.value, false); KindOf(err) != step.want {
			t.Errorf("%+v: got %v", step, err)
		}
	}
}

// A cordoned broker takes no replicas between its registration and its first report.
func TestCordonSurvivesRestart(t *testing.T) {
	f := newFleet(t)
	f.startBrokers(1, 2)
	f.assigned("t", 1)
	f.beat(2, func(h *Heartbeat) { h.CordonedDirs = f.img.Broker(2).LogDirs })
	if _, err := f.register(fleetRegistration(2, 2)); err != nil {
		t.Fatal(err)
	}
	if err := f.reassign("t", []int32{2}, true); KindOf(err) != InvalidReplicaAssignment {
		t.Errorf("got %v, want %s", err, InvalidReplicaAssignment)
	}
}
