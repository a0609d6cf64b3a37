package admin

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

const (
	restoreWorkers    = 4       // partitions at a time
	restoreChunkBytes = 1 << 20 // in one request, unless a batch is larger

	// restoreStallMax is how long a partition may accept nothing. Elections take less.
	restoreStallMax = 2 * time.Minute
)

// sendPartitions completes the logs of a restore. It stops at the first error.
func (r *topicRestorer) sendPartitions(ctx context.Context) error {
	var senders []*partitionSender
	for _, t := range r.Snapshot.Topics {
		for n, p := range t.Partitions {
			next := mirroring.Batches{Topic: t.Name + r.Suffix, Partition: int32(n), LogStart: p.Start}
			senders = append(senders, &partitionSender{r: r, from: p, next: next, leader: -1})
		}
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var taken atomic.Int64
	var workers sync.WaitGroup
	for range restoreWorkers {
		workers.Go(func() {
			for i := taken.Add(1) - 1; i < int64(len(senders)) && ctx.Err() == nil; i = taken.Add(1) - 1 {
				s := senders[i]
				err := s.run(ctx)
				if err != nil {
					fail(fmt.Errorf("%s-%d: %w", s.next.Topic, s.next.Partition, err))
				}
			}
		})
	}
	workers.Wait()
	return context.Cause(ctx)
}

// A partitionSender sends the batches of one partition to its leader.
type partitionSender struct {
	r      *topicRestorer
	from   *archive.Partition
	leader int32 // negative if it must be looked up

	next mirroring.Batches // After is the log end that the leader has last reported
}

// errLogMoved means that a log does not end where the last request should have left it, for example after an election.
var errLogMoved = errors.New("the log ends at another offset")

func (s *partitionSender) run(ctx context.Context) error {
	defer func() { s.next.Records = nil }()
	err := s.send(ctx)
	for err == nil && s.next.After < s.from.End {
		err = s.sendRest(ctx)
		if errors.Is(err, errLogMoved) {
			err = nil
		}
	}
	return err
}

// sendRest sends the batches after the log end.
func (s *partitionSender) sendRest(ctx context.Context) error {
	end := s.next.After
	flush := func() error {
		err := s.send(ctx)
		if err == nil && s.next.After != end {
			return errLogMoved
		}
		return err
	}
	for b, err := range s.r.Repository.Batches(ctx, s.from, end) {
		if err == nil && len(s.next.Records) > 0 && len(s.next.Records)+len(b) > restoreChunkBytes {
			err = flush()
		}
		if err != nil {
			return err
		}
		s.next.Records, end = append(s.next.Records, b...), b.NextOffset()
	}
	if end < s.from.End { // compaction has removed the last offsets, which must not be used again
		last := record.NewBuilder(record.BuilderOptions{BaseOffset: s.from.End - 1, LeaderEpoch: new(max(s.from.LeaderEpoch, 0))})
		err := last.Append(record.Record{Offset: s.from.End - 1, Timestamp: s.r.Snapshot.Time.UnixMilli()})
		if err != nil {
			return err
		}
		s.next.Records, end = append(s.next.Records, record.EmptyBatch(last.Build())...), s.from.End
	}
	return flush()
}

// send repeats s.next until a leader has reported the committed log end.
func (s *partitionSender) send(ctx context.Context) error {
	pause, began := backoff.Exponential(50*time.Millisecond, time.Second), time.Now()
	for {
		end, err := s.try(ctx)
		_, rejected := errors.AsType[mirrorError](err)
		switch {
		case err == nil:
			s.next.After, s.next.Records = end, s.next.Records[:0]
			return nil
		case rejected, errors.Is(err, kerr.ClusterAuthorizationFailed), errors.Is(err, kerr.TopicAuthorizationFailed),
			time.Since(began) > restoreStallMax, pause.Wait(ctx) != nil:
			return err
		}
		s.leader = -1
	}
}

func (s *partitionSender) try(ctx context.Context) (end int64, _ error) {
	if s.leader < 0 {
		leaders, err := s.r.c.leaderTableFor(ctx, []string{s.next.Topic})
		if err != nil {
			return 0, err
		}
		t := leaders[s.next.Topic]
		if t != nil && t.ErrorCode == kerr.TopicAuthorizationFailed.Code {
			return 0, fmt.Errorf("you need Describe on the topic: %w", kerr.TopicAuthorizationFailed)
		}
		if t == nil || int(s.next.Partition) >= len(t.Partitions) || t.Partitions[s.next.Partition].Leader < 0 {
			return 0, errors.New("the partition has no leader, or you lack the Describe permission on its topic")
		}
		s.leader = t.Partitions[s.next.Partition].Leader
	}
	resp, err := sendToMirrors(ctx, s.r.c.promptBroker(s.leader), mirroring.Request{Action: mirroring.Append, Name: s.r.create.Name, Batches: &s.next})
	appended, err := required(resp.Appended, err)
	switch {
	case err != nil:
		return 0, err
	case appended.Retry != "":
		return 0, errors.New(appended.Retry)
	}
	return appended.End, nil
}
