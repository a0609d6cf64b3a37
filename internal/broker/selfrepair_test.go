package broker

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
)

func repairProbes() map[string]*probe {
	const enable, soon, slow = "gregor.self.repair.enable=true", "gregor.self.repair.absence.ms=1000", "gregor.self.repair.bytes.per.second=1"
	// lose stops broker 2, and returns the replicas of t and u a little later.
	lose := func(l *probeRun) any {
		l.write(3, 2000)
		l.Stop(2)
		time.Sleep(10 * time.Second)
		img := l.quorum.Image()
		return fmt.Sprint(img.Topic("t").Partitions[0].Replicas, img.Topic("u").Partitions[0].Replicas)
	}
	with := func(value string, scenario func(*probeRun) any, static ...string) *probe {
		return &probe{value: value, replicas: []int32{1, 2}, more: "u", static: append(static, "replica.fetch.max.bytes=1000"), scenario: scenario}
	}
	return map[string]*probe{
		"gregor.self.repair.enable":           with("true", lose, soon),
		"gregor.self.repair.absence.ms":       with("1000", lose, enable),
		"gregor.self.repair.bytes.per.second": with("1", lose, enable, soon),
		"gregor.self.repair.max.moves":        with("1", lose, enable, soon, slow),
		"gregor.self.repair.disk.percent": with("10", func(l *probeRun) any {
			time.Sleep(2 * time.Second)
			return l.settings.RepairSettings(l.quorum.Image()).DiskPercent // TestSelfRepairRelievesDisk shows what it does
		}),
		"gregor.self.repair.state": {value: "{}", badValue: true},
	}
}

func TestSelfRepairWithoutEffect(t *testing.T) {
	f := func(p *probe, dynamic config.Dynamic, reason string) {
		p.run(t, func(l *probeRun) {
			l.Must(l.set(&config.Key{Dynamic: dynamic}, "gregor.self.repair.absence.ms=5000"))
			if !strings.Contains(l.logged(), `has no effect" key=gregor.self.repair.absence.ms reason="`+reason) {
				t.Errorf("want a warning that %s, got %s", reason, l.logged())
			}
			if warned := strings.Contains(l.logged(), `has no effect" key=gregor.self.repair.enable`); warned != (p.static != nil) {
				t.Errorf("warning about server.properties: %t, in %s", warned, l.logged())
			}
		})
	}
	f(&probe{static: []string{"gregor.self.repair.enable=true"}}, config.ClusterWide, "a single node")
	f(&probe{replicas: []int32{1}, alone: true}, config.PerBroker, "self-repair reads only the cluster-wide value")
}
