package sim

import (
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// drainTimeout is how soon the share group must finish its backlog once the cluster has settled.
const drainTimeout = time.Minute

// auditShares waits until the share group's stored start offsets have passed every record that exists now, and then
// checks the outcome of those records. The cluster must have settled, and the share group's clients must still be
// running, because a leader may store a start offset only with its next write. It returns the number of dead letters.
func (s *simulation) auditShares() int {
	var pending atomic.Pointer[error]
	pending.Store(new(errors.New("the topic cannot be read")))
	var dead atomic.Int64
	s.startClient(0, func(c *client) {
		readable, ends := map[position]string{}, [transactors]int64{}
		for p := range int32(transactors) {
			for _, r := range c.readPartition(s.ctx, txnTopic, p, 10, s.plan.shareCommitted) {
				readable[position{p, r.Offset}], ends[p] = string(r.Value), r.Offset+1
			}
		}
		for s.ctx.Err() == nil {
			err := c.checkStartOffsets(s, ends)
			if err == nil {
				break
			}
			pending.Store(&err)
			time.Sleep(produceInterval)
		}
		pending.Store(new(errors.New("the dead letter topic cannot be read")))
		letters := map[position]string{}
		for _, r := range c.readPartition(s.ctx, deadLetterTopic, 0, 10, false) {
			letters[s.sourceOf(r)] = string(r.Value)
		}
		if s.ctx.Err() == nil {
			s.checker.shares.checkFinal(readable, letters, ends)
			dead.Store(int64(len(letters)))
			pending.Store(new(error))
		}
	})
	s.await("the backlog of the share group", drainTimeout, func() error { return *pending.Load() })
	return int(dead.Load())
}

// outlastShareLocks waits until the locks of the stopped share consumers have expired. A record at its delivery limit then becomes
// a dead letter, which moves the start offset. A copy can be compared with the cluster only after that last change.
func (s *simulation) outlastShareLocks() {
	for until := time.Now().Add(lockDuration + time.Second); time.Now().Before(until); {
		s.step()
	}
}

// checkStartOffsets returns an error unless the share group's start offsets have reached ends.
func (c *client) checkStartOffsets(s *simulation, ends [transactors]int64) error {
	req := &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: shareGroupName}}}
	resp, ok := retry(s.ctx, c, req, 1, func(r *kmsg.DescribeShareGroupOffsetsResponse) int16 { return r.Groups[0].ErrorCode })
	if !ok || len(resp.Groups[0].Topics) != 1 || len(resp.Groups[0].Topics[0].Partitions) != transactors {
		return fmt.Errorf("DescribeShareGroupOffsets returns %+v", resp)
	}
	for _, p := range resp.Groups[0].Topics[0].Partitions {
		if p.StartOffset < ends[p.Partition] {
			return fmt.Errorf("share partition %d starts at offset %d, and has not reached %d", p.Partition, p.StartOffset, ends[p.Partition])
		}
	}
	return nil
}

// sourceOf returns the position that a dead letter's headers name.
func (s *simulation) sourceOf(r *kgo.Record) position {
	headers := map[string]string{}
	for _, h := range r.Headers {
		headers[h.Key] = string(h.Value)
	}
	partition, err1 := strconv.ParseUint(headers["__dlq.errors.partition"], 10, 8)
	offset, err2 := strconv.ParseInt(headers["__dlq.errors.offset"], 10, 64)
	if err1 != nil || err2 != nil || partition >= transactors || headers["__dlq.errors.topic"] != txnTopic || headers["__dlq.errors.group"] != shareGroupName {
		s.checker.violate("the dead letter at offset %d has the headers %q", r.Offset, headers)
		return position{}
	}
	return position{int32(partition), offset}
}
