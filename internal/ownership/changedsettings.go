package ownership

import (
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// FormerSettings has the retention settings that a broker still applies, although its configuration has replaced them. It is
// never modified.
type FormerSettings struct {
	// Unknown means that the held defaults keep everything, because another program has used the log directories before.
	// Applied.Default has the held values themselves.
	Unknown bool `json:"unknown,omitempty"`

	Topics map[string]*Shortening `json:"topics,omitempty"` // by name
}

// A Shortening is a change of a topic's settings that deletes more records. It is never modified.
type Shortening struct {
	TopicID uuid.UUID        `json:"topicId"`
	Former  config.Retention `json:"former"`
	// Recent is until when a further change counts as part of this one, in Unix milliseconds.
	Recent int64 `json:"recent"`
	// Ends has the log end offsets at the change, of the partitions for which this broker knows them.
	Ends map[int32]int64 `json:"ends"`
	// CompactionFrom is when compaction may begin, in Unix milliseconds, or 0 if it need not wait.
	CompactionFrom int64 `json:"compactionFrom,omitempty"`
}

// RetentionOf returns the settings that the broker has applied to a topic, apart from a Shortening.
func (a *Applied) RetentionOf(topic string) config.Retention {
	if r, own := a.Topics[topic]; own {
		return r.Configs
	}
	return a.Default.Configs
}
