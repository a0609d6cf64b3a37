//go:build linux

package main

import (
	"bufio"
	"context"
	"embed"
	"fmt"
	"hash/crc32"
	"io"
	"log"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

//go:embed clients
var programs embed.FS

// libraries are the names of the clients, and of their consumer groups.
var libraries = []string{"java", "librdkafka", "franz-go"}

const (
	shareGroup = "share-group"
	java       = "java -Xmx256m -XX:+UseSerialGC"
)

// A client is an idempotent producer, a transactional producer and the consumers of one library. It decides nothing: the
// harness chooses the records, and the ledger checks them. The sequence number of a record is in the header "seq".
type client interface {
	// send produces a record, and retries without a limit.
	send(ctx context.Context, m message)
	// transact writes the records in one transaction and ends it. After an error, the next call uses a new producer.
	transact(ctx context.Context, messages []message, plan outcome) outcome
	// transacted logs the outcome of a transaction.
	transacted(txn int64, o outcome)
	// consume closes the member of the consumer group if there is one, and starts another.
	consume()
	// share starts a member of the share group.
	share()
}

// A reporter passes the events of one client to the ledger, and logs acknowledgements and errors.
type reporter struct {
	*run
	library string
	log     *log.Logger
}

// newReporter opens a log that stays open until the program exits.
func (r *run) newReporter(library string) (reporter, error) {
	output, err := r.openLog(library)
	return reporter{r, library, log.New(output, "", log.Ltime|log.Lmicroseconds)}, err
}

func (r reporter) acknowledged(p partition, offset, seq int64) {
	r.ledger.acknowledge(p, seq, time.Now())
	r.log.Println("acked", p, offset, seq)
}

func (r reporter) transacted(txn int64, o outcome) { r.log.Println("transaction", txn, o) }

func (r reporter) rejected(reason any) {
	r.abort(failf("the %s client has given up: %v", r.library, reason))
}

// A program is a client in another process. Its arguments are the bootstrap servers, the CA's file, the user, the
// password, its name, the topics and the share group. It reads these commands, with values in hexadecimal:
//
//	send TOPIC PARTITION SEQ KEY VALUE
//	stage TOPIC PARTITION SEQ KEY VALUE    adds a record to the next transaction
//	end committed|aborted                  runs that transaction
//	consume
//	share TOPIC
//
// It prints these events, and its errors on standard error:
//
//	ready
//	acked TOPIC PARTITION OFFSET SEQ
//	rejected REASON
//	ended committed|aborted|unresolved
//	assigned TOPIC PARTITION
//	read|shared TOPIC PARTITION OFFSET SEQ CRC
type program struct {
	reporter
	commands *log.Logger // serializes the lines
	ended    chan outcome
	ready    chan struct{}
}

func startProgram(ctx context.Context, r reporter, interpreter, file string) (*program, error) {
	source, err := programs.ReadFile("clients/" + file)
	if err != nil {
		return nil, err
	}
	if err := os.WriteFile(r.path(file), source, 0o644); err != nil {
		return nil, err
	}
	cmd := child(ctx, append(strings.Fields(interpreter), r.path(file), strings.Join(r.main.servers(), ","), r.caFile(), appUser, password,
		r.library, strings.Join(loadTopics, ","), shareGroup)...)
	cmd.Stderr = r.log.Writer()
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &program{r, log.New(in, "", 0), make(chan outcome, 1), make(chan struct{}, 1)}
	r.background(ctx, func() error {
		p.readEvents(out)
		return fmt.Errorf("the %s client has exited (%v); see %[1]s.log", r.library, cmd.Wait())
	})
	return p, p.awaitReady(ctx)
}

func (p *program) awaitReady(ctx context.Context) error {
	select {
	case <-p.ready:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(5 * time.Minute):
		return fmt.Errorf("the %s client is not ready after five minutes", p.library)
	}
}

func (p *program) readEvents(out io.Reader) {
	for lines := bufio.NewReader(out); ; {
		line, err := lines.ReadString('\n')
		if err != nil {
			return
		}
		event, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		var r record
		fields, _ := fmt.Sscan(rest, &r.topic, &r.index, &r.offset, &r.seq, &r.checksum)
		switch {
		case event == "ready":
			p.ready <- struct{}{}
		case event == "acked" && fields == 4:
			p.acknowledged(r.partition, r.offset, r.seq)
		case event == "rejected":
			p.rejected(rest)
		case event == "ended":
			p.ended <- outcome(rest)
		case event == "assigned" && fields == 2:
			p.ledger.assign(p.library, r.partition)
		case event == "read" && fields == 5:
			p.ledger.consume(p.library, r)
		case event == "shared" && fields == 5:
			p.ledger.share(r)
		default:
			p.abort(fmt.Errorf("the %s client has printed the unknown event %q", p.library, line))
		}
	}
}

func (p *program) write(command string, m message) {
	p.commands.Printf("%s %s %d %d %s %x", command, m.topic, m.index, m.seq, m.key, m.value)
}

func (p *program) send(_ context.Context, m message) { p.write("send", m) }
func (p *program) consume()                          { p.commands.Println("consume") }
func (p *program) share()                            { p.commands.Println("share", plainTopic) }

func (p *program) transact(ctx context.Context, messages []message, plan outcome) outcome {
	for _, m := range messages {
		p.write("stage", m)
	}
	p.commands.Println("end", plan)
	select {
	case o := <-p.ended:
		return o
	case <-ctx.Done():
		return unresolved
	}
}

// franz is the client of franz-go, which runs in this process.
type franz struct {
	reporter
	life                    context.Context // all connections end with it
	producer, transactional *kgo.Client
	leave                   func() // closes the member of the consumer group
}

func startFranz(ctx context.Context, r reporter) (client, error) {
	producer, err := r.main.client(appUser, kgo.UnknownTopicRetries(-1), kgo.WithContext(ctx))
	return &franz{reporter: r, life: ctx, producer: producer, leave: func() {}}, err
}

func (m message) record() *kgo.Record {
	return &kgo.Record{Topic: m.topic, Partition: m.index, Key: []byte(m.key), Value: m.value,
		Headers: []kgo.RecordHeader{{Key: "seq", Value: strconv.AppendInt(nil, m.seq, 10)}}}
}

func recordOf(r *kgo.Record) record {
	seq := int64(-1)
	if len(r.Headers) == 1 {
		fmt.Sscan(string(r.Headers[0].Value), &seq)
	}
	return record{partition{r.Topic, r.Partition}, r.Offset, seq, crc32.ChecksumIEEE(r.Value)}
}

func (f *franz) send(ctx context.Context, m message) {
	f.producer.Produce(ctx, m.record(), func(r *kgo.Record, err error) {
		if err == nil {
			f.acknowledged(m.partition, r.Offset, m.seq)
		} else if ctx.Err() == nil {
			f.rejected(err)
		}
	})
}

func (f *franz) transact(ctx context.Context, messages []message, plan outcome) outcome {
	o, err := f.tryTransaction(ctx, messages, plan)
	if err != nil {
		f.log.Println("transaction:", err)
		if f.transactional != nil {
			f.transactional.Close()
		}
		f.transactional = nil
	}
	return o
}

func (f *franz) tryTransaction(ctx context.Context, messages []message, plan outcome) (_ outcome, err error) {
	if f.transactional == nil {
		if f.transactional, err = f.main.client(appUser, kgo.TransactionalID(f.library), kgo.WithContext(f.life)); err != nil {
			return aborted, err
		}
	}
	if err := f.transactional.BeginTransaction(); err != nil {
		return aborted, err
	}
	var records []*kgo.Record
	for _, m := range messages {
		records = append(records, m.record())
	}
	if err := f.transactional.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return aborted, err
	}
	err = f.transactional.EndTransaction(ctx, plan == committed)
	if err != nil && plan == committed {
		return unresolved, err
	}
	return plan, err
}

