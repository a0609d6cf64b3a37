// Package extension lists everything that gregor adds to Kafka's protocol and to Kafka's stored records: tagged fields,
// private API keys, stored tags and registration features.
//
// # Rules
//
//   - The number or name of an extension is a constant of this package, and has an [Entry]. A test fails on a constant
//     without an entry, and on an extension that another package declares.
//   - Each subject has one file, with its constants and one call of declare.
//   - Tags start at 10,000. Kafka numbers its own from 0, and ignores those that it does not know.
//   - A released encoding never changes, because clusters upgrade one node at a time. A JSON value may gain fields.
//   - The other side may be Apache Kafka or an earlier release. A missing field means "unknown", never "no problem".
//
// # Subpackages
//
//	audit                  the history of changes
//	bestlog                the reports and the decision of best-log elections
//	selfrepair             the disk reports, status and commands of self-repair
//	mirroring, undeletion  the requests of gregor mirror and gregor topics undelete
//	logview                the description of a partition or a record
//	timeseries             a broker's last hour of traffic, latency, lag and free space
package extension
