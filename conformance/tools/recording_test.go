package main

import (
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("got error %v, want %q", err, want)
	}
}

func mustParse(t *testing.T, text string) []*step {
	t.Helper()
	sections, err := parseCases("test", "cluster none\n"+text)
	if err != nil {
		t.Fatal(err)
	}
	return sections[0]
}

func TestEveryCaseIsRecorded(t *testing.T) {
	sections, err := selectSections("cases", []string{".", "nightly"})
	if err != nil {
		t.Fatal(err)
	}
	wantError(t, readRecordings("recorded", sections), "")
}

func TestRecordingKeepsEveryByte(t *testing.T) {
	for _, text := range []string{"", "\n", "a\tb \n\n", "no end", "\xff\x00\r\n", "  exit 3\n|\"x\"\n"} {
		steps, want := mustParse(t, "sh a"), result{text, "e" + text, 143}
		steps[1].recorded = want
		parsed := mustParse(t, "sh a")
		if err := parseRecording(formatRecording(steps), parsed); err != nil || parsed[1].recorded != want {
			t.Errorf("got %q, %v, want %q", parsed[1].recorded, err, want)
		}
	}
}

func TestRecordingMustMatchCases(t *testing.T) {
	recording := formatRecording(mustParse(t, "file f\n < x\nsh a\n unrecorded reason\nsh b"))
	f := func(cases, want string) {
		t.Helper()
		wantError(t, parseRecording(recording, mustParse(t, cases)), want)
	}
	f("# comment\nfile f\n < x\nsh a\n unrecorded reason\nsh b\n retry", "")
	f("file f\n < y\nsh a\n unrecorded reason\nsh b", "differs from the cases at test.txt:2")
	f("file f\n < x\nsh a\n unrecorded reason\nsh b\nsh c", "differs from the cases at test.txt:7")
	f("file f\n < x\nsh a\n unrecorded reason", "continues after the last step")
	f("file f\n < x\nsh a\nsh b", "want a line of a recorded result")
}

func TestReplayFailures(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the steps need bash")
	}
	f := func(modifier, recorded, want string) {
		t.Helper()
		h := newHarness(io.Discard)
		h.gregor, h.conformance, h.replay = "unused", t.TempDir(), true
		write := func(folder, text string) {
			dir := filepath.Join(h.conformance, "tools", folder)
			wantError(t, os.MkdirAll(dir, 0o755), "")
			wantError(t, os.WriteFile(filepath.Join(dir, "test.txt"), []byte(text), 0o644), "")
		}
		write("cases", "cluster none\nsh echo a1\n  "+modifier)
		if recorded != "" {
			write("recorded", "\ncluster none\n\nsh echo a1"+recorded)
		}
		wantError(t, h.run(t.Context(), nil, 1), want)
	}
	f("", "\n  out |a1\n  exit 0\n", "")
	f("", "\n  out |a2\n  exit 0\n", "the tools differ")
	f("", "\n  out |a1\n  exit 1\n", "the tools differ")
	f(`varies \d`, "\n  out |a*\n  exit 0\n", "")
	f("", "", "-record test")
	f("unrecorded reason", "\n", "no step was compared")
	f("unrecorded reason\n  want b", "\n", "the tools differ")
}
