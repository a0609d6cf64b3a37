package invariant

import "testing"

func TestViolationPanicsOnlyInTests(t *testing.T) {
	const want = "BUG: offset 7"
	if err := Violation("offset %d", 7); err.Error() != want {
		t.Errorf("got error %q, want %q", err, want)
	}
	Enable()
	defer func() {
		enabled.Store(false)
		if got := recover(); got != want {
			t.Errorf("got panic %v, want %q", got, want)
		}
	}()
	_ = Violation("offset %d", 7)
}
