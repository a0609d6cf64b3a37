package model

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// This file decides which metadata and rules a new version gets, and which of the versions with one schema a request means.

// versionProperty has the number of a version. It gives a schema that returns to a subject an ID of its own.
const versionProperty = "confluent:version"

// details are the metadata and the rules of a schema, in a form that does not depend on their spelling.
type details struct {
	metadata, rules string
	number          string // versionProperty, which metadata lacks
}

// chargeDetails charges the trees that merging or comparing metadata and rules builds from their texts.
func (c Compiler) chargeDetails(texts ...string) error {
	const copies = 3
	values, size := 0, 0
	for _, text := range texts {
		values += strings.Count(text, ",") + strings.Count(text, "[") + strings.Count(text, "{")
		size += len(text)
	}
	return c.Charge(copies*values+size/16, copies*(values*jsontree.ValueSize+size))
}

func detailsOf(c *store.Content) (d details) {
	if metadata := parsed(c.Metadata); metadata != nil {
		properties := metadata.Get("properties")
		d.number = properties.Get(versionProperty).Str()
		d.metadata = printed(mergeMetadata(metadata.Without().Set("properties", properties.Without(versionProperty))))
	}
	if rules := parsed(c.RuleSet); rules != nil {
		d.rules = printed(rules.Transform(withoutDefaults).Sorted())
	}
	return d
}

// withoutDefaults drops the members of an object that only some clients and registries write.
func withoutDefaults(v *jsontree.Value) *jsontree.Value {
	if v.Kind() != jsontree.Object {
		return v
	}
	rest := jsontree.NewObject()
	for name, member := range v.Members() {
		if member.Len() > 0 || member.IsTrue() || isString(member) {
			rest.Set(name, member)
		}
	}
	return rest
}

// A selection says which versions a request can mean, apart from their schema.
type selection struct {
	compiler Compiler

	own, inherited details // before and after inherit
	configured     bool    // the config adds metadata or rules, which a version must have
	unspecified    bool    // the request has neither metadata nor rules
	exact          bool    // for an import
	only           int32   // the number of the version, or 0
	repeats        int32   // the version that the same request may have added with a corrected versionProperty, or 0
}

// inherit completes the metadata and the rules from the latest version, which may be nil, and from the config.
func (c *candidate) inherit(config *jsontree.Value, latest *store.Version) {
	c.wanted.unspecified = c.Metadata == "" && c.RuleSet == ""
	c.wanted.configured = slices.ContainsFunc([]string{"defaultMetadata", "overrideMetadata", "defaultRuleSet", "overrideRuleSet"},
		func(name string) bool { return config.Get(name).IsSet() })
	if latest != nil {
		c.Metadata, c.RuleSet = cmp.Or(c.Metadata, latest.Metadata), cmp.Or(c.RuleSet, latest.RuleSet)
	}
	c.Metadata = printed(mergeMetadata(config.Get("defaultMetadata"), parsed(c.Metadata), config.Get("overrideMetadata")))
	c.RuleSet = printed(merge(merge(merge(nil, config.Get("defaultRuleSet")), parsed(c.RuleSet)), config.Get("overrideRuleSet")))
	c.wanted.inherited = detailsOf(&c.Content)
}

// selectNumber applies the member version and the versionProperty of a request. latest may be nil.
func (s *selection) selectNumber(version int32, latest *store.Version, next int32) {
	s.only = version
	if latest == nil {
		return
	}
	if version == Latest {
		s.only = latest.Number
	}
	if s.own.number != decimal(next) {
		s.repeats = latest.Number
	}
}

func decimal(n int32) string { return strconv.Itoa(int(n)) }

// setNumber sets the versionProperty of a new version, if the request names a version or the metadata has the property.
func (c *candidate) setNumber(number int32) {
	if c.wanted.only != 0 || c.wanted.inherited.number != "" {
		properties := jsontree.NewObject().Set(versionProperty, jsontree.NewString(decimal(number)))
		c.Metadata = printed(mergeMetadata(parsed(c.Metadata), jsontree.NewObject().Set("properties", properties)))
	}
}

// A fit says how well the details of a version match a request. Higher is better.
type fit int8

const (
	noFit fit = iota
	fitsUnspecified
	fitsInherited
	fitsExceptNumber
	fitsExactly
)

func (s *selection) fit(v *store.Version) fit {
	if s.only != 0 && v.Number != s.only {
		return noFit
	}
	defer s.compiler.Rewind(s.compiler.Mark())
	if err := s.compiler.chargeDetails(v.Metadata, v.RuleSet); err != nil {
		return noFit // the task keeps the error
	}
	stored := detailsOf(&v.Content)
	has := func(d details) bool { return d.metadata == stored.metadata && d.rules == stored.rules }
	numbered := slices.Contains([]string{"", stored.number, decimal(v.Number)}, s.own.number) || v.Number == s.repeats && stored.number != ""
	switch {
	case !s.configured && stored == s.own:
		return fitsExactly
	case s.exact || !numbered:
		return noFit
	case !s.configured && has(s.own):
		return fitsExceptNumber
	case has(s.inherited):
		return fitsInherited
	case !s.configured && s.unspecified:
		return fitsUnspecified
	}
	return noFit
}

func (c *candidate) hasDetailsOf(v *store.Version) bool {
	return c.Type == v.Type && c.wanted.fit(v) != noFit
}

// bestFit returns the newest of the versions that have the same text as found and fit best. It returns nil if found is nil.
func (s *selection) bestFit(found *store.Version, versions []*store.Version) *store.Version {
	if found == nil {
		return nil
	}
	best := s.fit(found)
	for _, v := range slices.Backward(versions) {
		if best == fitsExactly {
			break
		}
		if v.Type == found.Type && v.Text == found.Text && slices.Equal(v.References, found.References) && s.fit(v) > best {
			found, best = v, s.fit(v)
		}
	}
	return found
}
