package storage

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/release"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// bootstrap returns the metadata.version and the initial state of the cluster.
func (o *formatOptions) bootstrap(n *node) (version int16, b metalog.Bootstrap, err error) {
	levels := map[string]int16{}
	for _, arg := range o.features.Values() {
		name, level, err := release.ParseLevel(arg)
		if err != nil {
			return 0, b, err
		}
		levels[name] = level
	}
	if version, err = o.metadataVersion(levels); err != nil {
		return 0, b, err
	}
	dynamic := len(n.List("controller.quorum.voters")) == 0
	if b.Voters, err = o.voters(n, dynamic); err != nil {
		return 0, b, err
	}
	delete(levels, metadata.MetadataVersion)
	if b.KRaftVersion, err = kraftVersion(levels, dynamic); err != nil {
		return 0, b, err
	}
	if b.Records, err = featureRecords(version, levels); err != nil {
		return 0, b, err
	}
	if o.scram.Given() && version < metadata.Level3_5IV2 {
		return 0, b, tool.Terse("SCRAM is only supported in metadata.version 3.5-IV2 or later.")
	}
	for i, arg := range o.scram.Values() {
		u, err := scram.ParseUser(arg)
		if err != nil {
			return 0, b, tool.Tersef("--add-scram number %d: %v", i+1, err)
		}
		b.Records = append(b.Records, controller.UserRecord(u.Name, u.Mechanism, u.Credential))
	}
	return version, b, nil
}

// metadataVersion returns the level that --release-version or --feature selects. gregor cannot run at an unstable one.
func (o *formatOptions) metadataVersion(levels map[string]int16) (int16, error) {
	level, isSet := levels[metadata.MetadataVersion]
	switch {
	case isSet && o.release.Given():
		return 0, tool.Terse("Use --release-version instead of --feature metadata.version=X to avoid ambiguity.")
	case o.release.Given():
		level, err := release.Level(o.release.Value(), false)
		return level, asTerse(err)
	case !isSet:
		return metadata.LevelCurrent, nil
	}
	name, err := release.Name(level)
	if err == nil && level > metadata.LevelCurrent {
		err = tool.Tersef("metadata.version %s is not yet stable.", name)
	}
	return level, err
}

// kraftVersion returns 1 for a dynamic quorum and 0 for a static one. --feature must not contradict that.
func kraftVersion(levels map[string]int16, dynamic bool) (int16, error) {
	const condition = "controller.quorum.voters is empty and one of the flags --standalone, --initial-controllers, or --no-initial-controllers is used. " +
		"For dynamic controllers support, try "
	switch level, isSet := levels[metadata.KRaftVersion]; {
	case isSet && level == 0 && dynamic:
		return 0, tool.Terse("Cannot set kraft.version to 0 if " + condition + "removing the --feature flag for kraft.version.")
	case level != 0 && !dynamic:
		return 0, tool.Tersef("Cannot set kraft.version to %d unless "+condition+
			"using one of --standalone, --initial-controllers, or --no-initial-controllers and removing controller.quorum.voters.", level)
	case dynamic:
		return 1, nil
	}
	return 0, nil
}

// featureRecords returns the records that enable the features of a metadata.version. levels overrides the defaults.
func featureRecords(version int16, levels map[string]int16) ([]metadata.Record, error) {
	features := slices.SortedFunc(slices.Values(release.Features()), func(a, b release.Feature) int { return strings.Compare(a.Name, b.Name) })
	var names []string
	for _, f := range features {
		names = append(names, f.Name)
	}
	for _, name := range slices.Sorted(maps.Keys(levels)) {
		if !slices.Contains(names, name) {
			return nil, tool.Tersef("Unsupported feature: %s. Supported features are: %s", name, strings.Join(names, ", "))
		}
	}
	records := []metadata.Record{&metadata.FeatureLevelRecord{Name: metadata.MetadataVersion, FeatureLevel: version}}
	for _, f := range features {
		level, isSet := levels[f.Name]
		if !isSet {
			level = f.Default(version)
		}
		switch err := f.Check(level); {
		case err != nil:
			return nil, err
		case level > 0 && version < f.Needs:
			return nil, tool.IllegalArgument("%s could not be set to %d because it depends on metadata.version level %d", f.Name, level, f.Needs)
		case level > 0 && f.Name != metadata.KRaftVersion: // kraft.version is stored in a control record
			records = append(records, &metadata.FeatureLevelRecord{Name: f.Name, FeatureLevel: level})
		}
	}
	return records, nil
}

// describeRecords formats records as Kafka does, but without the SCRAM keys, because the text ends up in container logs.
func describeRecords(records []metadata.Record) string {
	var list []string
	for _, r := range records {
		var text string
		switch r := r.(type) {
		case *metadata.FeatureLevelRecord:
			text = fmt.Sprintf("FeatureLevelRecord(name='%s', featureLevel=%d)", r.Name, r.FeatureLevel)
		case *metadata.UserScramCredentialRecord:
			text = fmt.Sprintf("UserScramCredentialRecord(name='%s', mechanism=%d, salt=%s, storedKey=%[3]s, serverKey=%[3]s, iterations=%d)",
				r.Name, r.Mechanism, security.Hidden, r.Iterations)
		}
		list = append(list, "ApiMessageAndVersion("+text+" at version 0)")
	}
	return tool.List(list)
}
