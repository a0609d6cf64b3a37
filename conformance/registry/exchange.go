package main

import (
	"bytes"
	"context"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"google.golang.org/protobuf/proto"

	"github.com/gregor-kafka/gregor/internal/testkit/protogen"
)

//go:embed testdata/schemas
var schemaFiles embed.FS

// A scenario is a schema and a value that every library writes to one topic. Every library then reads the whole topic.
type scenario struct {
	name, format, part string
	file               string
	referenceName      string // of the file "address" with the same extension, if the schema refers to it
	message            string
	value              string // %q stands for the writer
}

const (
	order      = `{"id":1234567890123,"writer":%q,"note":"größer","status":"PAID","prices":[1.5,-2.25],"counts":{"a":1},"address":{"city":"Praha"}}`
	protoOrder = `{"writer":%q,"lines":[{"writer":"x","quantity":2}],"address":{"city":"Praha"},"time":"2026-01-02T03:04:05Z","note":"größer","status":"PAID","card":"x"}`
)

var scenarios = []scenario{
	{"avro", "AVRO", "value", "plain.avsc", "", "", order},
	{"avro-key", "AVRO", "key", "plain.avsc", "", "", order},
	{"avro-reference", "AVRO", "value", "order.avsc", "shop.common.Address", "", order},
	{"json", "JSON", "value", "plain.json", "", "", order},
	{"json-reference", "JSON", "value", "order.json", "address.json", "", order},
	{"protobuf-reference", "PROTOBUF", "value", "order.proto", "address.proto", "shop.Order", protoOrder},
	{"protobuf-second-key", "PROTOBUF", "key", "order.proto", "address.proto", "shop.Shipment", `{"writer":%q,"parcels":[{"writer":"x","weight":0.5}]}`},
	{"protobuf-nested", "PROTOBUF", "value", "order.proto", "address.proto", "shop.Shipment.Parcel", `{"writer":%q,"weight":0.5}`},
	{"protobuf-map", "PROTOBUF", "value", "stock.proto", "", "shop.Stock", `{"writer":%q,"counts":{"a":1}}`},
	{"protobuf-nested-after-map", "PROTOBUF", "value", "stock.proto", "", "shop.Stock.Line", `{"writer":%q,"quantity":2}`},
}

// unreadable lists, for a scenario and a reader, the writers whose records that library cannot read. A check fails if it can.
// These pairs fail with Confluent's registry too; see conformance/registry/doc.go.
var unreadable = map[[2]string][]string{
	{"protobuf-nested-after-map", "go"}:         {"gregor"},
	{"protobuf-nested-after-map", "javascript"}: {"python", "go"},
}

// An exchange is one run of a scenario.
type exchange struct {
	scenario
	request request
	kafka   *kgo.Client
	writers []string // of each record in the topic
}

func exchangeRecords() error {
	drivers := newDrivers()
	for _, d := range drivers {
		if err := d.start(); err != nil {
			return err
		}
		defer d.stop()
	}
	for _, s := range scenarios {
		capable := slices.DeleteFunc(slices.Clone(drivers), func(d *driver) bool { return !d.supports(s.format) })
		if err := s.run(capable, s.name, false); err != nil {
			return err
		}
		// Another library is the first to register the schema this time.
		slices.Reverse(capable)
		if err := s.run(capable, s.name+"-validated", true); err != nil {
			return err
		}
	}
	return nil
}

func (s scenario) run(drivers []*driver, topic string, validated bool) (err error) {
	e := &exchange{scenario: s}
	if e.request, err = s.newRequest(topic); err != nil {
		return err
	}
	if e.kafka, err = createTopic(topic, s.part, validated); err != nil {
		return err
	}
	defer e.kafka.Close()

	var errs []error
	for _, d := range drivers {
		errs = append(errs, e.write(d, false))
		if d.headers {
			errs = append(errs, e.write(d, true))
		}
	}
	report(errors.Join(append(errs, e.writeWithGregor())...), "%s: %s write", topic, strings.Join(e.writers, ", "))
	records, err := e.fetch()
	if err != nil {
		return err
	}
	for _, d := range drivers {
		count, err := e.read(d, records)
		report(err, "%s: %s reads %d records", topic, d.name, count)
	}
	report(e.readWithGregor(), "%s: gregor consume reads %d records", topic, len(records))
	if validated {
		report(e.checkRejections(records[0]), "%s: invalid records are rejected", topic)
	}
	return nil
}

