package console

import (
	"bufio"
	"context"
	"errors"
	"maps"
	"os"
	"os/signal"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// A session is one run of the console consumer, the console share consumer or the consumer performance test.
type session struct {
	env    *tool.Env
	log    *logger
	client *tool.Client
	ready  chan struct{} // closed once client is set, because franz-go may call back before that

	topic     string // empty with --include
	group     string
	partition *int32 // with --partition
	offset    int64  // with --partition: an offset, tool.EarliestTimestamp or tool.LatestTimestamp
	reset     func() int64
	ack       kgo.AckStatus // in a share group: the acknowledgement of a printed record; otherwise 0

	format                             formatter
	onRecords                          func() // optional; called after each poll that has returned records
	limit, count                       int64  // limit is -1 for no limit
	idleTimeout, commitInterval        time.Duration
	committed, createTopic, skipErrors bool

	mu        sync.Mutex
	positions map[tool.Partition]kgo.EpochOffset // of the assigned partitions: the next offset to print
}

// An outputError is a failure to write to standard output.
type outputError struct{ error }

// A formatError is a record that the formatter rejects.
type formatError struct{ error }

// run prints records until a limit is reached or ctx ends. As in Kafka, only an error of the formatter is a failure of
// the tool.
func (s *session) run(ctx context.Context) error {
	if _, ok := s.env.Stdout.(*os.File); ok {
		signal.Ignore(syscall.SIGPIPE) // a closed pipe then fails the write, and the consumer can leave its group
	}
	err := s.consume(ctx)
	failure, fatal := errors.AsType[formatError](err)
	switch {
	case errors.As(err, new(outputError)):
		s.env.Errorln("Unable to write to standard out, closing consumer.")
	case err != nil && !fatal && ctx.Err() == nil:
		s.log.error("Error processing message, terminating consumer process: ", err)
	}
	s.close(ctx)
	s.env.Errorln("Processed a total of " + strconv.FormatInt(s.count, 10) + " messages")
	return failure.error
}

func (s *session) consume(ctx context.Context) error {
	if s.limit == 0 {
		return nil
	}
	idle := &tool.Exception{Class: tool.KafkaErrors + "TimeoutException"}
	deadline := time.Now().Add(s.idleTimeout)
	starting, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	err := s.start(starting)
	if starting.Err() != nil {
		return idle
	}
	if err != nil {
		return err
	}
	out := bufio.NewWriterSize(s.env.Stdout, 64<<10)
	nextCommit := time.Now().Add(s.commitInterval)
	for ctx.Err() == nil && s.count != s.limit {
		wake := deadline
		if s.commitInterval > 0 && nextCommit.Before(wake) {
			wake = nextCommit
		}
		polling, cancel := context.WithDeadline(ctx, wake)
		fetches := s.client.Kafka.PollFetches(polling)
		before := s.count
		err := s.print(out, fetches)
		if err == nil && s.commitInterval > 0 && !time.Now().Before(nextCommit) {
			s.commit(ctx)
			nextCommit = time.Now().Add(s.commitInterval)
		}
		s.client.Kafka.AllowRebalance()
		if err == nil && s.count != s.limit {
			err = s.checkErrors(polling, fetches)
		}
		cancel()
		switch {
		case err != nil:
			return err
		case s.count > before:
			if s.onRecords != nil {
				s.onRecords()
			}
			deadline = time.Now().Add(s.idleTimeout)
		case !time.Now().Before(deadline):
			return idle
		}
	}
	return nil
}

// start waits for the cluster and the topic, and subscribes to the topic.
func (s *session) start(ctx context.Context) error {
	if s.topic == "" {
		req := kmsg.NewPtrMetadataRequest()
		req.Topics = []kmsg.MetadataRequestTopic{}
		_, err := awaitResponse(ctx, s.client, s.log, req)
		return err
	}
	for {
		n, err := awaitTopic(ctx, s.client, s.log, s.topic, s.createTopic)
		switch {
		case err != nil:
			return err
		case s.ack != 0:
			return s.joinShareGroup(ctx)
		case s.partition == nil:
			s.client.Kafka.AddConsumeTopics(s.topic)
			return nil
		case *s.partition >= 0 && int(*s.partition) < n:
			return s.seek(ctx, tool.Partition{Topic: s.topic, Number: *s.partition})
		}
		s.log.warn("Waiting for partition "+tool.Partition{Topic: s.topic, Number: *s.partition}.String(), kerr.UnknownTopicOrPartition)
		if err := backoff.Sleep(ctx, 500*time.Millisecond); err != nil {
			return err
		}
	}
}

// print writes the fetched records, up to the limit. The positions advance only past records that were written.
func (s *session) print(out *bufio.Writer, fetches kgo.Fetches) (err error) {
	if s.ack != 0 {
		return s.printAcquired(out, fetches)
	}
	reached := map[tool.Partition]kgo.EpochOffset{}
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		var last *kgo.Record
		for _, r := range p.Records {
			if !r.Attrs.IsControl() {
				if err != nil || s.count == s.limit {
					break
				}
				if err = s.write(out, r); s.skips(err, "skipping") {
					err = nil
				}
			}
			last = r
		}
		if last != nil {
			reached[tool.Partition{Topic: p.Topic, Number: p.Partition}] = kgo.EpochOffset{Epoch: last.LeaderEpoch, Offset: last.Offset + 1}
		}
	})
	if err := out.Flush(); err != nil {
		return outputError{err}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.Copy(s.positions, reached)
	return err
}

