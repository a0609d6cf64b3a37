package member

import (
	"strings"
	"testing"
)

func TestRecoveryIsSuggestedOnlyWithoutLeader(t *testing.T) {
	for leader, want := range map[int32]bool{-1: true, 0: false, 3: false} {
		if got := unregisteredWarning(leader); strings.Contains(got, "cluster recover") != want {
			t.Errorf("with leader %d: got %q", leader, got)
		}
	}
}
