package broker

import (
	"errors"
	"fmt"
	"io/fs"
	"runtime"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/vfs"
)

func TestCheckUpgrade(t *testing.T) {
	fsys := vfs.NewMem()
	for i := range 1000 {
		if err := vfs.MkdirAll(fsys, fmt.Sprint("/data/t-", i), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	f := func(setting string, heap int64, want string) {
		t.Helper()
		c, report := config.Load(config.Input{Defaults: config.NodeDefaults(), Overrides: strings.Fields("log.dirs=/data " + setting)})
		CheckUpgrade(fsys, c, heap, report)
		var got []string
		for _, p := range report.Problems() {
			if text, isRisk := strings.CutPrefix(p.Err.Error(), "upgrade risk: "); isRisk && p.Severity == config.SeverityInfo {
				got = append(got, text)
			}
		}
		if len(got) != min(len(want), 1) || !strings.Contains(strings.Join(got, ""), want) {
			t.Errorf("%s: got %q, want %q", setting, got, want)
		}
	}
	f("", 0, "")
	f("", 40<<20, "")
	f("", 32<<20, "the 1000 replicas in the log directories need a heap limit of at least 35 MiB")
	f("gregor.take.over.as.only.voter=true", 0, "the only voter")
	f("gregor.accept.metadata.loss=true", 0, "abandon a cluster")
	f("gregor.accept.remote.log.loss=true", 0, "records in its tier")
	f("gregor.accept.metadata.loss=false", 0, "")
	f("unclean.leader.election.enable=true", 0, "only replica")
	const sasl = "listeners=SASL_SSL://:9092 "
	f(sasl+"gregor.http.listener=:9644", 0, "set gregor.http.token")
	f(sasl+"gregor.http.listener=:9644 gregor.http.token=hush", 0, "")
	f(sasl+"gregor.http.listener=127.0.0.1:9644", 0, "")
	f("gregor.http.listener=:9644", 0, "")
	f(sasl+"gregor.registry.listener=:8081", 0, "set gregor.registry.tls=true")
	f(sasl+"gregor.registry.listener=:8081 gregor.registry.tls=true", 0, "")
	f(sasl+"gregor.registry.listener=localhost:8081", 0, "")
	f("gregor.registry.listener=:8081", 0, "")
	f("log.flush.interval.ms=60000", 0, "unsynced for 1m0s")
	f("log.flush.interval.ms=1000", 0, "")
	f("log.flush.interval.ms=9223372036854775807", 0, "")
	f("log.flush.interval.ms=60000 log.flush.scheduler.interval.ms=3000", 0, "")
}

func TestOpenLogDirectoryIsReported(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no modes")
	}
	f := func(parent, dir fs.FileMode, want bool) {
		t.Helper()
		fsys := vfs.NewMem()
		if err := errors.Join(fsys.Mkdir("/srv", parent), fsys.Mkdir("/srv/data", dir), fsys.Mkdir("/srv/data/t-0", 0o755)); err != nil {
			t.Fatal(err)
		}
		c, report := config.Load(config.Input{Defaults: config.NodeDefaults(), Overrides: []string{"log.dirs=/srv/data"}})
		CheckUpgrade(fsys, c, 0, report)
		if got := fmt.Sprint(report.Summary(config.SeverityInfo)); strings.Contains(got, "chmod o= /srv/data") != want {
			t.Errorf("%v in %v: got %s", dir, parent, got)
		}
	}
	f(0o755, 0o755, true)
	f(0o711, 0o751, true)
	f(0o755, 0o770, false)
	f(0o700, 0o755, false)
}
