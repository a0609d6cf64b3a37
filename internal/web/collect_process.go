package web

import (
	"fmt"
	"io/fs"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

const idleHelp = "Idle share, from 0 to 1, of the GOMAXPROCS threads that do all network and request processing, measured as the CPU time that the process has left unused since a scrape at least 10 seconds ago. Linux only."

var (
	diskReads = gauge("kafka_server_kafkaserver_linux_disk_read_bytes",
		"Bytes that the process has read from disks since it started, excluding reads from the page cache. Linux only.")
	diskWrites = gauge("kafka_server_kafkaserver_linux_disk_write_bytes",
		"Bytes that the process has written to disks since it started. Linux only.")
	networkIdle = gauge("kafka_network_socketserver_networkprocessoravgidle_percent", idleHelp)
	handlerIdle = gauge("kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent", idleHelp)

	droppedLogLines = counter("gregor_logger_dropped_lines_total",
		"Log messages that the process has dropped, because its output was not read or could not be written.")
)

// DroppedLogLines collects the result of count, which is nil for a logger that drops nothing.
func DroppedLogLines(count func() int64) Collector {
	if count == nil {
		count = func() int64 { return 0 }
	}
	return func(w *metrics.Writer) { w.Single(droppedLogLines, count()) }
}

// Process collects the disk traffic and idle time of the process from proc, which is Linux's /proc/self. It omits the
// metrics whose file cannot be read.
func Process(proc fs.FS) Collector {
	meter := newIdleMeter(proc)
	return func(w *metrics.Writer) {
		if read, written, err := diskBytes(proc); err == nil {
			w.Single(diskReads, read)
			w.Single(diskWrites, written)
		}
		if idle, ok := meter.read(); ok {
			w.Begin(networkIdle)
			w.Float(idle)
			w.Begin(handlerIdle)
			w.Float(idle)
		}
	}
}

func diskBytes(proc fs.FS) (read, written int64, err error) {
	text, err := fs.ReadFile(proc, "io")
	if err != nil {
		return 0, 0, err
	}
	_, rest, _ := strings.Cut(string(text), "\nread_bytes:")
	_, err = fmt.Sscanf(rest, "%d\nwrite_bytes: %d", &read, &written)
	return read, written, err
}

// clockTick is the unit of the CPU times in /proc, on every architecture that Go supports.
const clockTick = 10 * time.Millisecond

// A cpuSample is the CPU time that the process had used at some moment.
type cpuSample struct {
	at   time.Time
	used time.Duration
}

func sampleCPU(proc fs.FS) (cpuSample, error) {
	text, err := fs.ReadFile(proc, "stat")
	if err != nil {
		return cpuSample{}, err
	}
	const utime = 11 // its position after the command name, which may contain spaces and parentheses
	fields := strings.Fields(string(text[strings.LastIndexByte(string(text), ')')+1:]))
	var user, system time.Duration
	_, err = fmt.Sscan(strings.Join(fields[min(utime, len(fields)):], " "), &user, &system)
	return cpuSample{time.Now(), (user + system) * clockTick}, err
}

// idleInterval is the shortest time over which the idle share is measured, except just after startup.
const idleInterval = 10 * time.Second

// An idleMeter computes the idle share from the samples that scrapes take. It keeps two, so that scrapes in quick
// succession, as from a pair of Prometheus servers, do not shorten the interval.
type idleMeter struct {
	proc fs.FS

	mu           sync.Mutex
	older, newer cpuSample
}

func newIdleMeter(proc fs.FS) *idleMeter {
	first, _ := sampleCPU(proc) // read fails in the same way
	return &idleMeter{proc: proc, older: first, newer: first}
}

func (m *idleMeter) read() (idle float64, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now, err := sampleCPU(m.proc)
	if err != nil {
		return 0, false
	}
	if now.at.Sub(m.newer.at) >= idleInterval {
		m.older, m.newer = m.newer, now
	}
	capacity := now.at.Sub(m.older.at).Seconds() * float64(runtime.GOMAXPROCS(0))
	if capacity <= 0 {
		return 0, false
	}
	return max(0, 1-(now.used-m.older.used).Seconds()/capacity), true
}
