package undelete

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/ownership"
	"github.com/gregor-kafka/gregor/internal/support/problem"
)

// Nobody has asked for a shorter retention that comes from a key which is absent at a startup. The broker keeps applying
// the former value, and reports that as a hold. So retention goes on as before, and the disks do not fill.

// findUnset returns the former values of the defaults that c lacks, and that keep more than the built-in ones.
func findUnset(c *config.Broker, last *ownership.Applied, foreign bool) (f ownership.FormerSettings) {
	var former config.Retention
	switch {
	case last != nil:
		former = last.RetentionOf("")
		f.Unknown = last.Former.Unknown
		for _, key := range last.Dynamic {
			delete(former, key) // a user has removed it from the metadata
		}
	case foreign:
		former = config.NoLimits()
		f.Unknown = true
	}
	builtIn := c.Topic(nil).Retention()
	f.Unset = config.Retention{}
	for key, value := range former {
		isAbsent := builtIn.Has(key) && c.RetentionSource(key) == config.SourceDefault
		if isAbsent && config.DeletesMore(key, builtIn[key], value) {
			f.Unset[key] = value
		}
	}
	return f
}

// remainingUnset returns v.FormerSettings without the defaults that have been set since, or that no topic needs any more.
func remainingUnset(v *formerView) ownership.FormerSettings {
	if len(v.Unset) == 0 {
		return v.FormerSettings
	}
	next := *v
	next.Unset = maps.Clone(v.Unset)
	maps.DeleteFunc(next.Unset, func(key, _ string) bool { return v.config.RetentionSource(key) != config.SourceDefault })
	for range next.heldTopics {
		return next.FormerSettings
	}
	return ownership.FormerSettings{Topics: v.Topics}
}

// heldTopics yields the topics that keep more records with Unset than without.
func (v *formerView) heldTopics(yield func(*metadata.Topic) bool) {
	if len(v.Unset) == 0 {
		return
	}
	for t := range v.image.Topics() {
		if !v.isRegular(t) {
			continue
		}
		held := v.requested(t.Name)
		configured := v.config.Topic(v.image.TopicConfigs(t.Name)).Retention()
		keepsMore := held.ExpiresLess(configured) || held.CompactsLess(configured)
		if keepsMore && !yield(t) {
			return
		}
	}
}

// unsetKeepsRecords reports whether this broker has records that Unset concerns.
func (k *Keeper) unsetKeepsRecords(v *formerView) bool {
	for t := range v.heldTopics {
		if k.hasRecordsBelow(t, k.logEnds(t)) {
			return true
		}
	}
	return false
}

// checkUnknown finds out whether the default retention would delete a record by now. Until then, the hold for an unknown
// retention changes nothing.
func (k *Keeper) checkUnknown(v *formerView) {
	if !v.Unknown || k.keepsExpired.Load() {
		return
	}
	for t := range v.heldTopics {
		c := k.o.Settings.RequestedLogConfig(v.image, t.Name)
		c.RetentionMs, _ = v.config.Topic(v.image.TopicConfigs(t.Name)).Retention().Limits()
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
	if len(v.Unset) == 0 {
		return p, false
	}
	var keys, settings []string
	for _, key := range slices.Sorted(maps.Keys(v.Unset)) {
		keys = append(keys, config.BrokerKeyOf(key))
		settings = append(settings, config.BrokerKeyOf(key)+"="+v.Unset[key])
	}
	if !v.Unknown {
		cause := fmt.Sprintf("the configuration no longer has %s, and the default would delete more records, so that setting still applies",
			strings.Join(settings, " "))
		return problem.RetentionUnset.New(cause, "restore it in the configuration; to apply the default, run gregor holds accept"), true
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
	h.Blocks = "the deletion of the records that only the default deletes"
	h.Cost = "the default applies, and deletes those records without a grace period"
	h.Accept = func(context.Context) error {
		k.changeFormer(func(v *formerView) { v.FormerSettings = ownership.FormerSettings{Topics: v.Topics} })
		return nil
	}
	return []hold.Hold{h}
}
