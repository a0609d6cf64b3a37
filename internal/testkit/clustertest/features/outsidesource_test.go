package features

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

func TestMirrorSource(t *testing.T) {
	eachCell(t, allFailures, func(w *world, f failure, restart bool) {
		source, target := w.StartSite(11, 1, ""), w.StartSite(1, 1, "")
		source.Create("copied", 1)
		source.Write("copied", "a")
		target.Create("local", 1)
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()

		heal := func() { w.Start(11) }
		switch f {
		case refusal: // the source begins to require ACLs, and the mirror has none
			source.RestartWith(harness.WithACLs)
			heal = func() { source.RestartWith(harness.WithSuperUser) }
		case outage:
			w.Stop(11)
		case slowness:
			w.Node(11).Host.Freeze()
			heal = w.Node(11).Host.Thaw
		}
		if restart {
			w.restart(time.Second, 1)
		}
		w.Await(10*time.Minute, func() error {
			for _, p := range w.problems(1) {
				if p.Kind == problem.Mirror && p.Severity == problem.Warning {
					return nil
				}
			}
			return errNoProblem
		})
		target.Write("local", "b")
		w.Want("records", strings.Fields(target.Committed("copied")+" "+target.Committed("local")), "[a b]")

		heal()
		source.Write("copied", "c")
		w.Await(5*time.Minute, func() error {
			if got := target.Committed("copied"); got != "a c" {
				return fmt.Errorf("the copy has %q", got)
			}
			return nil
		})
	})
}

var errNoProblem = errors.New("the node reports no problem of its mirror")
