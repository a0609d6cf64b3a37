package api

import (
	"context"
	"encoding/binary"

	"github.com/gregor-kafka/gregor/internal/coordinator/share"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/replica"
)

// shareAcknowledge stores a member's acknowledgements, and responds when they are durable (KIP-932).
func (s *Server) shareAcknowledge(ctx context.Context, r *Request, w *wire.Response) error {
	q := newShareWork(s, r, w)
	defer q.release()
	d := wire.NewDecoder(r.Body)
	q.readHead(&d)
	if r.Version >= 2 {
		q.renew = d.Int8() != 0
	}
	if err := q.readTopics(&d); err != nil {
		return err
	}
	if err := q.readEnd(&d); err != nil {
		return err
	}
	var session *share.Session
	err := q.check()
	if err == nil {
		session, err = s.Shares.Resume(q.group, q.member, q.epoch, nil, nil)
	}
	if err != nil {
		q.writeError(err)
		return nil
	}
	if err := q.acknowledge(ctx, session); err != nil {
		return err
	}
	if q.epoch == share.FinalEpoch {
		session.Close()
	}
	q.addAcknowledged()
	q.writeHead(q.throttle(), nil, session.LockDuration())
	q.writeTopics(func(r *shareResult) {
		w.Buf = binary.BigEndian.AppendUint32(w.Buf, uint32(r.Partition))
		q.writeCode(r.ackErr)
		q.writeLeader(r.ID, movesLeader(r.ackErr))
		w.Buf = append(w.Buf, 0)
	})
	return nil
}

// acknowledge validates and applies the acknowledgements of the request, and leaves the results in q.acknowledged.
func (q *shareWork) acknowledge(ctx context.Context, session *share.Session) error {
	q.mergeDuplicates()
	img := q.s.Metadata()
	for i := range q.acknowledged {
		a := &q.acknowledged[i]
		t := img.TopicByID(a.TopicID)
		if t == nil {
			a.Err = replica.ErrUnknownTopicID
		} else if a.Err = share.CheckAcks(a.Acks, q.renew); a.Err == nil {
			a.Err = q.Admit(a.ID)
		}
		if a.Err == nil && (a.Partition < 0 || int(a.Partition) >= len(t.Partitions)) {
			a.Err = replica.ErrUnknownTopicOrPartition
		}
	}
	if err := q.Flush(); err != nil {
		return err
	}
	session.Acknowledge(ctx, q.acknowledged)
	q.r.Account.Waiting(false)
	for i := range q.acknowledged {
		a := &q.acknowledged[i]
		if t := q.s.Replicas.TopicByID(a.TopicID); t != nil && len(a.Acks) > 0 {
			t.StatsOf(a.Partition).Add(replica.ShareAcknowledgeRequests, 1)
			if a.Err != nil {
				t.StatsOf(a.Partition).Add(replica.FailedShareAcknowledgeRequests, 1)
			}
		}
	}
	return nil
}
