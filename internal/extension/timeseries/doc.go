// Package timeseries keeps a broker's recent measurements for the console's charts, and merges the time series of several brokers.
//
// A Recorder holds the last hour of traffic, produce latency and consumer lag, and the last days of free disk space. Its
// Report travels as JSON in a tagged field of DescribeCluster. The time series is in memory only, so a restart loses it.
//
// # Rules
//
//   - A report has ages from the monotonic clock, and no timestamps. Wall clocks that differ or jump do not shift a chart.
//   - A report has totals only. It names no topic, group or client.
//   - A sum that lacks a broker or a partition is marked as partial.
//   - Functions take the time as an argument. The package has no timer and does no I/O.
package timeseries

// Unknown is the value of a figure that was not measured.
const Unknown = -1
