package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// A Feature is a versioned feature of the cluster (KIP-584).
type Feature struct {
	Name     string `json:"name"`
	Level    int16  `json:"level"`             // the finalized level; 0 if the feature is disabled
	Release  string `json:"release,omitempty"` // Kafka's name of the level, for metadata.version
	MinLevel int16  `json:"minLevel"`          // the range that the responding broker supports
	MaxLevel int16  `json:"maxLevel"`
}

func apiVersions(ctx context.Context, from kmsg.Requestor) (*kmsg.ApiVersionsResponse, error) {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "gregor", "1"
	resp, err := req.RequestWith(ctx, from)
	if err != nil {
		return nil, err
	}
	return resp, kerr.ErrorForCode(resp.ErrorCode)
}

func describeFeatures(ctx context.Context, from kmsg.Requestor) (map[string]Feature, error) {
	resp, err := apiVersions(ctx, from)
	if err != nil {
		return nil, err
	}
	return featuresOf(resp), nil
}

func featuresOf(resp *kmsg.ApiVersionsResponse) map[string]Feature {
	features := map[string]Feature{}
	for _, f := range resp.SupportedFeatures {
		features[f.Name] = Feature{Name: f.Name, MinLevel: f.MinVersion, MaxLevel: f.MaxVersion}
	}
	for _, finalized := range resp.FinalizedFeatures {
		f := features[finalized.Name]
		f.Name, f.Level, f.Release = finalized.Name, finalized.MaxVersionLevel, releaseOf(finalized.Name, finalized.MaxVersionLevel)
		features[f.Name] = f
	}
	return features
}

