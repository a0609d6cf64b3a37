package work

import "testing"

// Expensive tasks start without a turn too, and the scheduler can suspend many of them before they release their memory.
func TestLargerTasksLeaveRoomForSmallOnes(t *testing.T) {
	for _, size := range []int{128<<10 - reserveUnit, 300 << 10, 1<<20 - reserveUnit, smallBytes} {
		p := NewPool(limits)
		for range 100 {
			_ = (&Task{pool: p}).Charge(0, size)
		}
		if err := (&Task{pool: p}).Charge(0, size/8); err != nil {
			t.Errorf("a task of %d bytes among tasks of %d: %v", size/8, size, err)
		}
		if _, used := p.Used(); used > limits.Small {
			t.Errorf("tasks of %d bytes have reserved %d, want at most %d", size, used, limits.Small)
		}
	}
}
