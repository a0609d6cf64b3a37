// Package advertised keeps a client within the cluster that its user has named.
//
// A client learns the brokers' addresses from a bootstrap server, and then sends its requests there. With a port mapping or
// a tunnel, such an advertised address can lead to another cluster. So each new connection is checked before it carries a
// request.
//
// # Identity
//
// gregor reports its cluster ID and its history ID in a tagged field of the ApiVersions response. Every connection starts
// with that request, so the check costs no round trip. Apache Kafka and earlier releases report nothing there, and accept
// only one ApiVersions request before SASL. Their cluster ID is therefore requested over a second connection.
package advertised
