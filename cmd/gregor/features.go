package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
)

const releaseHelp = `With --release-version, metadata.version moves to that Kafka release, and every other feature to its default
level in that release. kraft.version changes only if it is named.`

func featuresCommand() *cobra.Command {
	f := newAdminFamily("features", "List, upgrade and downgrade feature levels, such as metadata.version")
	f.add(&cobra.Command{
		Use: "list", Aliases: []string{"describe"}, Short: "Show the level of each feature and the levels that the broker supports", Args: cobra.NoArgs,
		Example: "  gregor features list",
	}, show(render.Features, func(c *call) ([]admin.Feature, error) { return c.client.ListFeatures(c.ctx) }))
	addFeatureChange(f, admin.FeatureOptions{}, &cobra.Command{
		Use: "upgrade [FEATURE[=LEVEL]...]", Short: "Raise feature levels",
		Long: `Raise feature levels, all or none. A feature without a level gets the highest that the broker supports. The level
of metadata.version may be a release, such as 4.1 or 4.1-IV0. Every registered node must support the new levels.
Most upgrades of metadata.version cannot be undone. share.version and streams.version are raised only if every
online broker serves their APIs.

` + releaseHelp,
		Example: "  gregor features upgrade group.version=1\n  gregor features upgrade share.version streams.version\n  gregor features upgrade --release-version latest --dry-run",
	})
	addFeatureChange(f, admin.FeatureOptions{Downgrade: true}, &cobra.Command{
		Use: "downgrade [FEATURE=LEVEL...]", Short: "Lower feature levels",
		Long:    "Lower feature levels, all or none. The controller rejects a downgrade that would lose metadata.\n\n" + releaseHelp,
		Example: "  gregor features downgrade transaction.version=1",
	})
	addFeatureChange(f, admin.FeatureOptions{Downgrade: true}, &cobra.Command{
		Use: "disable FEATURE...", Short: "Lower features to level 0",
		Example: "  gregor features disable eligible.leader.replicas.version",
	})
	return f.Command
}

func addFeatureChange(f *adminFamily, o admin.FeatureOptions, cmd *cobra.Command) {
	var flagged []string
	disables := cmd.Name() == "disable"
	cmd.Args = func(_ *cobra.Command, args []string) (err error) {
		if o.Levels, err = admin.ParseFeatureLevels(append(flagged, args...)); err != nil {
			return err
		}
		for name, level := range o.Levels {
			switch hasLevel := level != admin.HighestLevel; {
			case disables && hasLevel:
				return fmt.Errorf("feature %s has a level: give only its name, or use \"gregor features downgrade\"", name)
			case disables:
				o.Levels[name] = 0
			case o.Downgrade && !hasLevel:
				return fmt.Errorf("feature %s has no level: want FEATURE=LEVEL, or use \"gregor features disable\"", name)
			}
		}
		switch {
		case len(o.Levels) > 0 || o.Release != 0:
			return nil
		case disables:
			return errors.New("missing argument: want a feature; \"gregor features list\" shows them")
		}
		return errors.New("nothing to change: name a feature, or give --release-version")
	}
	cmd.ValidArgsFunction = completeFeatures
	addChangeFlags(f.add(cmd, featureChange(func(c *call) (*admin.FeaturePlan, error) { return c.client.PlanFeatures(c.ctx, o) }).run))
	cmd.Flags().StringArrayVar(&flagged, "feature", nil, "a `feature`, as an alternative to an argument; can be repeated")
	if o.Downgrade {
		cmd.Flags().BoolVar(&o.Unsafe, "unsafe", false, "request the downgrade even if it loses metadata; the controller may still reject it")
	}
	if disables {
		return
	}
	help := "Kafka `release`, such as 4.1 or 4.1-IV0"
	if !o.Downgrade {
		help += ", or latest"
	}
	cmd.Flags().Func("release-version", help, func(text string) (err error) {
		o.Release = admin.HighestLevel
		if !strings.EqualFold(text, "latest") || o.Downgrade {
			o.Release, err = admin.ParseRelease(text)
		}
		return err
	})
	addFlagAliases(cmd, "release-version", "release")
}

func featureChange(plan func(*call) (*admin.FeaturePlan, error)) plannedChange[*admin.FeaturePlan] {
	return plannedChange[*admin.FeaturePlan]{
		plan:     plan,
		apply:    func(c *call, plan *admin.FeaturePlan) error { return c.client.UpdateFeatures(c.ctx, plan) },
		planText: render.FeaturePlan, doneText: render.ChangedFeatures,
		empty: func(plan *admin.FeaturePlan) bool { return plan.Changed() == 0 },
	}
}

func completeFeatures(cmd *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
	return completeFromCluster(cmd, prefix, func(ctx context.Context, c *admin.Client) (names []string, _ error) {
		features, err := c.ListFeatures(ctx)
		for _, f := range features {
			names = append(names, f.Name)
		}
		return names, err
	})
}
