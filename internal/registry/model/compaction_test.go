package model

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/registry/work"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

var someSubjects = []string{"a", "b", ":.c:a"}

// randomRequest executes a request, which may fail.
func randomRequest(rng *rand.Rand, r *Registry, change *store.Change) (err error) {
	subject, number := someSubjects[rng.IntN(len(someSubjects))], 1+rng.Int32N(4)
	s := Submission{Type: schema.Avro, Text: fmt.Sprintf(`{"type":"int","n":%d}`, rng.IntN(6))}
	switch rng.IntN(10) {
	case 0, 1, 2, 3:
		if r.Mode(subject) == Import {
			s.ID, s.Version = 1+rng.Int32N(12), number
		}
		_, err = r.Register(change, subject, s)
	case 4, 5:
		_, err = r.DeleteVersion(change, subject, number, rng.IntN(2) == 0)
	case 6, 7:
		_, err = r.DeleteSubject(change, subject, rng.IntN(2) == 0)
	case 8:
		err = r.SetMode(change, subject, []string{Import, ReadWrite}[rng.IntN(2)], true)
	case 9:
		_, err = r.SetConfig(change, subject, jsontree.NewObject().Set("compatibility", jsontree.NewString(store.Levels[rng.IntN(len(store.Levels))])))
	}
	return err
}

// compact returns a topic after the cleaner has processed its first records. It also drops their tombstones.
func compact(log []store.Record, cleaned int) (kept []store.Record) {
	last := map[string]int{}
	for i, r := range log[:cleaned] {
		last[string(r.Key)] = i
	}
	for i, r := range log {
		if i >= cleaned || last[string(r.Key)] == i && r.Value != nil {
			kept = append(kept, r)
		}
	}
	return kept
}

func describe(r *Registry) (lines []string) {
	for _, subject := range someSubjects {
		lines = append(lines, fmt.Sprintln(subject, r.Mode(subject), r.Config(subject), r.HighestID(store.ContextOf(subject))))
		for _, v := range r.State.Versions(subject) {
			lines = append(lines, fmt.Sprintln(v.Number, v.ID, v.Deleted, v.Text))
		}
	}
	return lines
}

// Random requests alternate with compactions and restarts. A restart changes nothing, and no ID ever gets a second schema.
func TestCompactionKeepsStateAndIDs(t *testing.T) {
	pool := work.NewPool(work.Limits{Cache: 1 << 20, Small: 1 << 20, Large: 1 << 20, Turns: 1})
	for seed := range uint64(100) {
		rng := rand.New(rand.NewPCG(seed, 0))
		r := &Registry{State: store.New(), MayRead: func(string) bool { return true }}
		var log []store.Record
		texts := map[string]string{} // by context and ID
		for step := range 150 {
			change := r.State.Begin()
			err := pool.Do(t.Context(), work.User{}, func(task *work.Task) error {
				r.Compiler = Compiler{task}
				return randomRequest(rng, r, change)
			})
			if err != nil || change.IsEmpty() {
				continue
			}
			records := change.Records()
			for i := range records {
				records[i].Offset = change.At + int64(i)
			}
			log = slices.Concat(log, records)
			r.State.Apply(records, change.At+int64(len(records)))
			if rng.IntN(5) == 0 {
				before, end := describe(r), r.State.Next()
				log, r.State = compact(log, rng.IntN(len(log)+1)), store.New()
				r.State.Apply(log, end)
				if diff := cmp.Diff(before, describe(r)); diff != "" {
					t.Fatalf("seed %d, step %d: -before +after the restart:\n%s", seed, step, diff)
				}
			}
			if loss := r.State.Loss(extension.RegistryProgress{}); loss != "" {
				t.Fatalf("seed %d, step %d: %s", seed, step, loss)
			}
			for _, v := range r.versionsIn(store.GlobalScope) {
				id := fmt.Sprint(store.ContextOf(v.Subject), " ", v.ID)
				if earlier, known := texts[id]; known && earlier != v.Text {
					t.Fatalf("seed %d, step %d: the ID %s was %s, and is %s", seed, step, id, earlier, v.Text)
				}
				texts[id] = v.Text
			}
		}
		if len(texts) < 3 {
			t.Errorf("seed %d has used only %d IDs", seed, len(texts))
		}
	}
}
