package console

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// Limits on what a preview shows of a record.
const (
	previewBytes   = 3000 // of a key or value
	previewHeaders = 20
)

func produceEncodings() []changeOption { return changeOptions("text", "Text", "base64", "Base64") }

func produceValueEncodings() []changeOption {
	return append(produceEncodings(), changeOptions("null", "Null (tombstone)")...)
}

func produceForm(r *request, in changeInput) (*changeForm, error) {
	t, err := targetTopic(r, "topic")
	if err != nil {
		return nil, err
	}
	form, subjects := new(changeForm), r.subjectsOfTopic(t.Name)
	defer subjects.close()
	valueSchema, keySchema := subjects.fields(in, "value", "Value"), subjects.fields(in, "key", "Key")
	form.notes = subjects.notes()
	return form.
		row(&changeField{Name: "key", Label: "Key", Hint: "Empty text is a null key."},
			&changeField{Name: "partition", Label: "Partition", Numeric: true, Placeholder: "By key", Hint: fmt.Sprintf("0 to %d", t.Partitions-1)}).
		row(&changeField{Name: "value", Label: "Value", Lines: 7, Hint: "Text is sent as UTF-8, with LF as the line end. Use base64 for other bytes."}).
		row(valueSchema...).
		row(keySchema...).
		row(&changeField{Name: "headers", Label: "Headers", Lines: 3, Hint: "One name=value per line. A name alone has a null value."}).
		row(&changeField{Name: "key-encoding", Label: "Key encoding", Options: produceEncodings()},
			&changeField{Name: "value-encoding", Label: "Value encoding", Options: produceValueEncodings()},
			&changeField{Name: "headers-encoding", Label: "Header value encoding", Options: produceEncodings()}), nil
}

// produceBytes decodes the text of a field. The result is nil only for the encoding null.
func produceBytes(field, encoding, text string) ([]byte, error) {
	switch {
	case encoding == "null" && text != "":
		return nil, fieldErrorf(field, "a null value has no text: clear the field, or choose another encoding")
	case encoding == "null":
		return nil, nil
	case encoding == "text":
		return append([]byte{}, text...), nil
	}
	data, err := base64.RawStdEncoding.AppendDecode([]byte{}, []byte(strings.TrimRight(strings.Join(strings.Fields(text), ""), "=")))
	return data, blameField(field, err)
}

// enteredRecord returns the record of the form, and whether all of it was entered as text.
func enteredRecord(in changeInput) (record kgo.Record, text bool, err error) {
	keys, badKeys := in.choice("key-encoding", produceEncodings())
	values, badValues := in.choice("value-encoding", produceValueEncodings())
	headers, badHeaders := in.choice("headers-encoding", produceEncodings())
	lines, badLines := in.lines("headers")
	if err := cmp.Or(badKeys, badValues, badHeaders, badLines); err != nil {
		return record, false, err
	}
	if keys != "text" || in.exact("key") != "" {
		if record.Key, err = produceBytes("key", keys, in.exact("key")); err != nil {
			return record, false, err
		}
	}
	if record.Value, err = produceBytes("value", values, in.exact("value")); err != nil {
		return record, false, err
	}
	for i, line := range lines {
		name, value, hasValue := strings.Cut(line, "=")
		header := kgo.RecordHeader{Key: name}
		if hasValue {
			if header.Value, err = produceBytes("headers", headers, value); err != nil {
				return record, false, fieldErrorf("headers", "header %d: %v", i+1, err)
			}
		}
		record.Headers = append(record.Headers, header)
	}
	return record, keys == "text" && values != "base64" && headers == "text", nil
}

func planProduce(r *request, in changeInput, earlier any) (*changePlan, error) {
	t, err := targetTopic(r, "topic")
	if err != nil {
		return nil, err
	}
	record, text, badRecord := enteredRecord(in)
	partition, badPartition := in.number("partition", 0, int64(t.Partitions-1), -1)
	if err := cmp.Or(badRecord, badPartition); err != nil {
		return nil, err
	}
	record.Partition = int32(partition)
	registry, entered := r.registry(), record
	encoding, err := encodeRecord(registry, in, &record)
	if err != nil {
		return nil, err
	}
	plan, err := planRecord(r, t, &record, earlier)
	if err != nil {
		return nil, err
	}
	plan.Facts, plan.Warnings = append(encoding.facts, plan.Facts...), append(plan.Warnings, encoding.warnings...)
	if text && (encoding.flags == nil || !registry.external) { // the URL of a registry may contain a password
		entered.Topic, entered.Partition = record.Topic, record.Partition
		plan.Command = produceCommand(r, &entered, encoding.flags)
	}
	return plan, nil
}

// produceCommand returns the command that produces a record of text, or "" if there is none.
func produceCommand(r *request, record *kgo.Record, schemaFlags []string) string {
	var flags []string
	if record.Partition >= 0 {
		flags = []string{"--partition", strconv.Itoa(int(record.Partition))}
	}
	flags = append(flags, schemaFlags...)
	if record.Key != nil {
		flags = append(flags, "--key", string(record.Key))
	}
	for _, h := range record.Headers {
		if h.Value == nil || h.Key == "" {
			return ""
		}
		flags = append(flags, "--header", h.Key+"="+string(h.Value))
	}
	if record.Value == nil && record.Key != nil {
		return r.changeCommand("gregor produce", []string{record.Topic}, append(flags, "--tombstone")...)
	}
	if len(record.Value) == 0 || len(record.Value) > previewBytes {
		return ""
	}
	return r.changeCommand("printf %s "+human.ShellWord(string(record.Value))+" | gregor produce", []string{record.Topic}, append(flags, "--whole")...)
}

