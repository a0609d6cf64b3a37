package decode

import (
	"context"
	"errors"
	"fmt"

	"github.com/gregor-kafka/gregor/internal/client/schemas"
	"github.com/gregor-kafka/gregor/internal/client/typed"
	"github.com/gregor-kafka/gregor/internal/schema"
)

var errNoRegistry = errors.New("no schema registry is configured")

// A fileDecoder decodes with an Avro type or a Protobuf message from a file.
type fileDecoder interface {
	// decode decodes data that has no schema ID.
	decode(b *typed.Builder, data []byte) Result

	// decodePayload decodes data that starts with a schema ID. payload is the data after the ID.
	decodePayload(b *typed.Builder, id schema.Identifier, data, payload []byte) Result
}

// fileFormat returns the format of a schema from a file. r may be nil.
//
// Neither Avro nor Protobuf names its fields in the data, so another schema than the writer's can give wrong values
// without an error. Data with a schema ID is therefore read with the registry's schema. The file is only the fallback,
// and its result has a warning. Avro without an ID can start like an ID, so it is tried before that fallback.
func fileFormat(file fileDecoder, r *registry) format {
	return func(ctx context.Context, b *typed.Builder, in input) Result {
		data := in.data
		id, payload, framed := in.cutSchemaID()
		if !framed {
			return file.decode(b, data)
		}
		var writers registrySchema
		err := errNoRegistry
		if r != nil {
			writers, err = r.schema(ctx, schemaKey{id, in.origin})
		}
		if errors.Is(err, schemas.ErrNoRegistry) {
			err = errNoRegistry
		}
		if err == nil {
			if result := writers.decode(b, data, payload); result.Error == "" {
				return result
			}
		}
		if result := file.decode(b, data); result.Error == "" && in.header == nil {
			return result
		}
		if err == nil {
			return writers.decode(b, data, payload) // for its error, because the data does not match its writer's schema
		}
		result := file.decodePayload(b, id, data, payload)
		if result.Error == "" {
			result.Warning = fmt.Sprintf("it was read with a schema file instead of its writer's schema, %v: %v", id, err)
		}
		return result
	}
}
