package web

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func TestProcess(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		proc := fstest.MapFS{"io": {Data: []byte("rchar: 1\nwchar: 2\nread_bytes: 4096\nwrite_bytes: 8192\ncancelled_write_bytes: 3\n")}}
		use := func(ticksPerThread int) {
			ticks := ticksPerThread * runtime.GOMAXPROCS(0)
			proc["stat"] = &fstest.MapFile{Data: fmt.Appendf(nil, "7 (a) b) S 1 7 7 0 -1 0 5 0 0 0 %d %d 0 0", ticks-1, 1)}
		}
		use(100)
		collect := Process(proc)
		f := func(want ...string) string {
			t.Helper()
			var text strings.Builder
			w := metrics.NewWriter(&text)
			collect(w)
			w.Flush()
			for _, line := range want {
				if !strings.Contains(text.String(), line+"\n") {
					t.Errorf("%s is missing in\n%s", line, &text)
				}
			}
			return text.String()
		}
		time.Sleep(20 * time.Second)
		use(600)
		f("disk_read_bytes 4096", "disk_write_bytes 8192", "networkprocessoravgidle_percent 0.75", "requesthandleravgidle_percent 0.75")
		f("requesthandleravgidle_percent 0.75") // a second Prometheus server
		time.Sleep(20 * time.Second)
		use(2600)
		f("requesthandleravgidle_percent 0")
		clear(proc)
		if text := f(); text != "" {
			t.Errorf("without /proc: got %s", text)
		}
	})
}
