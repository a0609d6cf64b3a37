package broker

import (
	"fmt"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/suspension"
)

// metadataOutdated reports whether a log or a log directory of any broker has shown that the metadata has gone back. The
// retention and the cleanup policy of any topic may then be ones that a user has since replaced.
func (b *Broker) metadataOutdated() bool {
	return b.outdatedReport() != nil || len(b.otherReports().Brokers) > 0
}

// retentionOutdated reports whether any broker has found that a topic's settings delete more than the lost ones.
func (b *Broker) retentionOutdated(topic string) bool {
	_, shortened := b.rewind().Shortened[topic]
	return shortened || b.otherReports().Covers(topic)
}

// outdatedReport returns nil unless this broker itself has noticed that the metadata has gone back.
func (b *Broker) outdatedReport() *suspension.Report {
	s := b.applied.latest.Load()
	if s == nil || !s.rewind.Pending() && !b.replicas.HasStopped() {
		return nil
	}
	return s.report
}

func (b *Broker) otherReports() *suspension.Reports {
	r := b.applied.others.Load()
	if r == nil {
		return new(suspension.Reports)
	}
	return r
}

// loadReports must run after the logs have the configs of the image, and before the replicas follow its leaders.
func (b *Broker) loadReports(img *metadata.Image) {
	b.applied.others.Store(suspension.OfOthers(img, b.logs.NodeID()))
}

// suspensionProblems names the fenced brokers that suspend retention. A running broker reports its own problems.
func (b *Broker) suspensionProblems() (list []string) {
	for _, other := range b.otherReports().Brokers {
		if other.Fenced {
			list = append(list, fmt.Sprintf("retention and compaction are suspended, because broker %d has reported that the metadata has gone back; "+
				"start that broker to see the remedy; %s", other.ID, rewindManual))
		}
	}
	return list
}
