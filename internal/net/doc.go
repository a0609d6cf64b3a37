// Package net is the folder of the connections that carry Kafka's protocol.
//
//	wire  inbound: listeners, TLS, framing, headers and sendfile
//	peer  outbound: one connection to another node, and a pool of them
package net
