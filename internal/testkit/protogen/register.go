package protogen

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
)

// A Form is a way in which clients send a schema.
type Form struct {
	Name       string
	Descriptor bool
	JSONNames  bool // each field has a json_name, as in protoc's output; generated code has only the declared ones
	Normalize  bool
}

// Forms lists all forms.
var Forms = []Form{
	{Name: "text"},
	{Name: "descriptor", Descriptor: true},
	{Name: "descriptor-json-names", Descriptor: true, JSONNames: true},
	{Name: "normalized-text", Normalize: true},
	{Name: "normalized-descriptor", Descriptor: true, Normalize: true},
	{Name: "normalized-descriptor-json-names", Descriptor: true, JSONNames: true, Normalize: true},
}

// Counting returns how the message indexes of a schema in this form are defined.
func (form Form) Counting() Counting {
	if form.Descriptor {
		return All
	}
	return Declared
}

// CheckDescriptor returns an error unless a served descriptor has the meaning and the message indexes of the registered schema.
func (form Form) CheckDescriptor(registered, served *Schema) error {
	return errors.Join(registered.Compare(served), registered.CompareIndexes(form.Counting(), served, All))
}

// CheckText is CheckDescriptor for a served text. Java clients count its declared messages. If a descriptor was registered,
// Go clients, which count all messages, must get the same indexes.
func (form Form) CheckText(registered, served *Schema) error {
	return errors.Join(registered.Compare(served), registered.CompareIndexes(form.Counting(), served, Declared),
		registered.CompareIndexes(form.Counting(), served, form.Counting()))
}

// A Registry sends a request such as "GET /subjects". It returns the body of the response, or an error unless the status is 200.
type Registry func(request, body string) (string, error)

// A Served is what a registry returns for the files of a schema.
type Served struct {
	Texts      []File
	Serialized *Schema // with format=serialized
}

// Register registers each file under a new subject, and fetches it by its ID. s is the compiled form of the files.
func (r Registry) Register(files []File, s *Schema, form Form) (served Served, err error) {
	set := proto.CloneOf(s.Set)
	for _, f := range files {
		d := set.File[slices.IndexFunc(set.File, func(d *descriptorpb.FileDescriptorProto) bool { return d.GetName() == f.Name })]
		if f.Text, err = form.schemaOf(f, d); err != nil {
			return served, err
		}
		if f.Text, err = r.roundTrip(f, form, d); err != nil {
			return served, fmt.Errorf("%s: %w", f.Name, err)
		}
		served.Texts = append(served.Texts, f)
	}
	served.Serialized, err = link(set)
	return served, err
}

func (form Form) schemaOf(f File, d *descriptorpb.FileDescriptorProto) (string, error) {
	if !form.Descriptor {
		return f.Text, nil
	}
	if !form.JSONNames {
		dropJSONNames(d.Extension, d.MessageType)
	}
	data, err := proto.MarshalOptions{Deterministic: true}.Marshal(d)
	return base64.StdEncoding.EncodeToString(data), err
}

// dropJSONNames leaves only the declared names, which the generator spells with an underscore or a hyphen.
func dropJSONNames(fields []*descriptorpb.FieldDescriptorProto, messages []*descriptorpb.DescriptorProto) {
	for _, f := range fields {
		if !strings.ContainsAny(f.GetJsonName(), "_-") {
			f.JsonName = nil
		}
	}
	for _, m := range messages {
		dropJSONNames(slices.Concat(m.Field, m.Extension), m.NestedType)
	}
}

type entry struct {
	ID     int
	Schema string
}

func (r Registry) call(request, body string) (e entry, _ error) {
	response, err := r(request, body)
	if err == nil {
		err = json.Unmarshal([]byte(response), &e)
	}
	return e, err
}

// post sends a text of the file to the file's subject.
func (r Registry) post(f File, form Form, route, text string) (entry, error) {
	references := []any{}
	for _, name := range f.Imports {
		references = append(references, map[string]any{"name": name, "subject": form.Name + "-" + name, "version": 1})
	}
	body, err := json.Marshal(map[string]any{"schemaType": "PROTOBUF", "schema": text, "references": references})
	if err != nil {
		return entry{}, err
	}
	return r.call(fmt.Sprintf("POST /subjects/%s-%s%s?normalize=%t", form.Name, f.Name, route, form.Normalize), string(body))
}

// roundTrip registers a file, returns the served text and replaces d with the served descriptor. A lookup must find both the
// registered and the served text.
func (r Registry) roundTrip(f File, form Form, d *descriptorpb.FileDescriptorProto) (string, error) {
	registered, err := r.post(f, form, "/versions", f.Text)
	if err != nil {
		return "", err
	}
	byID := fmt.Sprint("GET /schemas/ids/", registered.ID)
	served, err := r.call(byID, "")
	if err != nil {
		return "", err
	}
	for name, text := range map[string]string{"registered": f.Text, "served": served.Schema} {
		found, err := r.post(f, form, "", text)
		if err != nil || found.ID != registered.ID {
			return "", errors.Join(fmt.Errorf("a lookup of the %s schema returns the ID %d, want %d", name, found.ID, registered.ID), err)
		}
	}
	serialized, err := r.call(byID+"?format=serialized", "")
	if err != nil {
		return "", err
	}
	data, err := base64.StdEncoding.DecodeString(serialized.Schema)
	err = errors.Join(err, proto.Unmarshal(data, d))
	d.Name = &f.Name // clients take it from the reference
	return served.Schema, err
}