func (f *franz) consume() {
	f.leave()
	// An eager balancer and blocked rebalances keep records of an earlier assignment from arriving after the next one.
	f.leave = f.poll(func(r record) { f.ledger.consume(f.library, r) }, kgo.ConsumerGroup(f.library), kgo.ConsumeTopics(loadTopics...),
		kgo.Balancers(kgo.RangeBalancer()), kgo.BlockRebalanceOnPoll(),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, assigned map[string][]int32) {
			for topic, indexes := range assigned {
				for _, index := range indexes {
					f.ledger.assign(f.library, partition{topic, index})
				}
			}
		}))
}

func (f *franz) share() {
	f.poll(f.ledger.share, kgo.ShareGroup(shareGroup), kgo.ConsumeTopics(plainTopic))
}

// poll runs a consumer until the client ends or stop is called.
func (f *franz) poll(receive func(record), options ...kgo.Opt) (stop func()) {
	consumer, err := f.main.client(appUser, append(options, kgo.WithContext(f.life), kgo.FetchMaxBytes(4<<20))...)
	if err != nil {
		f.abort(err)
		return func() {}
	}
	ctx, cancel := context.WithCancel(f.life)
	var polling sync.WaitGroup
	polling.Go(func() {
		defer consumer.Close()
		for ctx.Err() == nil {
			fetches := consumer.PollFetches(ctx)
			fetches.EachError(func(topic string, index int32, err error) { f.log.Println("consumer:", topic, index, err) })
			fetches.EachRecord(func(r *kgo.Record) { receive(recordOf(r)) })
			consumer.AllowRebalance()
		}
	})
	return func() {
		cancel()
		polling.Wait()
	}
}
