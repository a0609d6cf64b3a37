// Package lag collects the consumer lag of the groups that a broker coordinates. It reads their committed offsets, and
// then the start and end offsets of their partitions from the local replicas and from other leaders. The metrics and
// the console's history both use it.
//
// During a sample or a scrape, a Collector has one goroutine for each leader that it queries.
package lag
