package controller

import (
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A broker with stale metadata may ask to withdraw the last in-sync replica. That replica keeps leading, and is
// elected again after an unclean shutdown.
func TestLastInSyncReplicaIsNotWithdrawn(t *testing.T) {
	f := newFleetWithELR(t, 1)
	f.startBrokers(1, 2)
	f.assigned("t", 1, 2)
	f.beat(2, func(h *Heartbeat) { h.WantFence = true })
	withdrawal := DirectoryAssignment{TopicID: f.img.Topic("t").ID, Directory: uuid.Lost}
	if errs := f.assign(1, withdrawal); KindOf(errs[0]) != EligibleLeadersNotAvailable {
		t.Errorf("got %v, want the withdrawal rejected", errs[0])
	}
	f.wantLeader("t", 0, 1)
	f.register(fleetRegistration(1, 2))
	f.beat(1, func(*Heartbeat) {})
	f.wantLeader("t", 0, 1)
}

func TestWithdrawalKeepsMinISR(t *testing.T) {
	start := func(replicas ...int32) *fleet {
		f := newFleetWithELR(t, 2)
		f.startBrokers(1, 2, 3)
		f.assigned("t", replicas...)
		for _, id := range replicas {
			f.beat(id, serving)
		}
		return f
	}
	request := func(f *fleet, broker int32, cause WithdrawalCause) {
		f.assign(broker, DirectoryAssignment{TopicID: f.img.Topic("t").ID, Directory: uuid.Lost, Cause: cause})
	}
	want := func(f *fleet, leader int32, isr ...int32) {
		t.Helper()
		p := f.img.Topic("t").Partitions[0]
		if p.Leader != leader || !slices.Equal(p.ISR, isr) {
			t.Errorf("got leader %d and ISR %v, want %d and %v", p.Leader, p.ISR, leader, isr)
		}
	}
	unwritable := func(h *Heartbeat) { h.Unwritable = true }

	f := start(1, 2, 3)
	for id := int32(3); id > 0; id-- { // all brokers at once
		request(f, id, DiskUnwritable)
		f.beat(id, unwritable)
	}
	want(f, 1, 1, 2)
	f.beat(2, serving)
	f.beat(1, unwritable)
	want(f, 2, 1, 2)
	request(f, 2, ReplicaOffline)
	want(f, 1, 1)

	// The leadership moves only to a broker whose metadata is known to advance.
	f = start(1, 2, 3)
	request(f, 1, MetadataStalled)
	want(f, 1, 1, 2, 3)
	f.assigned("other", 1)
	f.beat(3, serving)
	request(f, 1, MetadataStalled)
	want(f, 3, 2, 3)

	// A leader that is needed in the ISR stays during a short stall of its metadata.
	f = start(1, 2)
	frozen := func(h *Heartbeat) { h.Unwritable, h.WantFence, h.MetadataOffset = true, true, 0 }
	f.beat(1, frozen)
	want(f, 1, 1, 2)
	f.now = f.now.Add(metadataStallGrace)
	f.beat(1, frozen)
	want(f, 2, 1, 2)
}
