// Package client is the folder of the code that uses a cluster from outside, with Kafka's protocol. A program that embeds a
// broker links none of it.
//
//	admin           administers gregor or Kafka, produces and consumes; cmd/gregor has only the flags
//	kafkatools      the tools that have Kafka's names
//	console         the web console
//	setup           writes the files of a secure cluster, for gregor init
//	launcher        runs the nodes of a test as child processes, for the libraries in packages/ and gregor run
//	testcluster     the ports, listeners, users and settings of a test's cluster
//	schemas         a client for any schema registry
//	search, filter  browse, search and tail a topic; substring and expression filters
//	decode, typed   record formats and schemas; the decoded value
//	advertised      keeps a client in the cluster that was named
//	durability      the topic settings with which one failure loses records
package client
