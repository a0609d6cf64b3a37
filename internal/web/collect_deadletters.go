package web

import (
	"github.com/gregor-kafka/gregor/internal/coordinator/share/deadletter"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

var (
	deadLettersWritten = counter("gregor_share_dead_letters_total", "Records that this broker has written to dead letter topics.", "group")
	deadLettersDropped = counter("gregor_share_dead_letters_dropped_total",
		"Records that were archived without a dead letter, because errors.deadletterqueue.topic.name was removed while they were pending.", "group")
	deadLettersUncopied = counter("gregor_share_dead_letters_uncopied_total",
		"Dead letters that lack the original key, value and headers, because those were deleted or corrupt.", "group")
	deadLettersPending = gauge("gregor_share_dead_letters_pending", "Records that this broker is trying to write to dead letter topics.", "group")
	deadLetterRequests = counter("gregor_share_dead_letter_produce_requests_total", "Attempts to produce a batch to a dead letter topic.", "group")
	deadLetterFailures = counter("gregor_share_dead_letter_produce_failures_total", "Failed attempts to produce a batch to a dead letter topic.", "group")
)

// DeadLetters collects the metrics of the dead letter writer. Only groups that have had dead letters have series.
func DeadLetters(writer *deadletter.Writer) Collector {
	return func(w *metrics.Writer) {
		type stats = deadletter.GroupStats
		each := eachOf(w, writer.Stats(), func(s *stats) []string { return []string{s.Group} })
		each(deadLettersWritten, func(s *stats) int64 { return s.Written.Load() })
		each(deadLettersDropped, func(s *stats) int64 { return s.Dropped.Load() })
		each(deadLettersUncopied, func(s *stats) int64 { return s.Uncopied.Load() })
		each(deadLettersPending, func(s *stats) int64 { return s.Pending.Load() })
		each(deadLetterRequests, func(s *stats) int64 { return s.Requests.Load() })
		each(deadLetterFailures, func(s *stats) int64 { return s.FailedRequests.Load() })
	}
}