// createTopic returns a client that produces to the new topic and consumes it.
func createTopic(topic, part string, validated bool) (*kgo.Client, error) {
	create := []string{"topics", "create", topic, "-p", "1"}
	if validated {
		create = append(create, "--config", "confluent."+part+".schema.validation=true", "--config", "gregor.schema.validation=payload")
	}
	if _, err := gregor("", create...); err != nil {
		return nil, err
	}
	return kgo.NewClient(kgo.SeedBrokers(*brokerAddr), kgo.DefaultProduceTopic(topic), kgo.ConsumeTopics(topic))
}

func schemaText(name string) (string, error) {
	text, err := schemaFiles.ReadFile("testdata/schemas/" + name)
	return string(text), err
}

func (s scenario) newRequest(topic string) (r request, err error) {
	r = request{Topic: topic, Part: s.part, Format: s.format, Message: s.message, References: []reference{}}
	if r.Schema, err = schemaText(s.file); err != nil {
		return r, err
	}
	text, err := schemaText("address" + path.Ext(s.file))
	if s.referenceName != "" {
		r.References = []reference{{Name: s.referenceName, Subject: s.referenceName, Schema: text}}
	}
	if err == nil && s.format == "PROTOBUF" {
		r.Descriptors, err = descriptors(protogen.File{Name: s.referenceName, Text: text}, protogen.File{Name: s.file, Text: r.Schema})
	}
	return r, err
}

// descriptors returns a FileDescriptorSet of the last file and its imports.
func descriptors(files ...protogen.File) ([]byte, error) {
	compiled, err := protogen.Compile(files)
	if err != nil {
		return nil, err
	}
	return proto.Marshal(compiled.Set)
}

func (e *exchange) write(d *driver, inHeader bool) error {
	r, writer := e.request, d.name
	if inHeader {
		writer += "+header"
	}
	r.InHeader, r.Value = inHeader, fmt.Appendf(nil, e.value, writer)
	c, err := d.call(r)
	if err == nil && inHeader != (len(c.Headers) > 0) {
		err = fmt.Errorf("the headers are %v", c.Headers)
	}
	if err == nil {
		err = e.produce(c)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", writer, err)
	}
	e.writers = append(e.writers, writer)
	return nil
}

func (e *exchange) produce(c content) error {
	record := &kgo.Record{Value: c.Payload}
	if e.part == "key" {
		record = &kgo.Record{Key: c.Payload, Value: []byte("text")}
	}
	for key, value := range c.Headers {
		record.Headers = append(record.Headers, kgo.RecordHeader{Key: key, Value: value})
	}
	return e.kafka.ProduceSync(context.Background(), record).FirstErr()
}

// writeWithGregor registers the source text, whereas the Protobuf serializers register what their descriptors say.
func (e *exchange) writeWithGregor() error {
	var references []map[string]any
	for _, r := range e.request.References {
		version, err := register(r.Subject, e.format, r.Schema, nil)
		if err != nil {
			return err
		}
		references = append(references, map[string]any{"name": r.Name, "subject": r.Subject, "version": version})
	}
	subject := e.request.Topic + "-" + e.part
	version, err := register(subject, e.format, e.request.Schema, references)
	if err != nil {
		return err
	}
	line, args := fmt.Sprintf(e.value, "gregor"), []string{"produce", e.request.Topic, fmt.Sprintf("--%s-schema=%s@%d", e.part, subject, version)}
	if e.message != "" {
		args = append(args, fmt.Sprintf("--%s-message=%s", e.part, e.message))
	}
	if e.part == "key" {
		line, args = line+"|text", append(args, "--key-separator=|")
	}
	if _, err = gregor(line+"\n", args...); err == nil {
		e.writers = append(e.writers, "gregor")
	}
	return err
}

func register(subject, format, text string, references []map[string]any) (version int, _ error) {
	body := jsonText(map[string]any{"schemaType": format, "schema": text, "references": references})
	response, err := callRegistry("POST /subjects/"+subject+"/versions", body)
	var entry struct{ Version int }
	if err != nil || json.Unmarshal([]byte(response), &entry) != nil || entry.Version == 0 {
		return 0, errors.Join(fmt.Errorf("registering %s: %s", subject, response), err)
	}
	return entry.Version, nil
}

// callRegistry is a protogen.Registry.
func callRegistry(line, body string) (string, error) {
	method, route, _ := strings.Cut(line, " ")
	r, err := http.NewRequest(method, *registryURL+route, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	r.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	data, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s: %s: %s", line, response.Status, data)
	}
	return string(data), err
}

