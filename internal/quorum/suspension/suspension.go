package suspension

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

const (
	allTopics = "*"
	// limit begins the entries that limit a report to the topics that it lists. Earlier releases take them for unknown
	// topics.
	limit         = "!"
	topicsSizeMax = 16 << 10 // Kafka limits the value of a config to 32,767 bytes
)

var resource = metadata.ConfigResource{Type: metadata.ResourceBroker, Name: extension.HistoryIDBroker}

// A Report says that a broker has noticed that the metadata has gone back.
type Report struct {
	// Topics lists the topics whose settings delete more than the lost ones, separated by commas. "*" stands for all.
	Topics string
}

// NewReport returns a Report for the given Topics, or for all topics if the list is too long.
func NewReport(topics string) *Report {
	if len(topics) > topicsSizeMax {
		topics = allTopics
	}
	return &Report{topics}
}

// NewLimitedReport returns a Report that concerns only the given topics: those whose settings delete more, and those
// with a replica that has stopped because of the rollback.
func NewLimitedReport(shortened, stopped []string) *Report {
	entries := append(slices.Clip(shortened), limit)
	for _, name := range stopped {
		entries = append(entries, limit+name)
	}
	if text := strings.Join(entries, ","); len(text) <= topicsSizeMax {
		return &Report{text}
	}
	return NewReport(strings.Join(shortened, ","))
}

func keyOf(broker int32) string { return extension.RollbackKeyPrefix + strconv.Itoa(int(broker)) }

// IsKey reports whether a config holds a Report.
func IsKey(key string) bool { return strings.HasPrefix(key, extension.RollbackKeyPrefix) }

// Changes returns the records that store a broker's report, or that remove it if r is nil. A broker that is not ready
// may not have checked its log directories yet, so its stored report remains.
func Changes(img *metadata.Image, b *metadata.Broker, r *Report, ready bool) []metadata.Record {
	change := &metadata.ConfigRecord{ResourceType: resource.Type, ResourceName: resource.Name, Name: keyOf(b.ID)}
	stored, found := img.Configs(resource)[change.Name]
	changed := found && ready
	if r != nil {
		// The broker epoch lets OfOthers recognize a report that a controller has failed to remove.
		change.Value = new(fmt.Sprintf("%d:%s", b.Epoch, r.Topics))
		changed = *change.Value != stored
	}
	if !changed {
		return nil
	}
	return []metadata.Record{change}
}

// Reports summarizes the stored reports of several brokers.
type Reports struct {
	Brokers   []*metadata.Broker
	topics    map[string]bool
	unlimited bool // some report concerns all topics
	stopped   bool // some report names a stopped replica
}

// OfOthers returns the reports of all registered brokers except self. It ignores the report of a broker that has since
// been unfenced in another broker epoch, because that shows a controller which cannot remove reports, such as Kafka's.
func OfOthers(img *metadata.Image, self int32) *Reports {
	r := &Reports{topics: map[string]bool{}}
	for _, b := range img.Brokers() {
		epoch, topics, found := strings.Cut(img.Configs(resource)[keyOf(b.ID)], ":")
		leftOver := found && !b.Fenced && epoch != strconv.FormatInt(b.Epoch, 10)
		if !found || b.ID == self || leftOver {
			continue
		}
		r.Brokers = append(r.Brokers, b)
		r.unlimited = r.unlimited || !strings.Contains(topics, limit)
		for name := range strings.SplitSeq(topics, ",") {
			r.topics[name] = true
			namesStoppedReplica := name != limit && strings.HasPrefix(name, limit)
			r.stopped = r.stopped || namesStoppedReplica
		}
	}
	return r
}

// AwaitsRecovery reports whether some report may be about more than lost settings.
func (r *Reports) AwaitsRecovery() bool { return r.unlimited || r.stopped }

// Names reports whether the settings of a topic are known to have gone back.
func (r *Reports) Names(topic string) bool { return r.topics[topic] }

// Covers is like Names, but is also true if a broker had too many topics to name.
func (r *Reports) Covers(topic string) bool { return r.topics[topic] || r.topics[allTopics] }

// Concerns reports whether the settings of a topic may have gone back.
func (r *Reports) Concerns(topic string) bool {
	return r.unlimited || r.topics[topic] || r.topics[limit+topic]
}
