package replica

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func (b *testManager) setFenced(id int32, fenced bool) {
	epoch := b.img.Broker(id).Epoch
	if fenced {
		b.apply(&metadata.FenceBrokerRecord{ID: id, Epoch: epoch})
	} else {
		b.apply(&metadata.UnfenceBrokerRecord{ID: id, Epoch: epoch})
	}
}

// A follower that is about to join the ISR holds back the high watermark only until its broker is fenced. When the broker
// is unfenced, its waiting fetch ends, so that the next one can add it to the ISR.
func TestFollowerOutsideTheISRIsFenced(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b, p, sent := led(t, testNode, 2)
		b.follow(3, 0, nil)
		p.ApplyISRResponse((*sent)[0], &ISRResponse{Err: ErrOperationNotAttempted})
		mustAppend(t, p, "a")
		b.follow(2, 1, nil)
		wantHighWatermark(t, p, 0)
		b.setFenced(3, true)
		wantHighWatermark(t, p, 1)

		began, done := time.Now(), make(chan *FetchPartition)
		go func() {
			done <- b.follow(3, 1, func(r *FetchRequest, _ *FetchPartition) { r.MinBytes, r.MaxWait = 1, time.Minute })
		}()
		synctest.Wait()
		b.setFenced(3, false)
		if f := <-done; f.Result.Err != nil || time.Since(began) > 0 {
			t.Errorf("the fetch ended after %v with the error %v", time.Since(began), f.Result.Err)
		}
	})
}

func TestAwaitFailover(t *testing.T) {
	f := func(name string, enabled bool, leader int32, after100ms func(*testManager), want time.Duration) {
		bubble.Test(t, func(t *testing.T) {
			b, _, _ := led(t, testNode, 2, 3)
			b.o.FastFailover = enabled
			b.Suspect(2)
			began, acted := time.Now(), make(chan struct{})
			time.AfterFunc(100*time.Millisecond, func() {
				defer close(acted)
				after100ms(b)
			})
			for range 2 { // the limit applies to the outage, not to each request
				b.AwaitFailover(context.Background(), []int32{testNode, leader})
			}
			if got := time.Since(began); got != want {
				t.Errorf("%s: waited for %v, want %v", name, got, want)
			}
			<-acted
		})
	}
	nothing := func(*testManager) {}
	f("fenced", true, 2, func(b *testManager) { b.setFenced(2, true) }, 100*time.Millisecond)
	f("reached again", true, 2, func(b *testManager) { b.Reached(2) }, 100*time.Millisecond)
	f("never fenced", true, 2, func(b *testManager) { b.Suspect(2) }, FailoverWait)
	f("another leader", true, 3, nothing, 0)
	f("disabled", false, 2, nothing, 0)
}

// Kafka's tools may ask any replica for its offsets, including a leader that has resigned.
func TestLookupAfterResign(t *testing.T) {
	b, p, _ := led(t, testNode, 2, 3)
	b.Resign(p.ID(), p.TopicID(), p.State().LeaderEpoch)
	_, err := p.Lookup(Lookup{Timestamp: commitlog.Latest, Isolation: commitlog.ReadLogEnd, LeaderEpoch: NoEpoch, AnyReplica: true})
	wantError(t, err, ErrNotLeaderOrFollower)
}
