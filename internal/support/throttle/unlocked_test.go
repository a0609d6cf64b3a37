package throttle

import "testing"

func TestNoLockWithoutDebt(t *testing.T) {
	throttler := New(1)
	throttler.Charge(1000)
	if throttler.Debt() == 0 {
		t.Fatal("got no debt after a charge")
	}
	throttler.SetRate(0)
	throttler.Debt()
	throttler.mu.Lock() // a call that takes it never returns
	defer throttler.mu.Unlock()
	throttler.Charge(0)
	if got := throttler.Debt(); got != 0 {
		t.Errorf("got a debt of %v, want 0", got)
	}
}
