package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

const recordingHeader = "# The results of Kafka's tools, written by go -C conformance run ./tools -record. Do not edit.\n"

// hasRecording reports whether a recording holds the step's result.
func (s *step) hasRecording() bool { return s.compared() && s.unrecorded == "" }

// heading returns the lines that identify a step in a recording: its command and its input.
func (s *step) heading() string {
	var text strings.Builder
	text.WriteString("\n" + s.verb + " " + s.rest + "\n")
	for _, line := range s.input {
		text.WriteString("  " + line + "\n")
	}
	return text.String()
}

// maskVarying applies the varies modifiers to a normalized result.
func maskVarying(s *step, r result) result {
	for _, re := range s.varies {
		r.stdout, r.stderr = mask(r.stdout, re), mask(r.stderr, re)
	}
	return r
}

// optionNames reduces a help text to the part that helpDifference compares.
func optionNames(help string) string {
	if help == "" {
		return ""
	}
	var text strings.Builder
	text.WriteString("[help]\n")
	for _, match := range optionName.FindAllStringSubmatch(help, -1) {
		text.WriteString(match[1] + "\n")
	}
	return text.String()
}

// withoutWarnings removes the log messages that are never compared. Their number depends on timing.
func withoutWarnings(stderr string) string {
	var b strings.Builder
	for line := range strings.Lines(stderr) {
		if !strings.HasPrefix(line, "[TIME] WARN ") {
			b.WriteString(line)
		}
	}
	return b.String()
}

// formatRecording returns the recording of the steps of one case file. It also lists the steps without a result, so
// that a changed preparation invalidates the recording.
func formatRecording(steps []*step) string {
	var b strings.Builder
	b.WriteString(recordingHeader)
	for _, s := range steps {
		b.WriteString(s.heading())
		if !s.hasRecording() {
			continue
		}
		r := maskVarying(s, s.recorded)
		if s.help {
			r.stdout, r.stderr = optionNames(r.stdout), optionNames(r.stderr)
		}
		formatStream(&b, "out", r.stdout)
		formatStream(&b, "err", withoutWarnings(r.stderr))
		fmt.Fprintf(&b, "  exit %d\n", r.code)
	}
	return b.String()
}

// formatStream writes each line after a bar, or in quotes if it is unprintable or has no line end.
func formatStream(b *strings.Builder, name, text string) {
	unprintable := func(r rune) bool { return r != '\t' && !unicode.IsPrint(r) }
	for line := range strings.Lines(text) {
		content, ended := strings.CutSuffix(line, "\n")
		if ended && utf8.ValidString(content) && !strings.ContainsFunc(content, unprintable) {
			fmt.Fprintf(b, "  %s |%s", name, line)
		} else {
			fmt.Fprintf(b, "  %s %q\n", name, line)
		}
	}
}

// parseRecording stores the recorded results in the steps. The recording must list exactly these steps.
func parseRecording(text string, steps []*step) (err error) {
	text = strings.TrimPrefix(text, recordingHeader)
	for _, s := range steps {
		rest, ok := strings.CutPrefix(text, s.heading())
		if !ok {
			return fmt.Errorf("the recording differs from the cases at %s", s)
		}
		text = rest
		if !s.hasRecording() {
			continue
		}
		if s.recorded, text, err = cutResult(text); err != nil {
			return fmt.Errorf("%s: %w", s, err)
		}
	}
	if text != "" {
		return fmt.Errorf("the recording continues after the last step with %.80q", text)
	}
	return nil
}

// cutResult parses the result at the start of text, and returns the text after it.
func cutResult(text string) (r result, rest string, err error) {
	streams := map[string]*string{"out": &r.stdout, "err": &r.stderr}
	for {
		var line string
		line, text, _ = strings.Cut(text, "\n")
		name, value, _ := strings.Cut(strings.TrimPrefix(line, "  "), " ")
		if name == "exit" {
			r.code, err = strconv.Atoi(value)
			return r, text, err
		}
		content, plain := strings.CutPrefix(value+"\n", "|")
		if !plain {
			content, err = strconv.Unquote(value)
		}
		if err != nil || streams[name] == nil {
			return result{}, "", fmt.Errorf("got %q, want a line of a recorded result", line)
		}
		*streams[name] += content
	}
}

func stepsByFile(sections [][]*step) map[string][]*step {
	files := map[string][]*step{}
	for _, steps := range sections {
		files[steps[0].file] = append(files[steps[0].file], steps...)
	}
	return files
}

// readRecordings loads the results of whole case files from dir.
func readRecordings(dir string, sections [][]*step) error {
	for name, steps := range stepsByFile(sections) {
		text, err := os.ReadFile(filepath.Join(dir, name+".txt"))
		if err == nil {
			err = parseRecording(string(text), steps)
		}
		if err != nil {
			return fmt.Errorf("%w; run go -C conformance run ./tools -gregor BINARY -jars FOLDER -record %s", err, name)
		}
	}
	return nil
}

// writeRecordings stores the results of whole case files in dir. It skips each file with a step that did not pass.
func writeRecordings(dir string, sections [][]*step) error {
	for name, steps := range stepsByFile(sections) {
		if slices.ContainsFunc(steps, func(s *step) bool { return !s.passed }) {
			continue
		}
		if err := os.WriteFile(filepath.Join(dir, name+".txt"), []byte(formatRecording(steps)), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// checkReplay returns why the normalized result of gregor's side does not pass, and the results that it compared.
// The patterns for Kafka's side were checked when the step was recorded.
func checkReplay(s *step, gregor result) ([]result, error) {
	results := []result{s.recorded, maskVarying(s, gregor)}
	if err := checkSide(s, 1, gregor); err != nil || !s.hasRecording() {
		return results, err
	}
	return results, checkPair(s, results[0], results[1])
}
