// Package formats compiles a schema of any format.
package formats

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/avro"
	"github.com/gregor-kafka/gregor/internal/schema/jsonschema"
	"github.com/gregor-kafka/gregor/internal/schema/protobuf"
)

// Compile parses a schema and resolves its references. An empty type is Avro.
func Compile(t schema.Type, source schema.Source) (schema.Compiled, error) {
	total := len(source.Text)
	for _, i := range source.Imports {
		total += len(i.Text)
	}
	switch {
	case total > schema.TotalTextMax:
		return nil, fmt.Errorf("%w: the schema and its references have more than %d bytes", schema.ErrLimit, schema.TotalTextMax)
	case strings.TrimSpace(source.Text) == "":
		return nil, errors.New("the schema is empty")
	}
	switch cmp.Or(t, schema.Avro) {
	case schema.Avro:
		return orNil(avro.Compile(source))
	case schema.Protobuf:
		return orNil(protobuf.Compile(source))
	case schema.JSON:
		return orNil(jsonschema.Compile(source))
	}
	return nil, fmt.Errorf("unknown schema type %.40q; want AVRO, PROTOBUF or JSON", t)
}

// orNil keeps a nil pointer out of the interface.
func orNil[S schema.Compiled](s S, err error) (schema.Compiled, error) {
	if err != nil {
		return nil, err
	}
	return s, nil
}
