package web

import (
	"maps"
	"slices"
	"strconv"

	"github.com/gregor-kafka/gregor/internal/registry/host"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

var (
	registrySubjects  = gauge("gregor_registry_subjects", "Subjects in the schema registry, including soft-deleted ones. Missing until this broker has loaded them.")
	registryVersions  = gauge("gregor_registry_versions", "Versions in the schema registry, including soft-deleted ones. Missing until this broker has loaded them.")
	registryResponses = counter("gregor_registry_responses_total", "Responses of this broker's schema registry, by HTTP status.", "status")
	registryRejected  = counter("gregor_registry_rejected_batches_total", "Batches that this broker has rejected as invalid for topics with schema validation.")
)

// Registry collects the metrics of the schema registry, once it has started.
func Registry(status func() host.Status) Collector {
	return func(w *metrics.Writer) {
		s := status()
		if !s.Started {
			return
		}
		if s.Loaded {
			w.Single(registrySubjects, int64(s.Subjects))
			w.Single(registryVersions, int64(s.Versions))
		}
		w.Single(registryRejected, s.RejectedBatches)
		w.Begin(registryResponses)
		for _, code := range slices.Sorted(maps.Keys(s.Responses)) {
			w.Int(s.Responses[code], strconv.Itoa(code))
		}
	}
}
