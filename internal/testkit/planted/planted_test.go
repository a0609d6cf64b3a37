package planted

import (
	"regexp"
	"strings"
	"testing"
)

const subject = "testdata/subject"

func change(from, to string) Fault {
	return Fault{Name: to, Changes: [][3]string{{subject + "/subject.go", from, to}}}
}

func TestDetection(t *testing.T) {
	t.Setenv("LONG", "1") // only the long size searches seeds
	minus, zero, harmless, crash := change("+=", "-="), change("return 1", "return 0"), change("+= v", "+= +v"), change("*to += v", "panic(v)")
	var b *build
	plant := func(faults ...Fault) {
		var err error
		b, err = newBuild(t.TempDir(), []Group{{Faults: faults}})
		if err != nil {
			t.Fatal(err)
		}
	}
	f := func(fault Fault, seed int, want string, args ...string) {
		t.Helper()
		fault.Seed = seed
		got, err := b.detect(t, Group{Dir: subject, Symptom: regexp.MustCompile(`seed \d+: .*|undefined`), Args: args}, fault)
		if err != nil {
			got = "error: " + err.Error()
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %q, want %q", fault.Name, got, want)
		}
	}
	plant(minus, zero, harmless, crash)
	f(minus, 0, "seed 1: got -3")
	f(zero, 7, "seed 7: got 2")
	f(zero, 8, "seed 1: got 2")
	f(harmless, 0, "error: [] did not detect")
	f(crash, 0, "error: [] did not detect")
	f(minus, 0, "error: [-want=4] also fails without the fault", "-want=4")

	broken := change("return 1", "return two")
	plant(broken)
	f(broken, 0, "error: the planted faults do not compile")
}

func TestInvalidFaults(t *testing.T) {
	f := func(want string, faults ...Fault) {
		t.Helper()
		_, err := writeOverlay(t.TempDir(), faults)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
	f("0 times", change("missing", "x"))
	f("2 times", change("adder", "x"))
	f("existing functions", change("struct{}", "int"))
	f("a name of its own", change("+=", "-="), change("+=", "-="))
}
