package web

import (
	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/telemetry"
)

var (
	telemetryClients = gauge("gregor_telemetry_clients", "Clients whose pushed metrics (KIP-714) this broker reports.")
	telemetrySeries  = gauge("gregor_telemetry_series", "Series that this broker reports for its clients. Their names begin with client_.")
	telemetryPushes  = counter("gregor_telemetry_pushes_total", "PushTelemetry requests, by whether they were accepted or why they were rejected.", "result")
	telemetryDropped = counter("gregor_telemetry_dropped_total",
		"Data points in accepted pushes that are not reported, by limit or other reason. The reason clients counts whole pushes.", "reason")
	telemetryClient = gauge("gregor_telemetry_client_info", "Always 1. The labels describe a client whose pushed metrics this broker reports.",
		"client_id", "client_instance_id", "software", "software_version", "address", "principal")
)

// Telemetry collects the metrics that clients have pushed.
func Telemetry(r *telemetry.Receiver) Collector {
	return func(w *metrics.Writer) {
		s := r.Snapshot()
		w.Single(telemetryClients, int64(len(s.Clients)))
		w.Single(telemetrySeries, int64(s.Series))
		w.Begin(telemetryPushes)
		for i, result := range telemetry.Results() {
			w.Int(s.Pushes[i], result)
		}
		w.Begin(telemetryDropped)
		for i, reason := range telemetry.Reasons() {
			w.Int(s.Dropped[i], reason)
		}
		w.Begin(telemetryClient)
		for _, c := range s.Clients {
			w.Int(1, c.ID, c.Instance.String(), c.Software, c.SoftwareVersion, c.Address.Addr().String(), c.Principal)
		}
		s.WriteSeries(w)
	}
}
