package username

import "testing"

func TestFinish(t *testing.T) {
	const rejected = ""
	f := func(mapped, letterCase, literal, want string) {
		t.Helper()
		if got, err := Finish(mapped, letterCase, literal); got != want || (err != nil) != (want == rejected) {
			t.Errorf("%q with /%s: got %q, %v, want %q", mapped, letterCase, got, err, want)
		}
	}
	f("Ann", "", "$1", "Ann")
	f("Ann", "L", "$1", "ann")
	f("Émile", "U", "$1", "ÉMILE")
	f("admİn", "", "$1", "admİn")
	f("admİn", "L", "$1", rejected)
	f("\u212aafka", "L", "$1", rejected)
	f("admın", "U", "$1", rejected)
	f("uſer", "U", "$1", rejected)
	f("anonymous", "", "$1", "anonymous")
	f("ANONYMOUS", "", "$1", rejected)
	f("anonymous", "U", "$1", rejected)
	f("ANONYMOUS", "", "ANONYMOUS", "ANONYMOUS")
}
