// Package features is kafka-features.
package features

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/argparse"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/release"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

// Main runs kafka-features.
func Main(ctx context.Context, env *tool.Env, args []string) int {
	p := argparse.New("kafka-features", "Show and change the feature levels of a cluster.")
	servers := p.String("brokers to connect to, as host:port,...", "--bootstrap-server")
	controllers := p.String("controllers to connect to, as host:port,...", "--bootstrap-controller")
	p.Exclusive(false, servers, controllers)
	configFile := p.String("file with client properties, such as those for TLS and SASL", "--command-config")
	describe := p.Command("describe", "show the supported and the finalized level of each feature")
	node := describe.Int(32, "the node whose supported levels are shown; the default is any", "--node-id")
	changes := map[string]*change{
		"upgrade":   newChange(p.Command("upgrade", "raise feature levels")),
		"downgrade": newChange(p.Command("downgrade", "lower feature levels")),
		"disable":   newChange(p.Command("disable", "lower feature levels to 0")),
	}
	mapping := p.Command("version-mapping", "show the feature levels of a release")
	version := mapping.String("a release such as 3.9; the default is the latest", "--release-version")
	dependencies := p.Command("feature-dependencies", "show what a feature level requires")
	features := dependencies.String("feature=level; can be repeated", "--feature").Required()

	command, misuse := p.Parse(args)
	var err error
	switch {
	case misuse != nil && misuse.Help:
		return misuse.Report(env.Stdout, env.Stderr)
	case misuse != nil:
		return misused(env, misuse.Error())
	case command == mapping:
		var text string
		text, err = release.Mapping(version.Optional())
		env.Printf("%s", text)
	case command == dependencies:
		err = printDependencies(env, features.Values())
	case !servers.Given() && !controllers.Given():
		return misused(env, "You must specify either --bootstrap-controller or --bootstrap-server.")
	default:
		var client *tool.Client
		if client, err = tool.Connect(ctx, env, tool.Target{Servers: servers.Value(), Controllers: controllers.Value(), ConfigFile: configFile.Value()}); err != nil {
			break
		}
		defer client.Close()
		if command == describe {
			err = printLevels(ctx, env, client, node)
		} else {
			err = changes[command.Name()].run(ctx, env, client)
		}
	}
	if err != nil {
		env.Errorln(tool.Message(err))
		return 1
	}
	return 0
}

func misused(env *tool.Env, message string) int {
	env.Errorln("Command line error: " + message + ". Type --help for help.")
	return 1
}

func printDependencies(env *tool.Env, args []string) error {
	for _, arg := range args {
		name, level, err := release.ParseLevel(arg)
		if err != nil {
			return err
		}
		text, err := release.Dependencies(name, level)
		if err != nil {
			return err
		}
		env.Printf("%s", text)
	}
	return nil
}

func printLevels(ctx context.Context, env *tool.Env, client *tool.Client, node *argparse.Option) error {
	call := client.Call("describeFeatures")
	if id := node.Int(0); id < 0 {
		return tool.IllegalArgument("Invalid node id %d: must be non-negative.", id)
	} else if node.Given() {
		call = call.To(int32(id))
	}
	resp, err := tool.APIVersions(ctx, call)
	if err != nil {
		return tool.Execution(err)
	}
	epoch, finalized := "-", map[string]int16{}
	if resp.FinalizedFeaturesEpoch >= 0 {
		epoch = strconv.FormatInt(resp.FinalizedFeaturesEpoch, 10)
	}
	for _, f := range resp.FinalizedFeatures {
		finalized[f.Name] = f.MaxVersionLevel
	}
	sort.Slice(resp.SupportedFeatures, func(i, j int) bool { return resp.SupportedFeatures[i].Name < resp.SupportedFeatures[j].Name })
	for _, f := range resp.SupportedFeatures {
		env.Printf("Feature: %-40s  SupportedMinVersion: %-15s  SupportedMaxVersion: %-15s  FinalizedVersionLevel: %-15s  Epoch: %s\n",
			f.Name, levelName(f.Name, f.MinVersion), levelName(f.Name, f.MaxVersion), levelName(f.Name, finalized[f.Name]), epoch)
	}
	return nil
}

func levelName(feature string, level int16) string {
	if feature != metadata.MetadataVersion {
		return fmt.Sprint(level)
	}
	if name, err := release.Name(level); err == nil {
		return name
	}
	return fmt.Sprint("UNKNOWN ", level)
}

// The values of UpgradeType in an UpdateFeatures request.
const (
	upgrade = iota + 1
	safeDowngrade
	unsafeDowngrade
)

// A change is one of the commands upgrade, downgrade and disable. Options that the command lacks are never given.
type change struct {
	verb                                        string
	metadata, release, features, unsafe, dryRun *argparse.Option
}

