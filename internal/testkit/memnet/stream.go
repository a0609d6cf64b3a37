package memnet

import (
	"bytes"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// windowSize is how many unread bytes a stream holds before writers block.
const windowSize = 256 << 10

// A stream is one direction of a connection.
type stream struct {
	link *Link  // nil if both ends are on the same host
	port uint16 // of the listener if the stream leads to it, and otherwise anyPort

	mu      sync.Mutex
	changed sync.Cond // uses mu; signals any change of the fields below

	// flight holds the packets that were sent but have not arrived, in order. flying is their total size.
	flight  []packet
	flying  int
	arrival *time.Timer // fires when the first packet in flight is due

	buf        []byte // bytes that have arrived but were not read
	readError  error  // nil while open; io.EOF is returned only once buf is empty
	writeError error  // nil while open

	reading, writing deadline
}

// A packet is either data or a signal to the other end, such as a close or a reset.
type packet struct {
	data   []byte
	signal func() // called without locks on arrival; nil for a data packet
	due    time.Time
}

// A deadline is the time at which reads or writes start to fail.
type deadline struct {
	at    time.Time // zero: never
	timer *time.Timer
}

func (d *deadline) isOver() bool { return !d.at.IsZero() && !time.Now().Before(d.at) }

func (d *deadline) stop() {
	if d.timer != nil {
		d.timer.Stop()
	}
}

func newStream(l *Link) *stream {
	s := &stream{link: l}
	s.changed.L = &s.mu
	return s
}

func isEOF(err error) bool { return err == io.EOF }

func (s *stream) read(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		switch {
		case s.readError != nil && (s.readError != io.EOF || len(s.buf) == 0):
			return 0, s.readError
		case s.reading.isOver():
			return 0, os.ErrDeadlineExceeded
		case len(p) == 0:
			return 0, nil
		case len(s.buf) > 0:
			n := copy(p, s.buf)
			if s.buf = s.buf[n:]; len(s.buf) == 0 {
				s.buf = nil
			}
			s.changed.Broadcast()
			return n, nil
		}
		s.changed.Wait()
	}
}

func (s *stream) write(p []byte) (n int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		switch {
		case s.writeError != nil:
			return n, s.writeError
		case s.writing.isOver():
			return n, os.ErrDeadlineExceeded
		case n == len(p):
			return n, nil
		}
		if room := windowSize - len(s.buf) - s.flying; room > 0 {
			piece := p[n:min(len(p), n+room)]
			s.sendLocked(piece)
			n += len(piece)
			continue
		}
		s.changed.Wait()
	}
}

// sendLocked sends a copy of data.
func (s *stream) sendLocked(data []byte) {
	wait := s.link.draw()
	if len(s.flight) == 0 && wait == 0 && !s.link.holds(s) {
		s.arriveLocked(data, false)
		return
	}
	s.queueLocked(packet{data: bytes.Clone(data)}, wait)
	if signal := s.advanceLocked(); len(signal) > 0 {
		panic("BUG: data was sent after the stream was closed")
	}
}

// send sends a signal.
func (s *stream) send(signal func()) {
	s.mu.Lock()
	s.queueLocked(packet{signal: signal}, s.link.draw())
	s.mu.Unlock()
	s.deliver()
}

// queueLocked queues a packet that arrives after wait, but not before any earlier packet.
func (s *stream) queueLocked(p packet, wait time.Duration) {
	if wait > 0 {
		p.due = time.Now().Add(wait)
	}
	if last := len(s.flight) - 1; last >= 0 && s.flight[last].due.After(p.due) {
		p.due = s.flight[last].due
	}
	s.flight = append(s.flight, p)
	s.flying += len(p.data)
}

// deliver delivers the packets that are due.
func (s *stream) deliver() {
	s.mu.Lock()
	signal := s.advanceLocked()
	s.mu.Unlock()
	for _, f := range signal {
		f()
	}
}

// advanceLocked delivers the data that is due, and returns the signals that are due. It arranges for deliver to be
// called when the next packet is due or the link is healed.
func (s *stream) advanceLocked() (signal []func()) {
	for len(s.flight) > 0 && !s.link.holds(s) {
		p := s.flight[0]
		if wait := time.Until(p.due); wait > 0 {
			if s.arrival == nil {
				s.arrival = time.AfterFunc(wait, s.deliver)
			} else {
				s.arrival.Reset(wait)
			}
			break
		}
		s.flight[0] = (packet{})
		if len(s.flight) == 1 {
			s.flight = s.flight[:0] // keeps the capacity
		} else {
			s.flight = s.flight[1:]
		}
		s.flying -= len(p.data)
		if p.signal != nil {
			signal = append(signal, p.signal)
		} else {
			s.arriveLocked(p.data, true)
		}
	}
	return signal
}

// arriveLocked makes data available to readers, unless the reading end is closed. If owned is true, the stream may
// keep data instead of copying it.
func (s *stream) arriveLocked(data []byte, owned bool) {
	switch {
	case s.readError != nil:
	case owned && len(s.buf) == 0:
		s.buf = data
	default:
		s.buf = append(s.buf, data...)
	}
	s.changed.Broadcast()
}

// endWrites makes further writes fail.
func (s *stream) endWrites(why error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.writeError == nil || why == net.ErrClosed {
		s.writeError = why
	}
	s.writing.stop()
	s.changed.Broadcast()
}

// finish makes reads return io.EOF after the data that has arrived.
func (s *stream) finish() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.readError == nil {
		s.readError = io.EOF
	}
	s.changed.Broadcast()
}

// abandon closes the reading end. It discards the data that has arrived, and any that arrives later.
func (s *stream) abandon() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.buf, s.readError = nil, net.ErrClosed
	s.reading.stop()
	s.changed.Broadcast()
}

// failReads makes reads fail with ECONNRESET, unless the reading end is already closed.
func (s *stream) failReads() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.readError == nil || s.readError == io.EOF {
		s.buf, s.readError = nil, syscall.ECONNRESET
	}
	s.reading.stop()
	s.changed.Broadcast()
}

// setDeadline changes a deadline. Blocked readers and writers are woken when it is over.
func (s *stream) setDeadline(d *deadline, t time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	d.stop()
	d.at = t
	if t.IsZero() {
		return
	}
	switch wait := time.Until(t); {
	case wait <= 0:
		s.changed.Broadcast()
	case d.timer == nil:
		d.timer = time.AfterFunc(wait, s.wake)
	default:
		d.timer.Reset(wait)
	}
}

// hasUnread reports whether data has arrived that was not read.
func (s *stream) hasUnread() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.buf) > 0
}

func (s *stream) wake() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.changed.Broadcast()
}
