package problem

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write the tables of docs/problems.md")

func TestEachCodeIsDocumented(t *testing.T) {
	const path, marker = "../../../docs/problems.md", "<!-- go test ./internal/support/problem -update writes the rest of this page. -->\n"
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	want, _, _ := strings.Cut(string(page), marker)
	want += marker
	for _, kind := range Kinds() {
		want += fmt.Sprintf("\n## %s\n\n| code | severity | meaning |\n|---|---|---|\n", kind)
		for _, d := range definitions {
			if d.kind == kind {
				want += fmt.Sprintf("| [`%s`](%s) | %s | %s |\n", d.code, d.manual, d.severity, d.meaning)
			}
		}
	}
	for _, d := range definitions {
		if d.manual == "" || d.meaning == "" || strings.Count(want, fmt.Sprintf("| [`%s`]", d.code)) != 1 {
			t.Errorf("%s needs exactly one definition, with a meaning and a section of the manual", d.code)
		}
	}
	if *update {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if string(page) != want {
		t.Errorf("%s is outdated; run this test with -update", path)
	}
}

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
