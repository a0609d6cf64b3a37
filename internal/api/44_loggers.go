package api

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/extension/audit"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/support/loglevel"
)

// describeLoggers lists the loggers of this node with their levels.
func (s *Server) describeLoggers(ctx context.Context) (entries []config.Entry) {
	for _, name := range loglevel.Names() {
		entries = append(entries, config.Entry{Name: name, Value: new(loglevel.Of(s.Logger).Get(ctx, name)), Source: config.SourceDynamicLogger})
	}
	return entries
}

// alterLoggers changes log levels of this node. It applies all requested changes or none. The levels are not persisted,
// and the controller is not involved. (Kafka class RuntimeLoggerManager.)
func (s *Server) alterLoggers(ctx context.Context, r *Request, a *alteration, validateOnly bool) error {
	if a.Replace {
		return errcode.New(kerr.InvalidRequest, "log levels can be changed only with IncrementalAlterConfigs")
	}
	if err := s.checkOwnID(a.Resource.Name); err != nil {
		return err
	}
	levels := map[string]*slog.Level{}
	for _, c := range a.Changes {
		level, err := requestedLevel(c)
		if err != nil {
			return err
		}
		if _, twice := levels[c.Key]; twice {
			return errcode.New(kerr.InvalidRequest, "logger "+c.Key+" is listed more than once in the request")
		}
		levels[c.Key] = level
	}
	if validateOnly {
		return nil
	}
	// The changes are recorded first, because the new levels may suppress their lines.
	s.audit(ctx, r, mapList(a.Changes, func(c controller.ConfigChange) audit.Change { return s.levelChange(ctx, c) })...)
	for _, c := range a.Changes {
		loglevel.Of(s.Logger).Set(c.Key, levels[c.Key])
	}
	return nil
}

func (s *Server) levelChange(ctx context.Context, c controller.ConfigChange) audit.Change {
	change := audit.Change{
		Action: "log level changed",
		Item:   fmt.Sprintf("node %d, logger %s", s.NodeID, c.Key),
		Old:    loglevel.Of(s.Logger).Get(ctx, c.Key),
	}
	if c.Op == controller.ConfigSet {
		change.New = *c.Value
	}
	return change
}

// requestedLevel validates a change to a logger and returns the new level, or nil if the logger should inherit its
// level.
func requestedLevel(c controller.ConfigChange) (*slog.Level, error) {
	switch names := loglevel.Names(); {
	case c.Op != controller.ConfigSet && c.Op != controller.ConfigDelete:
		return nil, errcode.New(kerr.InvalidRequest, "a log level can only be set or deleted")
	case c.Op == controller.ConfigSet && c.Value == nil:
		return nil, errcode.New(kerr.InvalidRequest, fmt.Sprintf("logger %.200q has no level", c.Key))
	case !slices.Contains(names, c.Key):
		return nil, errcode.New(kerr.InvalidConfig, fmt.Sprintf("logger %.200q does not exist; valid loggers are %s", c.Key, strings.Join(names, ", ")))
	case c.Op == controller.ConfigDelete && c.Key == loglevel.Root:
		return nil, errcode.New(kerr.InvalidRequest, "the level of the root logger cannot be deleted")
	case c.Op == controller.ConfigDelete:
		return nil, nil
	}
	level, err := loglevel.Parse(*c.Value)
	if err != nil {
		return nil, errcode.New(kerr.InvalidConfig, "logger "+c.Key+": "+err.Error())
	}
	return &level, nil
}
