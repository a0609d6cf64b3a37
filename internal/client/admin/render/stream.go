package render

import (
	"bufio"
	"bytes"
	"encoding/json"
	"io"

	"github.com/gregor-kafka/gregor/internal/support/human"
)

// A Stream converts a list that arrives as JSON lines to an output format, without holding the list in memory. For Text it
// takes lines of text, and escapes their control characters.
type Stream struct {
	w       *bufio.Writer
	format  Format
	partial []byte // the start of a line whose end has not arrived
	items   int
}

// NewStream returns a Stream that writes to w. The caller must close it.
func NewStream(w io.Writer, format Format) *Stream {
	return &Stream{w: bufio.NewWriterSize(w, 64<<10), format: format}
}

func (s *Stream) Write(p []byte) (int, error) {
	end := bytes.LastIndexByte(p, '\n') + 1
	if end > 0 {
		for line := range bytes.Lines(append(s.partial, p[:end]...)) {
			if err := s.item(line); err != nil {
				return 0, err
			}
		}
		s.partial = s.partial[:0]
	}
	s.partial = append(s.partial, p[end:]...)
	return len(p), s.w.Flush()
}

func (s *Stream) item(line []byte) (err error) {
	s.items++
	switch s.format {
	case Text:
		_, err = s.w.WriteString(human.PrintableLines(string(line)))
	case JSONLines:
		_, err = s.w.Write(human.AppendSafeJSON(nil, line))
	case YAML:
		err = writeYAML(s.w, []json.RawMessage{line})
	case JSON:
		separator := ",\n  "
		if s.items == 1 {
			separator = "[\n  "
		}
		s.w.WriteString(separator)
		_, err = s.w.Write(human.AppendSafeJSON(nil, bytes.TrimSpace(line)))
	}
	return err
}

// Close completes the document.
func (s *Stream) Close() error {
	if len(s.partial) > 0 {
		if err := s.item(s.partial); err != nil {
			return err
		}
	}
	switch {
	case s.items == 0 && (s.format == JSON || s.format == YAML):
		s.w.WriteString("[]\n")
	case s.format == JSON:
		s.w.WriteString("\n]\n")
	}
	return s.w.Flush()
}
