// Package scale measures what the events of a large cluster cost its controller and its brokers. It has only tests. The
// network and the disks are in memory, and time is virtual. bench/README.md has the commands and the results.
//
// The three controllers are always complete nodes. A complete broker needs its own copy of the metadata and a log for each
// replica, so a hundred of them with 200,000 partitions do not fit into one process. Most brokers can therefore be light:
// they send the controller the same requests, but store nothing. Each kind of broker replicates only with its own kind, and
// all brokers have the same number of replicas.
//
// CPU time is attributed to nodes by the labels of a CPU profile. It excludes the background work of the garbage collector.
package scale
