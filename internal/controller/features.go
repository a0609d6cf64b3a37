package controller

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

// A FeatureUpdate asks for another level of a feature; 0 switches it off. (KIP-584, KIP-778)
type FeatureUpdate struct {
	Name      string
	Level     int16
	Downgrade bool // it is meant to be lower
}

// Voters are what decisions know of the quorum.
type Voters struct {
	IDs          []int32 // of those that must have registered
	KRaftVersion int16
}

// UpdateFeatures makes all changes or none. One of kraft.version is only judged: the quorum makes it.
func (c *Controller) UpdateFeatures(ctx context.Context, updates []FeatureUpdate, voters Voters, validateOnly bool) error {
	_, err := decide(ctx, c, validateOnly, func(img *metadata.Image, g given) ([]metadata.Record, struct{}, error) {
		records, err := updateFeatures(img, updates, voters, &g.Rules)
		return records, struct{}{}, err
	})
	return err
}

func updateFeatures(img *metadata.Image, updates []FeatureUpdate, voters Voters, rules *Rules) (records []metadata.Record, err error) {
	levels, named := map[string]int16{}, map[string]bool{}
	maps.Copy(levels, img.Features())
	levels[metadata.KRaftVersion] = voters.KRaftVersion
	for _, u := range updates {
		if named[u.Name] {
			return nil, refuse(InvalidRequest, "the request names %s twice", u.Name)
		}
		if named[u.Name] = true; u.Level == levels[u.Name] {
			continue
		}
		if why := cmp.Or(wrongStep(u, levels[u.Name]), whoLacks(img, u, voters.IDs)); why != "" {
			return nil, refuse(InvalidUpdateVersion, "%s cannot go from %d to %d: %s", u.Name, levels[u.Name], u.Level, why)
		}
		switch levels[u.Name] = u.Level; {
		case u.Name == metadata.ELRVersion && u.Level > 0:
			records = append(records, enableELR(img, rules)...)
		case u.Name != metadata.KRaftVersion:
			records = append(records, &metadata.FeatureLevelRecord{Name: u.Name, FeatureLevel: u.Level})
		}
	}
	needs := func(name string, level int16) error {
		if levels[name] > 0 && levels[metadata.MetadataVersion] < level {
			return refuse(InvalidUpdateVersion, "%s %d needs %s %d", name, levels[name], metadata.MetadataVersion, level)
		}
		return nil
	}
	return records, cmp.Or(needs(metadata.ELRVersion, metadata.Level4_0IV1), needs(metadata.KRaftVersion, metadata.Level3_9IV0))
}

// wrongStep says what is against going from a level to another, "" for nothing.
func wrongStep(u FeatureUpdate, from int16) string {
	switch lower := u.Level < from; {
	case lower && !u.Downgrade:
		return "that is a downgrade"
	case !lower && u.Downgrade:
		return "that is an upgrade"
	case lower && (u.Name == metadata.KRaftVersion || u.Name == metadata.MetadataVersion && metadata.RecordsDiffer(u.Level, from)):
		return "metadata would be lost"
	}
	return ""
}

// whoLacks names a node that is not known to support a level, or returns "".
func whoLacks(img *metadata.Image, u FeatureUpdate, voters []int32) string {
	why := lacks("this controller", metadata.ServedFeatures(), u.Name, u.Level)
	for _, b := range img.Brokers() {
		why = cmp.Or(why, lacks(fmt.Sprintf("broker %d", b.ID), b.Features, u.Name, u.Level))
	}
	if img.Feature(metadata.MetadataVersion) < metadata.Level3_7IV0 {
		return why
	}
	for _, id := range voters {
		c := img.Controllers()[id]
		if c == nil {
			return fmt.Sprintf("controller %d has not registered", id)
		}
		var features []metadata.BrokerFeature
		for _, f := range c.Features {
			features = append(features, metadata.BrokerFeature(f))
		}
		why = cmp.Or(why, lacks(fmt.Sprintf("controller %d", id), features, u.Name, u.Level))
	}
	return why
}

// lacks says what a node supports instead of a level, or returns "". Of a feature that it does not name it has level 0.
func lacks(node string, features []metadata.BrokerFeature, name string, level int16) string {
	var has metadata.BrokerFeature
	if i := slices.IndexFunc(features, func(f metadata.BrokerFeature) bool { return f.Name == name }); i >= 0 {
		has = features[i]
	}
	if level < has.MinSupportedVersion || level > has.MaxSupportedVersion {
		return fmt.Sprintf("%s supports %d to %d", node, has.MinSupportedVersion, has.MaxSupportedVersion)
	}
	return ""
}

