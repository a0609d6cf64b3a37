package groups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/source"
)

// configInterval is how often the configs of all groups are read. Those of a new group are read before its offsets are copied.
const configInterval = 30 * time.Second

// The configs that decide which records a share group gets. The others only tune a group.
const (
	isolationKey = "share.isolation.level"
	resetKey     = "share.auto.offset.reset"
)

// A configStatus is the result of the last copy of configs.
type configStatus struct {
	read     int64           // 0 makes the next round read them
	groups   map[string]bool // the listed groups of this broker to which configs apply; true for a share group
	problems []mirroring.GroupProblem
}

// copyConfigs copies the configs of this broker's groups, if that is due.
func (r *round) copyConfigs(ctx context.Context, listed []source.Group) {
	due, groups := r.began-r.configs.read >= configInterval.Milliseconds(), map[string]bool{}
	for _, g := range listed {
		if (g.Configurable || g.Share) && r.serves(g.ID) {
			_, known := r.configs.groups[g.ID]
			groups[g.ID], due = g.Share, due || !known
		}
	}
	if !due {
		return
	}
	r.configs = configStatus{read: r.began, groups: groups}
	ids := r.configuredGroups(ctx)
	found := r.o.Source.GroupConfigs(ctx, ids)
	var changes []mirrorstate.GroupConfigs
	for _, id := range ids {
		switch c := (mirrorstate.GroupConfigs{Mirror: r.o.Name, Group: id, Configs: found[id].Values}); {
		case found[id].Err != nil:
			r.reportUnread(c, found[id].Err)
		case r.rescue && len(c.Configs) == 0:
		case mirrorstate.FollowGroupConfigs(r.o.Groups.Metadata(), c).Changes:
			changes = append(changes, c)
		default:
			r.compareConfigs(c, "")
		}
	}
	for chunk := range slices.Chunk(changes, changesMax) {
		result, err := r.o.Change(ctx, mirrorstate.Change{Access: &mirrorstate.Access{GroupConfigs: chunk}})
		if err != nil {
			r.configs.read = 0
			r.fail(fmt.Errorf("cannot store the configs of groups: %w", err))
			return
		}
		for i, c := range chunk {
			r.compareConfigs(c, result.Rejected[i])
		}
	}
}

// configuredGroups returns this broker's groups that may have configs at the source, or have copied ones here.
func (r *round) configuredGroups(ctx context.Context) []string {
	ids, err := r.o.Source.ConfiguredGroups(ctx)
	if err != nil {
		ids = slices.Collect(maps.Keys(r.configs.groups))
	}
	for _, c := range mirrorstate.AllGroupConfigs(r.o.Groups.Metadata(), r.o.Name) {
		if len(c.Configs) > 0 {
			ids = append(ids, c.Group)
		}
	}
	slices.Sort(ids)
	return slices.DeleteFunc(slices.Compact(ids), func(id string) bool { return !r.o.Selects(id) || !r.serves(id) })
}

// configProblem reports the configs of a group. That is a notice, unless a share group may get other records.
func (r *round) configProblem(id string, changesRecords bool, format string, args ...any) {
	r.configs.problems = append(r.configs.problems, mirroring.GroupProblem{
		Group: id, Kind: mirroring.GroupConfigsDiffer, Cause: fmt.Sprintf(format, args...), Notice: !changesRecords || !r.configs.groups[id],
	})
}

func (r *round) reportUnread(c mirrorstate.GroupConfigs, err error) {
	_, chosen := mirrorstate.FollowGroupConfigs(r.o.Groups.Metadata(), mirrorstate.GroupConfigs{Mirror: c.Mirror, Group: c.Group}).After[isolationKey]
	if !r.configs.groups[c.Group] || chosen {
		r.configProblem(c.Group, false, "cannot read its group configs: %v", err)
		return
	}
	r.configProblem(c.Group, true, "cannot read its group configs: %v; correct that, or set its %s on this cluster", err, isolationKey)
	if !errors.Is(err, source.ErrDenied) {
		r.configs.read = 0
	}
}

// compareConfigs reports the source's configs that are not in effect here. rejection is the controller's reason, if any.
func (r *round) compareConfigs(c mirrorstate.GroupConfigs, rejection string) {
	u := mirrorstate.FollowGroupConfigs(r.o.Groups.Metadata(), c)
	var overridden, lacking []string
	for _, key := range slices.Sorted(maps.Keys(c.Configs)) {
		switch _, follows := u.Copied[key]; {
		case u.Before[key] == c.Configs[key]:
		case follows:
			lacking = append(lacking, key)
		default:
			overridden = append(overridden, key)
		}
	}
	if len(overridden) > 0 {
		r.configProblem(c.Group, false, "local group configs override the source's: %.100q", overridden)
	}
	if len(lacking) > 0 {
		r.configProblem(c.Group, slices.Contains(lacking, isolationKey) || slices.Contains(lacking, resetKey),
			"cannot copy the group configs %.100q: %.500s", lacking, cmp.Or(rejection, "the active controller has not applied them; upgrade it"))
	}
}
