// Package release knows the names of Kafka's metadata versions, and the feature levels that each of them implies.
// kafka-storage and kafka-features share it. (Kafka classes MetadataVersion and Feature.)
package release

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

// versions names the levels of metadata.version from metadata.LevelMin on. Those after metadata.LevelCurrent are not
// stable yet.
const versions = `3.3-IV3 3.4-IV0 3.5-IV0 3.5-IV1 3.5-IV2 3.6-IV0 3.6-IV1 3.6-IV2 3.7-IV0 3.7-IV1 3.7-IV2 3.7-IV3 3.7-IV4
	3.8-IV0 3.9-IV0 4.0-IV0 4.0-IV1 4.0-IV2 4.0-IV3 4.1-IV0 4.1-IV1 4.2-IV0 4.2-IV1 4.3-IV0 4.4-IV0 4.4-IV1 4.4-IV2 4.5-IV0`

// Name returns the name of a metadata.version, such as 3.9-IV0.
func Name(level int16) (string, error) {
	names := strings.Fields(versions)
	if i := int(level) - metadata.LevelMin; i >= 0 && i < len(names) {
		return names[i], nil
	}
	return "", tool.IllegalArgument("No MetadataVersion with feature level %d. Valid feature levels are from %d to %d.",
		level, metadata.LevelMin, metadata.LevelMin+len(names)-1)
}

// Level returns the metadata.version with a name such as 3.9-IV0, or the last stable one of a release such as 3.9 or
// 3.9.1. Unstable versions are accepted only if unstable is set.
func Level(name string, unstable bool) (int16, error) {
	key := name
	if parts := tool.Split(name, "."); len(parts) > 2 {
		key = parts[0] + "." + parts[1]
	}
	names := strings.Fields(versions)
	stable := metadata.LevelCurrent - metadata.LevelMin + 1
	if !unstable {
		names = names[:stable]
	}
	for i, n := range slices.Backward(names) {
		if n == key || i < stable && strings.HasPrefix(n, key+"-") {
			return int16(metadata.LevelMin + i), nil
		}
	}
	return 0, tool.IllegalArgument("Unknown metadata.version '%s'. Supported metadata.version are: %s", name, strings.Join(names, ", "))
}

// A Feature is a feature other than metadata.version.
type Feature struct {
	Name  string
	Needs int16 // the metadata.version that its levels above 0 require, or 0

	since []int16 // since[n-1] is the metadata.version from which level n is the default
}

// Features returns all features, in Kafka's order.
func Features() []Feature {
	return []Feature{
		{Name: metadata.KRaftVersion, since: []int16{21}},
		{Name: metadata.TransactionVersion, since: []int16{24, 24}},
		{Name: metadata.GroupVersion, since: []int16{22}},
		{Name: metadata.ELRVersion, since: []int16{26}, Needs: metadata.Level4_0IV1},
		{Name: "share.version", since: []int16{28, 31}},
		{Name: "streams.version", since: []int16{29}},
	}
}

// Find returns the feature with the given name.
func Find(name string) (Feature, bool) {
	for _, f := range Features() {
		if f.Name == name {
			return f, true
		}
	}
	return Feature{}, false
}

// Default returns the level of the feature in a new cluster with the given metadata.version.
func (f Feature) Default(version int16) (level int16) {
	for _, since := range f.since {
		if version >= since {
			level++
		}
	}
	return level
}

// Check returns an error if the feature has no such level.
func (f Feature) Check(level int16) error {
	if level < 0 || int(level) > len(f.since) {
		return tool.IllegalArgument("No feature:%s with feature level %d", f.Name, level)
	}
	return nil
}

// ParseLevel parses an argument of the form feature=level.
func ParseLevel(arg string) (name string, level int16, _ error) {
	name, text, ok := strings.Cut(arg, "=")
	if !ok {
		return "", 0, tool.Throw(tool.RuntimeException, "Can't parse feature=level string %s: equals sign not found.", arg)
	}
	name, text = strings.TrimSpace(name), strings.TrimSpace(text)
	n, err := strconv.ParseInt(text, 10, 16)
	if err != nil {
		return name, 0, tool.Throw(tool.RuntimeException, "Can't parse feature=level string %s: unable to parse %s as a short.", arg, text)
	}
	return name, int16(n), nil
}

// Mapping returns the output of the command version-mapping. A nil name stands for the latest stable version.
func Mapping(name *string) (string, error) {
	if name == nil {
		latest, _ := Name(metadata.LevelCurrent)
		name = &latest
	}
	version, err := Level(*name, true)
	if err != nil {
		return "", err
	}
	var text strings.Builder
	fmt.Fprintf(&text, "%s=%d (%s)\n", metadata.MetadataVersion, version, *name)
	for _, f := range Features() {
		fmt.Fprintf(&text, "%s=%d\n", f.Name, f.Default(version))
	}
	return text.String(), nil
}

// Dependencies returns the output of the command feature-dependencies for one level of a feature.
func Dependencies(name string, level int16) (string, error) {
	if name == metadata.MetadataVersion {
		version, err := Name(level)
		if err != nil {
			return "", tool.IllegalArgument("Unknown metadata.version %d", level)
		}
		return fmt.Sprintf("%s=%d (%s) has no dependencies.\n", name, level, version), nil
	}
	f, ok := Find(name)
	if !ok {
		return "", tool.IllegalArgument("Unknown feature: %s", name)
	}
	if err := f.Check(level); err != nil {
		return "", err
	}
	if level == 0 || f.Needs == 0 {
		return fmt.Sprintf("%s=%d has no dependencies.\n", name, level), nil
	}
	version, err := Name(f.Needs)
	return fmt.Sprintf("%s=%d requires:\n    %s=%d (%s)\n", name, level, metadata.MetadataVersion, f.Needs, version), err
}
