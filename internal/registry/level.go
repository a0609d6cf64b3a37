package registry

import (
	"fmt"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/registry/host"
	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// levelProblems reports a default compatibility level that the operator may not expect.
func (s *Service) levelProblems(t host.Topic, v *view) []problem.Problem {
	own, written := v.state.DefaultLevel(), v.state.WriterLevel()
	isWriter := t.Leader == s.node.ID && t.Mirror == ""
	switch {
	case !v.loaded || !t.Enabled:
	case v.state.IsLevelAssumed():
		return []problem.Problem{assumedLevelProblem(v.state)}
	case own != written && v.sequence() > 0 && !isWriter:
		cause := fmt.Sprintf("the default compatibility level is %s on this broker, but %s on the one that writes %s", own, written, topic.Schemas)
		return []problem.Problem{problem.RegistryDefaultLevel.New(cause, "give all brokers the same "+config.RegistryLevelKey)}
	}
	return nil
}

func assumedLevelProblem(state *store.State) problem.Problem {
	return problem.RegistryDefaultLevel.New(
		fmt.Sprintf("%s comes from another registry and has no default compatibility level, so %s applies", topic.Schemas, state.DefaultLevel()),
		"set "+config.RegistryLevelKey+" to that registry's schema.compatibility.level, or store the level with gregor schemas compatibility")
}
