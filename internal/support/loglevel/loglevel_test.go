package loglevel

import (
	"log/slog"
	"os"
	"strings"
	"testing"
)

func TestLevels(t *testing.T) {
	var out strings.Builder
	l := Wrap(slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelWarn}))).With("a", 1).WithGroup("g")
	f := func(logger string, level *slog.Level, want string, wantLines int) {
		t.Helper()
		Of(l).Set(logger, level)
		out.Reset()
		for _, level := range []slog.Level{slog.LevelDebug, slog.LevelInfo, slog.LevelWarn, slog.LevelError} {
			l.Log(t.Context(), level, "from a package of logger kafka")
		}
		if got, lines := Of(l).Get(t.Context(), "kafka"), strings.Count(out.String(), "\n"); got != want || lines != wantLines {
			t.Errorf("after a change of %s: level %s and %d lines, want %s and %d", logger, got, lines, want, wantLines)
		}
	}
	f("kafka", nil, "WARN", 2)
	f("kafka.log", new(slog.LevelDebug), "WARN", 2)
	f(Root, new(slog.LevelError), "ERROR", 1)
	f("kafka", new(levelTrace), "TRACE", 4)
	f(Root, new(levelFatal), "TRACE", 4)
	f("kafka", nil, "FATAL", 0)
}

func TestDiscardingHandlerStaysOff(t *testing.T) {
	l := Wrap(slog.New(slog.DiscardHandler))
	Of(l).Set(Root, new(slog.LevelDebug))
	if l.Enabled(t.Context(), slog.LevelInfo) {
		t.Error("records are built for a handler that discards them")
	}
}

func TestLoggerOfFunction(t *testing.T) {
	for function, want := range map[string]string{
		"m/internal/coordinator.(*shard[...]).load": "kafka.coordinator", "m/internal/coordinator/txn.(*shard).Tick": "kafka.coordinator.transaction",
		"m/internal/coordinator/consumer.Match": "kafka.coordinator", "m/internal/logdirs.F": "kafka", "": "kafka",
	} {
		if got := loggerOf(function); got != want {
			t.Errorf("%s: got %s, want %s", function, got, want)
		}
	}
	for _, l := range loggers() {
		for _, p := range l.packages {
			if _, err := os.Stat("../../" + p); err != nil {
				t.Errorf("logger %s: %v", l.name, err)
			}
		}
	}
}
