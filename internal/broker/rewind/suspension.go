package rewind

import (
	"fmt"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/problem"
	"github.com/gregor-kafka/gregor/internal/quorum/suspension"
)

// MetadataOutdated reports whether a log or a log directory of any broker has shown that the metadata has gone back. The
// retention and the cleanup policy of any topic may then be ones that a user has since replaced.
func (tr *Tracker) MetadataOutdated() bool {
	return tr.OutdatedReport() != nil || len(tr.otherReports().Brokers) > 0
}

// RetentionOutdated reports whether any broker has found that a topic's settings delete more than the lost ones.
func (tr *Tracker) RetentionOutdated(topic string) bool {
	_, shortened := tr.Current().Shortened[topic]
	return shortened || tr.otherReports().Covers(topic)
}

// OutdatedReport returns nil unless this broker itself has noticed that the metadata has gone back.
func (tr *Tracker) OutdatedReport() *suspension.Report {
	s := tr.latest.Load()
	if s == nil || !s.rewind.Pending() && !tr.opts.Replicas.HasStopped() {
		return nil
	}
	return s.report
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
