package main

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/client/decode"
	"github.com/gregor-kafka/gregor/internal/client/filter"
	"github.com/gregor-kafka/gregor/internal/client/schemas"
	"github.com/gregor-kafka/gregor/internal/client/search"
	"github.com/gregor-kafka/gregor/internal/client/typed"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

const decodingHelp = `--filter takes a condition on key, value, headers, topic, partition, offset and timestamp, in the syntax of
expr-lang.org. Numbers are exact, and a record without a field does not match. A record that cannot be decoded
or compared is reported. --grep searches the bytes, and with --decode also the decoded form.

--decode prints Avro, Protobuf, numbers and Kafka's internal topics as JSON. Schemas come from the cluster's
built-in registry, from --schema-registry or from files. The flags for formats and schemas
imply --decode; with --decode=false they apply only to --filter and --grep. On a terminal, or with --readable, dates,
times and Debezium's decimals appear as such. -o json has that form in keyReadable and valueReadable.

On a terminal, text output decodes the keys and values that have a schema ID even without --decode.
--decode=false prints their bytes, as a pipe or a file receives them.`

// decodingFlags are the flags of gregor consume that decode and filter records.
type decodingFlags struct {
	expression, pattern    string
	decode, readable       bool
	keyFormat, valueFormat string
	schemas                decode.Sources

	// An interrupt does not cancel ctx, because a record that failed for that reason would still be committed.
	ctx                   context.Context
	decoder               *decode.Decoder
	builtIn               *schemas.Client // connects on first use
	automatic             bool            // the output is a terminal, and no flag says whether to decode
	keyTree, valueTree    typed.Builder
	release               func() // closes the connection to the built-in registry
	notify                func(string)
	unfiltered, undecoded int64  // records that failed
	warned                bool   // the decoder's warning has been printed
	filterFlags           string // names the flags that select records
}

func (f *decodingFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.expression, "filter", "", "print only records that satisfy this `expression`, such as 'value.total > 100'")
	flags.StringVar(&f.pattern, "grep", "", "print only records whose key, value or header (as name=value) matches this regular `expression`")
	f.addFormats(cmd)
}

// addFormats adds only the flags that decode.
func (f *decodingFlags) addFormats(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.BoolVar(&f.readable, "readable", false, "decode, and print dates, times, decimals and union branches for people; the default with --decode on a terminal")
	flags.BoolVar(&f.decode, "decode", false, "print keys and values in their decoded form; on a terminal, the default for those with a schema ID")
	flags.StringVar(&f.keyFormat, "key-format", "auto", "`format` of the keys; see --value-format")
	flags.StringVar(&f.valueFormat, "value-format", "auto", "`format` of the values: json, text, bytes, a number such as int64, uuid, avro:NAME or protobuf:NAME")
	flags.StringArrayVar(&f.schemas.Files, "schema", nil, "Avro or Protobuf schema `file`, descriptor set, or folder of them; can be repeated")
	addRegistryFlags(cmd, &f.schemas.RegistryURL, &f.schemas.RegistryConfig)
	flags.StringVar(&f.schemas.Context, "schema-context", "", "look up schema IDs in this `context` of the registry (default: the one in which the topic's subject has the ID)")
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
	hasFormat := slices.ContainsFunc([]string{"key-format", "value-format", "schema", "schema-registry", "schema-context"}, changed)
	if !changed("decode") {
		f.decode = hasFormat || f.readable
		f.automatic = !f.decode && isTerminal(cmd.OutOrStdout())
	}
	if !changed("readable") {
		f.readable = isTerminal(cmd.OutOrStdout())
	}
	f.ctx = context.WithoutCancel(cmd.Context())
	if err := checkRegistryFlags(cmd, f.schemas.RegistryURL); err != nil {
		return err
	}
	f.builtIn, f.release = o.Brokers.Registry()
	if f.decode || f.expression != "" || hasFormat && changed("grep") {
		if err := f.openDecoder(changed); err != nil {
			return err
		}
	}
	return f.openFilter(changed, o)
}

func (f *decodingFlags) openDecoder(changed func(string) bool) error {
	catalog, err := decode.Open(f.schemas)
	if err != nil {
		return err
	}
	catalog = catalog.WithBuiltIn(f.builtIn)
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
	return nil
}

