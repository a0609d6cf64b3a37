package coordinator

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func TestEarlyEvents(t *testing.T) {
	// f submits the events while the write of "a" takes a second, and checks when each read runs and what it sees.
	f := func(events, want string) {
		t.Helper()
		bubble.Test(t, func(t *testing.T) {
			log := newMemLog()
			log.delay = time.Second
			r := newRuntime(t, log)
			r.Lead(0, 0)
			began := time.Now()
			var mu sync.Mutex
			var got []string
			for name := range strings.FieldsSeq("a " + events) {
				synctest.Wait()
				e := Event[*valueList]{Fail: func(err error) { t.Error(err) }, Exclusive: name != "a", Barrier: name == "barrier"}
				e.Run = func(n *valueList, step *Step) { n.write(step, name, func(string) {}) }
				switch name {
				case "sleep":
					time.Sleep(1500 * time.Millisecond)
					continue
				case "read", "postponed":
					e.Early = true
					e.Run = func(n *valueList, step *Step) {
						if !step.Postpone(name == "postponed") {
							mu.Lock()
							defer mu.Unlock()
							got = append(got, fmt.Sprint(time.Since(began), n.values))
						}
					}
				}
				if err := r.Submit(0, e); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(time.Minute)
			mu.Lock()
			defer mu.Unlock()
			if got := strings.Join(got, ", "); got != want {
				t.Errorf("%s: got %q, want %q", events, got, want)
			}
		})
	}
	f("read", "0s []")
	f("b read", "0s []")
	f("b sleep read", "1.5s [a]") // during the write of an exclusive event
	f("b postponed c read", "0s [], 2s [a b]")
	f("barrier b read", "2s [a barrier]") // it overtakes b once the barrier is complete
}
