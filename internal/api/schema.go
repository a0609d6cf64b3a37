package api

import (
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/wire"
)

// schema returns the schema of a version of the API's requests.
func (a *api) schema(version int16) *wire.Schema {
	s := a.schemas[version].Load()
	if s == nil {
		s = schemaOf(a.key.Int16(), version)
		a.schemas[version].Store(s)
	}
	return s
}

func schemaOf(key, version int16) *wire.Schema {
	req := kmsg.RequestForKey(key)
	req.SetVersion(version)
	return wire.SchemaOf(req)
}

// entriesCost returns the memory for the counted entries. See entryCost.
func entriesCost(c wire.Count) int64 { return c.Entries*entryBytes + 2*c.Names }

func setDefault(v reflect.Value) {
	if d, ok := v.Addr().Interface().(interface{ Default() }); ok {
		d.Default()
	}
}
