package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/offline/dump"
	"github.com/gregor-kafka/gregor/internal/offline/schema"
)

func dumpCommand() *cobra.Command {
	var o dump.Options
	var files []string
	var decoders decoderFlags
	var keyClass, valueClass string
	cmd := &cobra.Command{
		Use:   "dump FILE|DIR...",
		Short: "Print the contents of log segments, indexes and snapshots, without a broker",
		Long: `Print the contents of the files in a log directory: segments of all message formats, indexes, snapshots,
checkpoints, the metadata log and internal topics. The arguments can be files, partition directories or
whole log directories. The command works offline, takes no lock and never writes. Its options and its
text output are those of kafka-dump-log.

Unlike that tool, it marks records that are not committed, with the field "transaction". The value is "aborted",
or "unresolved" if the transaction is open or its outcome is not in the directory; a warning then says why. To
find the outcome, it reads ahead, also into later segments and past --max-bytes.

The other output formats have one object per record, with keys, values and header values in base64. For a
directory they start at the log start offset. For a file they include every record.

With --tier or --config, the arguments select segments in tiered storage instead: TOPIC, TOPIC:PARTITION,...,
the ID of a segment, or the key of one of its objects. They are decrypted, decompressed and verified.`,
		Example: `  gregor dump orders-0/00000000000000000000.log --print-data-log
  gregor dump gregor-data/orders-0 --json | jq -r '.key | @base64d'
  gregor dump gregor-data/__consumer_offsets-3 --print-data-log
  gregor dump 00000000000000000000.index 00000000000000004200.snapshot
  gregor dump --tier s3://logs/prod orders:0 --print-data-log`,
	}
	bucket := addBucketFlags(cmd)
	cmd.PreRunE = func(_ *cobra.Command, args []string) (err error) {
		if len(args)+len(files) == 0 {
			return errors.New("nothing to dump: name files or directories, or topics with --tier")
		}
		var keyErr, valueErr error
		o.KeyClass, keyErr = decoderClass("key", keyClass)
		o.ValueClass, valueErr = decoderClass("value", valueClass)
		o.Decoder, err = decoders.decoder()
		o.PrintDataLog = o.PrintDataLog || o.Decoder != schema.AutoDecoder
		return cmp.Or(keyErr, valueErr, err)
	}
	chosen, limit := addOutputFlags(cmd), addTimeoutFlag(cmd, 0)
	cmd.Flag("json").Usage = "print one JSON object per record and line, like -o jsonl"
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if chosen.jsonFlag {
			chosen.format = render.JSONLines
		}
		args = append(args, files...)
		return runDump(cmd, o, chosen.format, limit, func(ctx context.Context, out io.Writer, o dump.Options) error {
			if f := cmd.Flags(); !f.Changed("tier") && !f.Changed("config") && !f.Changed("set") {
				return dump.Files(ctx, out, args, o)
			}
			storage, closeStorage, err := bucket.openToRead(ctx, cmd)
			if err != nil {
				return err
			}
			defer closeStorage()
			return dump.Remote(ctx, out, storage, args, o)
		})
	}
	setExitPolicy(cmd, oneIfFound, "0 on success, 1 if corrupt data could not be printed, 2 if the command was used incorrectly or could not read everything.")
	f := cmd.Flags()
	f.StringSliceVar(&files, "files", nil, "comma-separated `paths` of files or directories, in addition to the arguments")
	f.BoolVar(&o.PrintDataLog, "print-data-log", false, "print the keys and values of records, and decode those of internal topics")
	f.BoolVar(&o.Secrets, "secrets", false, "print the SCRAM keys and passwords in the metadata, as kafka-dump-log does")
	f.BoolVar(&o.DeepIteration, "deep-iteration", false, "print a line for each record, not only for each batch")
	f.BoolVar(&o.SkipRecordMetadata, "skip-record-metadata", false, "print only the key and value of each record")
	f.IntVar(&o.MaxMessageSize, "max-message-size", 0, "when verifying an index, the largest batch to read, in `bytes`; 0 means no limit")
	f.Int64Var(&o.MaxBytes, "max-bytes", 0, "read at most this many `bytes` of each segment; 0 means no limit")
	f.BoolVar(&o.IndexSanityCheck, "index-sanity-check", false, "only check that each index is well formed, without printing its entries")
	f.BoolVar(&o.VerifyIndexOnly, "verify-index-only", false, "print only the index entries that do not match the segment")
	decoders.add(cmd)
	f.StringVar(&keyClass, "key-decoder-class", stringDecoder, "decoder `class` for keys: Kafka's StringDecoder, IntegerDecoder or LongDecoder")
	f.StringVar(&valueClass, "value-decoder-class", stringDecoder, "decoder `class` for values: Kafka's StringDecoder, IntegerDecoder or LongDecoder")
	return cmd
}