// recordPartitions returns the partitions that get a record, and warnings about that choice. Only a tombstone has several.
func recordPartitions(r *request, t admin.TopicOutline, record *kgo.Record, earlier any) ([]int32, []string, error) {
	pinned, isConfirmation := earlier.([]int32)
	switch {
	case isConfirmation: // the choice for a null key is random, and that for a key takes a search
		return pinned, nil, nil
	case record.Partition >= 0:
		return []int32{record.Partition}, nil, nil
	case record.Key == nil:
		return []int32{int32(kgo.StickyPartitioner().ForTopic(t.Name).Partition(record, t.Partitions))}, nil, nil
	}
	partitions, notices, err := records.Place(r.ctx, r.brokers, record)
	if err != nil {
		return nil, nil, fmt.Errorf("%w; enter a partition, or use gregor produce", err)
	}
	return partitions, notices, nil
}

// planRecord plans to write a record to a topic. It sets the record's topic, and its partition if that is negative. The
// partition stays negative for a tombstone that goes to several.
func planRecord(r *request, t admin.TopicOutline, record *kgo.Record, earlier any) (*changePlan, error) {
	if topic.IsBrokerState(t.Name) {
		return nil, fmt.Errorf("clients cannot write to the internal topic %s", t.Name)
	}
	record.Topic = t.Name
	partitions, warnings, err := recordPartitions(r, t, record, earlier)
	if err != nil {
		return nil, err
	}
	if len(partitions) == 1 {
		record.Partition = partitions[0]
	}
	summary := fmt.Sprintf("key %s, value %s, %s", previewSize(record.Key), previewSize(record.Value), plural(int64(len(record.Headers)), "header"))
	plan := &changePlan{
		Resource: "topic " + t.Name, Warnings: warnings,
		Facts:    []changeFact{previewData("Key", record.Key, previewBytes), previewData("Value", record.Value, previewBytes)},
		identity: []any{t.ID, t.Partitions, recordSum(record)}, pinned: partitions,
		apply: func(ctx context.Context) (changeResult, error) { return writeRecord(ctx, r, *record, partitions) },
	}
	for _, n := range partitions {
		p := topic.Partition{Topic: t.Name, Partition: n}
		plan.Changes = append(plan.Changes, admin.Change{Resource: "record in " + p.String(), New: &summary})
	}
	for _, h := range record.Headers[:min(len(record.Headers), previewHeaders)] {
		plan.Facts = append(plan.Facts, previewData("Header "+shorten(100, h.Key), h.Value, previewBytes/10))
	}
	if n := len(record.Headers) - previewHeaders; n > 0 {
		plan.Facts = append(plan.Facts, changeFact{Name: "Headers", Value: fmt.Sprintf("and %d more", n)})
	}
	if record.Value == nil {
		plan.Warnings = append(plan.Warnings, "In a compacted topic, a null value deletes the earlier records with this key.")
	}
	if earlier == nil { // a confirmation shows no warnings, so it need not wait for the registry
		subjects := r.subjectsOfTopic(t.Name)
		defer subjects.close()
		plan.Warnings = append(plan.Warnings, subjects.warnings(record)...)
		plan.Facts = append(subjects.registry.previewDecoded(record), plan.Facts...)
	}
	return plan, nil
}

// writeRecord writes a record to each partition. The result links to the last one.
func writeRecord(ctx context.Context, r *request, record kgo.Record, partitions []int32) (result changeResult, _ error) {
	var places []string
	for _, record.Partition = range partitions {
		offset, err := r.client.ProduceOne(ctx, record)
		if err != nil && places != nil {
			err = fmt.Errorf("the record was written only to %s: %w", strings.Join(places, " and to "), err)
		}
		if err != nil {
			return changeResult{}, explainInvalidRecord(r, &record, err)
		}
		p := topic.Partition{Topic: record.Topic, Partition: record.Partition}
		places = append(places, fmt.Sprintf("%v at offset %d", p, offset))
		result = changeResult{
			"Wrote the record to " + strings.Join(places, " and to ") + ".",
			urlOf("record", "topic", p.Topic, "partition", p.Partition, "offset", offset), "Open the record",
		}
	}
	return result, nil
}

// recordSum returns a checksum of the key, the value and the headers.
func recordSum(record *kgo.Record) []byte {
	h := sha256.New()
	add := func(data []byte) {
		fmt.Fprintln(h, len(data), data == nil)
		h.Write(data)
	}
	add(record.Key)
	add(record.Value)
	for _, header := range record.Headers {
		add([]byte(header.Key))
		add(header.Value)
	}
	return h.Sum(nil)
}

func previewSize(data []byte) string {
	if data == nil {
		return "null"
	}
	return "of " + plural(int64(len(data)), "byte")
}

// previewData shows the start of some bytes, as text if that needs no escapes.
func previewData(name string, data []byte, limit int) changeFact {
	switch {
	case data == nil:
		return changeFact{Name: name, Value: "null"}
	case len(data) == 0:
		return changeFact{Name: name, Value: "empty"}
	}
	text := shorten(limit, string(data[:min(len(data), limit+1)]))
	if human.PrintableLines(text) != text {
		name, text = name+" (base64)", shorten(limit, base64.StdEncoding.EncodeToString(data[:min(len(data), limit)]))
	}
	return changeFact{Name: name, Value: text, Code: true}
}
