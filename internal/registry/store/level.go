package store

import (
	"cmp"
	"slices"
)

// Levels are the compatibility levels.
var Levels = []string{"BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE", "NONE"}

const builtInLevel = "BACKWARD"

// NewWithLevel is like New for a broker whose configuration has a default compatibility level, which may be "".
func NewWithLevel(level string) *State {
	s := New()
	s.configuredLevel = level
	return s
}

// DefaultLevel returns the compatibility level that applies where no config has one.
func (s *State) DefaultLevel() string { return cmp.Or(s.configuredLevel, s.WriterLevel()) }

// WriterLevel returns the DefaultLevel of the broker that has written the last checkpoint.
func (s *State) WriterLevel() string {
	c, _ := s.Checkpoint()
	return cmp.Or(c.Level, builtInLevel)
}

// IsLevelAssumed reports whether the topic comes from another registry, and has a context whose level nothing sets. That registry
// may have had one in its own configuration.
func (s *State) IsLevelAssumed() bool {
	s.mu.RLock()
	c := s.nextCheckpointLocked()
	s.mu.RUnlock()
	lacksLevel := func(scope string) bool { return !s.Config(scope).Get("compatibilityLevel").IsSet() }
	return c.TakenOver && c.Level == "" && lacksLevel(GlobalScope) &&
		slices.ContainsFunc(s.Contexts(), func(context string) bool { return lacksLevel(Join(context, "")) })
}
