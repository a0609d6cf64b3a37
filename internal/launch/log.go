package launch

import (
	"fmt"
	"io"
	"log/slog"
	"strings"
)

// The formats of the log.
const (
	TextLog = "text"
	JSONLog = "json"
)

// DefaultLogLevel shows startup, recovery, role changes and shutdown.
const DefaultLogLevel = "info"

// The environment variables that select the log's level and format.
const (
	LogLevelVariable  = "GREGOR_LOG_LEVEL"
	LogFormatVariable = "GREGOR_LOG_FORMAT"
)

// NewLogger returns a logger that writes one line per message to out. A server passes an Output.
func NewLogger(out io.Writer, level, format string) (*slog.Logger, error) {
	var l slog.Level
	if err := l.UnmarshalText([]byte(level)); err != nil {
		return nil, fmt.Errorf("log level %q: want debug, info, warn or error", level)
	}
	if !strings.EqualFold(format, TextLog) && !strings.EqualFold(format, JSONLog) {
		return nil, fmt.Errorf("log format %q: want text or json", format)
	}
	return slog.New(newHandler(out, l, format)), nil
}

func newHandler(out io.Writer, level slog.Level, format string) slog.Handler {
	if strings.EqualFold(format, JSONLog) {
		return slog.NewJSONHandler(out, &slog.HandlerOptions{Level: level, ReplaceAttr: asInText})
	}
	return slog.NewTextHandler(out, &slog.HandlerOptions{Level: level})
}

// asInText gives a field in JSON the value that it has in text, unless it is a number, a boolean, a time or a list of
// strings or IDs. encoding/json would write a duration in nanoseconds, a partition as an object and a list of errors as
// empty objects, and it would bypass the methods with which secrets hide themselves.
func asInText(_ []string, a slog.Attr) slog.Attr {
	if kind := a.Value.Kind(); kind == slog.KindAny || kind == slog.KindDuration {
		switch v := a.Value.Any().(type) {
		case nil, []string, []int32:
		default:
			a.Value = slog.StringValue(fmt.Sprintf("%+v", v))
		}
	}
	return a
}
