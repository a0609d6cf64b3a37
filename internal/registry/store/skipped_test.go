package store

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/gregor-kafka/gregor/internal/extension"
)

const (
	keyOfS          = `{"keytype":"SCHEMA","subject":"s","version":1,"magic":1}` + "\t"
	keyOfConfig     = `{"keytype":"CONFIG","magic":0}` + "\t"
	keyOfMode       = `{"keytype":"MODE","magic":0}` + "\t"
	keyOfDeletion   = `{"keytype":"DELETE_SUBJECT","subject":"d","magic":0}` + "\t"
	keyOfCheckpoint = `{"keytype":"NOOP","subject":"__gregor","magic":0}` + "\t"
)

// compacted returns the last record of each key, without tombstones.
func compacted(log []Record) (kept []Record) {
	for i, r := range log {
		if r.Value != nil && !slices.ContainsFunc(log[i+1:], func(later Record) bool { return bytes.Equal(later.Key, r.Key) }) {
			kept = append(kept, r)
		}
	}
	return kept
}

func TestSkippedRecordHasNoEffectEvenAfterCompaction(t *testing.T) {
	valid := strings.Join([]string{
		version("s", 1, 1, "a", ""), version("d", 1, 2, "b", ""), keyOfDeletion + `{"version":1}`,
		keyOfConfig + `{"compatibilityLevel":"FULL"}`, keyOfMode + `{"mode":"IMPORT"}`, "",
	}, "\n")
	changes := map[string]func(*Change){
		"nothing":     func(*Change) {},
		"soft delete": func(c *Change) { c.SoftDelete(c.s.Version("s", 1)) },
		"hard delete": func(c *Change) { c.Remove(c.s.Version("s", 1)) },
	}
	served := func(s *State) string {
		return fmt.Sprint(describe(t, s), s.Config(""), s.Mode(""), s.HighestID(DefaultContext), s.Loss(extension.RegistryProgress{}))
	}
	for _, odd := range []string{
		"junk\tjunk", keyOfS, keyOfS + "{", keyOfS + "[]", keyOfS + `{"schema":"x"}`, keyOfS + `{"id":"x","schema":"x"}`,
		keyOfS + `{"id":9,"schema":"x","deleted":"maybe"}`, keyOfS + `{"id":9,"schema":"x","references":"r"}`,
		keyOfS + `{"id":9,"schema":"x","metadata":{"tags":1}}`, version("s", 1, 9, "x", `,"magic":2`),
		version("t", 1, 1, "x", ""), version("s", 1, 1, "x", ""), version("s", 1, 2, "x", `,"other":0`),
		version("t", 1, 2, "x", "") + "\n" + version("d", 1, 1, "y", ""),
		keyOfConfig + `{"compatibilityLevel":"none"}`, keyOfConfig + `{"normalize":[]}`, keyOfMode + `{"mode":"OFF"}`, keyOfDeletion + `{"version":"x"}`,
		`{"keytype":"MODE","subject":[],"magic":0}` + "\t" + `{"mode":"READONLY"}`,
	} {
		if len(replay(valid+odd).Skipped()) == 0 {
			t.Errorf("%s is not reported", odd)
		}
		for name, change := range changes {
			stages := func(text string) (list []string) {
				log := parseLines([]byte(text))
				s := apply(New(), log)
				list = append(list, served(s))
				for _, step := range []func(*Change){(*Change).Maintain, change} {
					c := s.Begin()
					step(c)
					log = append(log, c.Records()...)
					list = append(list, served(apply(s, c.Records())), served(apply(New(), compacted(log))))
				}
				c := s.Begin()
				c.Maintain()
				return append(list, fmt.Sprint("settled: ", c.IsEmpty()))
			}
			if diff := cmp.Diff(stages(valid), stages(valid+odd)); diff != "" {
				t.Errorf("%s, then %s: -without +with the record:\n%s", odd, name, diff)
			}
		}
	}
}

func TestOddRecordsThatConfluentReads(t *testing.T) {
	for _, value := range []string{`{"id":"7","schema":"a","deleted":"true"}`, `{"id":7.0,"schema":"a","deleted":1} more`, `{"id":7,"schema":"a","deleted":true,"references":[{"name":"","subject":"r","version":1}]}`} {
		if got := describe(t, replay(keyOfS+value)); !slices.Equal(got, []string{"s/1 id=7 deleted=true a"}) {
			t.Errorf("%s: got %q", value, got)
		}
	}
}

func TestVersionThatCompactionReplacedWithJunkIsALoss(t *testing.T) {
	s := replay(keyOfCheckpoint+`{"sequence":2,"versions":1}`, keyOfS+"{", "junk\tjunk")
	if got, want := s.Loss(extension.RegistryProgress{Sequence: 2}), "it has 0 versions, but 1 were stored"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
