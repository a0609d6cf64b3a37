package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// consumeFlags are the flags of gregor consume that do not map directly to an option.
type consumeFlags struct {
	from, to, format                    string
	fromBeginning, toEnd, regex, follow bool
	offset                              records.OffsetRange
	share                               shareFlags
	decoding                            decodingFlags
	output                              *output
	timeout                             *timeout
}

func consumeCommand() *cobra.Command {
	var o records.ConsumeOptions
	var flags consumeFlags
	cmd := &cobra.Command{
		Use:   "consume TOPIC...",
		Short: "Print the records of topics to standard output",
		Long: `Print the records of topics to standard output. By default the command prints new records until it is
interrupted. With --to-end, --to or --tail it reads existing records, from the beginning unless --from is
given, and exits. On a terminal, control characters in records are escaped.

In such a range, a time in --from or --to selects records by their timestamps. Those can be out of order, so
the command reads to the end of each partition, unless --assume-ordered is given. With --group, --to-end exits
when the group has read all partitions to their current end.

-o json and -o jsonl print one object per line. A key, value or header appears as JSON if it is a JSON
object or array on one line, as a string if it is text, and otherwise as base64. The fields keyEncoding
and valueEncoding say which. "gregor produce --json" restores every byte from this form. --json prints an
older form, in which everything is base64.

The command prints only committed records, and says if an open transaction hides later ones. With
--read-committed=false it also prints the others, marked as aborted or unresolved: in brackets before the
text, or in the field "transaction" of JSON. "gregor produce --json" rejects such a record.

--timeout limits the wait for a broker and for records that exist. While the command waits for new
records, it retries without limit; an explicit --timeout ends it once no record has arrived for that long.

If the broker reports corrupt records, the command skips them and prints their offsets to standard
error. It probes each offset of a corrupt range. If the range is too long for that, it samples the rest and
says so. It also skips transactions whose marker is lost; see "gregor topics decide".

With --group, the command commits a record only once it is delivered: a file has it on disk, or the reader of a
pipe has taken it. A group stops before a corrupt record, and before one for which --filter or --grep fails.
It does move past the records that do not match.

` + decodingHelp + "\n\n" + shareHelp,
		Args: cobra.MinimumNArgs(1),
		Example: `  gregor consume orders --to-end
  gregor consume orders --tail 10 --format '%p %o %k=%v\n'
  gregor consume orders --from 2d --to 1d --grep alice -o json
  gregor consume orders --to-end --filter 'value.total > 100 and headers.source == "shop"'
  gregor consume orders --tail 5 --decode --schema-registry http://localhost:8081
  gregor consume --regex 'orders.*' --from-beginning
  gregor consume -t orders -o beginning -e
  gregor consume orders --group billing
  gregor consume jobs --share workers --from-beginning`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := errors.Join(flags.share.check(cmd), checkOffset(cmd, flags.offset)); err != nil {
				return usageError{err}
			}
			if err := flags.decoding.open(cmd, &o); err != nil {
				return usageError{err}
			}
			encode, err := flags.encoder(cmd)
			if err = errors.Join(err, flags.selectTopics(&o, args), flags.selectRecords(cmd, &o)); err != nil {
				return usageError{err}
			}
			noteZones(cmd, &o.From, o.To)
			o.FromIsGiven = cmd.Flags().Changed("from") || flags.fromBeginning || flags.offset.From != nil
			if flags.share.group != "" {
				return flags.decoding.finish(cmd, flags.share.consume(cmd, o, encode, &flags.decoding))
			}
			return flags.decoding.finish(cmd, consume(cmd, o, encode, &flags.decoding))
		},
	}
	setExitPolicy(cmd, oneIfFailed, "0 if all records were read, 1 if corrupt records were skipped, --filter or --grep failed for a record or the command failed, 2 for misuse.")
	addBrokerFlags(cmd, &o.Brokers)
	flags.output, flags.timeout = addOutputFlags(cmd), addTimeoutFlag(cmd, defaultTimeout)
	cmd.Flag("json").Usage = "print one JSON object per line, with keys, values and header values in base64"
	addOffsetFlag(cmd, &flags.offset)
	f := cmd.Flags()
	f.BoolVarP(&flags.regex, "regex", "r", false, "treat each TOPIC as a regular expression that must match a whole topic name")
	f.StringVar(&flags.from, "from", "", "start `position`: "+positionHelp)
	f.BoolVar(&flags.fromBeginning, "from-beginning", false, "start at the beginning, like --from beginning")
	f.StringVar(&flags.to, "to", "", "exit before this `position` in each partition, and at the latest at the current end")
	f.BoolVarP(&flags.toEnd, "to-end", "e", false, "exit at the current end of the log instead of waiting for new records")
	f.Int64Var(&o.Tail, "tail", 0, "print the last `N` records of all partitions together, oldest first, and exit")
	f.BoolVar(&flags.follow, "follow", false, "after --tail, wait for new records")
	f.Int64VarP(&o.Count, "count", "n", 0, "exit after this many records")
	addFlagAliases(cmd, "count", "max-messages", "num")
	f.BoolVar(&o.AssumeOrdered, "assume-ordered", false, "with a time in --to, stop at the first record that is not before it in each partition")
	f.VarP((*partitionList)(&o.Partitions), "partition", "p", "read only these `partitions`, as in 0 or 0,1; -1 reads all")
	f.StringVarP(&o.Group, "group", "g", "", "join this consumer group, resume at its committed offsets, and commit")
	f.BoolVar(&o.ReadCommitted, "read-committed", true, "leave out aborted and open transactions; with =false, print their records with a mark")
	f.StringVarP(&flags.format, "format", "f", `%v\n`, "output `pattern`: "+records.FormatHelp)
	flags.decoding.add(cmd)
	flags.share.add(cmd)
	excludeFlags(cmd, "format", "json")
	excludeFlags(cmd, "from", "from-beginning")
	excludeFlags(cmd, "group", "partition", "to", "tail")
	excludeFlags(cmd, "to", "to-end", "follow")
	excludeFlags(cmd, "to-end", "follow")
	excludeFlags(cmd, "tail", "count")
	completeWords(cmd, "from", "beginning", "end")
	completeWords(cmd, "to", "end")
	return cmd
}

