package sim

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/extension/undeletion"
)

// gracePeriod is long enough for an undelete to wait for a node, and short enough for emptyBucket to outlast it.
const gracePeriod = 40 * time.Second

// undelete deletes the topic of the transactions and the share group, or the compacted topic, and undeletes it a little later.
// The clients keep running, and in half of the seeds a node is down for a part of that time. The checks of the clients make no
// exception for this phase. The cluster is healthy before and after.
func (s *simulation) undelete() bool {
	img, _ := s.metadata.image()
	t := img.Topic(pick(s.rng, []string{txnTopic, txnTopic, tableTopic}))
	f, b := s.draw([]fault{{killed, 1, (*injection).kill}, {stopped, 1, (*injection).stop}})
	downBefore, downAfter := s.rng.IntN(4) == 0, s.rng.IntN(3) == 0
	release := s.holdTransaction()
	defer release()
	if downBefore {
		s.inject("down at a deletion: "+f.name, f, b)
	}
	if !s.operate("deleting a topic", b.other, deleteRequest(t.Name)) {
		return false
	}
	s.after(tick, release) // when the coordinator knows of the deletion
	if downAfter && !downBefore {
		s.inject("down after a deletion: "+f.name, f, b)
	}
	for until := time.Now().Add(upTo(s.rng, faultMax)); time.Now().Before(until); {
		s.step()
	}
	s.faults["undelete of topic "+t.Name]++
	s.logger.Info("FAULT undelete", "topic", t.Name)
	undeleted := s.insist("undeleting topic "+t.Name, serviceTimeout, func(ctx context.Context) error {
		return s.withAdmin(ctx, s.addresses(), func(ctx context.Context, c *admin.Client) error {
			_, err := c.UndeleteTopic(ctx, undeletion.Topic{Name: t.Name, ID: t.ID}, admin.UndeleteOptions{})
			if img, _ := s.metadata.image(); img.TopicByID(t.ID) != nil { // the response may have been lost
				return nil
			}
			return err
		})
	})
	s.heal()
	began := time.Now()
	return undeleted && s.await("replication after an undelete", recoveryTimeout, s.healthyWith(t.Name)) &&
		s.await("service after an undelete", serviceTimeout, func() error { return s.checker.allServedSince(began) })
}

// holdTransaction waits until a transaction has written everything, and keeps it from ending until release is called.
func (s *simulation) holdTransaction() (release func()) {
	released := make(chan struct{})
	s.holdEnd <- released
	s.await("a transaction before a deletion", recoveryTimeout, func() error {
		if len(s.holdEnd) > 0 {
			return errors.New("none is about to end")
		}
		return nil
	})
	return sync.OnceFunc(func() { close(released) })
}
