package main

import (
	"fmt"
	"io"
	"sync"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// A streamStatus is the standard error of produce and consume: notices and, on a terminal, a progress line.
type streamStatus struct {
	*render.Progress
	mu       sync.Mutex
	stderr   io.Writer
	progress bool
}

// startStreamStatus shows no progress if the records themselves are on the terminal, because the line would overwrite
// them. The caller must call Stop.
func startStreamStatus(cmd *cobra.Command, verb string, recordStream any) *streamStatus {
	s := &streamStatus{stderr: cmd.ErrOrStderr()}
	var out io.Writer
	if s.progress = isTerminal(s.stderr) && !isTerminal(recordStream); s.progress {
		out = s
	}
	s.Progress = render.StartProgress(verb, out)
	return s
}

func (s *streamStatus) Write(text []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stderr.Write(text)
}

func (s *streamStatus) notice(text string) {
	text = human.PrintableLines(text)
	if s.progress {
		text = render.ClearLine + text
	}
	fmt.Fprintln(s, text)
}

func (s *streamStatus) count(r *kgo.Record) {
	if s.progress {
		s.Add(len(r.Key) + len(r.Value))
	}
}