// A partitionList is the value of --partition. It is nil for all partitions.
type partitionList []int32

func (*partitionList) Type() string { return "partitions" }

func (l *partitionList) String() string {
	return strings.Trim(strings.ReplaceAll(fmt.Sprint([]int32(*l)), " ", ","), "[]")
}

func (l *partitionList) Set(text string) error {
	if text == "-1" {
		*l = nil
		return nil
	}
	for word := range strings.SplitSeq(text, ",") {
		n, err := strconv.ParseInt(strings.TrimSpace(word), 0, 32)
		if err != nil || n < 0 {
			return errors.New("want a partition, several as in 0,1, or -1 for all")
		}
		*l = append(*l, int32(n))
	}
	return nil
}

// excludeFlags rejects a flag in combination with any of the others.
func excludeFlags(cmd *cobra.Command, flag string, others ...string) {
	for _, other := range others {
		cmd.MarkFlagsMutuallyExclusive(flag, other)
	}
}

// completeWords completes the value of a flag from a fixed list.
func completeWords(cmd *cobra.Command, flag string, words ...string) {
	_ = cmd.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(words, cobra.ShellCompDirectiveNoFileComp)) // the flag exists
}

func (f *consumeFlags) selectTopics(o *records.ConsumeOptions, args []string) (err error) {
	o.Topics = slices.Compact(slices.Sorted(slices.Values(args)))
	if f.regex {
		if o.Pattern, err = records.ParsePatterns(args); err != nil {
			return fmt.Errorf("--regex: %w", err)
		}
		return nil
	}
	for _, name := range args {
		switch err := topic.ValidateName(name); {
		case err != nil && strings.ContainsAny(name, `*+?|[(^$\`):
			return fmt.Errorf("%q is not a topic name; for a pattern, add --regex", name)
		case err != nil && strings.Contains(name, ","):
			return fmt.Errorf("%q is not a topic name; separate topics with spaces", name)
		case err != nil:
			return err
		}
	}
	return nil
}

func (f *consumeFlags) selectRecords(cmd *cobra.Command, o *records.ConsumeOptions) (err error) {
	changed, now := cmd.Flags().Changed, time.Now()
	switch {
	case o.Count < 0:
		return fmt.Errorf("--count %d: want a positive number; --tail prints the last records", o.Count)
	case changed("tail") && o.Tail < 1:
		return fmt.Errorf("--tail %d: want a positive number", o.Tail)
	case o.AssumeOrdered && !changed("to") && f.offset.To == nil:
		return errors.New("--assume-ordered needs --to")
	case changed("group") && o.Group == "":
		return errors.New("--group is empty: give a name, or leave the flag out")
	}
	o.Timeout = f.timeout.limit
	if f.timeout.given {
		o.Brokers.Timeout = o.Timeout
	}
	if changed("timeout") { // unlike the flag, GREGOR_TIMEOUT must not end a stream
		o.IdleTimeout = o.Timeout
	}
	if f.toEnd || o.Tail > 0 && !f.follow || changed("to") {
		o.To = new(admin.End())
	}
	o.To = cmp.Or(f.offset.To, o.To)
	if o.To == nil && o.Tail == 0 && !f.fromBeginning {
		o.From = admin.End()
	}
	if f.offset.From != nil {
		o.From = *f.offset.From
	}
	if changed("from") {
		if o.From, err = admin.ParsePosition(f.from, now); err != nil {
			return fmt.Errorf("--from: %w", err)
		}
	}
	if changed("to") {
		if *o.To, err = admin.ParsePosition(f.to, now); err != nil {
			return fmt.Errorf("--to: %w", err)
		}
	}
	switch {
	case o.To == nil || !o.To.Before(o.From):
		return nil
	case changed("from") && changed("to"):
		return fmt.Errorf("--to %s is before --from %s", f.to, f.from)
	}
	return errors.New("--offset: the range ends before it starts")
}

// encoder returns the text form of records. --format takes precedence over GREGOR_OUTPUT.
func (f *consumeFlags) encoder(cmd *cobra.Command) (records.Encoder, error) {
	hasPattern := cmd.Flags().Changed("format")
	switch format := f.output.format; {
	case hasPattern && format != render.Text && cmd.Flags().Changed("output"):
		return nil, fmt.Errorf("--format and --output %v cannot be combined", format)
	case hasPattern && slices.Contains(render.FormatNames(), f.format):
		return nil, fmt.Errorf("--format takes a pattern such as '%%k=%%v\\n'; did you mean -o %s?", f.format)
	case hasPattern || format == render.Text:
		pattern, err := records.ParseFormat(f.format)
		if err != nil {
			return nil, err
		}
		if pattern.Has("D") && f.share.group == "" {
			return nil, errors.New("--format has %D, the delivery count, which needs --share")
		}
		pattern.Escape = isTerminal(cmd.OutOrStdout())
		return f.decoding.text(pattern), nil
	case f.output.jsonFlag && f.decoding.decode:
		return nil, errors.New("--json prints base64, and cannot show decoded records; use -o json")
	case f.output.jsonFlag:
		return f.decoding.suggest("-o json --decode", records.AppendBase64JSON), nil
	case format == render.YAML:
		return yamlEncoder(f.decoding.json()), nil
	}
	return f.decoding.json(), nil
}

// yamlEncoder returns an encoder that converts each line of JSON to a YAML document.
func yamlEncoder(appendJSON records.Encoder) records.Encoder {
	return func(dst []byte, r *kgo.Record) []byte {
		line, document := appendJSON(nil, r), new(bytes.Buffer)
		if err := render.Write(document, render.YAML, json.RawMessage(line), nil); err != nil {
			document = bytes.NewBuffer(line) // JSON is YAML too
		}
		return append(append(dst, "---\n"...), document.Bytes()...)
	}
}

// consume prints records to standard output, and progress, waits and corrupt ranges to standard error.
func consume(cmd *cobra.Command, o records.ConsumeOptions, encode records.Encoder, decoding *decodingFlags) (err error) {
	if o.Group != "" {
		resume := postponeBrokenPipe(cmd.OutOrStdout())
		defer func() { resume(err) }()
	}
	status := startStreamStatus(cmd, "consumed", cmd.OutOrStdout())
	defer status.Stop()
	o.Notify, decoding.notify = status.notice, status.notice
	o.OnCorrupt = func(r records.CorruptRange) { status.notice(strings.TrimSuffix(render.CorruptRange(r), "\n")) }
	w := records.NewWriter(cmd.OutOrStdout(), encode)
	return records.Consume(cmd.Context(), o, func(list []*kgo.Record) error {
		for _, r := range list {
			status.count(r)
		}
		if o.Group == "" {
			return w.Write(list)
		}
		if err := w.Deliver(cmd.Context(), list); err != nil {
			return err
		}
		return w.Sync()
	})
}

// postponeBrokenPipe keeps SIGPIPE from ending the process, so that a consumer can leave its group. If the consumer's
// result shows that out is a broken pipe, resume causes the signal again.
func postponeBrokenPipe(out io.Writer) (resume func(result error)) {
	brokenPipes := make(chan os.Signal, 1)
	signal.Notify(brokenPipes, syscall.SIGPIPE)
	return func(result error) {
		signal.Stop(brokenPipes)
		if len(brokenPipes) > 0 && errors.Is(result, syscall.EPIPE) {
			fmt.Fprintln(out)
		}
	}
}
