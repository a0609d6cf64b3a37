package controller

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

// A FeatureUpdate requests a new level of a feature. Level 0 disables it. (KIP-584, KIP-778)
type FeatureUpdate struct {
	Name      string
	Level     int16
	Downgrade bool // the request is for a downgrade
}

// Voters describes the quorum to decisions.
type Voters struct {
	Self         int32   // the ID of this controller
	IDs          []int32 // the controllers that must have registered
	KRaftVersion int16
}

// UpdateFeatures applies all updates or none. It only validates an update of kraft.version, which the quorum then
// applies.
func (c *Controller) UpdateFeatures(
	ctx context.Context, updates []FeatureUpdate, voters Voters, validateOnly bool,
) error {
	_, err := c.decide(ctx, validateOnly,
		func(img *metadata.Image, g decisionContext) ([]metadata.Record, struct{}, error) {
			records, err := updateFeatures(img, updates, voters, &g.Rules)
			return records, struct{}{}, err
		})
	return err
}

func updateFeatures(
	img *metadata.Image, updates []FeatureUpdate, voters Voters, rules *Rules,
) (records []metadata.Record, err error) {
	levels := map[string]int16{}
	named := map[string]bool{}
	maps.Copy(levels, img.Features())
	levels[metadata.KRaftVersion] = voters.KRaftVersion
	for _, u := range updates {
		if named[u.Name] {
			return nil, reject(InvalidRequest, "the request names %s twice", u.Name)
		}
		named[u.Name] = true
		if u.Name == metadata.ELRVersion {
			records = append(records, keepELRLevel(img, u.Level)...)
		}
		if u.Level == levels[u.Name] {
			continue
		}
		if why := cmp.Or(checkDirection(u, levels[u.Name]), findUnsupported(img, u, voters)); why != "" {
			return nil, RejectFeatureUpdate(u.Name, u.Level, why)
		}
		levels[u.Name] = u.Level
		switch {
		case u.Name == metadata.ELRVersion && u.Level > 0:
			records = append(records, enableELR(img, rules)...)
		case u.Name != metadata.KRaftVersion:
			// kraft.version is not stored in a FeatureLevelRecord. The quorum applies it.
			records = append(records, &metadata.FeatureLevelRecord{Name: u.Name, FeatureLevel: u.Level})
		}
	}
	needs := func(name string, level int16) error {
		if levels[name] > 0 && levels[metadata.MetadataVersion] < level {
			why := fmt.Sprintf("%s could not be set to %d because it depends on %s level %d",
				name, levels[name], metadata.MetadataVersion, level)
			return RejectFeatureUpdate(name, levels[name], why)
		}
		return nil
	}
	return records, cmp.Or(
		needs(metadata.ELRVersion, metadata.Level4_0IV1),
		needs(metadata.KRaftVersion, metadata.Level3_9IV0),
	)
}

// RejectFeatureUpdate returns the error for a request that cannot set a feature to a level.
func RejectFeatureUpdate(name string, level int16, why string) error {
	return reject(InvalidUpdateVersion,
		"The update failed for all features since the following feature had an error: Invalid update version %d for feature %s. %s",
		level, escaped(name), why)
}

// checkDirection returns why a feature may not change from the given level, or "" if it may.
func checkDirection(u FeatureUpdate, from int16) string {
	lower := u.Level < from
	switch {
	case u.Level < 0:
		return "A feature version cannot be less than 0."
	case lower && !u.Downgrade:
		return "Can't downgrade the version of this feature without setting the upgrade type to either safe or unsafe downgrade."
	case !lower && u.Downgrade:
		return "Can't downgrade to a newer version."
	case lower && downgradeLosesMetadata(u, from):
		return "Refusing to perform the requested downgrade because it might delete metadata information."
	}
	return ""
}

// downgradeLosesMetadata reports whether the lower level of an update may be unable to represent what is stored.
func downgradeLosesMetadata(u FeatureUpdate, from int16) bool {
	switch u.Name {
	case metadata.KRaftVersion:
		return true
	case metadata.MetadataVersion:
		return metadata.RecordsDiffer(u.Level, from)
	}
	return false
}

// findUnsupported describes a node that is not known to support the new level, or returns "".
func findUnsupported(img *metadata.Image, u FeatureUpdate, voters Voters) string {
	local := fmt.Sprintf("Local controller %d", voters.Self)
	why := describeUnsupported(local, metadata.BrokerFeatures(), u.Name, u.Level)
	for _, b := range img.Brokers() {
		why = cmp.Or(why, describeUnsupported(fmt.Sprintf("Broker %d", b.ID), b.Features, u.Name, u.Level))
	}
	if img.Feature(metadata.MetadataVersion) < metadata.Level3_7IV0 {
		// Controllers cannot register at this level, so their features are unknown.
		return why
	}
	for _, id := range voters.IDs {
		c := img.Controllers()[id]
		if c == nil {
			return fmt.Sprintf("Controller %d has not registered, and may not support this feature.", id)
		}
		var features []metadata.BrokerFeature
		for _, f := range c.Features {
			features = append(features, metadata.BrokerFeature(f))
		}
		why = cmp.Or(why, describeUnsupported(fmt.Sprintf("Controller %d", id), features, u.Name, u.Level))
	}
	return why
}

