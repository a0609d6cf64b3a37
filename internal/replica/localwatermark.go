package replica

import "github.com/gregor-kafka/gregor/internal/uuid"

// LocalHighWatermark returns the high watermark of this broker's replica of a partition, whether it leads or follows. It
// returns false if the broker has no such replica, or if its log is offline.
func (m *Manager) LocalHighWatermark(topicID uuid.UUID, index int32) (int64, bool) {
	if t := m.TopicByID(topicID); t != nil {
		if p := t.Partition(index); p != nil {
			if log, err := p.Log(); err == nil {
				return log.Offsets().HighWatermark, true
			}
		}
	}
	return 0, false
}
