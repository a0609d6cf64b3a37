package quorum

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// A raftLogger forwards raft's warnings and errors to a slog.Logger, and drops raft's other messages. raft logs every
// attempt that fails, so a repeated message is logged only once per repeatAfter.
type raftLogger struct {
	hclog.Logger // discards everything
	logger       *slog.Logger
	now          func() time.Time

	mu     sync.Mutex
	recent map[string]*repetition // keyed by the message and the voter that it names
}

func newRaftLogger(logger *slog.Logger, now func() time.Time) hclog.Logger {
	return &raftLogger{Logger: hclog.NewNullLogger(), logger: logger, now: now, recent: map[string]*repetition{}}
}

// A repetition tracks a message that may be repeated.
type repetition struct {
	at         time.Time // when the message was last logged
	suppressed int       // how often it has been suppressed since
}

const (
	repeatAfter    = time.Minute
	repetitionsMax = 64 // voters times kinds of messages; the map is cleared when it is full
)

// routineRaftMessages are the prefixes of raft's warnings and errors that every election or restart of a voter causes.
// They are logged at debug level. This package logs their outcome instead: a change of the leader, a voter that stays
// unreachable (see contacts), and the lack of a leader.
var routineRaftMessages = []string{
	"heartbeat timeout reached", "Election timeout reached", "no known peers", "not part of stable configuration",
	"rejecting vote request", "rejecting pre-vote request", "duplicate requestVote", "failed to make requestVote RPC",
	"new leader elected", "peer has newer term",
	"failed to contact", "failed to heartbeat to", "failed to appendEntries to",
	"failed to get previous log", "previous log term mis-match", "appendEntries rejected", "clearing log suffix",
}

// Warn implements hclog.Logger.
func (l *raftLogger) Warn(message string, args ...any) { l.log(slog.LevelWarn, message, args) }

// Error implements hclog.Logger.
func (l *raftLogger) Error(message string, args ...any) { l.log(slog.LevelError, message, args) }

func (l *raftLogger) log(level slog.Level, message string, args []any) {
	for _, prefix := range routineRaftMessages {
		if strings.HasPrefix(message, prefix) {
			level = slog.LevelDebug
		}
	}
	// A missing entry is routine, because the leader sends its snapshot instead.
	if message == "failed to get log" && slices.Contains(args, any(raft.ErrLogNotFound)) {
		level = slog.LevelDebug
	}
	if !l.logger.Enabled(context.Background(), level) {
		return
	}
	var key strings.Builder
	key.WriteString(message)
	attrs := []slog.Attr{slog.String("from", "raft")}
	for ; len(args) >= 2; args = args[2:] {
		name, value := fmt.Sprint(args[0]), fmt.Sprint(args[1])
		attrs = append(attrs, slog.String(name, value))
		if name == "peer" || name == "target" || name == "server-id" {
			key.WriteString(" " + value)
		}
	}
	if repeated, due := l.due(key.String()); due {
		if repeated > 0 {
			attrs = append(attrs, slog.Int("repeated", repeated))
		}
		l.logger.LogAttrs(context.Background(), level, message, attrs...)
	}
}

// due reports whether a message must be logged, and how often it has been suppressed since it was last logged.
func (l *raftLogger) due(key string) (repeated int, due bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.now()
	s := l.recent[key]
	if s != nil && now.Sub(s.at) < repeatAfter {
		s.suppressed++
		return 0, false
	}
	if s == nil {
		if len(l.recent) >= repetitionsMax {
			clear(l.recent)
		}
		s = &repetition{}
		l.recent[key] = s
	}
	repeated = s.suppressed
	s.at = now
	s.suppressed = 0
	return repeated, true
}