// describeUnsupported returns "" if a node supports a level, and otherwise describes the range that it supports. A node
// supports only level 0 of a feature that it does not list.
func describeUnsupported(node string, features []metadata.BrokerFeature, name string, level int16) string {
	var has metadata.BrokerFeature
	if i := slices.IndexFunc(features, func(f metadata.BrokerFeature) bool { return f.Name == name }); i >= 0 {
		has = features[i]
	}
	switch {
	case has.MinSupportedVersion <= level && level <= has.MaxSupportedVersion:
		return ""
	case has.MaxSupportedVersion == 0:
		return node + " does not support this feature."
	}
	return fmt.Sprintf("%s only supports versions %d-%d", node, has.MinSupportedVersion, has.MaxSupportedVersion)
}

// ELRRecords returns the records that enable eligible leader replicas. The controller computes the ELR from the
// min.insync.replicas that leaders use, so from then on that value is in the metadata and is the same for all brokers.
func ELRRecords(minISR int) []metadata.Record {
	return []metadata.Record{
		&metadata.FeatureLevelRecord{Name: metadata.ELRVersion, FeatureLevel: 1},
		ClusterMinISRRecord(minISR),
	}
}

func enableELR(img *metadata.Image, rules *Rules) []metadata.Record {
	records := ELRRecords(highestMinISR(img, rules))
	if _, isStored := clusterMinISR(img); isStored {
		records = records[:1] // the value keeps its origin
	}
	// The nodes with configs of their own: brokers, dedicated controllers, and nodes that are no longer registered.
	var nodes []string
	for r := range img.ConfigResources() {
		if r.Type == metadata.ResourceBroker && r.Name != "" {
			nodes = append(nodes, r.Name)
		}
	}
	slices.Sort(nodes)
	for _, name := range nodes {
		r := metadata.ConfigResource{Type: metadata.ResourceBroker, Name: name}
		records = append(records, configRecords(r, img.Configs(r), nil, map[string]bool{minISRKey: true})...)
	}
	return records
}

// checkMinISR rejects broker configs that would undo ELRRecords.
func checkMinISR(img *metadata.Image, r metadata.ConfigResource, after map[string]string) error {
	was, is := img.Configs(r)[minISRKey], after[minISRKey]
	if r.Type != metadata.ResourceBroker || img.Feature(metadata.ELRVersion) == 0 {
		return nil
	}
	// The ELR is correct only if the controller and all leaders use the same value.
	setsClusterWide := r.Name == "" && is != ""
	removesFromBroker := r.Name != "" && is == ""
	if was == is || setsClusterWide || removesFromBroker {
		return nil
	}
	return reject(InvalidConfig,
		"while %s is 1, the cluster-wide %s cannot be deleted, and it cannot be set for a single broker",
		metadata.ELRVersion, minISRKey)
}

// RegisterController records a controller's endpoints and supported features. (KIP-919)
func (c *Controller) RegisterController(ctx context.Context, r *metadata.RegisterControllerRecord) error {
	return c.change(ctx, func(img *metadata.Image) ([]metadata.Record, error) {
		if r.ControllerID < 0 {
			return nil, reject(InvalidRegistration, "controller id %d: want at least 0", r.ControllerID)
		}
		return []metadata.Record{r}, needLevel(img, metadata.Level3_7IV0)
	})
}

// UnregisterController removes a controller's registration. A controller that is still running registers again.
func (c *Controller) UnregisterController(ctx context.Context, id int32) error {
	return c.change(ctx, func(img *metadata.Image) ([]metadata.Record, error) {
		err := needLevel(img, metadata.Level4_4)
		if err == nil && img.Controllers()[id] == nil {
			err = reject(ControllerIDNotRegistered, "controller %d is not registered", id)
		}
		return []metadata.Record{&metadata.UnregisterControllerRecord{ControllerID: id}}, err
	})
}

func needLevel(img *metadata.Image, level int16) error {
	if has := img.Feature(metadata.MetadataVersion); has < level {
		return reject(UnsupportedVersion, "the cluster has %s %d, but this operation requires at least %d",
			metadata.MetadataVersion, has, level)
	}
	return nil
}
