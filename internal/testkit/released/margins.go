package released

import "github.com/gregor-kafka/gregor/internal/support/topic"

// withoutMargins removes the offsets that a log skips if an earlier release has crashed, which may have been a power loss.
func (c *Client) withoutMargins(offset int64) int64 {
	if c.set.Killed {
		return offset % topic.OffsetMargin
	}
	return offset
}
