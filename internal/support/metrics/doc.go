// Package metrics provides histograms and a writer for the Prometheus text format.
//
//	# HELP kafka_log_log_size Bytes of all segments.
//	# TYPE kafka_log_log_size gauge
//	kafka_log_log_size{topic="orders",partition="0"} 4096
//
// # Rules
//
//   - A hot path only adds to an atomic counter, which is sharded if all partitions would share it. All other values are
//     read from the broker's components during a scrape.
//   - The samples of a family are written consecutively, after its HELP and TYPE lines.
//   - A label value may be any string, including one that a client chose.
//
// The format is version 0.0.4 of https://prometheus.io/docs/instrumenting/exposition_formats.
package metrics
