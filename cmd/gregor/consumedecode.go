package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/client/decode"
	"github.com/gregor-kafka/gregor/internal/client/filter"
	"github.com/gregor-kafka/gregor/internal/client/search"
	"github.com/gregor-kafka/gregor/internal/human"
)

const decodingHelp = `--filter takes a condition on key, value, headers, topic, partition, offset and timestamp, in the syntax of
expr-lang.org. Numbers are exact, and a record without a field does not match. --decode prints Avro, Protobuf,
numbers and Kafka's internal topics as JSON. The flags for formats and schemas imply it; with --decode=false
they apply only to --filter.`

// decodingFlags are the flags of gregor consume that decode and filter records.
type decodingFlags struct {
	expression             string
	decode                 bool
	keyFormat, valueFormat string
	schemas                decode.Sources

	// An interrupt does not cancel ctx, because a record that failed for that reason would still be committed.
	ctx                   context.Context
	decoder               *decode.Decoder
	notify                func(string)
	unfiltered, undecoded int64 // records that failed
}

func (f *decodingFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.expression, "filter", "", "print only records that satisfy this `expression`, such as 'value.total > 100'")
	flags.BoolVar(&f.decode, "decode", false, "print keys and values in their decoded form")
	flags.StringVar(&f.keyFormat, "key-format", "auto", "`format` of the keys; see --value-format")
	flags.StringVar(&f.valueFormat, "value-format", "auto", "`format` of the values: json, text, bytes, a number such as int64, uuid, avro:NAME or protobuf:NAME")
	flags.StringArrayVar(&f.schemas.Files, "schema", nil, "Avro or Protobuf schema `file`, descriptor set, or folder of them; can be repeated")
	flags.StringVar(&f.schemas.RegistryURL, "schema-registry", "", "`URL` of a Confluent-compatible schema registry, which may contain user:password")
	bindEnvironment(cmd, "schema-registry", "GREGOR_SCHEMA_REGISTRY")
	formats := (*decode.Catalog)(nil).Formats()
	completeWords(cmd, "key-format", formats...)
	completeWords(cmd, "value-format", formats...)
}

// open reads the schemas and sets the filter of o.
func (f *decodingFlags) open(cmd *cobra.Command, o *records.ConsumeOptions) error {
	changed := cmd.Flags().Changed
	if changed("filter") && strings.TrimSpace(f.expression) == "" {
		return errors.New("--filter is empty: give an expression, or leave the flag out")
	}
	if !changed("decode") {
		f.decode = slices.ContainsFunc([]string{"key-format", "value-format", "schema", "schema-registry"}, changed)
	}
	if !f.decode && f.expression == "" {
		return nil
	}
	catalog, err := decode.Open(f.schemas)
	if err != nil {
		return err
	}
	if len(f.schemas.Files) > 0 && !changed("key-format") && !changed("value-format") {
		names := slices.DeleteFunc(catalog.Formats(), func(name string) bool { return !strings.Contains(name, ":") })
		if len(names) != 1 {
			return fmt.Errorf("--schema has %s; choose one with --value-format: %.1000s", human.Count(len(names), "schema"), strings.Join(names, ", "))
		}
		f.valueFormat = names[0]
	}
	if f.decoder, err = catalog.Decoder(f.keyFormat, f.valueFormat); err != nil {
		return fmt.Errorf("--key-format or --value-format: %w", err)
	}
	f.ctx = context.WithoutCancel(cmd.Context())
	if f.expression == "" {
		return nil
	}
	selected, err := filter.New("", f.expression, f.decoder)
	if err != nil {
		return fmt.Errorf("--filter: %w", err)
	}
	o.Filter = func(r *kgo.Record) (bool, error) { return selected.Match(f.ctx, r) }
	o.OnFilterError = func(r *kgo.Record, err error) { f.count(&f.unfiltered, r, "--filter failed: "+err.Error()) }
	return nil
}

// count adds a record to a counter of failures, and reports the first one.
func (f *decodingFlags) count(failures *int64, r *kgo.Record, reason string) {
	*failures++
	if *failures == 1 {
		f.notify(fmt.Sprintf("%s-%d offset %d: %s", r.Topic, r.Partition, r.Offset, human.Printable(reason)))
	}
}

func (f *decodingFlags) decodeRecord(r *kgo.Record) (key, value decode.Value) {
	key, value = f.decoder.Key(f.ctx, r.Topic, r.Key), f.decoder.Value(f.ctx, r.Topic, r.Key, r.Value)
	if value.Error != "" {
		f.count(&f.undecoded, r, "cannot decode the value: "+value.Error)
	} else if key.Error != "" {
		f.count(&f.undecoded, r, "cannot decode the key: "+key.Error)
	}
	return key, value
}

// text returns an encoder that applies --decode before encode.
func (f *decodingFlags) text(encode records.Encoder) records.Encoder {
	if !f.decode {
		return encode
	}
	return func(dst []byte, r *kgo.Record) []byte {
		key, value := f.decodeRecord(r)
		decoded := *r
		decoded.Key, decoded.Value = search.Decoded(key).Bytes(r.Key), search.Decoded(value).Bytes(r.Value)
		return encode(dst, &decoded)
	}
}

// json returns the encoder for -o json.
func (f *decodingFlags) json() records.Encoder {
	if !f.decode {
		return records.AppendJSON
	}
	return func(dst []byte, r *kgo.Record) []byte {
		key, value := f.decodeRecord(r)
		return search.AppendJSON(dst, r, key, value)
	}
}

// finish reports the numbers of failures, and adds those of the filter to the command's error.
func (f *decodingFlags) finish(cmd *cobra.Command, err error) error {
	if f.undecoded > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "printed %s without decoding\n", human.Count(f.undecoded, "record"))
	}
	if f.unfiltered > 0 {
		err = errors.Join(err, fmt.Errorf("skipped %s for which --filter failed", human.Count(f.unfiltered, "record")))
	}
	return err
}
