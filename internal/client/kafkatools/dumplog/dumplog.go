// Package dumplog is kafka-dump-log. It shares the formats of batches and records with gregor dump. Unlike that
// command, it takes only single files, stops at the first bytes that are not a batch, and exits with 0 after it has
// reported corrupt data, as Kafka's tool does.
package dumplog

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/jopt"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/offline/dump"
	"github.com/gregor-kafka/gregor/internal/offline/files"
	"github.com/gregor-kafka/gregor/internal/offline/schema"
	"github.com/gregor-kafka/gregor/vfs"
)

const decoderPackage = "org.apache.kafka.tools.api."

// Main runs kafka-dump-log.
func Main(ctx context.Context, env *tool.Env, args []string) int {
	p := jopt.New("This tool helps to parse a log file and dump its contents to the console, useful for debugging a seemingly corrupt log segment.")
	paths := p.String("files", "file1, file2, ...", "REQUIRED: The segments, indexes and snapshots to print, separated by commas.")
	data := p.Flag("print-data-log", "Print keys and values. All decoder options imply it.")
	deep := p.Flag("deep-iteration", "Print a line for each record, not only for each batch.")
	skip := p.Flag("skip-record-metadata", "Print only the key and the value of each record.")
	verify := p.Flag("verify-index-only", "Report the index entries that do not match the segment, without printing the others.")
	sanity := p.Flag("index-sanity-check", "Only check that each index is well formed.")
	batchMax := p.Int("max-message-size", "size", "The largest batch, in bytes, that an index entry may point at.").Default("5242880")
	bytesMax := p.Int("max-bytes", "size", "Read at most this many bytes of each segment.").Default(strconv.Itoa(math.MaxInt32))
	class := func(part string) *jopt.Option {
		return p.String(part+"-decoder-class", "String", "How to print "+part+"s: Kafka's StringDecoder, IntegerDecoder or LongDecoder.").
			OptionalArgument().Default(decoderPackage + "StringDecoder")
	}
	keyClass, valueClass := class("key"), class("value")
	decoders := []struct {
		option  *jopt.Option
		decoder schema.Decoder
	}{ // if several are given, the first of these applies
		{p.Flag("offsets-decoder", "Decode the records of __consumer_offsets."), schema.OffsetsDecoder},
		{p.Flag("transaction-log-decoder", "Decode the records of __transaction_state."), schema.TransactionLogDecoder},
		{p.Flag("cluster-metadata-decoder", "Decode the records of __cluster_metadata, including passwords."), schema.ClusterMetadataDecoder},
		{p.Flag("remote-log-metadata-decoder", "Decode the records of __remote_log_metadata."), schema.RemoteLogMetadataDecoder},
		{p.Flag("share-group-state-decoder", "Decode the records of __share_group_state."), schema.ShareGroupStateDecoder},
	}
	if err := p.Parse(args); err != nil {
		return env.Uncaught(err)
	}
	if code, done := p.HelpOrVersion(env); done {
		return code
	}
	if err := jopt.Require(paths); err != nil {
		return p.Usage(env, err.Error())
	}
	p.WarnUnused(env)

	o := dump.Options{
		Decoder: schema.RawDecoder, DeepIteration: deep.Has(), SkipRecordMetadata: skip.Has(), Warnings: env.Stderr,
		IndexSanityCheck: sanity.Has(), VerifyIndexOnly: verify.Has(), MaxMessageSize: int(batchMax.Int()), MaxBytes: bytesMax.Long(),
	}
	for _, d := range slices.Backward(decoders) {
		if d.option.Has() {
			o.Decoder = d.decoder
		}
	}
	o.PrintDataLog = jopt.Present(data, keyClass, valueClass) > 0 || o.Decoder != schema.RawDecoder
	var keyKnown, valueKnown bool
	o.KeyClass, keyKnown = decoderClass(keyClass.Value())
	o.ValueClass, valueKnown = decoderClass(valueClass.Value())
	if !keyKnown || !valueKnown {
		return env.Unsupported("A custom decoder class", "use StringDecoder, IntegerDecoder or LongDecoder from "+strings.TrimSuffix(decoderPackage, "."))
	}

	d := &dumper{Options: o, env: env, out: bufio.NewWriterSize(env.Stdout, 64<<10)}
	for _, path := range tool.Split(paths.Value(), ",") {
		if err := errors.Join(d.file(ctx, cleanPath(path)), d.out.Flush()); err != nil {
			return env.Uncaught(err)
		}
	}
	d.printFindings()
	return 0
}

