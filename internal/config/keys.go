package config

import (
	_ "embed"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/gregor-kafka/gregor/internal/support/human"
)

// Scope is the kind of resource that a key configures.
type Scope uint8

const (
	ScopeBroker Scope = iota
	ScopeTopic
	ScopeGroup
	ScopeClientMetrics
)

var scopes = map[string]Scope{"broker": ScopeBroker, "topic": ScopeTopic, "group": ScopeGroup, "client-metrics": ScopeClientMetrics}

// Type is the type of a value. The constants have the numbers that DescribeConfigs uses.
type Type int8

const (
	TypeUnknown Type = iota
	TypeBoolean
	TypeString
	TypeInt
	TypeShort
	TypeLong
	TypeDouble
	TypeList
	TypeClass
	TypePassword
)

var types = map[string]Type{
	"boolean": TypeBoolean, "string": TypeString, "int": TypeInt, "short": TypeShort, "long": TypeLong,
	"double": TypeDouble, "list": TypeList, "class": TypeClass, "password": TypePassword,
}

// Dynamic says whether, and for which brokers, a broker key can be changed at runtime.
type Dynamic uint8

const (
	ReadOnly    Dynamic = iota // only server.properties
	PerBroker                  // for one broker
	ClusterWide                // for one broker or for all
)

var dynamics = map[string]Dynamic{"": ReadOnly, "read-only": ReadOnly, "per-broker": PerBroker, "cluster-wide": ClusterWide, "yes": ClusterWide}

// A Key is one row of keys.tsv, together with its row of docs.tsv.
type Key struct {
	Name       string
	Scope      Scope
	Type       Type
	Default    string // canonical text; meaningless unless HasDefault
	HasDefault bool
	Valid      string // the allowed values in words, or "" if every value of the type is allowed
	Importance string
	Internal   bool
	Dynamic    Dynamic
	BrokerKey  string        // for a topic key, the broker key that supplies its default, or ""
	Doc        string        // what the key does
	Ignored    *IgnoreReason // nil if gregor uses the key
	LastKnown  string        // the last Kafka release that has the key, or "" if the current release has it

	rule rule
}

// Old reports whether the current Kafka release has removed the key.
func (k *Key) Old() bool { return k.LastKnown != "" }

// Description returns Doc, followed by the reason if gregor ignores the key.
func (k *Key) Description() string {
	if k.Ignored == nil {
		return k.Doc
	}
	return k.Doc + " gregor ignores this key because " + k.Ignored.Because + "."
}

// Sensitive reports whether the key has the type password. MayBeSecret decides whether a value is shown.
func (k *Key) Sensitive() bool { return k.Type == TypePassword }

//go:embed keys.tsv
var keysText string

//go:embed docs.tsv
var docsText string

type table struct {
	byName map[Scope]map[string]*Key
	sorted map[Scope][]*Key // sorted by name, without removed keys
}

var loadTable = sync.OnceValue(newTable)

func newTable() *table {
	type doc struct{ ignored, text string }
	docs := make(map[string]doc, strings.Count(docsText, "\n"))
	for columns := range rows(docsText, 3) {
		docs[columns[0]] = doc{columns[1], columns[2]}
	}
	t := &table{byName: make(map[Scope]map[string]*Key), sorted: make(map[Scope][]*Key)}
	for _, scope := range scopes {
		t.byName[scope] = make(map[string]*Key)
	}
	for columns := range rows(keysText, 9) {
		k := newKey(columns)
		if doc, ok := docs[k.Name]; ok {
			k.Ignored, k.Doc = ignoreReason(doc.ignored), doc.text
		}
		t.byName[k.Scope][k.Name] = k
		if !k.Old() {
			t.sorted[k.Scope] = append(t.sorted[k.Scope], k)
		}
	}
	for _, keys := range t.sorted {
		slices.SortFunc(keys, func(a, b *Key) int { return strings.Compare(a.Name, b.Name) })
	}
	return t
}

// rows yields the columns of each line, skipping comments and the header line. It reuses the slice.
func rows(text string, columns int) func(yield func([]string) bool) {
	return func(yield func([]string) bool) {
		heading, row := true, make([]string, 0, columns)
		for line := range strings.Lines(text) {
			line = strings.TrimSuffix(line, "\n")
			if strings.HasPrefix(line, "#") {
				continue
			}
			row = slices.AppendSeq(row[:0], strings.SplitSeq(line, "\t"))
			if len(row) != columns {
				panic(fmt.Sprintf("BUG: config table: want %d columns in %q", columns, line))
			}
			if heading {
				heading = false
				continue
			}
			if !yield(row) {
				return
			}
		}
	}
}

func newKey(columns []string) *Key {
	importance, internal := strings.CutSuffix(columns[5], ", internal")
	k := &Key{
		Name:       columns[1],
		Scope:      scopes[columns[0]],
		Type:       types[columns[2]],
		Importance: importance,
		Internal:   internal,
		Dynamic:    dynamics[columns[6]],
		BrokerKey:  columns[7],
		LastKnown:  columns[8],
	}
	k.rule = newRule(columns[4])
	k.Valid = k.rule.words
	if columns[3] != "null" && columns[3] != "(required)" {
		k.Default, k.HasDefault = strings.TrimPrefix(columns[3], "class "), true
	}
	return k
}

// Lookup finds a current or a removed key. A broker key may have the listener prefix "listener.name.NAME.".
func Lookup(scope Scope, name string) (*Key, bool) {
	k, ok := loadTable().byName[scope][name]
	if !ok && scope == ScopeBroker {
		if base, scoped := listenerBase(name); scoped {
			k, ok = loadTable().byName[scope][base]
		}
	}
	return k, ok
}

// listenerBase strips the prefix "listener.name.NAME." from a key. For keys that are set per SASL mechanism, it also
// strips the mechanism. ok is false if the key has no listener prefix.
func listenerBase(name string) (base string, ok bool) {
	rest, ok := strings.CutPrefix(name, "listener.name.")
	if !ok {
		return "", false
	}
	if _, base, ok = strings.Cut(rest, "."); !ok {
		return "", false
	}
	_, key, _ := strings.Cut(base, ".")
	if isMechanismKey(key) && !strings.HasPrefix(base, "gregor.sasl.") {
		return key, true
	}
	return base, true
}

// Keys returns the current keys of a scope, sorted by name. The caller must not modify the slice.
func Keys(scope Scope) []*Key { return loadTable().sorted[scope] }

// Nearest returns the key whose name is closest to a misspelled name, if one is close enough.
func Nearest(scope Scope, name string) (string, bool) {
	if scope == ScopeBroker && strings.HasSuffix(name, ".compatibility.level") { // as Confluent's registry calls it
		return RegistryLevelKey, true
	}
	var names []string
	for _, k := range Keys(scope) {
		names = append(names, k.Name)
	}
	return nearest(name, names)
}

// nearest is human.Nearest for keys, which may also be written like environment variables.
func nearest(name string, keys []string) (string, bool) {
	return human.Nearest(dotted(name), keys)
}
