package group

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/streams"
)

// A TopicCreator requests the creation of the internal topics of a streams group. It returns a text for each topic that
// could not be created, which starts with the topic's name.
type TopicCreator func(ctx context.Context) (failures []string)

// topicCreation is the state of the creation of a streams group's internal topics.
type topicCreation struct {
	running bool
	failed  string    // summary of the failures of the last attempt; "" if it had none
	retryAt time.Time // earliest time of the next attempt
}

// createMissingTopics starts to create the missing internal topics in the background, unless an attempt is running or
// has just ended. It adds to the status of the response why topics are not being created.
func (s *Shard) createMissingTopics(step *coordinator.Step, change *streamsChange, r *StreamsRequest, result *streams.Result) {
	c := &change.sg.creation
	if len(result.Missing) == 0 {
		c.failed, c.retryAt = "", time.Time{}
		return
	}
	status := &result.Status[slices.IndexFunc(result.Status, func(s streams.Status) bool { return s.Code == streams.MissingInternalTopics })]
	create, denied := r.Creator(result.Missing)
	if create == nil {
		status.Detail += "; " + denied
		return
	}
	if c.failed != "" {
		status.Detail += "; Creation failed: " + c.failed + "."
	}
	if c.running || step.Now.Before(c.retryAt) {
		return
	}
	c.running = true
	id, backoff := r.Group, 2*change.settings.HeartbeatInterval
	var failures []string
	step.Go(func(ctx context.Context, _ int32) { failures = create(ctx) }, func(step *coordinator.Step) {
		failed := summarizeFailures(failures)
		if failed != "" && failed != c.failed {
			s.log.Warn("internal topics of a streams group could not be created", "group", id, "err", failed)
		}
		// The backoff also follows a success, because this broker may not have the new metadata yet.
		*c = topicCreation{failed: failed, retryAt: step.Now.Add(backoff)}
	})
}

func summarizeFailures(failures []string) string {
	const shown = 3
	if len(failures) <= shown {
		return strings.Join(failures, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(failures[:shown], ", "), len(failures)-shown)
}
