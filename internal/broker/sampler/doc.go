// Package sampler records a broker's traffic, consumer lag and free disk space for the console's charts.
//
// A Sampler runs from a time.AfterFunc every 15 seconds. Shutdown cancels a running sample and waits for it. Package
// timeseries keeps one hour of counters in memory, and almost six days of disk usage. With gregor.disk.reserve.bytes=0
// the broker does not check its free space periodically, and has measurements only from the times at which a client or
// a scrape has asked for it.
//
// To measure the lag, a coordinator reads end offsets from its own in-sync replicas, and requests only the others from
// their leaders. The interval grows by 15 seconds for each 20,000 committed offsets or 2,000 groups, up to 5 minutes.
package sampler
