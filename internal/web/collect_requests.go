package web

import (
	"maps"
	"slices"
	"strconv"

	"github.com/gregor-kafka/gregor/internal/api"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

var (
	requests = counter("kafka_network_requestmetrics_requests_total",
		"Requests received, by API and version.", "request", "version")
	requestErrors = counter("kafka_network_requestmetrics_errors_total",
		"Error codes in responses, excluding NONE. One response can contain several.", "request", "error")
	requestTimes = histogram("kafka_network_requestmetrics_totaltimems",
		"Milliseconds from receiving the last byte of a request until its response was ready, including waits.", "request")
	requestLocalTimes = histogram("kafka_network_requestmetrics_localtimems",
		"Milliseconds spent processing a request before it started to wait for records, replicas, the disk or its group. Equals the total time for a request that did not wait.", "request")
	requestRemoteTimes = histogram("kafka_network_requestmetrics_remotetimems",
		"Milliseconds that a request waited for records, replicas, the disk or its group. Counts only requests that waited.", "request")

	oldClientRequests = counter("gregor_old_client_requests_total",
		"Requests that Kafka 4 no longer supports or that needed a message format conversion.",
		"client_id", "software", "software_version", "request", "version")
	oldClientConversions = counter("gregor_old_client_conversions_total",
		"Record sets and batches converted to another message format for old clients.", "client_id", "software", "software_version", "request", "version")

	conversionBytes = gauge("gregor_conversion_bytes",
		"Memory used by records that are being converted for old clients.")
	conversionBytesMax = gauge("gregor_conversion_max_bytes",
		"Memory limit for message format conversions. Conversions wait while it is reached.")

	decompressionBytes = gauge("gregor_decompression_bytes",
		"Memory that the process has reserved for decompressing large batches.")
	decompressionBytesMax = gauge("gregor_decompression_max_bytes",
		"Memory budget for decompressing large batches. One batch at a time may exceed it.")
	decompressionWaiting = gauge("gregor_decompression_waiting", "Batches that are waiting for decompression memory.")

	connections         = gauge("kafka_server_socket_server_metrics_connection_count", "Open connections.", "listener")
	connectionsAccepted = counter("kafka_server_socket_server_metrics_connection_creation_total",
		"Connections accepted.", "listener")
	acceptorBlocked = counter("gregor_acceptor_blocked_seconds_total",
		"Time during which a listener did not accept connections because of max.connections or max.connection.creation.rate.", "listener")
	connectionsRejected = counter("gregor_connections_refused_total",
		"Connections rejected because of max.connections, max.connections.per.ip or the file descriptor budget.", "listener")
	connectionsBySoftware = gauge("kafka_server_socket_server_metrics_connections",
		"Open connections by the software name and version that the client reports. Combinations after the first 100 are counted as (others).",
		"listener", "clientsoftwarename", "clientsoftwareversion")
	connectionsKilled = counter("kafka_network_socketserver_expiredconnectionskilledcount",
		"Connections closed because they were idle for connections.max.idle.ms.")
	connectionsDisplaced = counter("gregor_connections_displaced_total",
		"Connections closed to free file descriptors or memory for other connections.")
	requestBuffers = gauge("gregor_request_buffer_bytes",
		"Memory used by large requests that are being read or processed.")
	requestBuffersMax = gauge("gregor_request_buffer_max_bytes",
		"Memory limit for large requests (queued.max.request.bytes). Requests wait while it is reached.")
	responseBuffers = gauge("gregor_response_buffer_bytes",
		"Memory reserved for large responses that are being built or sent.")
	responseBuffersMax = gauge("gregor_response_buffer_max_bytes",
		"Memory limit for large responses (gregor.queued.max.response.bytes). Requests wait while it is reached.")
	waitingForMemory = gauge("gregor_requests_waiting_for_memory",
		"Requests that are waiting for request or response memory.", "buffer")
	limitsExceeded = counter("gregor_connections_over_limit_total",
		"Connections closed because they exceeded a limit on requests or responses.", "limit")
)

// Requests collects request counts, errors and latencies.
func Requests(s *api.Server) Collector {
	return func(w *metrics.Writer) {
		list := s.RequestStats()
		w.Begin(requests)
		for i := range list {
			for _, v := range slices.Sorted(maps.Keys(list[i].Versions)) {
				w.Int(list[i].Versions[v], list[i].API, strconv.Itoa(int(v)))
			}
		}
		w.Begin(requestErrors)
		for i := range list {
			for _, name := range slices.Sorted(maps.Keys(list[i].Errors)) {
				w.Int(list[i].Errors[name], list[i].API, name)
			}
		}
		times := func(f *metrics.Family, of func(*api.RequestStats) *metrics.Histogram) {
			w.Begin(f)
			for i := range list {
				if h := of(&list[i]); h.Count() > 0 {
					w.Histogram(h, list[i].API)
				}
			}
		}
		times(requestTimes, func(r *api.RequestStats) *metrics.Histogram { return r.Total })
		times(requestLocalTimes, func(r *api.RequestStats) *metrics.Histogram { return r.Local })
		times(requestRemoteTimes, func(r *api.RequestStats) *metrics.Histogram { return r.Remote })
		writeOldClients(w, s.OldClients())
		used, most := s.ConversionBytes()
		w.Single(conversionBytes, used)
		w.Single(conversionBytesMax, most)
		used, most, waiting := record.DecompressionMemory()
		w.Single(decompressionBytes, used)
		w.Single(decompressionBytesMax, most)
		w.Single(decompressionWaiting, int64(waiting))
	}
}

func writeOldClients(w *metrics.Writer, list []api.OldClientCount) {
	each := eachOf(w, list, func(c *api.OldClientCount) []string {
		return []string{c.ClientID, c.Software, c.SoftwareVersion, c.API, strconv.Itoa(int(c.Version))}
	})
	each(oldClientRequests, func(c *api.OldClientCount) int64 { return c.Requests })
	each(oldClientConversions, func(c *api.OldClientCount) int64 { return c.Conversions })
}

// Connections collects the metrics of client connections and their buffers.
func Connections(s *wire.Server) Collector {
	return func(w *metrics.Writer) {
		stats := s.Stats()
		each := eachOf(w, stats.Listeners, func(l *wire.ListenerStats) []string { return []string{l.Name} })
		each(connections, func(l *wire.ListenerStats) int64 { return int64(l.Connections) })
		each(connectionsAccepted, func(l *wire.ListenerStats) int64 { return l.Accepted })
		each(connectionsRejected, func(l *wire.ListenerStats) int64 { return l.Rejected })
		w.Begin(acceptorBlocked)
		for _, l := range stats.Listeners {
			w.Float(l.Blocked.Seconds(), l.Name)
		}
		w.Begin(connectionsBySoftware)
		for _, kind := range stats.Software {
			w.Int(int64(kind.Connections), kind.Listener, kind.Name, kind.Version)
		}
		w.Single(connectionsKilled, stats.Killed)
		w.Single(connectionsDisplaced, stats.Displaced)
		w.Single(requestBuffers, stats.Requests.Bytes)
		w.Single(requestBuffersMax, stats.Requests.BytesMax)
		w.Single(responseBuffers, stats.Responses.Bytes)
		w.Single(responseBuffersMax, stats.Responses.BytesMax)
		w.Begin(waitingForMemory)
		w.Int(int64(stats.Requests.Waiting), "request")
		w.Int(int64(stats.Responses.Waiting), "response")
		w.Begin(limitsExceeded)
		for _, limit := range slices.Sorted(maps.Keys(stats.Exceeded)) {
			w.Int(stats.Exceeded[limit], limit)
		}
	}
}
