// Package transactions is kafka-transactions.
package transactions

import (
	"context"
	"fmt"
	"io/fs"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/argparse"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

// A session is the state of one invocation.
type session struct {
	env    *tool.Env
	client *tool.Client
}

// An action runs a command whose options have been parsed.
type action func(context.Context, session) error

// Main runs kafka-transactions.
func Main(ctx context.Context, env *tool.Env, args []string) int {
	p := argparse.New("kafka-transactions.sh", "Show transactions and producers, and find and abort hanging transactions.")
	p.CommandMetavar = "COMMAND"
	version := p.Flag("print the Kafka version and exit", "-v", "--version").Final()
	configFile := p.String("file with client properties, such as those for TLS and SASL", "--command-config").Metavar("FILE")
	servers := p.String("brokers to connect to, separated by commas", "--bootstrap-server").Metavar("host:port").Required()
	actions := map[*argparse.Parser]action{}
	add := func(name, help string, define func(*argparse.Parser) action) {
		c := p.Command(name, help)
		actions[c] = define(c)
	}
	add("list", "list the transactional IDs", listCommand)
	add("describe", "show the state of one transactional ID", describeCommand)
	add("describe-producers", "show the producers of a partition", producersCommand)
	add("abort", "abort a hanging transaction in one partition", abortCommand)
	add("find-hanging", "find open transactions that their coordinator does not know", hangingCommand)
	add("forceTerminateTransaction", "fence the producer of a transactional ID and abort its transaction", terminateCommand)

	command, misuse := p.Parse(args)
	if misuse != nil {
		misuse.Report(env.Stdout, env.Stderr)
		return 1 // also for --help, as in Kafka
	}
	if version.Given() {
		env.Println(tool.KafkaVersion + " (Commit:unknown)")
		return 0
	}
	client, err := tool.Connect(ctx, env, tool.Target{Servers: servers.Value(), ConfigFile: configFile.Value()})
	if _, isFileError := err.(*fs.PathError); isFileError { // not a wrapped one, which is about a key store
		return env.Exit(failed(err, "load admin client properties"))
	}
	if err != nil {
		return env.Uncaught(err)
	}
	defer client.Close()
	return env.Exit(actions[command](ctx, session{env, client}))
}

// failed returns the message for an operation that failed with err, or nil if err is nil.
func failed(err error, format string, args ...any) error {
	if err == nil {
		return nil
	}
	return tool.Tersef("Failed to %s: %s. Enable debug logging for additional detail.", fmt.Sprintf(format, args...), tool.Message(err))
}

// orNone formats an offset or timestamp that is absent if it is negative.
func orNone(n int64) any {
	if n < 0 {
		return "None"
	}
	return n
}

func listCommand(p *argparse.Parser) action {
	duration := p.Int(64, "list only transactions that have been open for longer than this many milliseconds", "--duration-filter")
	pattern := p.String("list only IDs that match this regular expression", "--transactional-id-pattern")
	return func(ctx context.Context, s session) error {
		listings, err := s.list(ctx, filter{durationMs: duration.Int(-1), pattern: pattern.Value()})
		if err != nil {
			return failed(err, "list transactions")
		}
		rows := make([][]any, len(listings))
		for i, l := range listings {
			rows[i] = []any{l.TransactionalID, l.coordinator, l.ProducerID, l.TransactionState}
		}
		s.env.PrintTable([]any{"TransactionalId", "Coordinator", "ProducerId", "TransactionState"}, rows...)
		return nil
	}
}

func describeCommand(p *argparse.Parser) action {
	id := p.String("the transactional ID", "--transactional-id").Required()
	return func(ctx context.Context, s session) error {
		d, err := s.describe(ctx, id.Value())
		if err != nil {
			return failed(err, "describe transaction state of transactional-id `%s`", id.Value())
		}
		var duration any = "None"
		if d.StartTimestamp >= 0 {
			duration = time.Now().UnixMilli() - d.StartTimestamp
		}
		s.env.PrintTable(
			[]any{"CoordinatorId", "TransactionalId", "ProducerId", "ProducerEpoch", "TransactionState", "TransactionTimeoutMs",
				"CurrentTransactionStartTimeMs", "TransactionDurationMs", "TopicPartitions"},
			[]any{d.coordinator, id.Value(), d.ProducerID, d.ProducerEpoch, d.State, d.TimeoutMillis,
				orNone(d.StartTimestamp), duration, tool.Join(tool.HashOrder(d.partitions(), tool.Partition.Hash), ",")})
		return nil
	}
}

func terminateCommand(p *argparse.Parser) action {
	id := p.String("the transactional ID", "--transactionalId").Required()
	return func(ctx context.Context, s session) error {
		return failed(s.fence(ctx, id.Value()), "force terminate transactionalId `%s`", id.Value())
	}
}

// partitionOptions adds --topic and --partition, and returns a function that returns their values.
func partitionOptions(p *argparse.Parser) func() tool.Partition {
	name := p.String("the topic", "--topic").Required()
	number := p.Int(32, "the partition", "--partition").Required()
	return func() tool.Partition { return tool.Partition{Topic: name.Value(), Number: int32(number.Int(0))} }
}

// brokerOf returns the value of --broker-id, or nil.
func brokerOf(o *argparse.Option) *int32 {
	if !o.Given() {
		return nil
	}
	return new(int32(o.Int(0)))
}

func producersCommand(p *argparse.Parser) action {
	broker := p.Int(32, "the replica to inspect; the default is the leader", "--broker-id")
	partition := partitionOptions(p)
	return func(ctx context.Context, s session) error {
		producers, err := s.producers(ctx, brokerOf(broker), partition())
		if err != nil {
			where := "leader"
			if broker.Given() {
				where = fmt.Sprint("broker ", broker.Int(0))
			}
			return failed(err, "describe producers for partition %s on %s", partition(), where)
		}
		var rows [][]any
		for _, p := range producers {
			rows = append(rows, []any{p.ProducerID, p.ProducerEpoch, max(p.CoordinatorEpoch, -1), p.LastSequence, p.LastTimestamp, orNone(p.CurrentTxnStartOffset)})
		}
		s.env.PrintTable([]any{"ProducerId", "ProducerEpoch", "LatestCoordinatorEpoch", "LastSequence", "LastTimestamp", "CurrentTransactionStartOffset"}, rows...)
		return nil
	}
}

func abortCommand(p *argparse.Parser) action {
	partition := partitionOptions(p)
	start := p.Int(64, "the first offset of the transaction, as find-hanging shows it", "--start-offset")
	id := p.Int(64, "instead of --start-offset: the producer's ID", "--producer-id")
	epoch := p.Int(16, "with --producer-id: the producer's epoch", "--producer-epoch")
	coordinatorEpoch := p.Int(32, "with --producer-id: the coordinator's epoch", "--coordinator-epoch")
	return func(ctx context.Context, s session) error {
		m := marker{partition(), id.Int(0), int16(epoch.Int(0)), max(int32(coordinatorEpoch.Int(0)), 0)}
		var err error
		switch {
		case start.Given():
			m, err = s.markerAt(ctx, partition(), start.Int(0))
		case !id.Given():
			err = tool.Terse("The transaction to abort must be identified either with --start-offset (for brokers on 3.0 or above) " +
				"or with --producer-id, --producer-epoch, and --coordinator-epoch (for older brokers)")
		case !epoch.Given():
			err = tool.Terse("Missing required argument --producer-epoch")
		case !coordinatorEpoch.Given():
			err = tool.Terse("Missing required argument --coordinator-epoch")
		}
		if err != nil {
			return err
		}
		return failed(s.abort(ctx, m), "abort transaction %s", m)
	}
}

// markerAt returns the marker that aborts the open transaction that starts at an offset.
func (s session) markerAt(ctx context.Context, partition tool.Partition, offset int64) (marker, error) {
	producers, err := s.producers(ctx, nil, partition)
	if err != nil {
		return marker{}, failed(err, "validate producer state for partition %s", partition)
	}
	for _, p := range producers {
		if p.CurrentTxnStartOffset == offset && offset >= 0 {
			return marker{partition, p.ProducerID, int16(p.ProducerEpoch), max(p.CoordinatorEpoch, 0)}, nil
		}
	}
	return marker{}, tool.Tersef("Could not find any open transactions starting at offset %d on partition %s", offset, partition)
}
