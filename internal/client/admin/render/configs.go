package render

import (
	"fmt"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// Configs returns a table with the value, the origin and the default of each config.
func Configs(c *admin.Configs) string {
	if len(c.Configs) == 0 {
		return fmt.Sprintf("no config is set for %v; add --all to see the defaults\n", c.Resource)
	}
	if c.Resource.Kind == admin.LoggerConfigs {
		return table("LOGGER,LEVEL", c.Configs, func(c admin.Config) []any { return []any{c.Key, configValue(c.Value, false)} })
	}
	return table("KEY,VALUE,ORIGIN,DEFAULT", c.Configs, func(c admin.Config) []any {
		return []any{c.Key, configValue(c.Value, c.Sensitive && c.Origin != admin.DefaultOrigin), origin(c.ConfigValue), configValue(c.Default, false)}
	})
}

// ConfigList returns a table with one row per config.
func ConfigList(list []admin.Configs) string {
	var rows [][]any
	for _, r := range list {
		for _, c := range r.Configs {
			rows = append(rows, []any{r.Resource, c.Key, configValue(c.Value, c.Sensitive), configValue(c.Default, false)})
		}
	}
	return table("RESOURCE,KEY,VALUE,DEFAULT", rows, func(row []any) []any { return row })
}

func configValue(value *string, hidden bool) string {
	switch {
	case hidden:
		return "(hidden)"
	case value == nil:
		return "-"
	case *value == "":
		return `""`
	}
	return human.Printable(*value)
}

func origin(v admin.ConfigValue) string {
	if v.From != "" {
		return fmt.Sprintf("%s (%s)", v.Origin, v.From)
	}
	return string(v.Origin)
}

// configChange returns the old and the new value. It names the origin of a value that the resource does not set itself.
func configChange(c admin.ConfigChange, kind admin.ConfigKind) string {
	value := func(v admin.ConfigValue) string {
		text := configValue(v.Value, c.Sensitive && v.Origin != admin.DefaultOrigin)
		switch {
		case v.Value == nil && v.Origin == admin.DefaultOrigin && kind == admin.LoggerConfigs:
			return "(inherited)"
		case v.Value == nil && v.Origin == admin.DefaultOrigin:
			return "(not set)"
		case v.Origin != admin.ConfigOrigin(kind) || v.From != "":
			return fmt.Sprintf("%s (%s)", text, strings.TrimSpace(string(v.Origin)+" "+v.From))
		}
		return text
	}
	if !c.Changed {
		return fmt.Sprintf("%s: %s, unchanged", human.Printable(c.Key), value(c.Old))
	}
	return fmt.Sprintf("%s: %s -> %s", human.Printable(c.Key), value(c.Old), value(c.New))
}

func configChanges(plan *admin.ConfigPlan) string {
	return indent(lines(plan.Changes, func(c admin.ConfigChange) string { return configChange(c, plan.Resource.Kind) }))
}

// ConfigPlan returns the resource, followed by the old and the new value of each config.
func ConfigPlan(plan *admin.ConfigPlan) string {
	return human.Printable(plan.Resource.String()) + "\n" + configChanges(plan)
}

// ChangedConfigs returns the number of changes, followed by the old and the new value of each config.
func ChangedConfigs(done *admin.ConfigPlan) string {
	return changedConfigs(done, human.Printable(done.Resource.String()))
}

func changedConfigs(done *admin.ConfigPlan, name string) string {
	return fmt.Sprintf("changed %s of %s\n", human.Count(done.Changed(), "config"), name) + configChanges(done)
}

// Features returns a table with the level and the supported range of each feature.
func Features(list []admin.Feature) string {
	return table("FEATURE,LEVEL,MIN,MAX", list, func(f admin.Feature) []any {
		return []any{f.Name, admin.LevelName(f.Name, f.Level), admin.LevelName(f.Name, f.MinLevel), admin.LevelName(f.Name, f.MaxLevel)}
	})
}

// FeaturePlan returns a table of the old and new levels.
func FeaturePlan(plan *admin.FeaturePlan) string {
	return table("FEATURE,OLD,NEW", plan.Changes, func(c admin.FeatureChange) []any {
		if c.Old == c.New {
			return []any{c.Name, admin.LevelName(c.Name, c.Old), "unchanged"}
		}
		return []any{c.Name, admin.LevelName(c.Name, c.Old), admin.LevelName(c.Name, c.New)}
	})
}

// ChangedFeatures returns the table of FeaturePlan, followed by the number of changes.
func ChangedFeatures(done *admin.FeaturePlan) string {
	return FeaturePlan(done) + "changed " + human.Count(done.Changed(), "feature") + "\n"
}
