//go:build linux

// Command powerloss cuts the power of gregor and of Kafka under load, and reports what clients notice.
//
//	powerloss -gregor BINARY -dir DIR -cells "BROKER/CUT/MODE/FILESYSTEM..." JAVA-COMMAND...
//
// conformance/powerloss.sh runs it as root, as the first process of new mount, network and process namespaces, so no
// mount, loop device or process outlives it:
//
//	conformance/run powerloss                          # three cells of gregor
//	LONG=1 conformance/run powerloss                   # all 24 cells, with the comparison
//	SEED=7 conformance/run powerloss:gregor,single,xfs # both modes of one broker, cut and file system
//
// DIR keeps the logs, the events, the findings and the log directories of each cell.
//
// # Cells
//
//	dimension    parts
//	---------    -----
//	broker       gregor, kafka
//	cut          single (a cluster of one node), one-of-three (the active controller, for 12 s), all-three
//	mode         default, durable (log.flush.interval.messages=1)
//	file system  ext4, xfs
//
// Each cell has a new cluster, whose nodes have their own ext4 or XFS image on a loop device. Java and librdkafka
// clients run until all of them work. The program then writes the files back at different times, freezes the nodes,
// shuts the file systems down without writing dirty pages or the journal, and later kills and restarts the nodes. Some
// clients keep running, some stop before the cut and are restarted after it, and some are new. At the end, the clients'
// events are compared with what the cluster serves. findings.go has the kinds of differences, and the rules by which
// they fail a cell of gregor. Kafka's cells fail only if they cannot be run.
//
// Java and librdkafka each run idempotent and transactional producers, read_committed groups and share groups, on a
// plain, a compacted and a transactional topic. Every second transaction is aborted, and some stay open when their
// producer stops. Java's transactions also commit offsets.
//
// Linux writes each file back at another time, up to half a minute after a change. The suite does that in seven
// seconds: it writes partition 0 of each topic at their beginning, partition 1 at a random time, and partition 2 in the
// last second. This includes the internal topics, so a coordinator can be ahead of its partitions or behind them. SEED
// chooses the times and the coordinators, but does not make a run repeatable.
//
// # When a cell fails
//
//	finding                                                                fails a cell of gregor
//	-------                                                                ----------------------
//	A client does not resume, an aborted record or offset is read, a       always
//	  transaction stays open, compaction stops, a record that was on disk
//	  is lost, or gregor cluster health or gregor check fails.
//	An acknowledged record is lost, stored twice, skipped by a group or    in durable mode and with one-of-three;
//	  received again after its commit, an offset is assigned again, or a     otherwise if Kafka does not show it
//	  transaction is visible in part.
//	A producer gets a fatal error, and the application has to replace it.  if Kafka does not show it
//
// Chance decides some findings, so a cell is compared with all of Kafka's cells in the run that can lose records, or
// with all that cannot. docs/performance.md#power-loss-compared-with-kafka has the results.
package main
