package tier

import (
	"context"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/tier/owner"
)

// A Gate decides whether this broker may change the tier. *owner.Gate implements it. Its Store enforces the decision for
// all objects. The jobs also consult it before they change the catalog or a log.
type Gate interface {
	Store() objectstore.Store
	Permits(owner.Access) error
	CheckDeletion(context.Context) error
	Place() int
	Uploaded(remote.Segment)
	Hurry()
	Problems() []problem.Problem
}

// GateOpened implements owner.Listener. It resumes the jobs that the Gate has stopped.
func (m *Manager) GateOpened() {
	for _, l := range []*lane{m.loads, m.surveys, m.copies, m.deletions, m.confirmations} {
		l.hurry(nil)
	}
	m.startRound()
}

// StoreFailed implements owner.Listener.
func (m *Manager) StoreFailed() { m.monitor.suspect() }

func (m *Manager) gateProblems([]*partition) []problem.Problem { return m.o.Gate.Problems() }
