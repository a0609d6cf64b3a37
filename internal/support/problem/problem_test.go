package problem

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestOnlyCausesWithoutACodeAreRead(t *testing.T) {
	f := func(encoded string, want Code) {
		t.Helper()
		var p Problem
		if err := json.Unmarshal([]byte(encoded), &p); err != nil || p.Code != want {
			t.Errorf("%s: got %q and %v, want %q", encoded, p.Code, err, want)
		}
	}
	f(`{"kind":"metadata","cause":"stopped until a recovery: why"}`, VotersLostMetadata)
	f(`{"kind":"disk","cause":"anything else"}`, Unclassified)
	f(`{"code":"disk-full","cause":"stopped until a recovery"}`, DiskFull)
	f(`{"code":"of-a-later-release"}`, "of-a-later-release")
	const line = "object store s3://b has been failing; check it"
	if p := FromLine(line); p.Code != TierStoreFailing || p.String() != line {
		t.Errorf("got %#v", p)
	}
}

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
