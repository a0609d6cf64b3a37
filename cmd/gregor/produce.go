package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/client/decode"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// deliveryTimeout is the default of --timeout for gregor produce. It equals Kafka's delivery.timeout.ms.
const deliveryTimeout = 2 * time.Minute

// produceFlags are the flags of gregor produce that do not map directly to an option.
type produceFlags struct {
	parser           records.Parser
	files, headers   []string
	key, inputFormat string
	asJSON, whole    bool
	encoding         encodingFlags
}

func produceCommand() *cobra.Command {
	var o records.ProduceOptions
	var flags produceFlags
	var format render.Format
	cmd := &cobra.Command{
		Use:   "produce TOPIC [FILE...]",
		Short: "Send each line of files or of standard input as a record",
		Long: `Send each line of files or of standard input as a record. A line ends with LF or CRLF, and its bytes
are sent unchanged, except that a leading byte order mark is removed and UTF-16 with one is converted. With
--delimiter or --whole, nothing is converted.

Files are checked before the first record is sent. Of a pipe, which may never end, the command checks what
arrives within a second, up to 16 MiB. After a later mistake it says how many records were sent.

With --json or --input-format json, each object describes a record, as "gregor consume" prints it with
-o json or --json, or as the console downloads it in JSON lines. An array is a list of records. The field
"value" is required, and "key", "headers" and "timestamp", in milliseconds, are optional. A record of an
aborted or unresolved transaction is rejected.
The two flags differ only for data without "keyEncoding" or "valueEncoding": it is base64 with --json,
and text or JSON with --input-format json. --json rejects a string that may be either, such as "user".

With --value-schema or --key-schema, each value or key is JSON and is sent as Avro, Protobuf or checked JSON,
with its schema ID, as Confluent's serializers write it. The schema comes from the cluster's built-in registry
or from --schema-registry. Without these flags the data is sent unchanged, with a warning if it has no
schema ID although the registry has the subject TOPIC-value or TOPIC-key.

A record with a key goes where the topic's producers put that key. The command learns their hash from the
last records, and uses Java's for an empty topic. In a compacted topic, a tombstone goes to each partition
that has the key, for which the command reads the whole topic. --partitioner names the hash instead:
murmur2 (Java), crc32 (librdkafka), fnv1a (sarama) or fnv1a-reference (sarama's reference partitioner).

--timeout limits the wait for a broker and for each acknowledgement, not the whole run. Only the broker
limits the size of a record, up to 128 MiB. -o prints how many records were sent; as text it prints nothing.`,
		Args: cobra.MinimumNArgs(1),
		Example: `  echo hello | gregor produce orders
  gregor produce orders --key-separator : --header source=cli --rate 100 <orders.txt
  gregor produce orders --key alice --tombstone
  echo '{"item":"tea"}' | gregor produce orders --value-schema orders-value
  echo '{"key":"alice","value":{"item":"tea"}}' | gregor produce orders --input-format json
  gregor consume orders --to-end -o json | gregor produce orders-copy --json
  gregor consume orders --tail 1 --decode -o json | sed s/tea/pie/ | gregor produce orders --json --value-schema orders-value`,
	}
	setExitPolicy(cmd, oneIfFailed, "0 if all records were acknowledged, 1 if a record was malformed, rejected or not acknowledged in time, 2 for misuse.")
	addBrokerFlags(cmd, &o.Brokers)
	limit := addTimeoutFlag(cmd, deliveryTimeout)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		o.Topic, o.KeepPartition, flags.files = args[0], flags.parser.KeepPartition, append(flags.files, args[1:]...)
		o.Timeout = limit.limit
		if limit.given {
			o.Brokers.Timeout = o.Timeout
		}
		if err := errors.Join(checkProduceOptions(cmd, o), flags.prepare(cmd), flags.encoding.check(cmd)); err != nil {
			return usageError{err}
		}
		if err := flags.encoding.open(cmd.Context(), o, &flags.parser); err != nil {
			return err
		}
		result, err := produce(cmd, o, &flags)
		if result == nil {
			return err
		}
		return errors.Join(err, render.Write(cmd.OutOrStdout(), format, result, func(*records.Produced) string { return "" }))
	}
	f := cmd.Flags()
	f.VarP(&format, "output", "o", "format of the summary: text, json, jsonl, yaml")
	bindEnvironment(cmd, "output", "GREGOR_OUTPUT")
	f.StringArrayVar(&flags.files, "file", nil, "read this `file`, like the argument FILE; - is standard input")
	f.BoolVar(&flags.whole, "whole", false, "send each file, or all of standard input, as one record, byte for byte")
	f.FuncP("delimiter", "D", `end each record at this `+"`text`"+` instead of at a line end; the escapes are \n, \r, \t, \0 and \\`, func(text string) (err error) {
		flags.parser.Delimiter, err = records.ParseDelimiter(text)
		return err
	})
	f.BoolVar(&flags.asJSON, "json", false, "read each line as a record that gregor consume printed with -o json or --json")
	f.StringVarP(&flags.inputFormat, "input-format", "i", "text", "`format` of each line: text for a value, or json for a record whose strings are text")
	f.StringVarP(&flags.key, "key", "k", "", "give every record this `key`")
	f.StringVarP(&flags.parser.KeySeparator, "key-separator", "K", "", "split each line into key and value at the first occurrence of this `text`")
	f.StringVarP(&flags.parser.NullMarker, "null", "N", "", "send null for a key or value that equals this `text`")
	f.BoolVarP(&flags.parser.Tombstones, "tombstone", "Z", false,
		"send null values: for --key, without reading input; with --key-separator, in place of empty values; otherwise for the key on each line")
	f.StringArrayVarP(&flags.headers, "header", "H", nil, "add this header to every record, as `name=value`; can be repeated")
	f.Int32VarP(&o.Partition, "partition", "p", -1, "partition to write to; -1 chooses it by key")
	f.StringVar(&o.Partitioner, "partitioner", "auto", "`hash` that maps a key to a partition; auto learns it from the topic")
	f.BoolVar(&flags.parser.KeepPartition, "keep-partition", false, `write each JSON record to the partition in its field "partition"`)
	f.Func("rate", "send at most this `rate`: records per second (100, 30/m) or a size per second (10MB)", func(text string) (err error) {
		o.Rate, err = records.ParseRate(text)
		return err
	})
	f.IntVar(&o.BatchSize, "batch-size", 0, "collect up to this many `bytes` in a batch; 0 means 1000000, or the topic's max.message.bytes if that is lower")
	f.StringVarP(&o.Compression, "compression", "z", "none", "compression `codec`: none, gzip, snappy, lz4 or zstd")
	f.StringVar(&o.Acks, "acks", "all", "acknowledgements to wait for: all, 1 or 0")
	f.BoolVar(&o.Idempotent, "idempotent", true, "prevent duplicates when a request is retried; applies only with --acks all")
	flags.encoding.add(cmd)
	excludeFlags(cmd, "json", "input-format")
	excludeFlags(cmd, "key", "key-separator")
	excludeFlags(cmd, "whole", "delimiter", "key-separator", "tombstone")
	excludeFlags(cmd, "partition", "keep-partition", "partitioner")
	completeWords(cmd, "partitioner", records.Partitioners()...)
	completeWords(cmd, "input-format", "text", "json")
	completeWords(cmd, "compression", "none", "gzip", "snappy", "lz4", "zstd")
	completeWords(cmd, "acks", "all", "1", "0")
	return cmd
}

