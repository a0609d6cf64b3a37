package controller

import (
	"reflect"
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

func TestFrozenRolesEncoding(t *testing.T) {
	roles := &FrozenRoles{Led: map[uuid.UUID][]int32{{7}: {0, 300}}}
	value := roles.Encode()
	if got := DecodeFrozenRoles(value); !reflect.DeepEqual(got, roles) {
		t.Errorf("got %v, want %v", got, roles)
	}
	for size := 1; size < len(value); size++ {
		if got := DecodeFrozenRoles(value[:size]); got != nil {
			t.Errorf("got %v from the first %d bytes, want nil", got, size)
		}
	}
}

func TestOnlyMissedElectionIsRepeated(t *testing.T) {
	f := newFleetWithELR(t, 2)
	f.startBrokers(1, 2)
	f.assigned("t", 2, 1)
	stall := func(broker int32, roles *FrozenRoles, wantLeader int32) {
		t.Helper()
		f.beat(broker, func(h *Heartbeat) { h.Unwritable, h.FrozenRoles = true, roles })
		f.wantLeader("t", 0, wantLeader)
	}
	f.beat(2, func(h *Heartbeat) { h.WantFence = true })
	stall(1, &FrozenRoles{}, 1) // the eligible replica is fenced
	f.beat(2, serving)
	stall(2, &FrozenRoles{}, 1)
	stall(1, &FrozenRoles{}, 1) // both have stalled
	f.beat(2, serving)

	// A leader that serves, or does not report its roles, may have acknowledged records that the ELR lacks.
	stall(1, nil, 1)
	stall(1, &FrozenRoles{Led: map[uuid.UUID][]int32{f.img.Topic("t").ID: {0, 9}}}, 1)

	stall(1, &FrozenRoles{}, 2)
	if p := f.img.Topic("t").Partitions[0]; !slices.Equal(p.ELR, []int32{1}) || recovering(p) {
		t.Errorf("got %+v, want a clean election after which broker 1 is eligible", p)
	}
}
