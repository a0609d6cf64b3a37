package config

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/gregor-kafka/gregor/internal/support/human"
)

// A Typo says which guarded key a name was probably meant to be.
type Typo struct {
	Meant string

	isTopicKey bool
	unit       string // that of Meant, if the name has another unit or none
}

// Advice returns the end of an error that names the mistake. meant is t.Meant as its source would spell it.
func (t Typo) Advice(meant string) string {
	hint := "did you mean " + meant
	if t.isTopicKey {
		hint = "a topic key; " + hint
	}
	if t.unit != "" { // a number of days must not become one of hours
		hint += ", with a value in " + t.unit
	}
	return fmt.Sprintf("(%s?); correct or remove it, because it concerns retention, durability or security", hint)
}

// ListenerNames has what FindTypo needs to know about the listeners of a node.
type ListenerNames struct {
	InUse       []string
	ProtocolMap string // the value of listener.security.protocol.map, which may name the listeners of other nodes
}

// FindTypo reports whether a name sets nothing, but resembles a guarded key so closely that a node must not start. Case
// and separators do not count, and one other typo is allowed, in a comparison with:
//
//   - the key, also with the prefix of a listener and of a SASL mechanism
//   - the key without its first word "log", and the topic key that it supplies, with and without that word
//   - each of those with another unit, and the key without its unit
func FindTypo(name string, listeners ListenerNames) (Typo, bool) {
	if t, found := findListenerTypo(name, listeners); found {
		return t, true
	}
	_, known := Lookup(ScopeBroker, name)
	if known || isDeliberate(name) {
		return Typo{}, false
	}
	stem, unit := cutUnit(name)
	var best Typo
	fewest := typosMax + 1
	consider := func(t Typo, written, spelling string) {
		if n := human.Typos(written, spelling); n < fewest {
			best, fewest = t, n
		}
	}
	spellings := guardedSpellings()
	for _, s := range spellings {
		consider(s.Typo, name, s.name)
	}
	for _, s := range spellings {
		ownStem, ownUnit := cutUnit(s.name)
		s.isTopicKey = false
		mayLackUnit := unit == "" && s.name == s.Meant
		if ownUnit != "" && (mayLackUnit || measuresSame(unit, ownUnit)) {
			consider(s.Typo, stem, ownStem)
		}
	}
	_, meantUnit := cutUnit(best.Meant)
	hasSameUnit := unit == meantUnit || unit+"s" == meantUnit
	lacksUnit := human.Typos(name, best.Meant) > typosMax && unit == ""
	if !hasSameUnit && (unit != "" || lacksUnit) {
		best.unit = meantUnit
	}
	return best, best.Meant != ""
}

// typosMax is the most typos with which a name still counts as a guarded key. With more, keys of plugins would count.
const typosMax = 1

// A spelling is a name by which a user may try to set a guarded key.
type spelling struct {
	name string
	Typo
}

// guardedSpellings has the keys themselves first, because the first of several equally close spellings wins.
func guardedSpellings() (list []spelling) {
	for _, key := range guardedKeys() {
		list = append(list, spelling{key, Typo{Meant: key}})
	}
	for _, k := range Keys(ScopeTopic) {
		if IsGuarded(k.BrokerKey) {
			list = append(list, spelling{k.Name, Typo{Meant: k.BrokerKey, isTopicKey: true}}, spelling{"log." + k.Name, Typo{Meant: k.BrokerKey}})
		}
	}
	for _, key := range guardedKeys() {
		rest, isLogKey := strings.CutPrefix(key, "log.")
		if isLogKey && strings.Contains(rest, ".") { // a single word, such as "dir", can mean anything
			list = append(list, spelling{rest, Typo{Meant: key}})
		}
	}
	return list
}

// isDeliberate reports whether an unknown name has a purpose of its own, although it may resemble a guarded key.
func isDeliberate(name string) bool {
	isNumber := func(word string) bool { return strings.TrimFunc(word, unicode.IsDigit) == "" }
	isOneOfSeries := slices.ContainsFunc(strings.FieldsFunc(name, human.IsSeparator), isNumber) // as KAFKA_1_LISTENERS in a shared file
	isOfKafka07 := name == "log.flush.interval"
	return isOneOfSeries || isOfKafka07
}

var (
	timeUnits = strings.Fields("ms msec millis milliseconds s sec secs second seconds m min mins minute minutes h hr hrs hour hours " +
		"d day days week weeks month months year years time")
	sizeUnits = strings.Fields("b byte bytes kb kib mb mib gb gib tb tib kilobytes megabytes gigabytes terabytes")
)

