package problem

import (
	"strings"
	"testing"
)

func TestLineNamesTheFirstPartitions(t *testing.T) {
	f := func(partitions int, want string) {
		t.Helper()
		if got := TierGap.New("cause", "remedy").Affecting(strings.Fields(strings.Repeat("t-0 ", partitions))).String(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	full := "cause; remedy; affected partitions: t-0" + strings.Repeat(", t-0", affectedMax-1)
	f(0, "cause; remedy")
	f(affectedMax, full)
	f(affectedMax+1, full+" and more")
}
