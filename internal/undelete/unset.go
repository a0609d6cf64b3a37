package undelete

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/extension/undeletion"
	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/ownership"
	"github.com/gregor-kafka/gregor/internal/support/problem"
)

// A key that is absent at a startup is not a request for a shorter retention. The broker keeps applying the former value,
// and reports that as a hold. Retention therefore continues as before, and the disks do not fill.

// held returns the former values that stand in for absent keys.
func (v *formerView) held() config.Defaults {
	if v.config == nil {
		return nil
	}
	return v.config.Held()
}

// setHeld replaces the held values of the broker and of v, which is not published yet.
func (k *Keeper) setHeld(v *formerView, values config.Defaults) {
	k.o.Settings.Hold(values)
	v.config = v.config.WithHeld(values)
	if len(values) == 0 {
		v.Unknown = false
	}
}

// holdAbsent holds the defaults that the log directories were last used with, if they have records that this concerns.
func (k *Keeper) holdAbsent(v *formerView, last *ownership.Applied, foreign bool) {
	var absent config.Defaults
	switch {
	case last != nil:
		former := maps.Clone(last.Default.Configs)
		for _, key := range last.Dynamic {
			delete(former, key) // a user has removed it from the metadata
		}
		absent = v.config.AbsentSince(former, last.Given)
	case foreign:
		absent = v.config.AbsentSince(config.NoLimits(), nil)
	}
	for t := range v.heldTopics(absent) {
		if k.hasRecordsBelow(t, k.logEnds(t)) {
			v.Unknown = last == nil || last.Former.Unknown
			k.setHeld(v, absent)
			return
		}
	}
}

// holdDefaultsOf holds the defaults of another broker that this one lacks, if any topic inherits them.
func (k *Keeper) holdDefaultsOf(peer *undeletion.Settings) {
	v := k.former.view.Load()
	given := peer.Given
	if k.isNew {
		// A shorter value on a new broker is not an operator's change of the retention. It is often Kafka's stock value.
		given = v.config.GivenRetention()
	}
	absent := v.config.AbsentSince(peer.Defaults, given)
	if !v.isHeldBy(absent) {
		return
	}
	k.changeFormer(func(v *formerView) {
		values := config.Defaults{}
		maps.Copy(values, v.held())
		maps.Copy(values, absent)
		k.setHeld(v, values)
	})
	k.logUnset()
}

// releaseUnneeded ends the hold of the defaults that have been set since, or that no topic needs any more.
func (k *Keeper) releaseUnneeded(v *formerView) {
	if len(v.held()) == 0 {
		return
	}
	remaining := maps.Clone(v.held())
	maps.DeleteFunc(remaining, func(name, _ string) bool { return v.config.IsDynamic(name) })
	if !v.isHeldBy(remaining) {
		remaining = nil
	}
	if len(remaining) != len(v.held()) {
		k.setHeld(v, remaining)
	}
}

// isHeldBy reports whether any topic keeps more records with the given held values than without.
func (v *formerView) isHeldBy(values config.Defaults) bool {
	for range v.heldTopics(values) {
		return true
	}
	return false
}

// heldTopics yields the topics that keep more records with the given held values than without.
func (v *formerView) heldTopics(values config.Defaults) iter.Seq[*metadata.Topic] {
	return func(yield func(*metadata.Topic) bool) {
		if len(values) == 0 {
			return
		}
		with, without := v.config.WithHeld(values), v.config.WithHeld(nil)
		for t := range v.image.Topics() {
			own := v.image.TopicConfigs(t.Name)
			held, configured := with.Topic(own).Retention(), without.Topic(own).Retention()
			keepsMore := held.ExpiresLess(configured) || held.CompactsLess(configured)
			if keepsMore && v.isRegular(t) && !yield(t) {
				return
			}
		}
	}
}

// checkUnknown finds out whether the default retention would delete a record by now. Until then, the hold for an unknown
// retention changes nothing.
func (k *Keeper) checkUnknown(v *formerView) {
	if !v.Unknown || k.keepsExpired.Load() {
		return
	}
	without := v.config.WithHeld(nil)
	for t := range v.heldTopics(v.held()) {
		c := k.o.Settings.RequestedLogConfig(v.image, t.Name)
		c.RetentionMs, _ = without.Topic(v.image.TopicConfigs(t.Name)).Retention().Limits()
		for n := range k.logEnds(t) {
			if log := k.logOf(t, n); log != nil && k.expiredUnder(log, &c) > log.Offsets().LogStart {
				k.keepsExpired.Store(true)
				return
			}
		}
	}
}

// unsetProblem describes the hold. ok is false if there is none.
func (k *Keeper) unsetProblem() (p problem.Problem, ok bool) {
	v := k.former.view.Load()
	if len(v.held()) == 0 {
		return p, false
	}
	keys := slices.Sorted(maps.Keys(v.held()))
	var settings []string
	for _, key := range keys {
		settings = append(settings, key+"="+v.held()[key])
	}
	if !v.Unknown {
		cause := fmt.Sprintf("the configuration lacks %s, which it had before or another broker has; that setting still applies, "+
			"because more records would be deleted without it",
			strings.Join(settings, " "))
		return problem.RetentionUnset.New(cause, "add it to the configuration; to do without it, run gregor holds accept"), true
	}
	cause := fmt.Sprintf("%s is not set, and the retention with which the log directories were written is unknown, so no record expires by that default",
		strings.Join(keys, ", "))
	p = problem.RetentionUnset.New(cause, "set it as in Kafka's server.properties; to apply the default of 7 days, run gregor holds accept")
	if !k.keepsExpired.Load() {
		p = p.AsNotice()
	}
	return p, true
}

func (k *Keeper) logUnset() {
	if p, ok := k.unsetProblem(); ok {
		k.o.Logger.Warn("a retention setting is absent", "cause", p.Cause, "remedy", p.Remedy)
	}
}

// Holds returns the hold for the absent keys, if there is one.
func (k *Keeper) Holds() []hold.Hold {
	p, ok := k.unsetProblem()
	if !ok {
		return nil
	}
	h := hold.New(p.Code, p.Cause, p.Cause)
	h.Blocks = "the deletion of the records that the absent setting keeps"
	h.Cost = "the configuration applies as it is, and deletes those records without a grace period"
	h.Accept = func(context.Context) error {
		k.changeFormer(func(v *formerView) { k.setHeld(v, nil) })
		return nil
	}
	return []hold.Hold{h}
}
