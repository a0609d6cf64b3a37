package probetopic

import (
	"testing"
	"time"
)

// Probes and controllers of different releases must recognize each other's topics.
func TestNameAndMarkAreStable(t *testing.T) {
	now := time.Unix(1_900_000_000, 0)
	name := Name(3, now, 0xabc)
	if want := "__gregor_probe_3_1900000000_0000000000000abc"; name != want {
		t.Errorf("got %s, want %s", name, want)
	}
	if created, ok := Created(name); !ok || !created.Equal(now) {
		t.Errorf("got %v, %v, want %v", created, ok, now)
	}
	if got, want := Mark(name), "503117"; got != want {
		t.Errorf("got the mark %s, want %s", got, want)
	}
	if !Marked(name, Mark(name)) || Marked(name, "60000") || Marked(name, "") {
		t.Error("Marked does not depend on the mark")
	}
}

func TestOtherNames(t *testing.T) {
	for _, name := range []string{
		"orders", Prefix, Prefix + "mine", Prefix + "3_1900000000", Prefix + "3_1900000000_abc", Prefix + "03_1900000000_0000000000000abc",
		Prefix + "3_1900000000_0000000000000abc.copy", "east." + Prefix + "3_1900000000_0000000000000abc",
	} {
		if Named(name) || Marked(name, Mark(name)) {
			t.Errorf("%s counts as a topic of the probe", name)
		}
	}
}