// ListFeatures returns the features that a broker supports or that the cluster has enabled, sorted by name.
func (c *Client) ListFeatures(ctx context.Context) (list []Feature, _ error) {
	c, release, err := c.reachable(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	features, err := describeFeatures(ctx, c.kafka)
	for _, name := range slices.Sorted(maps.Keys(features)) {
		list = append(list, features[name])
	}
	return list, err
}

// HighestLevel stands for the highest level that the broker supports.
const HighestLevel = -1

// FeatureOptions describe a change of feature levels.
type FeatureOptions struct {
	Levels map[string]int16 // by feature; a level may be HighestLevel

	// Release, if not 0, is a level of metadata.version or HighestLevel. Every feature that Levels does not name moves to its
	// default level in that release, unless the broker lacks the feature or the move would be in the wrong direction.
	Release int16

	Downgrade bool
	Unsafe    bool // permits a downgrade that loses metadata
}

// ParseFeatureLevels parses arguments of the form FEATURE=LEVEL. The level of metadata.version may also be a release. A
// FEATURE without a level gets HighestLevel.
func ParseFeatureLevels(args []string) (map[string]int16, error) {
	levels := map[string]int16{}
	for _, arg := range args {
		name, text, hasLevel := strings.Cut(arg, "=")
		if _, twice := levels[name]; twice {
			return nil, fmt.Errorf("feature %s is given more than once", name)
		}
		level, err := strconv.ParseUint(text, 10, 15)
		switch {
		case name != "" && !hasLevel:
			levels[name] = HighestLevel
		case name != "" && err == nil:
			levels[name] = int16(level)
		case name == metadataFeature:
			if levels[name], err = ParseRelease(text); err != nil {
				return nil, err
			}
		default:
			return nil, fmt.Errorf("%q: want FEATURE=LEVEL, as in group.version=1", arg)
		}
	}
	return levels, nil
}

// A FeatureChange is the old and the new level of a feature. They are equal if the feature already has the requested level.
type FeatureChange struct {
	Name string `json:"name"`
	Old  int16  `json:"old"`
	New  int16  `json:"new"`
}

// A FeaturePlan lists the changes that UpdateFeatures makes.
type FeaturePlan struct {
	Changes     []FeatureChange `json:"changes"` // sorted by name
	upgradeType int8
}

// Changed returns the number of features whose level changes.
func (p *FeaturePlan) Changed() int { return len(p.request(false).FeatureUpdates) }

// The upgrade types of UpdateFeatures.
const (
	featureUpgrade = iota + 1
	featureSafeDowngrade
	featureUnsafeDowngrade
)

// PlanFeatures returns the old and new levels, after the controller has validated the change.
func (c *Client) PlanFeatures(ctx context.Context, o FeatureOptions) (*FeaturePlan, error) {
	features, err := describeFeatures(ctx, c.kafka)
	if err != nil {
		return nil, err
	}
	plan, err := planFeatures(features, o)
	if err == nil {
		err = c.validateFeatures(ctx, plan)
	}
	if err != nil {
		return nil, err
	}
	return plan, nil
}

// validateFeatures has the controller validate a plan. The controller rejects it while a voter has not registered, which a node
// does shortly after its startup, so that rejection is retried for a while.
func (c *Client) validateFeatures(ctx context.Context, plan *FeaturePlan) error {
	for began := time.Now(); ; {
		err := c.sendFeatures(ctx, plan, true)
		unregistered := errors.Is(err, kerr.InvalidUpdateVersion) && strings.Contains(err.Error(), "has not registered")
		if !unregistered || time.Since(began) > controllerTimeout || backoff.Sleep(ctx, 100*time.Millisecond) != nil {
			return err
		}
	}
}

func planFeatures(features map[string]Feature, o FeatureOptions) (_ *FeaturePlan, err error) {
	plan, levels := &FeaturePlan{upgradeType: featureUpgrade}, map[string]int16{}
	if o.Downgrade {
		plan.upgradeType = featureSafeDowngrade
	}
	if o.Downgrade && o.Unsafe {
		plan.upgradeType = featureUnsafeDowngrade
	}
	if o.Release == HighestLevel {
		o.Release = features[metadataFeature].MaxLevel
	}
	if o.Release != 0 {
		for name, level := range releaseLevels(o.Release) {
			f, ok := features[name]
			if name == metadataFeature {
				levels[name] = level
			} else if ok && o.Downgrade {
				levels[name] = min(level, f.Level)
			} else if ok {
				levels[name] = max(min(level, f.MaxLevel), f.Level)
			}
		}
	}
	maps.Copy(levels, o.Levels)
	if len(levels) == 0 || len(features) == 0 {
		return nil, errors.New("the broker reports no features; they need a cluster in KRaft mode")
	}
	for _, name := range slices.Sorted(maps.Keys(levels)) {
		f, known := features[name]
		level := levels[name]
		if level == HighestLevel {
			level = max(f.MaxLevel, f.Level)
		}
		old, wanted := LevelName(name, f.Level), LevelName(name, level)
		switch {
		case !known:
			err = errors.Join(err, fmt.Errorf("unknown feature %q: want one of %s", name, strings.Join(slices.Sorted(maps.Keys(features)), ", ")))
		case level != f.Level && (level < f.MinLevel || level > f.MaxLevel):
			err = errors.Join(err, fmt.Errorf("%s cannot be %s: the broker supports %s to %s", name, wanted, LevelName(name, f.MinLevel), LevelName(name, f.MaxLevel)))
		case level < f.Level && !o.Downgrade:
			err = errors.Join(err, fmt.Errorf("%s is %s, so %s is a downgrade: use `gregor features downgrade`", name, old, wanted))
		case level > f.Level && o.Downgrade:
			err = errors.Join(err, fmt.Errorf("%s is %s, so %s is an upgrade: use `gregor features upgrade`", name, old, wanted))
		}
		plan.Changes = append(plan.Changes, FeatureChange{name, f.Level, level})
	}
	return plan, err
}

func (p *FeaturePlan) request(validateOnly bool) *kmsg.UpdateFeaturesRequest {
	req := kmsg.NewPtrUpdateFeaturesRequest()
	req.ValidateOnly = validateOnly
	for _, change := range p.Changes {
		if change.Old != change.New {
			req.FeatureUpdates = append(req.FeatureUpdates, kmsg.UpdateFeaturesRequestFeatureUpdate{
				Feature: change.Name, MaxVersionLevel: change.New, UpgradeType: p.upgradeType, AllowDowngrade: p.upgradeType != featureUpgrade,
			})
		}
	}
	return req
}

// UpdateFeatures applies a plan. Controllers of gregor, and of Kafka since 4.0, apply all of its changes or none.
func (c *Client) UpdateFeatures(ctx context.Context, plan *FeaturePlan) error {
	if err := c.sendFeatures(ctx, plan, false); err != nil || plan.Changed() == 0 {
		return err
	}
	c.awaitPropagation(ctx, func(ctx context.Context, broker kmsg.Requestor) (bool, error) {
		features, err := describeFeatures(ctx, broker)
		return !slices.ContainsFunc(plan.Changes, func(change FeatureChange) bool { return features[change.Name].Level != change.New }), err
	})
	return nil
}

func (c *Client) sendFeatures(ctx context.Context, plan *FeaturePlan, validateOnly bool) error {
	req := plan.request(validateOnly)
	if len(req.FeatureUpdates) == 0 {
		return nil
	}
	resp, err := req.RequestWith(ctx, c.kafka)
	if err != nil {
		return err
	}
	if err := responseError(resp.ErrorCode, resp.ErrorMessage); err != nil {
		return err
	}
	for _, r := range resp.Results {
		if failure := responseError(r.ErrorCode, r.ErrorMessage); failure != nil {
			err = errors.Join(err, fmt.Errorf("feature %s: %w", r.Feature, failure))
		}
	}
	return err
}
