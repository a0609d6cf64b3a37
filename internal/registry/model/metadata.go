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

// inherit completes the metadata and the rules from the latest version, which may be nil, and from the config.
func (c *candidate) inherit(config *jsontree.Value, latest *store.Version) {
	c.anyMetadata = c.Metadata == "" && c.RuleSet == ""
	var previous store.Content
	if latest != nil {
		previous = latest.Content
	}
	complete := func(name, own, inherited string) string {
		initial, override := config.Get("default"+name), config.Get("override"+name)
		c.anyMetadata = c.anyMetadata && !initial.IsSet() && !override.IsSet()
		if own == "" {
			own = inherited
		}
		parsed, _ := jsontree.Parse(own) // nil if it is empty
		merged := merge(merge(merge(nil, initial), parsed), override)
		switch {
		case merged.Len() == 0:
			return ""
		case name == "Metadata":
			return merged.Sorted().String()
		}
		return merged.String()
	}
	c.Metadata, c.RuleSet = complete("Metadata", c.Metadata, previous.Metadata), complete("RuleSet", c.RuleSet, previous.RuleSet)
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

// Property returns a property in the metadata of a schema, or "".
func Property(c *store.Content, name string) string {
	metadata, _ := jsontree.Parse(c.Metadata) // nil if it is empty
	return metadata.Get("properties").Get(name).Str()
}