// ELRRecords switch eligible leader replicas on. Who is eligible the controller tells by the min.insync.replicas that leaders go by,
// so from then on that is in the metadata, and the same for all brokers.
func ELRRecords(minISR int) []metadata.Record {
	return []metadata.Record{
		&metadata.FeatureLevelRecord{Name: metadata.ELRVersion, FeatureLevel: 1},
		ClusterMinISRRecord(minISR),
	}
}

// ClusterMinISRRecord sets the min.insync.replicas of all brokers.
func ClusterMinISRRecord(minISR int) metadata.Record {
	return &metadata.ConfigRecord{ResourceType: metadata.ResourceBroker, Name: minISRKey, Value: new(strconv.Itoa(minISR))}
}

// restoreClusterMinISR sets min.insync.replicas in a cluster that has eligible leader replicas but lacks that record. It takes
// the highest value of the controller and the unfenced brokers, so that no leader requires fewer replicas than before. It
// waits while the value of an unfenced broker is unknown.
func restoreClusterMinISR(img *metadata.Image, rules *Rules) []metadata.Record {
	if _, set := img.Configs(clusterDefaults)[minISRKey]; set || img.Feature(metadata.ELRVersion) == 0 {
		return nil
	}
	var values []int
	for _, b := range img.Brokers() {
		if !b.Fenced {
			values = append(values, announced(b, minISRKey))
		}
	}
	if len(values) == 0 || slices.Min(values) == 0 {
		return nil
	}
	return []metadata.Record{ClusterMinISRRecord(highestMinISR(img, rules))}
}

// highestMinISR returns the highest min.insync.replicas that this controller or a registered broker is configured with.
func highestMinISR(img *metadata.Image, rules *Rules) int {
	highest := rules.Topics(img)("").MinISR
	for _, b := range img.Brokers() {
		highest = max(highest, announced(b, minISRKey))
	}
	return highest
}

func enableELR(img *metadata.Image, rules *Rules) []metadata.Record {
	minISR, err := strconv.Atoi(img.Configs(clusterDefaults)[minISRKey])
	if err != nil {
		minISR = highestMinISR(img, rules)
	}
	var nodes []string // with configs of their own: brokers, dedicated controllers, and nodes that are no longer registered
	for r := range img.ConfigResources() {
		if r.Type == metadata.ResourceBroker && r.Name != "" {
			nodes = append(nodes, r.Name)
		}
	}
	slices.Sort(nodes)
	records := ELRRecords(minISR)
	for _, name := range nodes {
		r := metadata.ConfigResource{Type: metadata.ResourceBroker, Name: name}
		records = append(records, configRecords(r, img.Configs(r), nil, map[string]bool{minISRKey: true})...)
	}
	return records
}

// checkMinISR refuses configs of brokers that would undo ELRRecords.
func checkMinISR(img *metadata.Image, r metadata.ConfigResource, after map[string]string) error {
	was, is := img.Configs(r)[minISRKey], after[minISRKey]
	if r.Type != metadata.ResourceBroker || img.Feature(metadata.ELRVersion) == 0 || was == is || (r.Name == "") == (is != "") {
		return nil
	}
	return refuse(InvalidConfig, "with %s 1, %s stays set for all brokers, and cannot be set for one", metadata.ELRVersion, minISRKey)
}

// RegisterController notes where a controller is and what it supports. (KIP-919)
func (c *Controller) RegisterController(ctx context.Context, r *metadata.RegisterControllerRecord) error {
	return c.change(ctx, func(img *metadata.Image) ([]metadata.Record, error) {
		if r.ControllerID < 0 {
			return nil, refuse(InvalidRegistration, "controller id %d: want at least 0", r.ControllerID)
		}
		return []metadata.Record{r}, needLevel(img, metadata.Level3_7IV0)
	})
}

// UnregisterController makes the cluster forget a controller. One that runs registers again.
func (c *Controller) UnregisterController(ctx context.Context, id int32) error {
	return c.change(ctx, func(img *metadata.Image) ([]metadata.Record, error) {
		err := needLevel(img, metadata.Level4_4)
		if err == nil && img.Controllers()[id] == nil {
			err = refuse(ControllerIDNotRegistered, "controller %d is not registered", id)
		}
		return []metadata.Record{&metadata.UnregisterControllerRecord{ControllerID: id}}, err
	})
}

func needLevel(img *metadata.Image, level int16) error {
	if has := img.Feature(metadata.MetadataVersion); has < level {
		return refuse(UnsupportedVersion, "the cluster has %s %d: want %d", metadata.MetadataVersion, has, level)
	}
	return nil
}
