package console

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

// Limits on counting records, which has to read them.
const (
	countedTopicBytes   = 1 << 20
	countedTopicOffsets = 100_000 // a tiered topic is larger than its local size
	countedBytes        = 4 << 20 // of all topics that one page or refresh reads
	countedTopics       = 200     // likewise
	countTimeout        = time.Second
	countRetry          = time.Minute // after which a topic that could not be counted is tried again
	countsKept          = 10_000
)

// A topicExtent changes whenever the records of a topic do.
type topicExtent struct {
	name, id            string
	ends, offsets, size int64
}

func (e topicExtent) countable() bool {
	known := e.offsets > 0 && e.size >= 0
	small := e.offsets <= countedTopicOffsets && e.size <= countedTopicBytes
	return known && small
}

// recordCounts holds the record counts of a session, so that a topic is read again only after it has changed.
type recordCounts struct {
	mu struct {
		sync.Mutex
		known map[string]recordCount // by topic; at most countsKept entries
	}
}

type recordCount struct {
	of      topicExtent
	records int64 // or admin.Unknown
	at      time.Time
}

// countRecords returns the exact number of records of each topic, or admin.Unknown.
func (s *session) countRecords(ctx context.Context, topics ...topicExtent) []int64 {
	counts := stateOf[recordCounts](s)
	if due := counts.due(topics); len(due) > 0 {
		ctx, cancel := context.WithTimeout(ctx, countTimeout)
		defer cancel()
		counted, _ := s.client.CountRecords(ctx, slices.Collect(maps.Keys(due))...) // without a count, a page shows the upper bound
		counts.store(due, counted)
	}
	counts.mu.Lock()
	defer counts.mu.Unlock()
	result := make([]int64, len(topics))
	for i, t := range topics {
		if known := counts.mu.known[t.name]; known.of == t {
			result[i] = known.records
		} else if t.offsets != 0 {
			result[i] = admin.Unknown
		}
	}
	return result
}

// due returns the topics to count now, by name.
func (c *recordCounts) due(topics []topicExtent) map[string]topicExtent {
	c.mu.Lock()
	defer c.mu.Unlock()
	due, room := map[string]topicExtent{}, int64(countedBytes)
	for _, t := range topics {
		known := c.mu.known[t.name]
		current := known.of == t && (known.records >= 0 || time.Since(known.at) < countRetry)
		fits := t.size <= room && len(due) < countedTopics
		if t.countable() && !current && fits {
			due[t.name], room = t, room-t.size
		}
	}
	return due
}

func (c *recordCounts) store(topics map[string]topicExtent, counted map[string]int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.known == nil || len(c.mu.known)+len(topics) > countsKept {
		c.mu.known = map[string]recordCount{}
	}
	for name, t := range topics {
		records, ok := counted[name]
		if !ok {
			records = admin.Unknown
		}
		c.mu.known[name] = recordCount{t, records, time.Now()}
	}
}
