package rollback

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/suspension"
)

func TestAwaitsRecovery(t *testing.T) {
	f := func(name string, other *suspension.Report, lost, stopped, want bool) {
		run(t, name, func(t *testing.T, n *node) {
			if lost {
				n.lose()
			}
			n.start()
			n.stopped.Store(stopped)
			n.commit(1, &metadata.RegisterBrokerRecord{BrokerID: 2})
			n.commit(1, suspension.Changes(n.img, n.img.Broker(2), other, true)...)
			n.LoadReports(n.img)
			if got := n.AwaitsRecovery(); got != want {
				t.Errorf("got %t, want %t", got, want)
			}
		})
	}
	onlySettings := suspension.NewLimitedReport([]string{"a"}, nil)
	f("only lost settings", onlySettings, false, false, false)
	f("lost metadata", onlySettings, true, false, true)
	f("stopped replica", onlySettings, false, true, true)
	f("lost metadata elsewhere", suspension.NewReport("a"), false, false, true)
	f("stopped replica elsewhere", suspension.NewLimitedReport([]string{"a"}, []string{"b"}), false, false, true)
}