// fetch returns the serialized part of each record of the topic.
func (e *exchange) fetch() (list []content, _ error) {
	if len(e.writers) == 0 {
		return nil, fmt.Errorf("topic %s is empty", e.request.Topic)
	}
	for len(list) < len(e.writers) {
		fetches := e.kafka.PollRecords(context.Background(), len(e.writers)-len(list))
		if err := fetches.Err(); err != nil {
			return nil, err
		}
		for _, record := range fetches.Records() {
			c := content{Payload: record.Value, Headers: map[string][]byte{}}
			if e.part == "key" {
				c.Payload = record.Key
			}
			for _, h := range record.Headers {
				c.Headers[h.Key] = h.Value
			}
			list = append(list, c)
		}
	}
	return list, nil
}

func (e *exchange) read(d *driver, records []content) (count int, _ error) {
	var errs []error
	for i, record := range records {
		if len(record.Headers) > 0 && !d.headers {
			continue
		}
		r := e.request
		r.Schema, r.References, r.content = "", nil, record
		got, err := d.call(r)
		if err == nil {
			err = e.compare(got.Value, i)
		}
		switch known := slices.Contains(unreadable[[2]string{e.name, d.name}], strings.TrimSuffix(e.writers[i], "+header")); {
		case known && err == nil:
			errs = append(errs, fmt.Errorf("the record of %s is listed as unreadable, but was read", e.writers[i]))
		case !known && err != nil:
			errs = append(errs, fmt.Errorf("record of %s (%.12x, headers %x): %w", e.writers[i], record.Payload, record.Headers, err))
		case !known:
			count++
		}
	}
	if count == 0 {
		errs = append(errs, errors.New("no record was read"))
	}
	return count, errors.Join(errs...)
}

// consume returns the key or value of each record as gregor decodes it.
func consume(topic, part string, count int) ([][]byte, error) {
	output, err := gregor("", "consume", topic, "--to-end", "--readable", "--format", "%"+part[:1]+`\n`)
	lines := slices.Collect(bytes.Lines(output))
	if err != nil || len(lines) != count {
		return nil, errors.Join(fmt.Errorf("got %d lines, want %d", len(lines), count), err)
	}
	return lines, nil
}

func (e *exchange) readWithGregor() error {
	lines, err := consume(e.request.Topic, e.part, len(e.writers))
	for i, line := range lines {
		err = errors.Join(err, e.compare(line, i))
	}
	return err
}

// compare returns an error unless text is the JSON value of the record at that offset.
func (e *exchange) compare(text []byte, offset int) error {
	return compareJSON(text, fmt.Appendf(nil, e.value, e.writers[offset]))
}

func compareJSON(text, written []byte) error {
	var got, want any
	if json.Unmarshal(text, &got) != nil || json.Unmarshal(written, &want) != nil || !reflect.DeepEqual(got, want) {
		return fmt.Errorf("got %q, want %q", text, written)
	}
	return nil
}

// checkRejections produces invalid variants of a record that has its schema ID in a prefix.
func (e *exchange) checkRejections(valid content) error {
	var errs []error
	for name, c := range map[string]content{
		"no schema ID":        {Payload: []byte("plain text")},
		"an unknown ID":       {Payload: slices.Concat([]byte{0, 0x7f, 0, 0, 0}, valid.Payload[5:])},
		"an unknown GUID":     {Payload: valid.Payload[5:], Headers: map[string][]byte{"__" + e.part + "_schema_id": append(bytes.Repeat([]byte{1}, 17), 0)}},
		"a truncated payload": {Payload: valid.Payload[:len(valid.Payload)-1]},
	} {
		if err := e.produce(c); !errors.Is(err, kerr.InvalidRecord) {
			errs = append(errs, fmt.Errorf("record with %s: got error %v, want INVALID_RECORD", name, err))
		}
	}
	return errors.Join(errs...)
}

// gregor runs a client command and returns its standard output.
func gregor(input string, args ...string) ([]byte, error) {
	var stderr bytes.Buffer
	cmd := exec.Command(*gregorPath, append(args, "-b", *brokerAddr)...)
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), &stderr
	output, err := cmd.Output()
	if err != nil {
		return output, fmt.Errorf("gregor %s: %w: %s", strings.Join(args, " "), err, stderr.Bytes())
	}
	return output, nil
}
