package store

import (
	"errors"
	"strconv"

	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// The key types.
const (
	schemaKey        = "SCHEMA"
	deleteSubjectKey = "DELETE_SUBJECT"
	clearSubjectKey  = "CLEAR_SUBJECT"
	configKey        = "CONFIG"
	modeKey          = "MODE"
	contextKey       = "CONTEXT"
	noopKey          = "NOOP"
)

// A key is the meaning of a record's key.
type key struct {
	kind    string
	subject string // or the context of a CONTEXT
	version int32
}

// String returns the key as Confluent's registry spells it.
func (k key) String() string { return string(k.append(nil)) }

func (k key) append(b []byte) []byte {
	b = jsontree.AppendString(append(b, `{"keytype":`...), k.kind)
	switch {
	case k.kind == contextKey:
		b = jsontree.AppendString(append(b, `,"tenant":"default","context":`...), k.subject)
	case k.subject != "":
		b = jsontree.AppendString(append(b, `,"subject":`...), k.subject)
	}
	if k.kind == schemaKey {
		return append(strconv.AppendInt(append(b, `,"version":`...), int64(k.version), 10), `,"magic":1}`...)
	}
	return append(b, `,"magic":0}`...)
}

var errKey = errors.New(`its key is not a JSON object with a "keytype"`)

func parseKey(v *jsontree.Value) (key, error) {
	k := key{kind: v.Get("keytype").Str(), subject: v.Get("subject").Str()}
	if k.kind == "" {
		return k, errKey
	}
	if k.kind == contextKey {
		k.subject = v.Get("context").Str()
	}
	if k.kind == schemaKey {
		k.version, _ = integer(v.Get("version"))
	}
	return k, nil
}

// CheckKey returns an error for a key that no registry writes.
func CheckKey(text []byte) error {
	v, _ := jsontree.Parse(string(text))
	_, err := parseKey(v)
	return err
}