func newChange(p *argparse.Parser) *change {
	absent := new(argparse.Option)
	c := &change{verb: p.Name(), metadata: absent, release: absent, unsafe: absent}
	if c.verb == "disable" {
		c.features = p.String("the name of a feature; can be repeated", "--feature")
	} else {
		c.metadata = p.String("deprecated: the new metadata.version, such as 3.9-IV0", "--metadata")
		c.release = p.String("set all features to the levels of a release such as 3.9; see version-mapping", "--release-version")
		c.features = p.String("feature=level; can be repeated", "--feature")
	}
	if c.verb != "upgrade" {
		c.unsafe = p.Flag("allow a change that loses metadata", "--unsafe")
	}
	c.dryRun = p.Flag("only check whether the change is possible", "--dry-run")
	return c
}

// levels returns the new level of each feature that the options name.
func (c *change) levels(env *tool.Env) (map[string]int16, error) {
	levels := map[string]int16{}
	if c.release.Given() && (c.metadata.Given() || c.features.Given()) {
		return nil, tool.Terse("Can not specify `release-version` with other feature flags.")
	}
	if c.metadata.Given() {
		env.Println(" `metadata` flag is deprecated and may be removed in a future release.")
	}
	for _, o := range []*argparse.Option{c.release, c.metadata} {
		if o.Given() {
			version, err := release.Level(o.Value(), true)
			if err != nil {
				return nil, err
			}
			levels[metadata.MetadataVersion] = version
		}
	}
	for _, f := range release.Features() {
		if level := f.Default(levels[metadata.MetadataVersion]); c.release.Given() && (level > 0 || c.verb != "upgrade") {
			levels[f.Name] = level
		}
	}
	for _, arg := range c.features.Values() {
		name, level, err := arg, int16(0), error(nil)
		if c.verb != "disable" {
			name, level, err = release.ParseLevel(arg)
		}
		switch _, repeated := levels[name]; {
		case err != nil:
			return nil, err
		case level == 0 && c.verb == "upgrade":
			return nil, tool.IllegalArgument("The upgradeType flag should be set to SAFE_DOWNGRADE or UNSAFE_DOWNGRADE when the provided maxVersionLevel:0 is < 1.")
		case level < 0:
			return nil, tool.IllegalArgument("Cannot specify a negative version level.")
		case repeated:
			return nil, tool.Tersef("Feature %s was specified more than once.", name)
		case strings.TrimSpace(name) == "":
			return nil, tool.IllegalArgument("Provided feature can not be empty.")
		}
		levels[name] = level
	}
	if len(levels) == 0 {
		return nil, tool.Terse("You must specify at least one feature to " + c.verb)
	}
	return levels, nil
}

func (c *change) run(ctx context.Context, env *tool.Env, client *tool.Client) error {
	levels, err := c.levels(env)
	if err != nil {
		return err
	}
	errs, failures := c.send(ctx, client, levels), 0
	done, failed := "was", "Could not"
	if c.dryRun.Given() {
		done, failed = "can be", "Can not"
	}
	for _, name := range slices.Sorted(maps.Keys(levels)) {
		to := fmt.Sprint(" to ", levels[name])
		if c.verb == "disable" {
			to = ""
		}
		if errs[name] == nil {
			env.Printf("%s %s %sd%s.\n", name, done, c.verb, to)
			continue
		}
		env.Printf("%s %s %s%s. %s\n", failed, c.verb, name, to, tool.Message(errs[name]))
		failures++
	}
	if failures > 0 {
		return tool.Tersef("%d out of %d operation(s) failed.", failures, len(levels))
	}
	return nil
}

// send requests the new levels, and returns the error of each feature.
func (c *change) send(ctx context.Context, client *tool.Client, levels map[string]int16) map[string]error {
	kind := int8(safeDowngrade)
	if c.verb == "upgrade" {
		kind = upgrade
	} else if c.unsafe.Given() {
		kind = unsafeDowngrade
	}
	req := kmsg.NewPtrUpdateFeaturesRequest()
	req.TimeoutMillis, req.ValidateOnly = client.TimeoutMillis(), c.dryRun.Given()
	for _, name := range tool.HashOrder(slices.Sorted(maps.Keys(levels)), tool.StringHash) {
		req.FeatureUpdates = append(req.FeatureUpdates,
			kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: name, MaxVersionLevel: levels[name], UpgradeType: kind, AllowDowngrade: kind != upgrade})
	}
	resp, err := tool.ToController(ctx, client.Call("updateFeatures"), req, func(r *kmsg.UpdateFeaturesResponse) (int16, *string) { return r.ErrorCode, r.ErrorMessage })
	errs := map[string]error{}
	for name := range levels {
		errs[name] = err
	}
	if err == nil {
		for _, r := range resp.Results {
			errs[r.Feature] = tool.ErrorForCode(r.ErrorCode, r.ErrorMessage)
		}
	}
	return errs
}
