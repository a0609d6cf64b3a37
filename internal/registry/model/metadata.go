package model

import (
	"slices"

	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// The registry stores the metadata and the rules of a schema, and clients apply them. Their form is checked, because Confluent's
// registry cannot read a record in which it is wrong.

func isStrings(v *jsontree.Value) bool {
	return v.Kind() == jsontree.Array && !slices.ContainsFunc(v.Items(), func(item *jsontree.Value) bool { return !isString(item) })
}

func isString(v *jsontree.Value) bool { return v.Kind() == jsontree.String }

// optional reports whether a value is missing, null or valid.
func optional(v *jsontree.Value, valid func(*jsontree.Value) bool) bool {
	return !v.IsSet() || valid(v)
}

// isObjectOf returns a check for an object whose members are all valid.
func isObjectOf(valid func(*jsontree.Value) bool) func(*jsontree.Value) bool {
	return func(v *jsontree.Value) bool {
		for _, member := range v.Members() {
			if !valid(member) {
				return false
			}
		}
		return v.Kind() == jsontree.Object
	}
}

func isOneOf(words ...string) func(*jsontree.Value) bool {
	return func(v *jsontree.Value) bool { return slices.Contains(words, v.Str()) }
}

func isBool(v *jsontree.Value) bool { return v.Kind() == jsontree.Bool }

func checkMetadata(v *jsontree.Value) error {
	if v.IsSet() && (v.Kind() != jsontree.Object ||
		!optional(v.Get("tags"), isObjectOf(isStrings)) || !optional(v.Get("properties"), isObjectOf(isString)) || !optional(v.Get("sensitive"), isStrings)) {
		return Errorf(BadRequest, `Metadata must have the form {"tags": {PATH: [STRING]}, "properties": {NAME: STRING}, "sensitive": [STRING]}.`)
	}
	return nil
}

var ruleLists = []string{"migrationRules", "domainRules", "encodingRules"}

func checkRuleSet(v *jsontree.Value) error {
	if v.IsSet() && v.Kind() != jsontree.Object {
		return Errorf(InvalidRuleSet, "A rule set must be an object.")
	}
	for _, list := range ruleLists {
		if rules := v.Get(list); rules.IsSet() && (rules.Kind() != jsontree.Array || slices.ContainsFunc(rules.Items(), isInvalidRule)) {
			return Errorf(InvalidRuleSet, "%s must be a list of rules, each with a name, the kind TRANSFORM or CONDITION, and a valid mode.", list)
		}
	}
	return nil
}

func isInvalidRule(rule *jsontree.Value) bool {
	return rule.Get("name").Str() == "" || !optional(rule.Get("kind"), isOneOf("TRANSFORM", "CONDITION")) ||
		!optional(rule.Get("mode"), isOneOf("UPGRADE", "DOWNGRADE", "UPDOWN", "WRITE", "READ", "WRITEREAD")) ||
		!optional(rule.Get("tags"), isStrings) || !optional(rule.Get("params"), isObjectOf(isString)) || !optional(rule.Get("disabled"), isBool) ||
		slices.ContainsFunc([]string{"doc", "type", "expr", "onSuccess", "onFailure"}, func(name string) bool { return !optional(rule.Get(name), isString) })
}

// checkRules returns an error if clients could not run a rule of a well-formed set. Stored rules need not pass this check.
func checkRules(ruleSet *jsontree.Value) error {
	if at := ruleSet.Get("enableAt"); !optional(at, isOneOf("ALL", "CLIENT", "GATEWAY", "SERVER", "NONE")) {
		return Errorf(InvalidRuleSet, "enableAt must be ALL, CLIENT, GATEWAY, SERVER or NONE, but it is %.100s.", at)
	}
	names := map[string]bool{}
	for _, list := range ruleLists {
		for _, rule := range ruleSet.Get(list).Items() {
			name := rule.Get("name").Str()
			switch {
			case names[name]:
				return Errorf(InvalidRuleSet, "Two rules have the name %.100q.", name)
			case !rule.Get("type").IsSet():
				return Errorf(InvalidRuleSet, "The rule %.100q has no type.", name)
			case isOneOf("UPGRADE", "DOWNGRADE", "UPDOWN")(rule.Get("mode")) != (list == "migrationRules"):
				return Errorf(InvalidRuleSet, "The mode of the rule %.100q does not fit %s: migration rules, and no others, have UPGRADE, DOWNGRADE or UPDOWN.", name, list)
			}
			names[name] = true
		}
	}
	return nil
}

// parsed returns the tree of a schema's metadata or rules, or nil if it has none.
func parsed(text string) *jsontree.Value {
	if text == "" {
		return nil
	}
	v, _ := jsontree.Parse(text) // it was printed from a tree
	return v
}

// printed is the inverse of parsed.
func printed(v *jsontree.Value) string {
	if v.Len() == 0 {
		return ""
	}
	return v.String()
}

// mergeMetadata combines metadata, where a later layer replaces a property or the tags of a path. The result is sorted, because the
// GUID depends on the order.
func mergeMetadata(layers ...*jsontree.Value) *jsontree.Value {
	byPath, properties := jsontree.NewObject(), jsontree.NewObject()
	var sensitive []*jsontree.Value
	for _, layer := range layers {
		for path, list := range layer.Get("tags").Members() {
			byPath.Set(path, sortedSet(list.Items()))
		}
		for name, value := range layer.Get("properties").Members() {
			properties.Set(name, value)
		}
		sensitive = append(sensitive, layer.Get("sensitive").Items()...)
	}
	return merge(nil, jsontree.NewObject().Set("properties", properties.Sorted()).Set("sensitive", sortedSet(sensitive)).Set("tags", byPath.Sorted()))
}

func sortedSet(items []*jsontree.Value) *jsontree.Value {
	set := make([]string, len(items))
	for i, item := range items {
		set[i] = item.Str()
	}
	slices.Sort(set)
	return jsontree.NewStrings(slices.Compact(set))
}

// merge combines objects by member and lists by item, where a rule replaces one with its name. It drops null and empty members.
func merge(base, over *jsontree.Value) *jsontree.Value {
	switch over.Kind() {
	case jsontree.Missing, jsontree.Null:
		return base
	case jsontree.Object:
		merged := base.Without()
		for name, member := range over.Members() {
			if m := merge(merged.Get(name), member); m.Len() > 0 || m.Kind() < jsontree.Array {
				merged.Set(name, m)
			}
		}
		return merged
	case jsontree.Array:
		replaced := map[string]bool{}
		for _, item := range over.Items() {
			replaced[item.Str()+item.Get("name").Str()] = true
		}
		kept := slices.DeleteFunc(slices.Clone(base.Items()), func(item *jsontree.Value) bool { return replaced[item.Str()+item.Get("name").Str()] })
		return jsontree.NewArray(append(kept, over.Items()...)...)
	}
	return over
}

// properties returns the properties of a schema's metadata, which the caller must not keep, or nil if the task is stopped.
func (r *Registry) properties(c *store.Content) *jsontree.Value {
	defer r.Compiler.Rewind(r.Compiler.Mark())
	if err := r.Compiler.chargeDetails(c.Metadata); err != nil {
		return nil
	}
	return parsed(c.Metadata).Get("properties")
}

func (r *Registry) property(c *store.Content, name string) string {
	return r.properties(c).Get(name).Str()
}

// HasProperties reports whether a schema has metadata in which each of the names has the value with the same index.
func (r *Registry) HasProperties(c *store.Content, names, values []string) bool {
	properties := r.properties(c)
	return c.Metadata != "" && slices.EqualFunc(names, values, func(name, value string) bool {
		return properties.Get(name).IsSet() && properties.Get(name).Str() == value
	})
}
