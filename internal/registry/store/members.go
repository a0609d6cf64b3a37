package store

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// This file decides which keys and values are readable, as Confluent's registry does. Its JSON library converts between numbers,
// booleans and strings, and ignores the text after a value.

// parseFirst parses the first JSON value of a text.
func parseFirst(parse func(string) (*jsontree.Value, error), text string) (*jsontree.Value, error) {
	v, err := parse(text)
	if err == nil {
		return v, nil
	}
	var first json.RawMessage
	_ = json.NewDecoder(strings.NewReader(text)).Decode(&first) // err says more
	if first == nil {
		return nil, err
	}
	return parse(string(first))
}

func integer(v *jsontree.Value) (_ int32, ok bool) {
	if !v.IsSet() {
		return 0, false
	}
	n, err := strconv.ParseFloat(cmp.Or(v.Digits(), v.Str()), 64)
	if err == nil && math.Abs(n) <= math.MaxInt32 {
		return int32(n), true
	}
	return 0, false
}

func boolean(v *jsontree.Value) (value, ok bool) {
	switch v.Kind() {
	case jsontree.Number:
		return v.Digits() != "0", true
	case jsontree.String:
		text := strings.ToLower(v.Str())
		return text == "true", text == "true" || text == "false" || text == ""
	}
	return v.IsTrue(), v.Kind() == jsontree.Bool
}

// A shape has a check for each known member of an object. Any member may be missing or null.
type shape map[string]func(*jsontree.Value) bool

func (s shape) check(v *jsontree.Value) error {
	if v.Kind() != jsontree.Object {
		return errors.New("its value is not a JSON object")
	}
	for name, member := range v.Members() {
		if valid := s[name]; valid != nil && member.IsSet() && !valid(member) {
			return fmt.Errorf("%.60q is not valid for its member %s", cmp.Or(member.Str(), member.String()), name)
		}
	}
	return nil
}

func (s shape) fits(v *jsontree.Value) bool { return s.check(v) == nil }

func (s shape) fitsAll(v *jsontree.Value) bool {
	return isArray(v) && !slices.ContainsFunc(v.Items(), func(item *jsontree.Value) bool { return !s.fits(item) })
}

func isScalar(v *jsontree.Value) bool { return v.Kind() < jsontree.Array }
func isArray(v *jsontree.Value) bool  { return v.Kind() == jsontree.Array }
func isObject(v *jsontree.Value) bool { return v.Kind() == jsontree.Object }

func isInteger(v *jsontree.Value) bool {
	_, ok := integer(v)
	return ok
}

func isBoolean(v *jsontree.Value) bool {
	_, ok := boolean(v)
	return ok
}

func isSchemaMagic(v *jsontree.Value) bool {
	n, ok := integer(v)
	return ok && (n == 0 || n == 1)
}

func isOneOf(words ...string) func(*jsontree.Value) bool {
	return func(v *jsontree.Value) bool { return slices.Contains(words, v.Str()) }
}

var (
	keyShape       = shape{"subject": isScalar, "magic": isInteger}
	schemaKeyShape = shape{"subject": isScalar, "magic": isSchemaMagic, "version": isInteger}

	isMetadata = shape{"tags": isObject, "properties": isObject, "sensitive": isArray}.fits
	isRuleSet  = shape{"migrationRules": isArray, "domainRules": isArray, "encodingRules": isArray}.fits

	valueShapes = map[string]shape{
		schemaKey: {
			"subject": isScalar, "version": isInteger, "id": isInteger, "schemaType": isScalar, "schema": isScalar, "deleted": isBoolean,
			"references": shape{"name": isScalar, "subject": isScalar, "version": isInteger}.fitsAll, "metadata": isMetadata, "ruleSet": isRuleSet,
		},
		configKey: {
			"subject": isScalar, "alias": isScalar, "compatibilityGroup": isScalar,
			"compatibilityLevel": isOneOf(Levels...), "compatibilityPolicy": isOneOf("STRICT", "LENIENT"),
			"normalize": isBoolean, "validateFields": isBoolean, "validateNewSchemas": isBoolean, "validateRules": isBoolean,
			"defaultMetadata": isMetadata, "overrideMetadata": isMetadata, "defaultRuleSet": isRuleSet, "overrideRuleSet": isRuleSet,
		},
		modeKey:          {"subject": isScalar, "mode": isOneOf("READWRITE", "READONLY", "READONLY_OVERRIDE", "IMPORT", "FORWARD")},
		deleteSubjectKey: {"subject": isScalar, "version": isInteger},
		clearSubjectKey:  {"subject": isScalar},
	}
)

// readKeyLocked returns the meaning of a key, which is zero after an error, and its members, which are valid until the next read.
func (s *State) readKeyLocked(spelling string) (key, *jsontree.Value, error) {
	members, _ := parseFirst(s.parser.Parse, spelling)
	k, err := parseKey(members)
	want := keyShape
	if k.kind == schemaKey {
		want = schemaKeyShape
	}
	err = cmp.Or(err, want.check(members))
	if err != nil {
		return key{}, nil, err
	}
	return k, members, nil
}

// readValueLocked returns an object that is valid until the next read, or nil for a tombstone.
func (s *State) readValueLocked(k key, text []byte) (*jsontree.Value, error) {
	if text == nil || k.kind == noopKey && !strings.Contains(k.subject, checkpointSubject) {
		return nil, nil
	}
	parse := s.parser.Parse
	if k.kind == configKey { // the state keeps this tree
		parse = jsontree.Parse
	}
	value, err := parseFirst(parse, string(text))
	if err != nil || !value.IsSet() {
		return nil, err
	}
	return value, valueShapes[k.kind].check(value)
}
