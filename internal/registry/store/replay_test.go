package store

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/testkit/registrytest"
)

// apply replays records as one batch at the end of the topic.
func apply(s *State, records []Record) *State {
	for i := range records {
		records[i].Offset = s.Next() + int64(i)
	}
	s.Apply(records, s.Next()+int64(len(records)))
	return s
}

// parseLines returns a record for each line of the form KEY TAB VALUE. A line without a tab is a tombstone.
func parseLines(text []byte) (records []Record) {
	for line := range bytes.Lines(text) {
		key, value, _ := bytes.Cut(bytes.TrimSuffix(line, []byte("\n")), []byte("\t"))
		records = append(records, Record{Key: key, Value: value})
	}
	return records
}

func replay(lines ...string) *State {
	return apply(New(), parseLines([]byte(strings.Join(lines, "\n"))))
}

// describe lists the versions of a state, and checks that the indexes agree with them.
func describe(t *testing.T, s *State) (lines []string) {
	t.Helper()
	for _, subject := range s.Subjects() {
		for _, v := range s.Versions(subject) {
			holders, held := s.Holders(ContextOf(subject), v.ID), 0
			for _, h := range holders {
				if h == v {
					held++
				}
				if h.Schema != v.Schema {
					t.Errorf("the ID %d has two schemas", v.ID)
				}
			}
			if held != 1 || s.Version(subject, v.Number) != v || len(s.WithGUID(ContextOf(subject), v.GUID)) == 0 || v.ID > s.HighestID(ContextOf(subject)) {
				t.Errorf("the indexes lack version %d of %q", v.Number, subject)
			}
			lines = append(lines, fmt.Sprintf("%s/%d id=%d deleted=%t %s", subject, v.Number, v.ID, v.Deleted, v.Text))
		}
	}
	if _, versions := s.Counts(); versions != len(lines) {
		t.Errorf("the state counts %d versions, but has %d", versions, len(lines))
	}
	return lines
}

func version(subject string, number, id int, text, keyMembers string) string {
	return fmt.Sprintf(`{"keytype":"SCHEMA","subject":%q,"version":%d,"magic":1%s}`+"\t"+`{"id":%d,"schema":%q}`, subject, number, keyMembers, id, text)
}

func TestReplay(t *testing.T) {
	const deleteSubject = `{"keytype":"DELETE_SUBJECT","subject":"s","magic":0}` + "\t" + `{"subject":"s","version":2}`
	for name, c := range map[string]struct {
		records, want []string
		skipped       string
	}{
		"DELETE_SUBJECT covers only earlier records": {
			records: []string{version("s", 1, 1, "a", ""), version("s", 3, 3, "c", ""), deleteSubject, version("s", 2, 2, "b", "")},
			want:    []string{"s/1 id=1 deleted=true a", "s/2 id=2 deleted=false b", "s/3 id=3 deleted=false c"},
		},
		"CLEAR_SUBJECT removes soft-deleted versions": {
			records: []string{version("s", 1, 1, "a", ""), version("s", 3, 3, "c", ""), deleteSubject, `{"keytype":"CLEAR_SUBJECT","subject":"s","magic":0}` + "\t{}"},
			want:    []string{"s/3 id=3 deleted=false c"},
		},
		"Redpanda's lost attempt": {
			records: []string{version("s", 1, 1, "a", `,"seq":0`), version("t", 1, 1, "b", `,"seq":0`), version("t", 1, 2, "b", `,"seq":2`)},
			want:    []string{"s/1 id=1 deleted=false a", "t/1 id=2 deleted=false b"},
		},
		"a copy of Redpanda's topic": {
			records: []string{version("s", 1, 1, "a", `,"seq":5`), version("t", 1, 2, "b", `,"seq":6`)},
			want:    []string{"s/1 id=1 deleted=false a", "t/1 id=2 deleted=false b"},
		},
		"Karapace's layout of a known schema": {
			records: []string{version("s", 1, 1, `{"b":1,"a":2}`, ""), version("t", 1, 1, `{"a": 2, "b": 1}`, "")},
			want:    []string{`s/1 id=1 deleted=false {"b":1,"a":2}`, `t/1 id=1 deleted=false {"b":1,"a":2}`},
		},
		"another schema for a known ID": {
			records: []string{version("s", 1, 1, "a", ""), version("t", 1, 1, "b", "")},
			want:    []string{"s/1 id=1 deleted=false a"}, skipped: "offset 1",
		},
		"an unreadable version": {
			records: []string{`{"keytype":"SCHEMA","subject":"s","version":1,"magic":1}` + "\t{"}, skipped: "offset 0",
		},
		"an unreadable version with a later tombstone": {
			records: []string{`{"keytype":"SCHEMA","subject":"s","version":1,"magic":1}` + "\t{", `{"keytype":"SCHEMA","subject":"s","version":1,"magic":1}`},
		},
	} {
		s := replay(c.records...)
		if diff := cmp.Diff(c.want, describe(t, s)); diff != "" {
			t.Errorf("%s: -want +got:\n%s", name, diff)
		}
		skipped, loss := strings.Join(s.Skipped(), "; "), s.Loss(extension.RegistryProgress{})
		if !strings.HasPrefix(skipped, c.skipped) || (skipped == "") != (c.skipped == "") || loss != "" {
			t.Errorf("%s: got the skipped records %q and the loss %q, want %q and no loss", name, skipped, loss, c.skipped)
		}
	}
}

// A gap in a compacted topic looks like compaction, so only the checkpoint's count shows that a version is missing.
func TestMissingVersionIsALoss(t *testing.T) {
	s := replay(version("s", 1, 1, "a", ""), `{"keytype":"NOOP","subject":"__gregor","magic":0}`+"\t"+`{"sequence":2,"versions":2}`)
	if got, want := s.Loss(extension.RegistryProgress{Sequence: 2}), "it has 1 versions, but 2 were stored"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// Any records leave consistent indexes, a snapshot with the same versions, and a loss that an operator can accept.
func FuzzReplay(f *testing.F) {
	var lines [][]byte
	for _, r := range registrytest.RecordedTopic(f)[:46] {
		line := r.Key
		if r.Value != nil {
			line = fmt.Appendf(nil, "%s\t%s", r.Key, r.Value)
		}
		lines = append(lines, line)
	}
	for i := 0; i+6 <= len(lines); i += 4 {
		f.Add(bytes.Join(lines[i:i+6], []byte("\n")))
	}
	f.Add([]byte(version("s", 1, 1, "a", `,"seq":0`) + "\n" + version("t", 1, 1, "b", "") + "\n" + version("s", 1, 2, "b", "")))
	f.Add([]byte(`{"keytype":"NOOP","subject":"__gregor"}` + "\t" + `{"sequence":2,"versions":2,"floor":9}` + "\n" + `{"keytype":"NOOP","subject":"__gregor-id-3"}` + "\t" + `{"id":3}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		s := apply(New(), parseLines(text))
		want := describe(t, s)
		if diff := cmp.Diff(want, describe(t, apply(New(), s.Snapshot()))); diff != "" {
			t.Errorf("-state +snapshot:\n%s", diff)
		}
		change := s.Begin()
		change.Maintain()
		change.AcceptLoss(extension.RegistryProgress{}, 0, false)
		apply(s, change.Records())
		if loss := s.Loss(extension.RegistryProgress{}); loss != "" {
			t.Errorf("a loss remains after it was accepted: %s", loss)
		}
		if diff := cmp.Diff(want, describe(t, s)); diff != "" {
			t.Errorf("-before +after accepting the loss:\n%s", diff)
		}
	})
}
