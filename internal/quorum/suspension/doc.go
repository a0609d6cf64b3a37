// Package suspension stores in the metadata log which brokers have noticed that the metadata has gone back, so that all
// brokers suspend retention and compaction (docs/decisions/0041).
//
// A broker sends a [Report] with its heartbeats, and the controller stores it before it unfences the broker. Another broker
// has therefore applied the report before it copies any record from the first.
package suspension