func checkProduceOptions(cmd *cobra.Command, o records.ProduceOptions) error {
	switch {
	case o.Partition < -1:
		return fmt.Errorf("--partition %d: want a partition, or -1 to choose it by key", o.Partition)
	case cmd.Flags().Changed("idempotent") && o.Idempotent && (o.Acks == "0" || o.Acks == "1"):
		return errors.New("--idempotent needs --acks all")
	}
	return errors.Join(topic.ValidateName(o.Topic), o.Validate())
}

// prepare completes the parser, and rejects flags that would have no effect.
func (f *produceFlags) prepare(cmd *cobra.Command) (err error) {
	p, changed := &f.parser, cmd.Flags().Changed
	switch {
	case f.asJSON:
		p.Input = records.Base64JSON
	case f.inputFormat == "json" || f.inputFormat == "jsonl":
		p.Input = records.JSON
	case f.inputFormat != "text":
		return fmt.Errorf("--input-format %q: want text or json", f.inputFormat)
	case p.KeepPartition:
		return errors.New("--keep-partition needs --json or --input-format json")
	case f.whole:
		p.Input = records.Whole
	}
	for _, name := range []string{"key", "key-separator", "null", "tombstone", "whole", "delimiter"} {
		if changed(name) && (p.Input == records.JSON || p.Input == records.Base64JSON) {
			return fmt.Errorf("--%s cannot be combined with JSON input, in which each line describes a whole record", name)
		}
	}
	if changed("key") {
		p.Key = []byte(f.key)
	}
	if f.readsNothing() && (len(f.files) > 0 || changed("delimiter") || changed("null")) {
		return errors.New("--key with --tombstone sends one record and reads no input; to read keys from the input, leave out --key")
	}
	for _, path := range f.files { // before the first record is sent
		if info, err := os.Stat(path); path != "-" && err != nil {
			return fmt.Errorf("%w; the arguments after the topic are files to read", err)
		} else if path != "-" && info.IsDir() {
			return fmt.Errorf("%s is a directory; name the files in it", path)
		}
	}
	p.Headers, err = records.ParseHeaders(f.headers)
	return err
}

