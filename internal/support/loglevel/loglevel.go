// Package loglevel changes the log levels of a running node, as Kafka's BROKER_LOGGER resource does. It wraps a slog
// handler.
//
// Loggers have Kafka's names and form a hierarchy, in which a logger without its own level inherits that of its parent.
// A record belongs to the logger of the package that wrote it, so all parts of a broker can share one slog.Logger.
package loglevel

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
)

// Root is the logger at the top of the hierarchy.
const Root = "root"

// A logger receives the records of the listed packages under internal/, including their subpackages.
type logger struct {
	name     string
	packages []string
}

// loggers lists the loggers, parents before children. The first also receives the records of all unlisted packages.
func loggers() []logger {
	return []logger{
		{"kafka", nil},
		{"kafka.authorizer.logger", []string{"security/acl"}},
		{"kafka.controller", []string{"controller"}},
		{"kafka.coordinator", []string{"coordinator"}},
		{"kafka.coordinator.group", []string{"coordinator/group"}},
		{"kafka.coordinator.transaction", []string{"coordinator/txn"}},
		{"kafka.log", []string{"storage"}},
		{"kafka.log.LogCleaner", []string{"storage/cleaner", "storage/compaction"}},
		{"kafka.network", []string{"net/wire"}},
		{"kafka.raft", []string{"quorum"}},
		{"kafka.server", []string{"broker", "api", "rpc", "replica"}},
	}
}

// Names lists all loggers in alphabetical order.
func Names() []string {
	var names []string
	for _, l := range loggers() {
		names = append(names, l.name)
	}
	return append(names, Root)
}

// The levels of log4j that slog lacks. gregor logs nothing at either.
const (
	levelTrace = slog.LevelDebug - 4
	levelFatal = slog.LevelError + 4
)

// levels lists the levels from most to least verbose.
func levels() []slog.Level {
	return []slog.Level{levelTrace, slog.LevelDebug, slog.LevelInfo, slog.LevelWarn, slog.LevelError, levelFatal}
}

func nameOf(l slog.Level) string {
	switch l {
	case levelTrace:
		return "TRACE"
	case levelFatal:
		return "FATAL"
	}
	return l.String()
}

// Parse returns the level with the given log4j name.
func Parse(name string) (slog.Level, error) {
	for _, l := range levels() {
		if nameOf(l) == name {
			return l, nil
		}
	}
	return 0, fmt.Errorf("%.40q is not a log level: want TRACE, DEBUG, INFO, WARN, ERROR or FATAL", name)
}

// Levels holds the levels that were set for the loggers of one node. Its methods may be called concurrently.
type Levels struct {
	base slog.Handler
	set  atomic.Pointer[overrides] // nil if no level is set
}

// overrides is an immutable snapshot of the levels that were set.
type overrides struct {
	byLogger map[string]slog.Level
	lowest   slog.Level
}

// of returns the level set for a logger or, failing that, for its nearest ancestor.
func (o *overrides) of(name string) (level slog.Level, ok bool) {
	for o != nil {
		if level, ok = o.byLogger[name]; ok || name == Root {
			break
		}
		if dot := strings.LastIndexByte(name, '.'); dot >= 0 {
			name = name[:dot]
		} else {
			name = Root
		}
	}
	return level, ok
}

// Wrap returns a logger whose levels can be changed through Of. Until then the handler of l decides what is logged.
func Wrap(l *slog.Logger) *slog.Logger {
	return slog.New(&handler{l.Handler(), &Levels{base: l.Handler()}})
}

// Of returns the levels of a logger that comes from Wrap. For any other logger it returns levels that control nothing.
func Of(l *slog.Logger) *Levels {
	if h, ok := l.Handler().(*handler); ok {
		return h.levels
	}
	return &Levels{base: l.Handler()}
}

// Get returns the name of the level that is in effect for a logger.
func (ls *Levels) Get(ctx context.Context, logger string) string {
	if level, ok := ls.set.Load().of(logger); ok {
		return nameOf(level)
	}
	for _, level := range levels() {
		if ls.base.Enabled(ctx, level) {
			return nameOf(level)
		}
	}
	return nameOf(levelFatal)
}

// Set sets the level of a logger. If level is nil, the logger inherits its parent's level again.
func (ls *Levels) Set(logger string, level *slog.Level) {
	for {
		old, byLogger := ls.set.Load(), map[string]slog.Level{}
		if old != nil {
			maps.Copy(byLogger, old.byLogger)
		}
		delete(byLogger, logger)
		if level != nil {
			byLogger[logger] = *level
		}
		var next *overrides
		if len(byLogger) > 0 {
			next = &overrides{byLogger, slices.Min(slices.Collect(maps.Values(byLogger)))}
		}
		if ls.set.CompareAndSwap(old, next) {
			return
		}
	}
}

type handler struct {
	next   slog.Handler
	levels *Levels
}

// Enabled reports whether any logger may be enabled at the level. Handle makes the exact decision, because only it
// knows the record's logger. An underlying handler that discards even errors stays disabled.
func (h *handler) Enabled(ctx context.Context, level slog.Level) bool {
	if o := h.levels.set.Load(); o != nil && level >= o.lowest {
		return h.next.Enabled(ctx, slog.LevelError)
	}
	return h.next.Enabled(ctx, level)
}

func (h *handler) Handle(ctx context.Context, r slog.Record) error {
	if o := h.levels.set.Load(); o != nil {
		frame, _ := runtime.CallersFrames([]uintptr{r.PC}).Next()
		if level, ok := o.of(loggerOf(frame.Function)); ok && r.Level < level || !ok && !h.next.Enabled(ctx, r.Level) {
			return nil
		}
	}
	return h.next.Handle(ctx, r)
}

func (h *handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &handler{h.next.WithAttrs(attrs), h.levels}
}

func (h *handler) WithGroup(name string) slog.Handler {
	return &handler{h.next.WithGroup(name), h.levels}
}

// loggerOf returns the logger of a function, given its full name.
func loggerOf(function string) string {
	_, path, _ := strings.Cut(function, "/internal/")
	path, _, _ = strings.Cut(path, ".")
	all := loggers()
	for _, l := range slices.Backward(all) {
		if slices.ContainsFunc(l.packages, func(p string) bool { return p == path || strings.HasPrefix(path, p+"/") }) {
			return l.name
		}
	}
	return all[0].name
}
