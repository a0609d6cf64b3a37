// Package lineage tells whether two metadata logs belong to the same history. A cluster ID cannot show that, because
// operators and Helm charts reuse it (docs/decisions/0040).
//
// The first leader of a cluster stores a random history ID with the bootstrap records. A cluster that Kafka or an earlier
// release has formed gets one from its first leader that supports it. Nodes exchange a [Summary] on every new connection,
// and [Compare] is the only function that decides whether two summaries conflict.
//
// The package does no I/O.
package lineage
