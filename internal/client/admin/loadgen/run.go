package loadgen

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// ErrInterrupted is the error of a run whose context has ended.
var ErrInterrupted = errors.New("interrupted")

// Run creates a topic, sends the load, reads it back, and deletes the topic. The end of ctx and errors stop the load early;
// the records that were sent are still checked, and the topic is still deleted.
//
// The result is nil if the load did not start. A check that fails is part of the result, and is not an error.
func Run(ctx context.Context, o Options) (*Result, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	client, err := o.Brokers.Open(ctx, kgo.ClientID("gregor-bench"), kgo.DisableClientMetrics(),
		// These are the backoffs of Kafka's clients. Those of franz-go would add seconds to each change of leader.
		kgo.MetadataMinAge(100*time.Millisecond),
		kgo.RetryBackoffFn(func(tries int) time.Duration { return min(100*time.Millisecond<<min(max(tries-1, 0), 4), time.Second) }))
	if err != nil {
		return nil, err
	}
	defer client.Close()

	var result *Result
	topic := &temporaryTopic{o: o, client: client}
	if err = topic.create(ctx); err != nil {
		err = fmt.Errorf("cannot create a temporary topic: %w", err)
	} else {
		result, err = newRun(o, topic).measure(ctx, client.Opts())
	}
	if err != nil && ctx.Err() != nil {
		err = ErrInterrupted
	}
	removeErr := topic.remove(ctx)
	if result != nil {
		result.TopicDeleted = removeErr == nil
	}
	return result, errors.Join(err, removeErr)
}

// A run is the load on one topic.
type run struct {
	o       Options
	setup   Setup
	payload *payload
	stop    context.CancelCauseFunc // ends the load with an error

	markerClient *kgo.Client
	markers      [2]arrival // by marker
	producers    []*sender
	consumers    []*consumer

	start                       time.Time
	produced, delayed, consumed meters
}

// A sender is the state of one producer.
type sender struct {
	client *kgo.Client // nil once its Producer has closed it
	ledger *ledger

	// These belong to Producer.Done until Producer.Run returns.
	failed           int64
	lastDue, lastAck time.Time

	// These belong to the goroutine of Run.
	backlog      backlog
	backlogSince time.Time
}

func newRun(o Options, t *temporaryTopic) *run {
	r := &run{
		o: o, payload: newPayload(o.Payload, int(o.RecordSize), t.Partitions),
		markers:  [2]arrival{newArrival(t.Partitions), newArrival(t.Partitions)},
		produced: make(meters, o.Producers), delayed: make(meters, o.Producers), consumed: make(meters, o.Consumers),
		setup: Setup{
			Topic: t.Name, Partitions: t.Partitions, ReplicationFactor: t.ReplicationFactor, Producers: o.Producers, Consumers: o.Consumers,
			RecordSize: o.RecordSize, Payload: o.Payload, Compression: o.Compression, Acks: o.Acks, LingerMs: millis(o.Linger), BatchSize: o.BatchSize,
		},
	}
	if o.Rate > 0 {
		r.setup.Rate = &o.Rate
	}
	return r
}

func (r *run) measure(ctx context.Context, connection []kgo.Opt) (*Result, error) {
	ctx, r.stop = context.WithCancelCause(ctx)
	defer r.stop(nil)
	defer r.closeClients()
	if err := r.openClients(connection); err != nil {
		return nil, err
	}
	var reading sync.WaitGroup
	readingCtx, stopReading := context.WithCancel(context.WithoutCancel(ctx))
	defer reading.Wait()
	defer stopReading()
	for _, c := range r.consumers {
		reading.Go(func() { c.consume(readingCtx) })
	}
	if r.o.OnStart != nil {
		r.o.OnStart(r.setup)
	}
	r.warmUp(ctx)
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	r.send(ctx)
	if r.o.Consumers > 0 {
		r.drain(ctx)
	}
	stopReading()
	reading.Wait()
	err := context.Cause(ctx)
	return r.result(err == nil), err
}

