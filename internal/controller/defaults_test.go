package controller

import (
	"cmp"
	"fmt"
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// fleetRules are the rules of a controller whose file has no replication settings.
func fleetRules() Rules {
	rules := testRules()
	rules.TopicDefaults = func() (int32, int16) { return 2, 0 }
	return rules
}

// newJoinedFleet returns a new cluster of that many brokers, whose files have these settings.
func newJoinedFleet(t *testing.T, brokers int32, set map[string]int) *fleet {
	f := newFleetWithoutBrokers(t, ELRRecords(cmp.Or(set[minISRKey], 1)))
	for id := range brokers {
		f.join(id+1, "a", set)
	}
	f.settle()
	return f
}

func newFleetWithoutBrokers(t *testing.T, first []metadata.Record) *fleet {
	f := newFleet(t)
	f.apply(first, nil)
	return f
}

// newEarlierFleet returns three brokers with these files, and the metadata of Kafka or an earlier release: a cluster-wide
// value and the topic "old" with three replicas, both without origins.
func newEarlierFleet(t *testing.T, stored string, set map[string]int) *fleet {
	f := newFleetWithoutBrokers(t, ELRRecords(1)[:1])
	for id := range int32(3) {
		f.join(id+1, "a", set)
	}
	f.create("old", 1, 3)
	f.apply([]metadata.Record{
		&metadata.ConfigRecord{ResourceType: metadata.ResourceBroker, Name: minISRKey, Value: &stored},
		&metadata.ConfigRecord{ResourceType: metadata.ResourceTopic, ResourceName: "old", Name: minISRKey},
	}, nil)
	return f
}

// editFiles gives the brokers other files, as after a restart that has changed no partition.
func (f *fleet) editFiles(set map[string]int, ids ...int32) {
	rules := fleetRules()
	for _, id := range ids {
		b := f.img.Broker(id)
		r := fleetRegistration(id, 1)
		r.Features = featuresOf(set)
		registered := registrationRecord(r, b.Epoch, b)
		registered.Fenced = false
		f.apply(append(defaultsAtRegistration(f.img, r, &rules), registered), nil)
	}
}

// wantTopic compares the fewest replicas of a topic and its effective min.insync.replicas.
func (f *fleet) wantTopic(name string, replicas, minISR int) {
	f.t.Helper()
	got := fmt.Sprint(fewestReplicas(f.img.Topic(name)), topicRules(f.img)(name).MinISR)
	if want := fmt.Sprint(replicas, minISR); got != want {
		f.t.Errorf("replicas and min.insync.replicas of %s: got %s, want %s", name, got, want)
	}
}

func (f *fleet) alterConfig(a AlterConfig) {
	f.t.Helper()
	records, results, err := alterConfigs(f.img, []AlterConfig{a}, f.newContext())
	if err := f.apply(records, err); err != nil || results[0] != nil {
		f.t.Fatal(err, results)
	}
}

func setMinISR(r metadata.ConfigResource, value string) AlterConfig {
	return AlterConfig{Resource: r, Changes: []ConfigChange{{minISRKey, ConfigSet, &value}}}
}

func TestDefaultsOfNewTopics(t *testing.T) {
	check := func(brokers int32, set map[string]int, requested int16, replicas, minISR int) {
		t.Helper()
		f := newJoinedFleet(t, brokers, set)
		f.create("t", 2, requested)
		f.wantTopic("t", replicas, minISR)
		f.settle()
		f.wantTopic("t", replicas, minISR)
	}
	check(1, nil, -1, 1, 1)
	check(2, nil, -1, 2, 1)
	check(3, nil, -1, 3, 2)
	check(5, nil, -1, 3, 2)
	check(5, nil, 5, 5, 2)
	check(3, nil, 2, 2, 1)
	check(3, nil, 1, 1, 1)
	check(3, map[string]int{factorKey: 1}, -1, 1, 1)
	check(5, map[string]int{factorKey: 4}, -1, 4, 2)
	check(3, map[string]int{minISRKey: 1}, -1, 3, 1)
	check(3, map[string]int{minISRKey: 3}, -1, 3, 3)
}

func TestDefaultsCountFencedBrokers(t *testing.T) {
	f := newJoinedFleet(t, 3, nil)
	f.beat(3, func(h *Heartbeat) { h.WantFence = true })
	f.create("t", 2, -1)
	f.wantTopic("t", 3, 2)
}

func TestDefaultsGrowWithTheCluster(t *testing.T) {
	f := newJoinedFleet(t, 1, nil)
	f.create("t", 2, -1)
	f.create("one", 2, 1)
	f.create(topic.ConsumerOffsets, 2, 1)
	f.join(2, "a", nil)
	f.settle()
	f.wantTopic("t", 2, 1)

	f.join(3, "a", nil)
	rules := fleetRules()
	f.apply(growDefaultTopics(f.img, &rules), nil)
	f.apply(growInternalTopics(f.img, &rules), nil)
	f.apply(updateDefaultMinISRs(f.img, &rules), nil)
	f.wantTopic("t", 2, 1) // the third replicas are still empty
	f.wantTopic(topic.ConsumerOffsets, 3, 1)
	f.settle()
	f.wantTopic("t", 3, 2)
	f.wantTopic(topic.ConsumerOffsets, 3, 2)
	f.wantTopic("one", 1, 1)
}

func TestDefaultsStopGrowing(t *testing.T) {
	t.Run("a file sets the factor", func(t *testing.T) {
		f := newJoinedFleet(t, 1, nil)
		f.create("t", 1, -1)
		f.editFiles(map[string]int{factorKey: 1}, 1)
		f.join(2, "a", nil)
		f.settle()
		f.wantTopic("t", 1, 1)
	})
	t.Run("the operator cancels the move", func(t *testing.T) {
		f := newJoinedFleet(t, 1, nil)
		f.create("t", 1, -1)
		f.join(2, "a", nil)
		rules := fleetRules()
		f.apply(growDefaultTopics(f.img, &rules), nil)
		f.wantPartition("t", "leader 1/0 isr [1] replicas [1 2]+[2]-[]")
		f.reassign("t", nil, true)
		f.settle()
		f.wantTopic("t", 1, 1)
	})
}

// New replicas of an internal topic must not raise the minimum before they have caught up.
func TestInternalTopicsGrowWithoutStoppingWrites(t *testing.T) {
	f := newJoinedFleet(t, 1, map[string]int{minISRKey: 2})
	f.create(topic.ConsumerOffsets, 1, 1)
	f.join(2, "a", nil)
	rules := fleetRules()
	f.apply(growInternalTopics(f.img, &rules), nil)
	f.wantPartition(topic.ConsumerOffsets, "leader 1/0 isr [1] replicas [1 2]+[2]-[]")
}

func TestDefaultMinISRFollowsReassignments(t *testing.T) {
	f := newJoinedFleet(t, 3, nil)
	f.assigned("t", 1)
	f.reassign("t", []int32{1, 2, 3}, true)
	f.wantTopic("t", 1, 1)
	f.settle()
	f.wantTopic("t", 3, 2)
	f.reassign("t", []int32{1, 2}, true)
	f.wantTopic("t", 2, 1) // in the same decision, so that no restart stops the writes
}

// The leader commits alone while its only followers are being added, so one that falls behind is not eligible.
func TestAddingReplicasAreNotEligible(t *testing.T) {
	f := newJoinedFleet(t, 3, map[string]int{minISRKey: 2})
	f.assigned("t", 1)
	f.reassign("t", []int32{1, 2, 3}, true)
	f.alter("t", 0, []int32{1, 2}, unmodified)
	f.alter("t", 0, []int32{1}, unmodified)
	if elr := f.img.Topic("t").Partitions[0].ELR; len(elr) > 0 {
		t.Errorf("got the ELR %v, want none", elr)
	}
}

func TestDefaultMinISRYieldsToRequests(t *testing.T) {
	f := newJoinedFleet(t, 3, nil)
	f.create("t", 1, -1)
	own := topicResource("t")
	retention := ConfigChange{"retention.ms", ConfigSet, new("5")}
	deletion := AlterConfig{Resource: own, Changes: []ConfigChange{{minISRKey, ConfigDelete, nil}}}
	for _, step := range []struct {
		change AlterConfig
		want   int
	}{
		{AlterConfig{Resource: own, Replace: true, Changes: []ConfigChange{retention}}, 2},
		{deletion, 2},
		{setMinISR(own, "1"), 1},
		{deletion, 2},
		{AlterConfig{Resource: clusterDefaults, Replace: true, Changes: setMinISR(own, "1").Changes}, 2},
		{setMinISR(clusterDefaults, "3"), 3},
		{setMinISR(clusterDefaults, "1"), 1},
	} {
		f.alterConfig(step.change)
		f.wantTopic("t", 3, step.want)
		f.settle()
		f.wantTopic("t", 3, step.want)
	}
	f.editFiles(map[string]int{minISRKey: 2}, 1, 2, 3)
	f.settle()
	f.wantTopic("t", 3, 1)
}

func TestDefaultMinISRFollowsTheFiles(t *testing.T) {
	f := newJoinedFleet(t, 3, nil)
	f.create("three", 1, 3)
	f.create("two", 1, 2)
	check := func(value int, ids []int32, three, two int) {
		t.Helper()
		f.editFiles(map[string]int{minISRKey: value}, ids...)
		f.settle()
		f.wantTopic("three", 3, three)
		f.wantTopic("two", 2, two)
	}
	check(1, []int32{1, 2, 3}, 1, 1)
	check(3, []int32{1}, 3, 3)
	check(2, []int32{1, 2, 3}, 2, 2)
	f.beat(3, func(h *Heartbeat) { h.WantFence = true }) // a missing replica must not let the minimum fall
	check(0, []int32{1, 2}, 2, 2)
	check(0, []int32{3}, 2, 1)
}

func TestDefaultsAfterAnUpgrade(t *testing.T) {
	two := map[string]int{minISRKey: 2}
	check := func(name, stored string, before, after map[string]int, old, created int) {
		t.Run(name, func(t *testing.T) {
			f := newEarlierFleet(t, stored, before)
			f.editFiles(after, 1, 2, 3)
			f.settle()
			f.create("new", 1, -1)
			f.wantTopic("old", 3, old)
			f.wantTopic("new", 3, created)
		})
	}
	check("nothing is set", "1", nil, nil, 1, 2)
	check("the files get a value", "1", nil, two, 2, 2)
	check("the files lose their value", "2", two, nil, 2, 2)
	check("the files get a lower value", "2", two, map[string]int{minISRKey: 1}, 1, 1)
	check("a request has raised the value", "3", two, two, 3, 3)

	t.Run("a request may have lowered the value", func(t *testing.T) {
		f := newEarlierFleet(t, "1", two)
		rules := fleetRules()
		rules.MinISR = 2
		f.apply(updateDefaultMinISRs(f.img, &rules), nil)
		f.wantTopic("old", 3, 1)
		f.create("new", 1, -1)
		f.wantTopic("new", 3, 2)
	})
}

func TestELRIsEnabledAfterGrowth(t *testing.T) {
	check := func(name string, alone bool, meanwhile func(*fleet), want int16) {
		t.Run(name, func(t *testing.T) {
			version := &metadata.FeatureLevelRecord{Name: metadata.MetadataVersion, FeatureLevel: metadata.LevelCurrent}
			f := newFleetWithoutBrokers(t, []metadata.Record{version})
			f.join(1, "a", nil)
			rules := fleetRules()
			f.apply(defaultsAtRegistration(f.img, Registration{Standalone: alone}, &rules), nil)
			f.settle()
			if f.img.Feature(metadata.ELRVersion) != 0 {
				t.Fatal("a single node has enabled the feature")
			}
			meanwhile(f)
			f.join(2, "a", nil)
			f.settle()
			_, hasValue := clusterMinISR(f.img)
			if got := f.img.Feature(metadata.ELRVersion); got != want || hasValue != (want > 0) {
				t.Errorf("got level %d and the configs %v, want level %d", got, f.img.Configs(clusterDefaults), want)
			}
		})
	}
	check("grown from a single node", true, func(*fleet) {}, 1)
	check("never a single node", false, func(*fleet) {}, 0)
	check("a broker of Kafka runs", true, func(f *fleet) { f.startBrokers(3) }, 0)
	check("disabled by a request", true, func(f *fleet) {
		rules := fleetRules()
		f.apply(updateFeatures(f.img, []FeatureUpdate{{Name: metadata.ELRVersion, Downgrade: true}}, Voters{}, &rules))
	}, 0)
}

// featuresOf returns the features of a broker whose file has these settings.
func featuresOf(set map[string]int) []metadata.BrokerFeature {
	defaults := map[string]int{
		offsetsFactorKey: 3, transactionFactorKey: 3, transactionMinISRKey: 2, shareFactorKey: 3, shareMinISRKey: 2, minISRKey: 1,
	}
	return slices.Concat(
		append(metadata.BrokerFeatures(), mirrorstate.Announce()),
		AnnouncedSettings(func(key string) int { return cmp.Or(set[key], defaults[key]) }),
		AnnouncedChoices(func(key string) int { return set[key] }),
	)
}
