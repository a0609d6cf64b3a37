package tier

import "github.com/gregor-kafka/gregor/internal/support/topic"

// ExpiredUnder returns the offset to which remote retention would raise the log start with other limits. It returns 0
// unless this broker leads the partition and has loaded its remote log metadata.
func (m *Manager) ExpiredUnder(id topic.Partition, retentionMs, retentionBytes int64) int64 {
	f := m.Forecast(id)
	if f == nil {
		return 0
	}
	f.rules.retentionMs = retentionMs
	f.rules.retentionBytes = retentionBytes
	start, _ := f.Walk(func(ForecastSegment) {})
	return start
}
