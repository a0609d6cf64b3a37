package tier

import (
	"slices"

	"github.com/gregor-kafka/gregor/internal/support/problem"
)

// A cause returns the problems for one reason why tiered storage does not work, or nil. It must not wait for a disk or for
// the store.
type cause func(m *Manager, partitions []*partition) []problem.Problem

// causes returns the causes in the order of their problems.
func causes() []cause {
	return []cause{
		(*Manager).waitingProblems,
		(*Manager).gapProblems,
		(*Manager).jobProblems,
		(*Manager).gateProblems,
		(*Manager).confirmationProblems,
		(*Manager).orphanProblems,
		(*Manager).untieredProblems,
	}
}

// disagreements returns the problems that stop uploads, deletions or a leader although the store may work.
func (m *Manager) disagreements(partitions []*partition) []problem.Problem {
	return slices.Concat(m.waitingProblems(partitions), m.gapProblems(partitions), m.gateProblems(partitions), m.confirmationProblems(partitions))
}

// Problems describes what keeps tiered storage from working. It never waits for a disk or for the store.
func (m *Manager) Problems() (list []problem.Problem) {
	partitions := m.sorted()
	for _, problems := range causes() {
		list = append(list, problems(m, partitions)...)
	}
	return list
}
