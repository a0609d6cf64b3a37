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
	if alias := r.State.Config(subject).Get("alias").Str(); alias != "" && subject != "" {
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

// checkSetting validates a member of a config, which may be null. known is false for a member that configs do not have.
func checkSetting(name string, v *jsontree.Value) (known bool, err error) {
	valid, want := isString(v), "a string"
	switch name {
	case "alias", "aliasForDeks", "compatibilityGroup":
	case "normalize", "validateFields", "validateNewSchemas", "validateRules":
		valid, want = isBool(v), "true or false"
	case "compatibility":
		valid, want = isOneOf(store.Levels...)(v), "one of "+strings.Join(store.Levels, ", ")
	case "compatibilityPolicy":
		valid, want = isOneOf("STRICT", "LENIENT")(v), "STRICT or LENIENT"
	case "defaultMetadata", "overrideMetadata":
		return true, checkMetadata(v)
	case "defaultRuleSet", "overrideRuleSet":
		return true, cmp.Or(checkRuleSet(v), checkRules(v))
	default:
		return false, nil
	}
	if v.IsSet() && !valid {
		return true, Errorf(InvalidLevel, "Invalid %s %.100s: it must be %s.", name, v, want)
	}
	return true, nil
}

// renamed returns a copy of an object in which a member has another name.
func renamed(object *jsontree.Value, from, to string) *jsontree.Value {
	return object.Without(from, to).Set(to, object.Get(from))
}

// SetConfig merges the members of a request into the config of a scope, where null removes a member. It returns the result in the
// form of a request, which has another name for the level.
func (r *Registry) SetConfig(change *store.Change, scope string, body *jsontree.Value) (*jsontree.Value, error) {
	if err := checkScope(scope); err != nil {
		return nil, err
	}
	config, applied := renamed(r.State.Config(scope).Without("subject"), levelMember, "compatibility"), false
	for name, v := range body.Members() {
		if isString(v) && (name == "compatibility" || name == "compatibilityPolicy") {
			v = jsontree.NewString(strings.ToUpper(v.Str()))
		}
		known, err := checkSetting(name, v)
		switch {
		case err != nil:
			return nil, err
		case known && v.IsSet():
			config, applied = config.Set(name, v), true
		case known:
			config, applied = config.Without(name), true
		}
	}
	// A client may send back the level that it has read, but cannot change it under that name.
	level := body.Get(levelMember).Str()
	if !applied || level != "" && !body.Get("compatibility").IsSet() && level != r.Config(scope).Get(levelMember).Str() {
		return nil, Errorf(InvalidLevel, `Invalid compatibility level. Set "compatibility" to one of %s.`, strings.Join(store.Levels, ", "))
	}
	if r.isReadOnly(scope) {
		return nil, readOnly(scope)
	}
	if config.Len() > 0 {
		change.SetConfig(scope, renamed(config, "compatibility", levelMember))
	} else if r.State.Config(scope) != nil { // an empty config would hide the inherited one
		change.SetConfig(scope, nil)
	}
	return config, nil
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
	if err != nil && !recursive {
		return "", subjectNotFound(scope)
	}
	mode = cmp.Or(mode, r.Mode(scope))
	for _, other := range r.State.ModeScopes() {
		if other == scope || recursive && other != store.GlobalScope && store.InScope(other, scope) {
			change.SetMode(other, "")
		}
	}
	return mode, nil
}