// cutUnit splits off the last word of a name if that is a unit.
func cutUnit(name string) (stem, unit string) {
	words := strings.FieldsFunc(strings.ToLower(name), human.IsSeparator)
	last := len(words) - 1
	if last < 1 || !slices.Contains(timeUnits, words[last]) && !slices.Contains(sizeUnits, words[last]) {
		return name, ""
	}
	return strings.Join(words[:last], "."), words[last]
}

func measuresSame(unit, other string) bool {
	return unit != "" && slices.Contains(timeUnits, unit) == slices.Contains(timeUnits, other)
}

const listenerKeyPrefix = "listener.name."

// mechanismPrefixes are what can stand between a listener's name and a key.
var mechanismPrefixes = []string{"", "plain.", "scram-sha-256.", "scram-sha-512.", "oauthbearer.", "gssapi."}

// findListenerTypo is FindTypo for the keys of single listeners. Lookup accepts any listener and any mechanism, so a known
// key can have a typo too.
func findListenerTypo(name string, listeners ListenerNames) (Typo, bool) {
	written, key := ListenerOf(name)
	_, known := Lookup(ScopeBroker, name)
	if known && (written == "" || !IsGuarded(name)) || listeners.isOfOtherNode(name) {
		return Typo{}, false
	}
	var candidates []string
	for _, listener := range listeners.InUse {
		candidates = append(candidates, strings.ToLower(listener))
	}
	if known && slices.Contains(candidates, written) {
		mechanism := strings.TrimSuffix(strings.TrimPrefix(name, listenerKeyPrefix+written+"."), key)
		if slices.Contains(mechanismPrefixes, mechanism) {
			return Typo{}, false
		}
	}
	if !known && written != "" {
		candidates = append(candidates, strings.ToLower(written))
	}
	var best Typo
	fewest := typosMax + 1
	for meant := range guardedListenerKeys(candidates) {
		isOfNumberedSibling := withoutDigits(meant) == withoutDigits(name) && known && !slices.Contains(candidates, written)
		if n := human.Typos(name, meant); n < fewest && !isOfNumberedSibling {
			best, fewest = Typo{Meant: meant}, n
		}
	}
	return best, best.Meant != ""
}

// guardedListenerKeys yields the guarded keys of listeners, whose names are in lower case.
func guardedListenerKeys(listeners []string) func(yield func(string) bool) {
	return func(yield func(string) bool) {
		for _, listener := range listeners {
			for _, key := range guardedKeys() {
				for _, mechanism := range mechanismPrefixes {
					exists := isMechanismKey(key) || mechanism == "" && isListenerSecurityKey(key)
					if exists && !yield(listenerKeyPrefix+listener+"."+mechanism+key) {
						return
					}
				}
			}
		}
	}
}

func withoutDigits(name string) string {
	return strings.Join(strings.FieldsFunc(name, unicode.IsDigit), "")
}

// isOfOtherNode reports whether a key is for a listener that is declared, but that this node does not have.
func (l ListenerNames) isOfOtherNode(key string) bool {
	declared, _ := parseProtocolMap(l.ProtocolMap) // Load reports an invalid value
	for listener := range declared {
		inUse := slices.ContainsFunc(l.InUse, func(name string) bool { return strings.EqualFold(name, listener) })
		if !inUse && strings.HasPrefix(dotted(key), listenerKeyPrefix+dotted(listener)+".") {
			return true
		}
	}
	return false
}

// listenerNames returns the listeners that the settings define. They need not be valid.
func (r *Report) listenerNames() ListenerNames {
	l := ListenerNames{InUse: []string{"gregor_http", "gregor_registry"}, ProtocolMap: r.settings.value(protocolMapKey)}
	for _, key := range []string{"listeners", "controller.listener.names"} {
		for _, item := range SplitList(r.settings.value(key)) {
			name, _, _ := strings.Cut(item, ":")
			l.InUse = append(l.InUse, name)
		}
	}
	return l
}

// rejectTypo reports an error if a setting is a misspelled guarded key.
func (r *Report) rejectTypo(s *setting) (rejected bool) {
	if _, known := loadTable().byName[ScopeBroker][s.name]; known {
		return false
	}
	t, found := FindTypo(s.name, r.listenerNames())
	if found {
		r.add(s.problem(SeverityError, fmt.Errorf("unknown configuration key %s %s", s.name, t.Advice(t.Meant))))
	}
	return found
}
