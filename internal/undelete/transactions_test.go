package undelete

import (
	"errors"
	"regexp"
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/planted"
)

// The transaction of producer 7 has two partitions of the deleted topic a, and one of another topic.
func TestRecordOutcome(t *testing.T) {
	partitions := []topic.Partition{{Topic: "live"}, {Topic: "a"}, {Topic: "a", Partition: 1}}
	row := func(name string, prepare func(*fixture), changes, want string) {
		for _, committed := range []bool{true, false} {
			scenario(t, name, func(f *fixture) {
				f.addDeleted("a", "b")
				prepare(f)
				f.want(f.k.RecordOutcome(f.Context(), f.img, 7, committed, partitions), want)
				for _, c := range f.changes {
					if c.Committed != committed || c.ProducerID != 7 || c.Deletion != undeletestate.TopicOf(f.img, c.ID).Deletion {
						f.Errorf("wrong outcome: got %+v, want committed=%t", c, committed)
					}
				}
				f.wantChanges(changes)
			})
		}
	}
	const once = "end-transaction:a"
	row("recorded", func(*fixture) {}, once, "<nil>")
	row("deleted twice", func(f *fixture) { f.apply(topicRecords("a", idOf("c"), 2)...); f.deleteTopic("a") }, once+" end-transaction:c", "<nil>")
	row("a later transaction", func(f *fixture) {
		f.apply(undeletestate.Record(undeletestate.OutcomesKey(idOf("a")), undeletestate.Outcomes{Aborted: []int64{7}}))
	}, "", "<nil>")
	row("purged", func(f *fixture) { f.apply(slices.Concat(f.unlist("a"), f.unlist("b"))...) }, "", "<nil>")
	row("just undeleted", func(f *fixture) { f.responds(undeletestate.Result{Unlisted: true}, nil) }, once, ".*has just been undeleted.*")
	row("no controller", func(f *fixture) { f.responds(undeletestate.Result{}, errors.New("timeout")) }, once, ".*topic a: timeout")
	row("controller of an earlier release", func(f *fixture) { f.responds(undeletestate.Result{}, rpc.ErrNoUndelete) }, once, "<nil>")
}

func TestPlanted(t *testing.T) {
	fault := planted.Fault{Name: "undelete aborts committed transactions", Changes: [][3]string{{"transactions.go", "Committed: committed}", "Committed: false}"}}}
	planted.Find(t, []planted.Fault{fault}, regexp.MustCompile(`wrong outcome`), "-test.run=TestRecordOutcome")
}
