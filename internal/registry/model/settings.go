package model

import (
	"cmp"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// A scope is a subject, a context such as ":.staging:", "" for the default context, or store.GlobalScope.

// The modes.
const (
	ReadWrite        = "READWRITE"
	ReadOnly         = "READONLY"
	ReadOnlyOverride = "READONLY_OVERRIDE" // for a context or the registry; it wins over the modes of subjects
	Import           = "IMPORT"
)

const levelMember = "compatibilityLevel"

var levels = []string{"NONE", "BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE"}

// scopesOf returns a scope and those that it inherits from.
func scopesOf(scope string) [3]string {
	return [3]string{scope, store.Join(store.ContextOf(scope), ""), store.GlobalScope}
}

// Config returns the config that applies to a scope: the nearest one that is stored, with the nearest level.
func (r *Registry) Config(scope string) *jsontree.Value {
	var nearest *jsontree.Value
	level := ""
	for _, s := range scopesOf(scope) {
		stored := r.State.Config(s)
		nearest, level = cmp.Or(nearest, stored), cmp.Or(level, stored.Get(levelMember).Str())
	}
	return nearest.Without("subject").Set(levelMember, jsontree.NewString(cmp.Or(level, r.State.DefaultLevel())))
}

// OwnConfig returns the config that is stored for a scope. The default context always has one.
func (r *Registry) OwnConfig(scope string) (*jsontree.Value, error) {
	stored := r.State.Config(scope)
	switch {
	case scope == "":
		return r.Config(scope), nil
	case stored == nil:
		return nil, Errorf(ConfigNotFound, "Subject '%s' does not have subject-level compatibility configured", scope)
	}
	return stored.Without("subject"), nil
}

// Resolve returns the subject for which a subject is an alias, or the subject itself.
func (r *Registry) Resolve(subject string) string {
	if alias := r.State.Config(subject).Get("alias").Str(); alias != "" {
		return store.Qualify(store.ContextOf(subject), alias)
	}
	return subject
}

// checkScope returns an error unless a scope may get a config or a mode.
func checkScope(scope string) error {
	context, name := store.Split(scope)
	if name != "" {
		return CheckSubject(scope)
	}
	if scope == store.GlobalScope {
		return nil
	}
	return CheckSubject(store.Join(context, "subject"))
}

// checkSetting validates a member of a config. known is false for a member that the registry ignores.
func checkSetting(name string, v *jsontree.Value) (known bool, err error) {
	valid := true
	switch name {
	case "normalize", "validateNewSchemas", "validateRules":
		valid = isBool(v)
	case "validateFields":
		if !v.IsFalse() {
			return true, Errorf(InvalidLevel, "validateFields is not supported.")
		}
	case "alias", "compatibilityGroup":
		valid = isString(v)
	case "compatibilityPolicy":
		valid = isOneOf("STRICT", "LENIENT")(v)
	case "defaultMetadata", "overrideMetadata":
		return true, checkMetadata(v)
	case "defaultRuleSet", "overrideRuleSet":
		return true, checkRuleSet(v)
	default:
		return false, nil
	}
	if !valid {
		return true, Errorf(InvalidLevel, "%.100s is not a valid value for %s.", v, name)
	}
	return true, nil
}

// SetConfig merges the members of a request into the config of a scope, and returns those that it has applied.
func (r *Registry) SetConfig(change *store.Change, scope string, body *jsontree.Value) (*jsontree.Value, error) {
	if err := checkScope(scope); err != nil {
		return nil, err
	}
	config, applied := r.State.Config(scope).Without(), jsontree.NewObject()
	for name, v := range body.Members() {
		if !v.IsSet() {
			continue
		}
		known, err := checkSetting(name, v)
		if err != nil {
			return nil, err
		}
		if known {
			config.Set(name, v)
			applied.Set(name, v)
		}
	}
	if level := body.Get("compatibility"); level.IsSet() || applied.Len() == 0 {
		level = jsontree.NewString(strings.ToUpper(level.Str()))
		if !slices.Contains(levels, level.Str()) {
			return nil, Errorf(InvalidLevel, `Invalid compatibility level. Set "compatibility" to one of %s.`, strings.Join(levels, ", "))
		}
		config.Set(levelMember, level)
		applied.Set("compatibility", level)
	}
	if r.isReadOnly(scope) {
		return nil, readOnly(scope)
	}
	change.SetConfig(scope, config)
	return applied, nil
}

// DeleteConfig deletes the config of a scope, and returns it.
func (r *Registry) DeleteConfig(change *store.Change, scope string) (*jsontree.Value, error) {
	config, err := r.OwnConfig(scope)
	switch {
	case err != nil:
		return nil, subjectNotFound(scope)
	case r.isReadOnly(scope):
		return nil, readOnly(scope)
	case r.State.Config(scope) != nil:
		change.SetConfig(scope, nil)
	}
	return config, nil
}

// Mode returns the mode that applies to a scope.
func (r *Registry) Mode(scope string) string {
	mode := ""
	for _, s := range scopesOf(scope) {
		stored := r.State.Mode(s)
		mode = cmp.Or(mode, stored)
		if stored == ReadOnlyOverride {
			return stored
		}
	}
	return cmp.Or(mode, ReadWrite)
}

// OwnMode returns the mode that is stored for a scope. The default context always has one.
func (r *Registry) OwnMode(scope string) (string, error) {
	if scope == "" {
		return r.Mode(scope), nil
	}
	if mode := r.State.Mode(scope); mode != "" {
		return mode, nil
	}
	return "", Errorf(ModeNotFound, "Subject '%s' does not have subject-level mode configured", scope)
}

func (r *Registry) isReadOnly(scope string) bool {
	mode := r.Mode(scope)
	return mode != ReadWrite && mode != Import
}

func readOnly(scope string) error {
	if scope == "" {
		return Errorf(NotPermitted, "The registry is in read-only mode.")
	}
	return Errorf(NotPermitted, "Subject %s is in read-only mode.", scope)
}

// SetMode sets the mode of a scope. Without force, IMPORT needs a scope without live versions. Confluent's registry forgets the
// soft-deleted ones then, which would make old records unreadable, so they stay.
func (r *Registry) SetMode(change *store.Change, scope, mode string, force bool) error {
	if !slices.Contains([]string{ReadWrite, ReadOnly, ReadOnlyOverride, Import}, mode) {
		return Errorf(InvalidMode, "Invalid mode. Valid values are READWRITE, READONLY, READONLY_OVERRIDE and IMPORT.")
	}
	if err := checkScope(scope); err != nil {
		return err
	}
	if mode == Import && !force && r.Mode(scope) != Import && len(Live.of(r.versionsIn(scope))) > 0 {
		return Errorf(NotPermitted, "Cannot import since found existing subjects; set force=true to import next to them.")
	}
	change.SetMode(scope, mode)
	return nil
}

// DeleteMode deletes the mode of a scope, with recursive also those of its subjects, and returns it.
func (r *Registry) DeleteMode(change *store.Change, scope string, recursive bool) (string, error) {
	mode, err := r.OwnMode(scope)
	if err != nil {
		return "", subjectNotFound(scope)
	}
	for _, other := range r.State.ModeScopes() {
		if other == scope || recursive && other != store.GlobalScope && store.InScope(other, scope) {
			change.SetMode(other, "")
		}
	}
	return mode, nil
}