func (s *session) write(out *bufio.Writer, r *kgo.Record) error {
	s.count++
	text, err := s.format(out.AvailableBuffer(), r)
	if _, err := out.Write(text); err != nil {
		return outputError{err}
	}
	if err != nil {
		return formatError{err}
	}
	return nil
}

// skips reports whether the session continues after an error of write, and logs the error if so.
func (s *session) skips(err error, action string) bool {
	failure, ok := errors.AsType[formatError](err)
	if ok && s.skipErrors {
		s.log.error("Error processing message, "+action+" this message: ", failure.error)
	}
	return ok && s.skipErrors
}

// checkErrors returns the first error of a poll that a retry cannot fix, and backs off after the others.
func (s *session) checkErrors(ctx context.Context, fetches kgo.Fetches) error {
	retry := false
	for _, e := range fetches.Errors() {
		p := tool.Partition{Topic: e.Topic, Number: e.Partition}
		code, _ := errors.AsType[*kerr.Error](e.Err)
		switch {
		case errors.As(e.Err, new(*tool.Exception)) && !errors.Is(e.Err, kerr.RequestTimedOut):
			return e.Err
		case errors.Is(e.Err, context.DeadlineExceeded) || errors.Is(e.Err, context.Canceled):
		case code == kerr.GroupAuthorizationFailed:
			return tool.ErrorForCode(code.Code, new("Not authorized to access group: "+s.group))
		case code == kerr.CorruptMessage:
			s.mu.Lock()
			defer s.mu.Unlock()
			return tool.Throw(tool.KafkaException, "Encountered corrupt message when fetching offset %d for topic-partition %s", s.positions[p].Offset, p)
		case code == kerr.UnknownMemberID || code == kerr.IllegalGeneration || code == kerr.RebalanceInProgress ||
			code == kerr.FencedMemberEpoch || code == kerr.StaleMemberEpoch:
			s.log.warn("Rejoining group "+s.group, e.Err)
		case errors.As(e.Err, new(*kgo.ErrDataLoss)):
			s.log.warn("Partition "+p.String()+" was truncated", e.Err)
		case code != nil && code.Retriable || code == nil && errors.As(e.Err, new(*kgo.ErrGroupSession)):
			s.log.warn("Retrying a fetch", e.Err)
			retry = true
		case e.Topic == "":
			return topicError(s.topic, e.Err)
		default:
			return topicError(e.Topic, e.Err)
		}
	}
	if retry && fetches.NumRecords() == 0 {
		_ = backoff.Sleep(ctx, 100*time.Millisecond) // the caller checks its deadline
	}
	return nil
}

// close sends the acknowledgements or commits the positions, and leaves the group. It gives up on a cluster that does not respond.
func (s *session) close(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
	defer cancel()
	done := make(chan struct{})
	go func() {
		_ = s.client.Kafka.FlushAcks(ctx) // it fails only at the time limit, which is reported below
		s.commit(ctx)
		s.mu.Lock()
		clear(s.positions)
		s.mu.Unlock()
		s.client.Close()
		close(done)
	}()
	select {
	case <-done:
	case <-ctx.Done():
		s.log.warn("Leaving group "+s.group, ctx.Err())
	}
}
