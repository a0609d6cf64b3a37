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
	ahead := tr.opts.Replicas.StoppedTopics()
	if topic == hold.AnyTopic {
		return s.rewind.Pending() || len(ahead) > 0 || len(others.Brokers) > 0
	}
	_, shortened := s.rewind.Shortened[topic]
	_, isAhead := slices.BinarySearch(ahead, topic)
	return shortened || isAhead || s.concernsAll(ahead) || others.Concerns(topic)
}

// concernsAll reports whether the settings of any topic may be lost. A replica that is ahead shows only lost elections, if the log
// directories know which settings they were last used with.
func (s *appliedState) concernsAll(ahead []string) bool {
	return s.rewind.NeedsRecovery() || len(ahead) > 0 && s.rewind.Uncompared
}

// RetentionOutdated reports whether any broker has found that a topic's settings delete more than the lost ones.
func (tr *Tracker) RetentionOutdated(topic string) bool {
	_, shortened := tr.Current().Shortened[topic]
	return shortened || tr.otherReports().Covers(topic)
}

// OutdatedReport returns nil unless this broker itself has noticed that the metadata has gone back.
func (tr *Tracker) OutdatedReport() *suspension.Report {
	s := tr.latest.Load()
	if s == nil {
		return nil
	}
	switch shortened, ahead := slices.Sorted(maps.Keys(s.rewind.Shortened)), tr.opts.Replicas.StoppedTopics(); {
	case s.concernsAll(ahead):
		return suspension.NewReport(strings.Join(shortened, ","))
	case len(shortened)+len(ahead) > 0:
		return suspension.NewLimitedReport(shortened, ahead)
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
			list = append(list, problem.MetadataWentBack.New(cause, "start that broker to see the remedy; "+rewindManual))
		}
	}
	return list
}