func (f *decodingFlags) openFilter(changed func(string) bool, o *records.ConsumeOptions) error {
	selected, err := filter.New("", f.expression, f.decoder)
	if err != nil {
		return fmt.Errorf("--filter: %w", err)
	}
	if changed("grep") {
		pattern, err := regexp.Compile(f.pattern)
		if err != nil {
			return fmt.Errorf("--grep: %w", err)
		}
		selected = selected.WithPattern(pattern, f.decoder)
	}
	if selected == nil {
		return nil
	}
	given := slices.DeleteFunc([]string{"filter", "grep"}, func(name string) bool { return !changed(name) })
	f.filterFlags = "--" + strings.Join(given, " or --")
	suggestDecode := f.decoder == nil && !changed("decode")
	o.Filter = func(r *kgo.Record) (bool, error) {
		if suggestDecode && (namesSchema(r, decode.Key) || namesSchema(r, decode.Value)) {
			suggestDecode = false
			f.notify(fmt.Sprintf("records of topic %s seem to have a schema ID, but --grep searches only their bytes; add --decode to search their decoded form", r.Topic))
		}
		defer f.warn()
		return selected.Match(f.ctx, r)
	}
	o.OnFilterError = func(r *kgo.Record, err error) { f.count(&f.unfiltered, r, f.filterFlags+" failed: "+err.Error()) }
	return nil
}

// warn prints the decoder's warning once.
func (f *decodingFlags) warn() {
	if warning := f.decoder.Warning(); warning != "" && !f.warned {
		f.warned = true
		f.notify(human.Printable(warning))
	}
}

// count adds a record to a counter of failures, and reports the first one.
func (f *decodingFlags) count(failures *int64, r *kgo.Record, reason string) {
	*failures++
	if *failures == 1 {
		f.notify(fmt.Sprintf("%s-%d offset %d: %s", r.Topic, r.Partition, r.Offset, human.Printable(reason)))
	}
}

// decodeRecord returns results that are valid until its next call.
func (f *decodingFlags) decodeRecord(r *kgo.Record) (key, value decode.Result) {
	key, value = f.decoder.Decode(f.ctx, &f.keyTree, r, decode.Key), f.decoder.Decode(f.ctx, &f.valueTree, r, decode.Value)
	f.warn()
	if value.Error != "" {
		f.count(&f.undecoded, r, "cannot decode the value: "+value.Error)
	} else if key.Error != "" {
		f.count(&f.undecoded, r, "cannot decode the key: "+key.Error)
	}
	return key, value
}

// text returns an encoder that applies --decode before the pattern.
func (f *decodingFlags) text(pattern *records.Format) records.Encoder {
	if f.automatic {
		return f.terminalText(pattern)
	}
	if !f.decode {
		return pattern.Append
	}
	return func(dst []byte, r *kgo.Record) []byte {
		key, value := f.decodeRecord(r)
		decoded := *r
		decoded.Key, decoded.Value = f.printed(key, r.Key), f.printed(value, r.Value)
		return pattern.Append(dst, &decoded)
	}
}

// printed returns the JSON of a key or value on one line, or data if it has no JSON.
func (f *decodingFlags) printed(r decode.Result, data []byte) []byte {
	switch {
	case !r.Structured():
		return data
	case f.readable:
		return r.Value.AppendJSON(nil, typed.Readable)
	}
	return r.Value.AppendJSON(nil, typed.Plain)
}

// json returns the encoder for -o json.
func (f *decodingFlags) json() records.Encoder {
	if !f.decode {
		return f.suggest("--decode", records.AppendJSON)
	}
	return func(dst []byte, r *kgo.Record) []byte {
		key, value := f.decodeRecord(r)
		return search.AppendJSON(dst, r, key, value)
	}
}

// finish reports the numbers of failures, and adds those of the filter to the command's error.
func (f *decodingFlags) finish(cmd *cobra.Command, err error) error {
	f.release()
	if f.undecoded > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "printed %s without decoding\n", human.Count(f.undecoded, "record"))
	}
	if f.unfiltered > 0 {
		err = errors.Join(err, fmt.Errorf("skipped %s for which %s failed", human.Count(f.unfiltered, "record"), f.filterFlags))
	}
	return err
}
