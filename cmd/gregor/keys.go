package main

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/client/schemas"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

func keysCommand() *cobra.Command {
	f := newAdminFamily("keys", "Print the current value of a record key, or erase the key from a compacted topic")
	f.AddCommand(keysGet())
	addKeysErase(f)
	return f.Command
}

// keyFlags say how the argument KEY becomes the bytes of a key.
type keyFlags struct {
	base64   bool
	encoding encodingFlags
}

func (f *keyFlags) add(cmd *cobra.Command) {
	f.encoding.key.part = "key"
	cmd.Flags().BoolVar(&f.base64, "key-base64", false, "KEY is the base64 of a binary key, as gregor consume --json prints it")
	cmd.Flags().StringVar(&f.encoding.key.schema, "key-schema", "", "KEY is JSON, to be encoded with the registry's schema `SUBJECT[@VERSION]`")
	cmd.Flags().StringVar(&f.encoding.key.message, "key-message", "", "`name` of the Protobuf message of --key-schema (default: the first one)")
	excludeFlags(cmd, "key-base64", "key-schema")
	cmd.Args = cobra.MatchAll(cobra.ExactArgs(2), func(cmd *cobra.Command, args []string) error {
		if _, _, err := schemas.ParseVersion(f.encoding.key.schema); cmd.Flags().Changed("key-schema") && err != nil {
			return fmt.Errorf("--key-schema %w", err)
		}
		if f.encoding.key.message != "" && f.encoding.key.schema == "" {
			return errors.New("--key-message needs --key-schema")
		}
		return topic.ValidateName(args[0])
	})
}

// query returns the query for the arguments TOPIC and KEY.
func (f *keyFlags) query(ctx context.Context, brokers admin.Brokers, args []string) (q records.KeyQuery, err error) {
	q = records.KeyQuery{Brokers: brokers, Topic: args[0], Key: []byte(args[1]), Timeout: defaultTimeout}
	if brokers.Timeout > 0 {
		q.Timeout = brokers.Timeout
	}
	if f.base64 {
		if q.Key, err = base64.StdEncoding.DecodeString(args[1]); err != nil {
			return q, usagef("--key-base64: key %q: %w", args[1], err)
		}
	}
	if err := f.encoding.open(ctx, records.ProduceOptions{Brokers: brokers, Topic: q.Topic, Timeout: q.Timeout}, new(records.Parser)); err != nil {
		return q, err
	}
	err = f.encoding.key.encode(&q.Key)
	return q, err
}

func keysGet() *cobra.Command {
	var o records.ConsumeOptions
	var key keyFlags
	var flags consumeFlags
	cmd := &cobra.Command{
		Use: "get TOPIC KEY", Short: "Print the current value of a key",
		Long: `Print the current value of a key: its last committed record, or the one that gregor.compaction.strategy
keeps. The command reads all partitions, so it finds the key whichever hash its producer uses. If several
partitions have a value, it prints the newest and names the others.

The output is that of gregor consume. --timeout limits each wait for a broker, not the whole read.`,
		Example: `  gregor keys get users alice
  gregor keys get users '{"id":7}' --key-schema users-key --decode -o json`,
	}
	setExitPolicy(cmd, oneIfFound, "0 if the key has a value, 1 if it has none, 2 for any other failure or misuse.")
	addBrokerFlags(cmd, &o.Brokers)
	flags.output, flags.timeout = addOutputFlags(cmd), addTimeoutFlag(cmd, defaultTimeout)
	cmd.Flag("json").Usage = "print one JSON object, with the key, the value and header values in base64"
	cmd.Flags().StringVarP(&flags.format, "format", "f", `%v\n`, "output `pattern`: "+records.FormatHelp)
	flags.decoding.addFormats(cmd)
	key.add(cmd)
	excludeFlags(cmd, "format", "json")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if flags.timeout.given {
			o.Brokers.Timeout = flags.timeout.limit
		}
		if err := flags.decoding.open(cmd, &o); err != nil {
			return usageError{err}
		}
		encode, err := flags.encoder(cmd)
		if err != nil {
			return usageError{err}
		}
		flags.decoding.notify = func(line string) { fmt.Fprintln(cmd.ErrOrStderr(), line) }
		key.encoding.remote = schemas.Remote{URL: flags.decoding.schemas.RegistryURL, ConfigFile: flags.decoding.schemas.RegistryConfig}
		q, err := key.query(cmd.Context(), o.Brokers, args)
		if err == nil {
			q.Timeout, q.Notify = flags.timeout.limit, flags.decoding.notify
			err = printKey(cmd, q, encode)
		}
		return flags.decoding.finish(cmd, err)
	}
	return cmd
}

func printKey(cmd *cobra.Command, q records.KeyQuery, encode records.Encoder) error {
	state, err := records.GetKey(cmd.Context(), q)
	if err != nil {
		return err
	}
	for _, warning := range state.Warnings {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning:", warning)
	}
	switch t := state.Tombstone; {
	case state.Value != nil:
		return records.NewWriter(cmd.OutOrStdout(), encode).Write([]*kgo.Record{state.Value})
	case t != nil:
		return finding(fmt.Sprintf("key %q is deleted: %s-%d has its tombstone at offset %d", q.Key, t.Topic, t.Partition, t.Offset))
	}
	return finding(fmt.Sprintf("topic %s has no committed record with key %q", q.Topic, q.Key))
}

func addKeysErase(f *adminFamily) {
	var key keyFlags
	cmd := f.add(&cobra.Command{
		Use: "erase TOPIC KEY", Short: "Erase the values of a key from all replicas of a compacted topic, and confirm it",
		Long: `Write a tombstone to each partition that has a value of the key, and compact those partitions on all
brokers now. Every replica of the topic is then read to confirm that it has no value of the key. The values
cannot be restored, and neither can the replaced values of other keys in those partitions.

The command fails if a replica does not confirm, for example because its broker is offline, a transaction
is open, or min.compaction.lag.ms protects the value. Running it again is safe.

The tombstone keeps the key itself for delete.retention.ms. Backups and mirrors are not checked. You need
the permissions Read, Write and AlterConfigs on the topic.`,
		Example: "  gregor keys erase users alice\n  gregor keys erase users AAAABw== --key-base64 --dry-run",
	}, plannedChange[*records.Erasure]{
		plan: func(c *call) (*records.Erasure, error) {
			q, err := key.query(c.ctx, c.brokers, c.args)
			if err != nil {
				return nil, err
			}
			c.unlimited("the records of topic " + q.Topic)
			return records.PlanErasure(c.ctx, q)
		},
		apply: func(c *call, e *records.Erasure) error {
			c.unlimited("the replicas of topic " + e.Topic + " to be compacted")
			return records.EraseKey(c.ctx, c.client, e)
		},
		planText: render.ErasurePlan, doneText: render.Erasure, partial: true,
		empty: func(e *records.Erasure) bool { return len(e.Partitions) == 0 && len(e.Replicas) == 0 },
	}.run)
	key.add(cmd)
	addRegistryFlags(cmd, &key.encoding.remote.URL, &key.encoding.remote.ConfigFile)
	addChangeFlags(cmd)
}