func (f *produceFlags) readsNothing() bool { return f.parser.Tombstones && f.parser.Key != nil }

// typesPlainValues reports whether the lines that a user types become values without a schema ID.
func (f *produceFlags) typesPlainValues() bool {
	return f.parser.Input == records.Lines && !f.parser.Tombstones && f.encoding.value.schema == ""
}

// A malformedInput is an error in reading or encoding the input.
type malformedInput struct{ error }

func (e malformedInput) Unwrap() error { return e.error }

func produce(cmd *cobra.Command, o records.ProduceOptions, f *produceFlags) (*records.Produced, error) {
	if len(f.files) == 0 && !f.readsNothing() {
		f.files = []string{"-"}
	}
	var typed any // the stream on which the user may be typing
	if slices.Contains(f.files, "-") {
		typed = cmd.InOrStdin()
	}
	status := startStreamStatus(cmd, "produced", typed)
	defer status.Stop()
	o.OnAck, o.Notify, f.parser.Notify = status.count, status.notice, status.notice
	subjects := newSubjectCheck(cmd.Context(), o.Topic, status.notice)
	defer subjects.finish()
	o.OnConnect = func(opts []kgo.Opt) { subjects.useRegistry(f.encoding.remote, opts) }
	input := func(send func(*kgo.Record, error) bool) {
		yield := func(r *kgo.Record, err error) bool {
			if err != nil {
				return send(nil, malformedInput{err})
			}
			subjects.observe(r)
			return send(r, nil)
		}
		if f.readsNothing() {
			r := &kgo.Record{Key: f.parser.Key, Headers: f.parser.Headers}
			yield(r, f.encoding.key.encode(&r.Key))
			return
		}
		if isTerminal(typed) {
			status.notice("reading records from the terminal; Ctrl-D ends the input")
			if f.typesPlainValues() {
				subjects.start(decode.Value) // so that the warning comes before the first record
			}
		}
		f.parser.Files(f.files, cmd.InOrStdin())(yield)
	}
	result, err := records.Produce(cmd.Context(), o, input)
	if errors.As(err, new(malformedInput)) && result.Records > 0 {
		err = fmt.Errorf("%w\nthe topic has received the %s before it; to avoid duplicates, send only the rest", err, human.Count(result.Records, "record"))
	}
	return result, err
}
