// Memory checks that a broker stays within its memory while clients send huge, repetitive and highly compressed
// requests of every API, and that a well-behaved client is served meanwhile.
//
//	go -C bench run ./memory -gregor PATH [-limit MIB] [-connections N] [-bursts N] [-time DURATION] [-seed N]
//
// It starts its own broker on loopback, in a temporary directory, and sends requests to nothing else. The broker gets
// GOMEMLIMIT as it would set it in a control group of -limit MiB, and its peak resident memory is read from /proc, so
// the program needs Linux but no privileges. It stops after -bursts bursts or after -time, whichever comes first.
// The seed determines the requests, but not their interleaving.
//
// The exit status is 1 if the broker exceeds the limit or exits, or if the well-behaved client fails.
//
// `make memory` uses 50 connections and the heap limit of a 512 MiB container. A wait of 10 s counts as a failure of
// the well-behaved client.
package main
