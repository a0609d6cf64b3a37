//go:build linux

// Command powerloss cuts the power of gregor and of Kafka under load, and reports what clients notice.
//
//	powerloss -gregor BINARY -dir DIR -cuts N -cells "BROKER/CUT/MODE/FILESYSTEM..." JAVA-COMMAND...
//
// conformance/powerloss.sh runs it as root, as the first process of new mount, network and process namespaces, so no
// mount, loop device or process outlives it:
//
//	conformance/run powerloss                          # three cells of gregor, with four cuts each
//	CUTS=17 conformance/run powerloss:gregor,default   # 102 cuts with no flush key
//	LONG=1 conformance/run powerloss                   # all 18 cells, with the comparison
//	SEED=7 conformance/run powerloss:gregor,single,xfs # both modes of one broker, cut and file system
//
// DIR keeps the logs, the events, the findings and the log directories of each cell.
//
// # Cells
//
//	dimension    parts
//	---------    -----
//	broker       gregor, kafka
//	cut          single (a cluster of one node), one-of-three, all-three
//	mode         default (no flush key), interval (log.flush.interval.ms=1000; only gregor)
//	file system  ext4, xfs
//
// Each cell has a new cluster, whose nodes have two log directories, each on an ext4 or XFS image on a loop device. A cut
// freezes the nodes, shuts the file systems down without writing dirty pages or the journal, and later kills and restarts
// the nodes. Java and librdkafka clients keep running through all cuts of a cell. After each cut they must work again, and
// the cluster must become healthy, without a command. The cuts take these situations in turn (cuts.go):
//
//	situation  the cut comes
//	---------  -------------
//	load       just after an acknowledgement or a commit, or during the commit of a transaction
//	moves      while all replicas move to the node's other log directory
//	full disk  after another program has filled the disks; the nodes also start on full disks
//
// The last cut of a cell, which is Kafka's only one, also has clients that stop before it and are restarted after it, and
// new ones. With one-of-three, it keeps the active controller down for 12 s. Then the clients' events are compared with what
// the cluster serves. findings.go has the kinds of differences, and the rules by which they fail a cell of gregor. Kafka's
// cells fail only if they cannot be run.
//
// Java and librdkafka each run idempotent and transactional producers, read_committed groups and share groups, on a
// plain, a compacted and a transactional topic. Every second transaction is aborted, and some stay open when their
// producer stops. Java's transactions also commit offsets, which are read back after each transaction. Where no record may
// be lost, a share consumer of Java holds unacknowledged records during each cut.
//
// Linux writes each file back at another time, up to half a minute after a change. Before the last cut, the suite
// does that in seven seconds: it writes partition 0 of each topic at their beginning, partition 1 at a random time, and partition 2 in the
// last second. This includes the internal topics, so a coordinator can be ahead of its partitions or behind them. SEED
// chooses the times and the coordinators, but does not make a run repeatable.
//
// # When a cell fails
//
//	finding                                                                fails a cell of gregor
//	-------                                                                ----------------------
//	A client does not resume, an aborted record or offset is read, an      always
//	  offset names two records, a transaction stays open, compaction or a
//	  move stops, a record that was on disk is lost, an unacknowledged
//	  record of a share group does not return, or gregor cluster health or
//	  gregor check fails.
//	An acknowledged or consumed record is lost, stored twice, skipped by   in the mode default and with one-of-three;
//	  a group or received again after its commit, the records and offsets    otherwise if Kafka does not show it
//	  of a transaction are visible in part, or a client gets a fatal error.
//
// Chance decides some findings, so a cell is compared with all of Kafka's cells in the run that can lose records, or
// with all that cannot. docs/performance.md#power-loss-compared-with-kafka has the results.
package main
