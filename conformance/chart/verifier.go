//go:build linux

package main

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

const (
	topic      = "orders"
	partitions = 6

	// These files in /client turn on TLS and SCRAM.
	trustFile    = "ca.crt"
	passwordFile = "password"
)

// The commands of a verifier. It reads one from each line, and responds with a line that starts with "ok" on success.
const (
	progressCommand = "progress" // wait until each partition has acknowledged another record
	gapCommand      = "gap"      // print the longest time between two acknowledgements of a partition, and reset it
	transactCommand = "transact" // commit a transaction in the topic payments
	readCommand     = "read"     // read what has been acknowledged: each record once, and in order
	finishCommand   = "finish"   // stop producing, and read; the topic must have no other records
)

// A verifier produces numbered records with idempotence and acks=all.
type verifier struct {
	bootstrap     string
	topic         string
	producer      *kgo.Client
	transactional *kgo.Client
	stop          context.CancelFunc
	stopped       chan struct{}

	mu           sync.Mutex
	acknowledged [partitions]int
	last         [partitions]time.Time
	gap          time.Duration
	gapBegan     time.Time
	failed       error
}

func runVerifier(args []string) {
	ctx, stop := context.WithCancel(context.Background())
	v := &verifier{bootstrap: args[0], topic: args[1], stop: stop, stopped: make(chan struct{})}
	v.producer = v.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1))
	go v.produce(ctx)
	commands := map[string]func() string{
		progressCommand: v.awaitProgress, gapCommand: v.takeGap, transactCommand: v.transact, readCommand: v.read, finishCommand: v.finish,
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		func() {
			defer func() {
				if r := recover(); r != nil {
					fmt.Printf("failed: %q\n", r)
				}
			}()
			fmt.Println("ok", commands[lines.Text()]())
		}()
	}
}

// client returns a client that retries and refreshes its metadata about as soon as Kafka's Java client does.
func (v *verifier) client(opts ...kgo.Opt) *kgo.Client {
	password, err := os.ReadFile("/client/" + passwordFile)
	if err == nil {
		opts = append(opts, kgo.Dialer(dialTLS), kgo.SASL(scram.Auth{User: "app", Pass: string(password)}.AsSha512Mechanism()))
	}
	return must(kgo.NewClient(append(opts, kgo.SeedBrokers(v.bootstrap), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }))...))
}

// dialTLS reads the CAs for each connection, because they can change.
func dialTLS(ctx context.Context, network, address string) (net.Conn, error) {
	pem, err := os.ReadFile("/client/" + trustFile)
	if err != nil {
		return nil, err
	}
	dialer := tls.Dialer{NetDialer: &net.Dialer{Timeout: 10 * time.Second}, Config: &tls.Config{RootCAs: x509.NewCertPool()}}
	dialer.Config.RootCAs.AppendCertsFromPEM(pem)
	return dialer.DialContext(ctx, network, address)
}

func (v *verifier) produce(ctx context.Context) {
	defer close(v.stopped)
	for n := 0; ctx.Err() == nil; n++ {
		r := &kgo.Record{Topic: v.topic, Partition: int32(n % partitions), Value: []byte(strconv.Itoa(n))}
		v.producer.Produce(context.Background(), r, v.acknowledge)
		time.Sleep(20 * time.Millisecond)
	}
}

func (v *verifier) acknowledge(r *kgo.Record, err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if err != nil {
		v.failed = cmp.Or(v.failed, err)
		return
	}
	if last := v.last[r.Partition]; !last.IsZero() && time.Since(last) > v.gap {
		v.gap, v.gapBegan = time.Since(last), last
	}
	v.acknowledged[r.Partition]++
	v.last[r.Partition] = time.Now()
}

// counts returns how many records each partition has acknowledged. No record may have failed.
func (v *verifier) counts() [partitions]int {
	v.mu.Lock()
	defer v.mu.Unlock()
	require(v.failed == nil, "producing: %v", v.failed)
	return v.acknowledged
}

func (v *verifier) awaitProgress() string {
	before := v.counts()
	await("the producer", func() error {
		for p, n := range v.counts() {
			if n == before[p] {
				return fmt.Errorf("partition %d stays at %d records", p, n)
			}
		}
		return nil
	})
	return ""
}

func (v *verifier) takeGap() string {
	v.mu.Lock()
	defer v.mu.Unlock()
	gap := v.gap
	v.gap = 0
	return fmt.Sprintf("%v, from %s", gap.Round(10*time.Millisecond), v.gapBegan.Format("15:04:05.000"))
}

func (v *verifier) transact() string {
	if v.transactional == nil {
		v.transactional = v.client(kgo.TransactionalID("x"))
	}
	await("a transaction", func() error {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		// After a failed commit, the client begins no transaction until it has aborted that one.
		if err := v.transactional.EndTransaction(ctx, kgo.TryAbort); err != nil {
			return err
		}
		if err := v.transactional.BeginTransaction(); err != nil {
			return err
		}
		err := v.transactional.ProduceSync(ctx, &kgo.Record{Topic: "payments"}).FirstErr()
		err = errors.Join(err, v.transactional.EndTransaction(ctx, err == nil))
		if err != nil {
			fmt.Fprintln(os.Stderr, "a transaction has failed:", err)
		}
		return err
	})
	return ""
}

func (v *verifier) finish() string {
	v.awaitProgress()
	v.stop()
	<-v.stopped
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	try(v.producer.Flush(ctx))
	for p, n := range v.counts() { // a duplicate of the last record would move the end
		r := must(v.producer.ProduceSync(ctx, &kgo.Record{Topic: v.topic, Partition: int32(p)}).First())
		require(r.Offset == int64(n), "partition %d has %d records, but has acknowledged %d", p, r.Offset, n)
	}
	v.producer.Close()
	return v.read()
}

// read uses a new client, so it also shows that the Service works.
func (v *verifier) read() string {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	consumer := v.client(kgo.ConsumeTopics(v.topic))
	defer consumer.Close()
	var read [partitions]int
	for want := v.counts(); read != want; {
		fetches := consumer.PollFetches(ctx)
		require(ctx.Err() == nil, "%v records were acknowledged, but %v were read", want, read)
		for _, r := range fetches.Records() {
			if p := int(r.Partition); read[p] < want[p] {
				value := strconv.Itoa(read[p]*partitions + p)
				require(string(r.Value) == value, "partition %d, offset %d: got record %q, want %s", p, r.Offset, r.Value, value)
				read[p]++
			}
		}
	}
	return ""
}