func (r *run) openClients(connection []kgo.Opt) (err error) {
	open := func(opts ...kgo.Opt) (*kgo.Client, error) {
		return kgo.NewClient(slices.Concat(connection, opts, []kgo.Opt{
			kgo.DefaultProduceTopic(r.setup.Topic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
			kgo.UnknownTopicRetries(-1), // a broker may learn of the topic late; Options.Timeout limits the wait
		})...)
	}
	acks := kgo.LeaderAck()
	if r.o.Acks == "all" {
		acks = kgo.AllISRAcks()
	}
	if r.markerClient, err = open(kgo.DisableIdempotentWrite(), kgo.RequiredAcks(acks), kgo.ProducerLinger(0)); err != nil {
		return err
	}
	for i := range r.o.Producers {
		client, err := open(r.o.producerOptions()...)
		if err != nil {
			return err
		}
		r.producers = append(r.producers, &sender{client: client, ledger: newLedger(i, r.setup.Partitions, r.o.ledgerSize(), r.o.Consumers > 0)})
	}
	for i := range r.o.Consumers {
		client, err := open(consumerOptions(r.setup.Topic, r.setup.Partitions, i, r.o.Consumers)...)
		if err != nil {
			return err
		}
		r.consumers = append(r.consumers, &consumer{run: r, client: client, meter: &r.consumed[i]})
	}
	return nil
}

func (r *run) closeClients() {
	if r.markerClient != nil {
		r.markerClient.Close()
	}
	for _, p := range r.producers {
		if p.client != nil {
			p.client.Close()
		}
	}
	for _, c := range r.consumers {
		c.client.Close()
	}
}

// warmUp sends a marker from every producer through every partition, so that the latencies do not include the election of
// leaders, connections and authentication. It reports errors through r.stop.
func (r *run) warmUp(ctx context.Context) {
	if r.o.Timeout > 0 {
		defer time.AfterFunc(r.o.Timeout, func() { r.timedOut("the partitions of the new topic to accept and return a record") }).Stop()
	}
	// With acks=0 a producer cannot tell that a leader is not ready, so the client that gets acknowledgements is the first.
	r.sendMarkers(ctx, r.markerClient, startMarker)
	_ = r.markerClient.Flush(ctx) // the caller checks ctx
	for _, p := range r.producers {
		r.sendMarkers(ctx, p.client, startMarker)
	}
	for _, p := range r.producers {
		_ = p.client.Flush(ctx)
	}
	for i := 0; i < r.setup.Partitions && r.o.Consumers > 0; i++ {
		select {
		case <-r.markers[startMarker].events:
		case <-ctx.Done():
		}
	}
}

func (r *run) sendMarkers(ctx context.Context, client *kgo.Client, m marker) {
	for partition := range int32(r.setup.Partitions) {
		client.Produce(ctx, &kgo.Record{Partition: partition, Value: m.value()}, func(record *kgo.Record, err error) {
			if err != nil && ctx.Err() == nil {
				r.rejected(record, err)
			}
		})
	}
}

func (r *run) rejected(record *kgo.Record, err error) {
	hint := ""
	if errors.Is(err, kerr.MessageTooLarge) {
		hint = "\nlower --batch-size and --record-size, or raise the topic's limit with --config max.message.bytes=SIZE"
	}
	r.stop(fmt.Errorf("cannot write to partition %d: %w%s", record.Partition, err, hint))
}

func (r *run) timedOut(what string) {
	r.stop(fmt.Errorf("timed out after %v while waiting for %s; --timeout sets the limit", r.o.Timeout, what))
}

// send runs the producers to their end, and reports the progress once a second.
func (r *run) send(ctx context.Context) {
	r.start = time.Now()
	var sending sync.WaitGroup
	for i, s := range r.producers {
		p := r.newProducer(i)
		s.client = nil
		sending.Go(func() { _ = p.Run(ctx) }) // only transactions can fail
	}
	done := make(chan struct{})
	go func() {
		sending.Wait()
		close(done)
	}()
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	for previous := r.start; ; {
		select {
		case <-done:
			return
		case <-ticker.C:
		}
		now := time.Now()
		r.checkBacklogs(now)
		if r.o.OnProgress != nil {
			window := now.Sub(previous)
			r.o.OnProgress(Progress{now.Sub(r.start), newFlow(r.produced.sum((*Meter).Window), window), newFlow(r.consumed.sum((*Meter).Window), window)})
		}
		previous = now
	}
}

func (r *run) newProducer(i int) *Producer {
	s := r.producers[i]
	return &Producer{
		Schedule: r.o.schedule(i, r.start),
		Client:   s.client,
		Next: func(ctx context.Context, index int64, due time.Time) *kgo.Record {
			if !s.ledger.add(ctx, due) {
				return nil
			}
			return &kgo.Record{Partition: s.ledger.partitionOf(index), Value: r.payload.value(i, index)}
		},
		Done: func(d Delivery) {
			if d.Err != nil {
				s.failed++
				if s.failed == 1 {
					r.rejected(d.Record, d.Err)
				}
				return
			}
			offset := d.Record.Offset
			if r.o.Acks == "0" || offset < 0 { // a broker that recognizes a retry may not know the offset any more
				offset = anyOffset
			}
			s.ledger.acknowledge(d.Index, offset)
			r.produced[i].Add(len(d.Record.Value), d.Done.Sub(d.Due))
			r.delayed[i].Add(0, d.Sent.Sub(d.Due))
			s.lastDue, s.lastAck = later(s.lastDue, d.Due), d.Done
		},
	}
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// checkBacklogs stops the run if the oldest record of a producer has not been acknowledged or read within the timeout.
func (r *run) checkBacklogs(now time.Time) {
	for _, s := range r.producers {
		switch b := s.ledger.backlog(); {
		case b != s.backlog:
			s.backlog, s.backlogSince = b, now
		case !b.exists || r.o.Timeout == 0 || now.Sub(s.backlogSince) < r.o.Timeout:
		case b.acknowledged:
			r.timedOut(fmt.Sprintf("a record to be read from partition %d", b.partition))
		default:
			r.timedOut(fmt.Sprintf("an acknowledgement from partition %d", b.partition))
		}
	}
}

// drain waits until the consumers have read every partition to its end, for as long as they make progress.
func (r *run) drain(ctx context.Context) {
	ctx, cancel := Outlive(ctx, graceTime)
	defer cancel()
	if r.o.Acks == "0" { // the markers could overtake records that a broker has not yet taken from its socket
		waiting, cancel := context.WithTimeout(ctx, graceTime)
		_ = backoff.Retry(waiting, backoff.Fixed(10*time.Millisecond), func() bool { // lost records are not an error
			return !slices.ContainsFunc(r.producers, func(s *sender) bool { return s.ledger.backlog().exists })
		})
		cancel()
	}
	r.sendMarkers(ctx, r.markerClient, endMarker)
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	lastProgress := time.Now()
	for remaining := r.setup.Partitions; remaining > 0; {
		select {
		case <-r.markers[endMarker].events:
			remaining--
		case <-ctx.Done():
			return
		case now := <-ticker.C:
			if r.consumed.sum((*Meter).Window).Records > 0 {
				lastProgress = now
			} else if r.o.Timeout > 0 && now.Sub(lastProgress) >= r.o.Timeout {
				r.timedOut("the consumers to reach the end of " + human.Count(remaining, "partition"))
				return
			}
		}
	}
}

// result must be called after the producers and consumers have returned.
func (r *run) result(complete bool) *Result {
	result := &Result{Setup: r.setup, Complete: complete, Warnings: []string{}}
	ended := r.markers[endMarker].reached
	var counts Counts
	var waited time.Duration
	lastDue, lastAck, lastRead := r.start, r.start, r.start
	for _, s := range r.producers {
		c, w := s.ledger.close(ended)
		counts.add(c)
		waited = max(waited, w)
		result.Unacknowledged += s.failed
		lastDue, lastAck = later(lastDue, s.lastDue), later(lastAck, s.lastAck)
	}
	for _, c := range r.consumers {
		counts.add(c.counts)
		lastRead = later(lastRead, c.lastRead)
	}
	result.Check = newCheck(r.o, counts, len(slices.DeleteFunc(slices.Clone(ended), func(ended bool) bool { return ended })))

	produced := r.produced.sum((*Meter).Total)
	var scheduled time.Duration // includes the interval after the last record
	if r.o.Rate > 0 {
		scheduled = timeFor(produced.Records, r.o.Rate)
		result.SendDelay = newLatency(&r.delayed.sum((*Meter).Total).Latency)
		result.RateReached = new(result.Unacknowledged == 0 && keptUp(scheduled, lastAck.Sub(lastDue)-produced.Latency.min))
	}
	result.Produced = newFlow(produced, max(lastAck.Sub(r.start), scheduled))
	if r.o.Consumers > 0 {
		result.Consumed = new(newFlow(r.consumed.sum((*Meter).Total), max(lastRead.Sub(r.start), scheduled)))
	}
	r.addWarnings(result, waited)
	return result
}

// addWarnings names what limits the meaning of the figures. waited is the longest total wait of a producer for the consumers.
func (r *run) addWarnings(result *Result, waited time.Duration) {
	warn := func(format string, args ...any) {
		result.Warnings = append(result.Warnings, fmt.Sprintf(format, args...))
	}
	if result.Unacknowledged > 0 {
		warn("the figures leave out %s without an acknowledgement", human.Count(result.Unacknowledged, "record"))
	} else if result.RateReached != nil && !*result.RateReached {
		warn("the rate of %.9g records/s was not reached, so the latencies include a backlog and grow with the length of the run", r.o.Rate)
	}
	if waited.Seconds() > result.Produced.Seconds/100 {
		warn("the producers waited %s for the consumers; add --consumers, or measure the producers alone with --consumers 0", human.Duration(waited))
	}
	if r.o.Records <= 0 && r.o.Rate == 0 && result.Produced.Records == r.o.recordsMax() {
		warn("the run ended early, at the %s of --max-bytes", human.Bytes(r.o.BytesMax))
	}
}
