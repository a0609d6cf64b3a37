package main

import (
	"errors"
	"fmt"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin/loadgen"
	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// benchFlags are the flags of gregor bench that do not map directly to an option.
type benchFlags struct {
	rate, recordSize, batchSize, bytesMax string
	configs                               []string
}

func benchCommand() *cobra.Command {
	o := loadgen.Defaults()
	var flags benchFlags
	cmd := &cobra.Command{
		Use:   "bench",
		Short: "Measure the throughput and latency of a cluster, and check that no record is lost",
		Long: `Measure the throughput and latency of gregor or any other Kafka cluster. The command creates a topic, writes
to it, reads it back, and deletes it, also after Ctrl-C or an error. It needs Create, Delete, Read and Write
on topics that start with --topic-prefix. Without flags it sends about 10 MiB in ten seconds.

Latency is measured from the time at which a record was due: until its acknowledgement (produce), and until
a consumer has it (end to end). A stall therefore counts for every record that it delays. At --rate max,
latency is mostly time in the producer's buffer, so measure it at a fixed rate.

The check verifies that every acknowledged record is read at its partition and offset, with its content.
With --acks all, duplicated and reordered records fail it too.

Progress goes to standard error. --timeout limits each wait for the cluster, not the whole run.`,
		Args: cobra.NoArgs,
		Example: `  gregor bench
  gregor bench --rate 20000 --duration 1m --compression zstd -r 3 -c min.insync.replicas=2
  gregor bench --rate max --producers 4 --consumers 4 --max-bytes 20GiB -o json`,
	}
	setExitPolicy(cmd, oneIfFound, "0 if the run was complete and the check did not fail, 1 if the check failed, "+
		"2 for misuse, an interrupt, an error, a check that could not finish, or a topic that could not be deleted.")
	addBrokerFlags(cmd, &o.Brokers)
	chosen, limit := addOutputFlags(cmd), addTimeoutFlag(cmd, o.Timeout)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		o.Timeout = limit.limit
		if limit.given {
			o.Brokers.Timeout = o.Timeout
		}
		if err := flags.apply(cmd, &o); err != nil {
			return usageError{err}
		}
		result, err := bench(cmd, o)
		if result == nil {
			return err
		}
		if result.Check.Status == loadgen.Failed {
			err = errors.Join(finding("the check failed: records were lost, changed, duplicated or reordered"), err)
		} else if result.Check.Status == loadgen.Unknown && err == nil {
			err = errors.New("the check could not finish, because " + result.Check.Reason)
		}
		return errors.Join(err, render.Write(cmd.OutOrStdout(), chosen.format, result, render.Bench))
	}
	f := cmd.Flags()
	f.StringVar(&flags.rate, "rate", fmt.Sprint(o.Rate), "`rate` of all producers together: records per second, a size per second (10MB), or max")
	f.DurationVarP(&o.Duration, "duration", "d", o.Duration, "how long to send")
	f.Int64VarP(&o.Records, "records", "n", 0, "send this `number` of records, however long it takes")
	f.StringVar(&flags.bytesMax, "max-bytes", sizeFlag(o.BytesMax), "never send more than this `size`, to protect the brokers' disks; 0 means no limit")
	f.StringVarP(&flags.recordSize, "record-size", "s", sizeFlag(o.RecordSize), "`size` of each record's value")
	f.StringVar(&o.Payload, "payload", o.Payload, "`kind` of data: json, which compresses like JSON events, or random, which does not compress")
	f.StringVarP(&o.Compression, "compression", "z", o.Compression, "compression `codec`: none, gzip, snappy, lz4 or zstd")
	f.StringVar(&o.Acks, "acks", o.Acks, "acknowledgements to wait for: all, 1 or 0; all also enables idempotence, and 0 skips the check")
	f.DurationVar(&o.Linger, "linger", o.Linger, "how long a producer waits for more records for a batch")
	f.StringVar(&flags.batchSize, "batch-size", sizeFlag(o.BatchSize), "largest `size` of a batch before compression")
	f.IntVar(&o.Producers, "producers", o.Producers, "`number` of producers; each writes to all partitions")
	f.IntVar(&o.Consumers, "consumers", o.Consumers, "`number` of consumers, which share the partitions; 0 skips the check")
	f.IntVarP(&o.Partitions, "partitions", "p", 0, "`number` of partitions; by default, two for each broker")
	f.IntVarP(&o.ReplicationFactor, "replication-factor", "r", 0, "`number` of replicas; by default, the broker's default")
	f.StringArrayVarP(&flags.configs, "config", "c", nil, "topic config as `key=value`, or key= for the cluster's default; can be repeated")
	f.StringVar(&o.TopicPrefix, "topic-prefix", o.TopicPrefix, "start the name of the temporary topic with this `text`")
	excludeFlags(cmd, "duration", "records")
	completeWords(cmd, "payload", "json", "random")
	completeWords(cmd, "compression", "none", "gzip", "snappy", "lz4", "zstd")
	completeWords(cmd, "acks", "all", "1", "0")
	return cmd
}

// sizeFlag formats a size as the default of a flag.
func sizeFlag(size int64) string {
	return strings.NewReplacer(".0 ", "", " ", "").Replace(human.Bytes(size))
}

// apply completes and validates the options.
func (f *benchFlags) apply(cmd *cobra.Command, o *loadgen.Options) (err error) {
	for _, size := range []struct {
		flag, text string
		value      *int64
	}{{"record-size", f.recordSize, &o.RecordSize}, {"batch-size", f.batchSize, &o.BatchSize}, {"max-bytes", f.bytesMax, &o.BytesMax}} {
		if *size.value, err = human.ParseBytes(size.text); err != nil {
			return fmt.Errorf("--%s: %w", size.flag, err)
		}
	}
	if cmd.Flags().Changed("records") && o.Records < 1 {
		return fmt.Errorf("--records %d: want at least 1", o.Records)
	}
	o.Rate = 0
	if f.rate != "max" {
		rate, err := records.ParseRate(f.rate)
		if err != nil {
			return fmt.Errorf("--%w, or max", err)
		}
		o.Rate = rate.PerSecond
		if rate.Bytes {
			o.Rate /= float64(max(o.RecordSize, 1))
		}
	}
	if o.Acks == "-1" {
		o.Acks = "all"
	}
	o.Configs = map[string]string{}
	for _, config := range f.configs {
		key, value, ok := strings.Cut(config, "=")
		if !ok || key == "" {
			return fmt.Errorf("--config %q: want key=value", config)
		}
		o.Configs[key] = value
	}
	return o.Validate()
}

func bench(cmd *cobra.Command, o loadgen.Options) (*loadgen.Result, error) {
	// Neither a closed pipe nor a closed terminal may end the process before it has deleted the topic.
	ctx, stderr := cmd.Context(), cmd.ErrOrStderr()
	signal.Ignore(syscall.SIGPIPE)
	if !signal.Ignored(syscall.SIGHUP) {
		var stop func()
		ctx, stop = signal.NotifyContext(ctx, syscall.SIGHUP)
		defer stop()
	}
	o.OnStart = func(s loadgen.Setup) { fmt.Fprintln(stderr, "created the temporary topic", render.BenchSetup(s)) }
	o.OnProgress = func(p loadgen.Progress) { fmt.Fprintln(stderr, render.BenchProgress(p)) }
	return loadgen.Run(ctx, o)
}