func runDump(cmd *cobra.Command, o dump.Options, format render.Format, limit *timeout, print func(context.Context, io.Writer, dump.Options) error) (err error) {
	ctx, deadline := limit.start(cmd, "the dump to complete")
	deadline.quiet()
	o.JSON, o.Warnings = format != render.Text, cmd.ErrOrStderr()
	out := cmd.OutOrStdout()
	if format == render.JSON || format == render.YAML || isTerminal(out) { // package dump writes the other two formats itself
		stream := render.NewStream(out, format)
		defer func() { err = cmp.Or(err, stream.Close()) }()
		out = stream
	}
	if err = deadline.finish(print(ctx, out, o)); errors.Is(err, dump.ErrDamaged) {
		return finding(err.Error())
	}
	return err
}

// The names of Kafka's built-in decoder classes. gregor implements those, but cannot load other Java classes.
const (
	decoderPackage = "org.apache.kafka.tools.api."
	stringDecoder  = decoderPackage + "StringDecoder"
)

func decoderClass(what, name string) (schema.Class, error) {
	switch short := strings.TrimPrefix(strings.TrimPrefix(name, decoderPackage), "kafka.serializer."); short {
	case "StringDecoder", "":
		return schema.StringClass, nil
	case "IntegerDecoder":
		return schema.IntegerClass, nil
	case "LongDecoder":
		return schema.LongClass, nil
	}
	return 0, fmt.Errorf("--%s-decoder-class %s: gregor cannot run Java classes; use StringDecoder, IntegerDecoder or LongDecoder "+
		"from %s, or --json for the raw bytes in base64", what, name, strings.TrimSuffix(decoderPackage, "."))
}

// decoderFlags holds one flag per entry of decoderNames. If none is set, the topic name selects the decoder for text output.
type decoderFlags [5]bool

var decoderNames = [...]struct {
	name    string
	decoder schema.Decoder
	help    string
}{
	{"offsets-decoder", schema.OffsetsDecoder, "decode records with the schema of __consumer_offsets"},
	{"transaction-log-decoder", schema.TransactionLogDecoder, "decode records with the schema of __transaction_state"},
	{"share-group-state-decoder", schema.ShareGroupStateDecoder, "decode records with the schema of __share_group_state"},
	{"cluster-metadata-decoder", schema.ClusterMetadataDecoder, "decode records with the schema of __cluster_metadata"},
	{"remote-log-metadata-decoder", schema.RemoteLogMetadataDecoder, "decode records with the schema of __remote_log_metadata"},
}

func (d *decoderFlags) add(cmd *cobra.Command) {
	for i, n := range decoderNames {
		cmd.Flags().BoolVar(&d[i], n.name, false, n.help)
	}
}

func (d *decoderFlags) decoder() (schema.Decoder, error) {
	chosen := schema.AutoDecoder
	for i, n := range decoderNames {
		if !d[i] {
			continue
		}
		if chosen != schema.AutoDecoder {
			return chosen, fmt.Errorf("--%s: only one decoder flag can be given", n.name)
		}
		chosen = n.decoder
	}
	return chosen, nil
}
