package launch

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"
)

const (
	// outputBytesMax limits the text that waits for the reader of an Output.
	outputBytesMax = 1 << 20
	// writeWait is how long a write may take before the reader counts as lagging.
	writeWait = 25 * time.Millisecond
	// Flush gives up if the reader takes nothing for flushStall, and otherwise after flushTimeout.
	flushStall   = time.Second
	flushTimeout = 5 * time.Second
)

// An Output is the standard output or standard error of a server, which must keep working if the stream is not read.
//
// While the reader keeps up, Write returns after the text has been written, so that a crash loses none. Otherwise Write
// only queues the text, until the reader has caught up. A full queue drops its older half, because the last lines explain
// an exit. A warning takes the place of dropped lines. An Output is safe for concurrent use.
type Output struct {
	stream  io.Writer
	notices slog.Handler // writes directly to stream

	mu       sync.Mutex
	queue    []queuedText
	size     int           // of the text in queue
	drained  chan struct{} // closed when the goroutine that writes ends; nil if there is none
	wait     time.Duration // of Write
	lagging  bool          // a wait has timed out since the queue was last drained
	taken    int64         // the number of texts that the goroutine has taken from queue
	dropped  int64         // lines
	reported int64         // the part of dropped that warnings have reported
}

type queuedText struct {
	text   []byte
	result chan error
}

// NewOutput returns an Output whose warnings have a format of the log. The caller must call Flush before the process
// exits. From now on, a reader that closes its pipe does not kill the process.
func NewOutput(stream io.Writer, format string) *Output {
	if _, ok := stream.(*os.File); ok {
		signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	}
	return &Output{stream: stream, notices: newHandler(stream, slog.LevelWarn, format), wait: writeWait}
}

// Write passes whole lines to the stream in one call. It returns the stream's error only if the reader keeps up.
func (o *Output) Write(text []byte) (int, error) {
	q := queuedText{bytes.Clone(text), make(chan error, 1)}
	wait := o.enqueue(q)
	if wait == 0 {
		return len(text), nil
	}
	select {
	case err := <-q.result:
		if err != nil {
			return 0, err
		}
	case <-time.After(wait):
		o.stopWaiting()
	}
	return len(text), nil
}

// enqueue returns how long the caller should wait for the result.
func (o *Output) enqueue(q queuedText) time.Duration {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.size+len(q.text) > outputBytesMax {
		for o.size > outputBytesMax/2 {
			o.dropped += o.popLocked().lines()
		}
	}
	o.queue, o.size = append(o.queue, q), o.size+len(q.text)
	if o.drained == nil {
		o.drained = make(chan struct{})
		go o.drain()
	}
	if o.lagging {
		return 0
	}
	return o.wait
}

func (q queuedText) lines() int64 { return int64(bytes.Count(q.text, []byte{'\n'})) }

func (o *Output) popLocked() queuedText {
	q := o.queue[0]
	o.queue[0] = queuedText{}
	o.queue, o.size = o.queue[1:], o.size-len(q.text)
	return q
}

func (o *Output) stopWaiting() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.lagging = o.drained != nil
}

// drain writes until the queue is empty. Lines that the stream rejects, as on a full disk, count as dropped.
func (o *Output) drain() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for len(o.queue) > 0 {
		q, missing := o.popLocked(), o.dropped-o.reported
		o.taken++
		o.mu.Unlock()
		warned := missing > 0 && o.warn(missing) == nil
		_, err := o.stream.Write(q.text)
		o.mu.Lock()
		if warned {
			o.reported += missing
		}
		if err != nil {
			o.dropped += q.lines()
		}
		q.result <- err
	}
	close(o.drained)
	o.queue, o.drained, o.lagging = nil, nil, false
}

func (o *Output) warn(lines int64) error {
	r := slog.NewRecord(time.Now(), slog.LevelWarn, "log lines were dropped, because the output was not read or could not be written", 0)
	r.Add("lines", lines)
	return o.notices.Handle(context.Background(), r)
}

// Dropped returns the number of lines that have been dropped.
func (o *Output) Dropped() int64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.dropped
}

// Flush waits for the reader to take the queued text. If it does, later writes wait for up to flushStall, so that the
// error message with which the process exits needs no further Flush.
func (o *Output) Flush() {
	defer o.stopWaiting()
	before := int64(-1)
	for range flushTimeout / flushStall {
		o.mu.Lock()
		o.wait = flushStall
		drained, taken := o.drained, o.taken
		o.mu.Unlock()
		if drained == nil || taken == before {
			return
		}
		before = taken
		select {
		case <-drained:
		case <-time.After(flushStall):
		}
	}
}
