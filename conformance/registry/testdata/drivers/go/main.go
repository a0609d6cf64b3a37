// Command driver runs Confluent's Go serializers. conformance/registry/driver.go describes the protocol.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"

	"github.com/confluentinc/confluent-kafka-go/v2/kafka"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/avrov2"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/jsonschema"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/protobuf"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

type request struct {
	Topic, Part, Format, Schema, Message string
	References                           []struct{ Name, Subject, Schema string }
	Descriptors, Payload                 []byte
	InHeader, Normalize                  bool
	Value                                json.RawMessage
	Headers                              map[string][]byte
}

// An order is the Go type of the Avro and JSON schemas.
type order struct {
	ID      int64            `avro:"id" json:"id"`
	Writer  string           `avro:"writer" json:"writer"`
	Note    *string          `avro:"note" json:"note"`
	Status  string           `avro:"status" json:"status"`
	Prices  []float64        `avro:"prices" json:"prices"`
	Counts  map[string]int32 `avro:"counts" json:"counts"`
	Address struct {
		City string `avro:"city" json:"city"`
	} `avro:"address" json:"address"`
}

func main() {
	config := schemaregistry.NewConfig(os.Args[1])
	config.RequestTimeoutMs = 120_000
	client := must(schemaregistry.NewClient(config))
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for in.More() {
		var r request
		if err := errors.Join(in.Decode(&r), out.Encode(r.respond(client))); err != nil {
			log.Fatal(err)
		}
	}
}

// respond also reports the panics of must and of the library.
func (r *request) respond(client schemaregistry.Client) (response map[string]any) {
	defer func() {
		if err := recover(); err != nil {
			response = map[string]any{"error": fmt.Sprint(err)}
		}
	}()
	part := map[string]serde.Type{"key": serde.KeySerde, "value": serde.ValueSerde}[r.Part]
	if r.Value == nil {
		return map[string]any{"value": r.deserialize(client, part)}
	}
	list, payload, err := r.serialize(client, part)
	headers := map[string][]byte{}
	for _, h := range must(list, err) {
		headers[h.Key] = h.Value
	}
	return map[string]any{"payload": payload, "headers": headers}
}

func (r *request) serialize(client schemaregistry.Client, part serde.Type) ([]kafka.Header, []byte, error) {
	frame := serde.PrefixSchemaIDSerializer
	if r.InHeader {
		frame = serde.HeaderSchemaIDSerializer
	}
	if r.Format == "PROTOBUF" {
		s, message := must(protobuf.NewSerializer(client, part, protobuf.NewSerializerConfig())), r.newMessage(r.Message)
		s.SchemaIDSerializer, s.Conf.NormalizeSchemas = frame, r.Normalize
		return s.SerializeWithHeaders(r.Topic, must(message, protojson.Unmarshal(r.Value, message)))
	}
	info := schemaregistry.SchemaInfo{SchemaType: r.Format, Schema: r.Schema}
	for _, ref := range r.References {
		imported := schemaregistry.SchemaInfo{SchemaType: r.Format, Schema: ref.Schema}
		must(client.Register(ref.Subject, imported, false))
		version := must(client.GetVersion(ref.Subject, imported, false))
		info.References = append(info.References, schemaregistry.Reference{Name: ref.Name, Subject: ref.Subject, Version: version})
	}
	must(client.Register(r.Topic+"-"+r.Part, info, false))
	config, value := serde.SerializerConfig{UseSchemaID: -1, UseLatestVersion: true}, new(order)
	must(value, json.Unmarshal(r.Value, value))
	if r.Format == "AVRO" {
		s := must(avrov2.NewSerializer(client, part, &avrov2.SerializerConfig{SerializerConfig: config}))
		s.SchemaIDSerializer = frame
		return s.SerializeWithHeaders(r.Topic, value)
	}
	s := must(jsonschema.NewSerializer(client, part, &jsonschema.SerializerConfig{SerializerConfig: config, EnableValidation: true}))
	s.SchemaIDSerializer = frame
	return s.SerializeWithHeaders(r.Topic, value)
}

func (r *request) deserialize(client schemaregistry.Client, part serde.Type) any {
	var headers []kafka.Header
	for key, value := range r.Headers {
		headers = append(headers, kafka.Header{Key: key, Value: value})
	}
	value := new(order)
	switch r.Format {
	case "AVRO":
		d := must(avrov2.NewDeserializer(client, part, avrov2.NewDeserializerConfig()))
		return must(value, d.DeserializeWithHeadersInto(r.Topic, headers, r.Payload, value))
	case "JSON":
		d := must(jsonschema.NewDeserializer(client, part, &jsonschema.DeserializerConfig{EnableValidation: true}))
		return must(value, d.DeserializeWithHeadersInto(r.Topic, headers, r.Payload, value))
	}
	d := must(protobuf.NewDeserializer(client, part, protobuf.NewDeserializerConfig()))
	d.MessageFactory = func(_, name string) (any, error) { return r.newMessage(name), nil }
	message := must(d.DeserializeWithHeaders(r.Topic, headers, r.Payload))
	return json.RawMessage(must(protojson.Marshal(message.(proto.Message))))
}

func (r *request) newMessage(name string) proto.Message {
	set := new(descriptorpb.FileDescriptorSet)
	files := must(protodesc.NewFiles(must(set, proto.Unmarshal(r.Descriptors, set))))
	return dynamicpb.NewMessage(must(files.FindDescriptorByName(protoreflect.FullName(name))).(protoreflect.MessageDescriptor))
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
