package launch

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// A testStream calls before ahead of each write.
type testStream struct {
	before func() error
	lines  []string
}

func (s *testStream) Write(p []byte) (int, error) {
	if err := s.before(); err != nil {
		return 0, err
	}
	s.lines = append(s.lines, string(p))
	return len(p), nil
}

func numberedLine(i int) string { return fmt.Sprintf("%999d\n", i) }

func TestOutputIsSynchronousWhileRead(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := &testStream{before: func() error { time.Sleep(time.Millisecond); return nil }}
		o := NewOutput(s, TextLog)
		for i := range 3000 {
			io.WriteString(o, numberedLine(i))
			if len(s.lines) != i+1 || s.lines[i] != numberedLine(i) {
				t.Fatalf("got %d lines after %d writes", len(s.lines), i+1)
			}
		}
	})
}

func TestUnreadOutputKeepsNewestLines(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		read := make(chan error)
		s := &testStream{before: func() error { return <-read }}
		o, began := NewOutput(s, JSONLog), time.Now()
		const count = 5000
		for i := range count - 1 {
			io.WriteString(o, numberedLine(i))
		}
		o.Flush()
		io.WriteString(o, numberedLine(count-1))
		if waited := time.Since(began); waited != writeWait+flushStall || o.size > outputBytesMax {
			t.Errorf("waited %v, and queued %d bytes", waited, o.size)
		}
		close(read)
		o.Flush()
		var notice struct{ Lines int }
		if err := json.Unmarshal([]byte(s.lines[1]), &notice); err != nil || int64(notice.Lines) != o.Dropped() || len(s.lines)-1+notice.Lines != count {
			t.Fatalf("got %d lines, %d dropped, and the warning %q", len(s.lines), o.Dropped(), s.lines[1])
		}
		for i, line := range s.lines[2:] {
			if line != numberedLine(1+notice.Lines+i) {
				t.Fatalf("line %d after the warning is %s", i, strings.TrimSpace(line))
			}
		}
	})
}

func TestSlowReaderGetsLastLines(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := &testStream{before: func() error { time.Sleep(300 * time.Millisecond); return nil }}
		o := NewOutput(s, TextLog)
		for i := range 11 {
			io.WriteString(o, numberedLine(i))
		}
		o.Flush()
		io.WriteString(o, "fatal\n")
		if len(s.lines) != 12 {
			t.Errorf("got %d lines, want 12", len(s.lines))
		}
	})
}

func TestOutputCountsFailedWrites(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		failure := errors.New("disk full")
		s := &testStream{before: func() error { return failure }}
		o := NewOutput(s, TextLog)
		for range 3 {
			if _, err := io.WriteString(o, "a\nb\n"); err != failure {
				t.Errorf("got %v, want %v", err, failure)
			}
		}
		failure = nil
		io.WriteString(o, "c\n")
		if got := strings.Join(s.lines, ""); !strings.HasSuffix(got, " lines=6\nc\n") {
			t.Errorf("got %q", got)
		}
	})
}
