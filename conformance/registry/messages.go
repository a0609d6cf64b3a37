package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/testkit/protogen"
)

// agree reports whether a writer and a reader can give a message the same indexes. conformance/registry/doc.go
// explains the cases in which they cannot.
func agree(writer, reader string, m protoreflect.MessageDescriptor) bool {
	var expected protogen.Counting
	switch {
	case writer == "go" && reader == "go":
		expected = protogen.FieldsFirst
	case writer == "go":
		expected = protogen.Declared
	case writer == "python" && reader == "javascript":
		expected = protogen.WithoutEntries
	default:
		return true
	}
	return slices.Equal(protogen.Counting(protogen.All).Indexes(m), expected.Indexes(m))
}

func valueOf(m protoreflect.MessageDescriptor) []byte { return []byte(jsonText(protogen.Value(m, 1))) }

// exchange lets a library register the schema and write a record of each message to a topic that validates payloads.
// The readers and gregor read the records.
func (g *generated) exchange(writer *driver, readers []*driver, normalize bool) (err error) {
	r := request{Topic: fmt.Sprint(writer.name, "-", g.seed), Part: "value", Format: "PROTOBUF", Normalize: normalize}
	if r.Descriptors, err = proto.Marshal(g.Set); err != nil {
		return err
	}
	kafka, err := createTopic(r.Topic, r.Part, true)
	if err != nil {
		return err
	}
	defer kafka.Close()
	var written []protoreflect.MessageDescriptor
	for _, m := range g.Messages() {
		if !slices.ContainsFunc(readers, func(d *driver) bool { return agree(writer.name, d.name, m) }) {
			continue
		}
		r.Message, r.content = string(m.FullName()), content{Value: valueOf(m)}
		if r.content, err = writer.call(r); err == nil {
			err = kafka.ProduceSync(context.Background(), &kgo.Record{Value: r.Payload}).FirstErr()
		}
		g.record(err, "%s writes valid records", writer.name)
		if err != nil {
			continue
		}
		written = append(written, m)
		for _, reader := range readers {
			got, err := reader.call(r)
			g.recordRead(writer.name, reader.name, m, cmp.Or(err, compareJSON(got.Value, valueOf(m))))
		}
	}
	lines, err := consume(r.Topic, r.Part, len(written))
	for i, line := range lines {
		g.recordRead(writer.name, "gregor", written[i], compareMessage(line, written[i]))
	}
	return err
}

// compareMessage accepts every JSON spelling of the message's value. gregor prints the declared names of fields.
func compareMessage(text []byte, m protoreflect.MessageDescriptor) error {
	got, want := dynamicpb.NewMessage(m), dynamicpb.NewMessage(m)
	err := errors.Join(protojson.Unmarshal(text, got), protojson.Unmarshal(valueOf(m), want))
	if err != nil || !proto.Equal(got, want) {
		return errors.Join(fmt.Errorf("got %s, want %s", text, valueOf(m)), err)
	}
	return nil
}

func (g *generated) recordRead(writer, reader string, m protoreflect.MessageDescriptor, err error) {
	if err != nil {
		err = fmt.Errorf("%s: %w", m.FullName(), err)
	}
	if agree(writer, reader, m) {
		g.record(err, "%s reads the records of %s", reader, writer)
	}
}