// decoderClass also accepts the package that the classes had before Kafka 4.0.
func decoderClass(name string) (schema.Class, bool) {
	short := strings.TrimPrefix(strings.TrimPrefix(name, decoderPackage), "kafka.serializer.")
	class, ok := map[string]schema.Class{"StringDecoder": schema.StringClass, "IntegerDecoder": schema.IntegerClass, "LongDecoder": schema.LongClass}[short]
	return class, ok
}

// cleanPath removes repeated and trailing slashes, as java.io.File does.
func cleanPath(path string) string {
	for strings.Contains(path, "//") {
		path = strings.ReplaceAll(path, "//", "/")
	}
	if len(path) > 1 {
		return strings.TrimSuffix(path, "/")
	}
	return path
}

// A dumper is the state of one invocation.
type dumper struct {
	dump.Options
	env      *tool.Env
	out      *bufio.Writer
	current  string // the absolute path of the file that is being printed
	findings [findingKinds][]*findings
}

func (d *dumper) printf(format string, args ...any) { fmt.Fprintf(d.out, format, args...) }

func (d *dumper) file(ctx context.Context, path string) error {
	d.printf("Dumping %s\n", path)
	d.current, _ = filepath.Abs(path)
	switch filepath.Ext(path) {
	case ".log", ".checkpoint":
		return d.batches(ctx, path)
	case ".index":
		return d.offsetIndex(ctx, path)
	case ".timeindex":
		return d.timeIndex(ctx, path)
	case ".txnindex":
		return d.txnIndex(path)
	case ".snapshot":
		return d.producers(path)
	}
	err := d.out.Flush()
	d.env.Errorln("Ignoring unknown file " + path)
	return err
}

func (d *dumper) producers(path string) error {
	data, err := files.Read(vfs.OS, path)
	if err != nil {
		return err
	}
	list, err := files.DecodeProducers(data)
	if err != nil {
		d.env.Errorln("Snapshot is corrupt: " + err.Error())
	}
	for _, e := range list {
		d.printf("%s\n", e.AppendText(nil))
	}
	return nil
}

// The kinds of findings, in the order in which they are printed.
const (
	wrongOffset = iota
	wrongTimestamp
	timestampOrder
	missingOffset
	offsetGap
	findingKinds
)

// findings are the inconsistencies of one kind in one file.
type findings struct {
	path  string // absolute
	pairs [][2]int64
}

// found records an inconsistency in the current file. It is printed after all files.
func (d *dumper) found(kind int, a, b int64) {
	if list := d.findings[kind]; len(list) == 0 || list[len(list)-1].path != d.current {
		d.findings[kind] = append(list, &findings{path: d.current})
	}
	last := d.findings[kind][len(d.findings[kind])-1]
	last.pairs = append(last.pairs, [2]int64{a, b})
}

func (d *dumper) printFindings() {
	formats := [findingKinds]struct{ heading, line string }{
		wrongOffset:    {"Mismatches in :", "  Index offset: %d, log offset: %d\n"},
		wrongTimestamp: {"Found timestamp mismatch in :", "  Index timestamp: %d, log timestamp: %d\n"},
		timestampOrder: {"Found out of order timestamp in :", "  Index timestamp: %d, Previously indexed timestamp: %d\n"},
		missingOffset:  {"The following indexed offsets are not found in :", "Indexed offset: %d, found log offset: %d\n"},
		offsetGap:      {"Non-consecutive offsets in ", "  %d is followed by %d\n"},
	}
	w := bufio.NewWriter(d.env.Stderr)
	for kind, list := range d.findings {
		slices.Reverse(list) // Java's computeIfAbsent inserts at the head of a bucket
		for _, f := range tool.HashOrder(list, func(f *findings) int32 { return tool.StringHash(f.path) }) {
			if kind == wrongOffset {
				slices.Reverse(f.pairs)
			}
			fmt.Fprintln(w, formats[kind].heading+f.path)
			for _, pair := range f.pairs {
				fmt.Fprintf(w, formats[kind].line, pair[0], pair[1])
			}
		}
	}
	_ = w.Flush() // there is no other stream for the error
}
