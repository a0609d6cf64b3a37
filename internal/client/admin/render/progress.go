package render

import (
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/human"
)

// ClearLine erases the current line of a terminal.
const ClearLine = "\r\x1b[K"

// progressInterval is the time between updates of the progress line.
const progressInterval = 500 * time.Millisecond

// A Progress counts records and bytes, and keeps one terminal line with the totals and rates up to date. Add is safe for
// concurrent use.
type Progress struct {
	verb    string
	out     io.Writer
	started time.Time
	records atomic.Int64
	bytes   atomic.Int64
	stop    chan struct{}
	stopped chan struct{}
}

// StartProgress starts reporting to out. If out is nil, nothing is written. The caller must call Stop.
func StartProgress(verb string, out io.Writer) *Progress {
	p := &Progress{verb: verb, out: out, started: time.Now(), stop: make(chan struct{}), stopped: make(chan struct{})}
	go p.run()
	return p
}

// Add counts one record of size bytes.
func (p *Progress) Add(size int) {
	p.records.Add(1)
	p.bytes.Add(int64(size))
}

// Stop waits for the reporting goroutine and writes the final totals, unless no record was counted.
func (p *Progress) Stop() {
	close(p.stop)
	<-p.stopped
	switch {
	case p.out == nil:
	case p.records.Load() == 0:
		fmt.Fprint(p.out, ClearLine)
	default:
		fmt.Fprintf(p.out, "\r%s\n", p.line(time.Since(p.started)))
	}
}

func (p *Progress) run() {
	defer close(p.stopped)
	if p.out == nil {
		return
	}
	tick := time.NewTicker(progressInterval)
	defer tick.Stop()
	for {
		select {
		case <-p.stop:
			return
		case <-tick.C:
			fmt.Fprintf(p.out, "\r%s", p.line(time.Since(p.started)))
		}
	}
}

func (p *Progress) line(elapsed time.Duration) string {
	records, bytes := p.records.Load(), p.bytes.Load()
	seconds := max(elapsed.Seconds(), 0.001)
	return fmt.Sprintf("%s %d records, %s, %.0f records/s, %s/s   ", p.verb, records, human.Bytes(bytes),
		float64(records)/seconds, human.Bytes(int64(float64(bytes)/seconds)))
}
