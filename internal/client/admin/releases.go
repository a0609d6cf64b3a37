package admin

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

const (
	metadataFeature = "metadata.version"
	kraftFeature    = "kraft.version"
	elrFeature      = "eligible.leader.replicas.version"
)

// metadataVersions returns Kafka's names of the levels of metadata.version, indexed by level.
func metadataVersions() []string {
	return []string{
		1: "3.0-IV1", "3.1-IV0", "3.2-IV0", "3.3-IV0", "3.3-IV1", "3.3-IV2", "3.3-IV3", "3.4-IV0", "3.5-IV0", "3.5-IV1", "3.5-IV2",
		"3.6-IV0", "3.6-IV1", "3.6-IV2", "3.7-IV0", "3.7-IV1", "3.7-IV2", "3.7-IV3", "3.7-IV4", "3.8-IV0", "3.9-IV0",
		"4.0-IV0", "4.0-IV1", "4.0-IV2", "4.0-IV3", "4.1-IV0", "4.1-IV1", "4.2-IV0", "4.2-IV1", "4.3-IV0", "4.4-IV0", "4.4-IV1", "4.4-IV2",
	}
}

// LevelName returns a level of a feature as text, with Kafka's name for a level of metadata.version, as in "21 (3.9-IV0)".
func LevelName(feature string, level int16) string {
	if name := releaseOf(feature, level); name != "" {
		return fmt.Sprintf("%d (%s)", level, name)
	}
	return strconv.Itoa(int(level))
}

func releaseOf(feature string, level int16) string {
	if names := metadataVersions(); feature == metadataFeature && level > 0 && int(level) < len(names) {
		return names[level]
	}
	return ""
}

// ParseRelease returns the level of metadata.version that has a name such as "4.1-IV0", or the last level of a Kafka release
// such as "4.1" or "4.1.2".
func ParseRelease(text string) (int16, error) {
	names := metadataVersions()
	wanted := strings.ToUpper(strings.TrimSpace(text))
	if parts := strings.Split(wanted, "."); len(parts) == 3 && parts[2] != "" && strings.Trim(parts[2], "0123456789") == "" {
		wanted = parts[0] + "." + parts[1]
	}
	for level, name := range slices.Backward(names) {
		if name != "" && (name == wanted || strings.HasPrefix(name, wanted+"-")) {
			return int16(level), nil
		}
	}
	return 0, fmt.Errorf("release %q: want a Kafka release such as 4.1, or a metadata version from %s to %s", text, names[1], names[len(names)-1])
}

// releaseLevels returns the feature levels with which Kafka formats a cluster at the given level of metadata.version. It
// leaves out kraft.version, which depends on how the quorum is configured.
func releaseLevels(metadataLevel int16) map[string]int16 {
	levels := map[string]int16{metadataFeature: metadataLevel}
	for _, step := range []struct {
		feature string
		level   int16
		since   string
	}{
		{"group.version", 1, "4.0-IV0"},
		{"transaction.version", 2, "4.0-IV2"},
		{elrFeature, 1, "4.1-IV0"},
		{"share.version", 1, "4.2-IV0"},
		{"streams.version", 1, "4.2-IV1"},
		{"share.version", 2, "4.4-IV0"},
	} {
		level := levels[step.feature]
		if int(metadataLevel) >= slices.Index(metadataVersions(), step.since) {
			level = step.level
		}
		levels[step.feature] = level
	}
	return levels
}
