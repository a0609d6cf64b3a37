package sim

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/storage/record"
)

const (
	// pauseTopic is the only topic that is written with acks=1. The checker does not follow it, because it may lose records.
	pauseTopic = "paused"

	pauseMin, pauseMax = 3 * time.Second, 8 * time.Second
	pauseWriteInterval = 250 * time.Millisecond
)

// pauseLeader pauses a leader, and sends it records with acks=1 meanwhile. It must acknowledge none of them if it was replaced
// during the pause. The cluster is healthy before and after.
func (s *simulation) pauseLeader() bool {
	f, b := s.draw([]fault{{"pause of a leader", 1, (*injection).freeze}})
	b.duration = pauseMin + upTo(b.rng, pauseMax-pauseMin)
	others := s.others(b.node)
	assignment := []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{b.node.id, others[0].id, others[1].id}}}
	create := createRequest(kmsg.CreateTopicsRequestTopic{Topic: pauseTopic, NumPartitions: -1, ReplicationFactor: -1, ReplicaAssignment: assignment})
	if !s.operate("creating a topic", b.node, create) || !s.await("replication of a new topic", recoveryTimeout, s.healthy) {
		return false
	}
	s.inject(f.name, f, b)
	var unanswered, acknowledged atomic.Int32
	replaced := false
	for due := time.Now(); b.node.Host.Frozen(); s.step() {
		img, _ := s.metadata.image()
		replaced = img.Topic(pauseTopic).Partitions[0].Leader != b.node.id
		if time.Now().Before(due) {
			continue
		}
		due = due.Add(pauseWriteInterval)
		unanswered.Add(1)
		s.running.Go(func() {
			defer unanswered.Add(-1)
			if s.writeOnce(b.node) {
				acknowledged.Add(1)
			}
		})
	}
	answered := s.await("the responses of a leader after its pause", serviceTimeout, func() error {
		if n := unanswered.Load(); n > 0 {
			return fmt.Errorf("%d requests are waiting", n)
		}
		return nil
	})
	if replaced {
		s.faults["leader replaced during a pause"]++
		if n := acknowledged.Load(); n > 0 {
			s.checker.violate("node %d has acknowledged %d writes with acks=1 after a pause of %v in which it was replaced, with %s", b.node.id, n, b.duration, s.plan.timeouts())
		}
	}
	return answered && s.await("recovery after a pause", recoveryTimeout, s.healthy)
}

// writeOnce sends a record with acks=1 on a new connection, and reports whether it was acknowledged. It skips ApiVersions, so
// that the request is already waiting when a pause ends.
func (s *simulation) writeOnce(to *node) bool {
	nc, err := s.clients.Dial(s.ctx, "tcp", to.address())
	if err != nil {
		return false
	}
	defer nc.Close()
	defer context.AfterFunc(s.ctx, func() { nc.Close() })()
	req := produceRequest(pauseTopic, 0, record.BuilderOptions{}, nil, nil)
	req.Acks, req.Version = 1, 7
	if _, err := nc.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 0)); err != nil {
		return false
	}
	var header [8]byte // the size and the correlation ID
	if _, err := io.ReadFull(nc, header[:]); err != nil {
		return false
	}
	body, resp := make([]byte, binary.BigEndian.Uint32(header[:])-4), &kmsg.ProduceResponse{Version: req.Version}
	_, err = io.ReadFull(nc, body)
	return err == nil && resp.ReadFrom(body) == nil && produceCode(resp) == 0
}
