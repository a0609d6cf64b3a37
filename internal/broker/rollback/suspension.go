package rollback

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/suspension"
	"github.com/gregor-kafka/gregor/internal/support/problem"
)

// Concerns reports whether any broker has found that the metadata of a topic, or of hold.AnyTopic, has gone back. The retention and
// the cleanup policy may then be ones that a user has since replaced.
func (tr *Tracker) Concerns(topic string) bool {
	s, others := tr.latest.Load(), tr.otherReports()
	if s == nil {
		return false
	}
	stopped := tr.opts.Replicas.StoppedTopics()
	if topic == hold.AnyTopic {
		return s.rollback.Pending() || len(stopped) > 0 || len(others.Brokers) > 0
	}
	_, shortened := s.rollback.Shortened[topic]
	_, isStopped := slices.BinarySearch(stopped, topic)
	foundHere := shortened || isStopped || s.concernsAll(stopped)
	return foundHere || others.Concerns(topic)
}

// AwaitsRecovery reports whether any broker has found a rollback that only a quorum recovery ends. Lost settings outlast that recovery.
func (tr *Tracker) AwaitsRecovery() bool {
	s := tr.latest.Load()
	if s == nil {
		return false
	}
	return s.rollback.NeedsRecovery() || len(tr.opts.Replicas.StoppedTopics()) > 0 || tr.otherReports().AwaitsRecovery()
}

// concernsAll reports whether the settings of any topic may be lost. A stopped replica shows only lost elections, if the log
// directories know which settings they were last used with.
func (s *appliedState) concernsAll(stopped []string) bool {
	return s.rollback.NeedsRecovery() || len(stopped) > 0 && s.rollback.Uncompared
}

// RetentionWentBack reports whether any broker has found that a topic's settings delete more than the lost ones.
func (tr *Tracker) RetentionWentBack(topic string) bool {
	_, shortened := tr.Current().Shortened[topic]
	return shortened || tr.otherReports().Covers(topic)
}

// Report returns nil unless this broker itself has noticed that the metadata has gone back.
func (tr *Tracker) Report() *suspension.Report {
	s := tr.latest.Load()
	if s == nil {
		return nil
	}
	switch shortened, stopped := slices.Sorted(maps.Keys(s.rollback.Shortened)), tr.opts.Replicas.StoppedTopics(); {
	case s.concernsAll(stopped):
		return suspension.NewReport(strings.Join(shortened, ","))
	case len(shortened)+len(stopped) > 0:
		return suspension.NewLimitedReport(shortened, stopped)
	}
	return nil
}

func (tr *Tracker) otherReports() *suspension.Reports {
	r := tr.others.Load()
	if r == nil {
		return new(suspension.Reports)
	}
	return r
}

// LoadReports must run after the logs have the configs of the image, and before the replicas follow its leaders.
func (tr *Tracker) LoadReports(img *metadata.Image) {
	tr.others.Store(suspension.OfOthers(img, tr.opts.Logs.NodeID()))
}

// suspensionProblems names the fenced brokers that suspend retention. A running broker reports its own problems.
func (tr *Tracker) suspensionProblems() (list []problem.Problem) {
	for _, other := range tr.otherReports().Brokers {
		if other.Fenced {
			cause := fmt.Sprintf("retention and compaction are suspended, because broker %d has reported that the metadata has gone back", other.ID)
			list = append(list, problem.MetadataWentBack.New(cause, "start that broker to see the remedy; "+rollbackManual))
		}
	}
	return list
}
