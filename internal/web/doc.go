// Package web is the broker's HTTP server: Prometheus metrics, health checks, and the routes that commands such as
// `gregor explain` call on a running broker.
//
//	/metrics         Prometheus text format; Kafka's metrics have the names that the JMX exporter gives them
//	/health          200 when the broker is ready, otherwise 503 with the reasons
//	/health/in-sync  like /health, and 503 also while a replica of the broker is not in its ISR
//	/health/live     200 while the process responds
//	...              JSON routes, added with Server.Handle
//
// # Transports
//
//	gregor.sock            Unix socket in the first log directory; always on, mode 0600; all routes
//	gregor.http.listener   TCP; off by default; GET and POST /clean; optional TLS and bearer token
//
// Both open before the logs are loaded, so that a long recovery can be monitored, and close last during shutdown.
// On the socket, its file permissions decide which users may change the broker. The only change that the TCP listener
// accepts is a forced compaction, which Access.MayAlterTopic authorizes. On a secured node, the table in gate.go says
// which senders get responses with names.
//
// Each transport has one accept loop, and up to 64 connections.
//
// # Subpackages
//
//	lag      collects the consumer lag of the groups that a broker coordinates
//	explain  the routes of gregor explain
package web
