// Package golden provides log directories that Apache Kafka brokers wrote, together with what Kafka's own clients and
// tools read from them. Only tests and the generator in package released import it.
//
// # Sets
//
//	kafka-0.8.2.2 kafka-0.10.2.2 kafka-1.1.1-mixed   brokers with ZooKeeper: formats v0, v1, all three
//	kafka-3.9.1-kraft kafka-4.4.0-kraft              combined KRaft nodes, every kind of topic and group
//	kafka-4.4.0-kraft-dynamic                        one with a dynamic quorum (KIP-853)
//	kafka-4.4.0-old-formats                          the logs of the oldest three, after an upgrade; `cleaned` after compaction
//	kafka-4.4.0-three-nodes                          data1 to data3, and a log with a tail that was truncated later
//	compaction-4.4.0                                 the same logs before and after each of three cleanings
//	kafka-4.4.0-tiered                               tiered storage; see TieredSet and AivenSet
//	kafka-4.4.0-crash                                after kill -9 under load
//	kafka-4.4.0-torn                                 the crash set, with the corruption that Damage lists
//
// All but the last two sets were shut down cleanly. Files keep their modification times, because a lookup by timestamp
// uses the file's time for an empty segment.
//
// Three further sets test migration, and Dirs does not list them. In the first two, the metadata logs of data1 to data3
// begin at different offsets, and the file acknowledged lists the records that Kafka acknowledged.
//
//	kafka-4.4.0-stopped-together   combined nodes that shut down at the same time
//	kafka-4.4.0-stopped-in-turn    nodes 2 and 1 shut down under load, and then node 3 was killed
//	kafka-3.9.1-zookeeper          a broker in ZooKeeper mode, and three controllers in the middle of a migration
//
// Earlier releases of gregor wrote ReleasedTierSet and the sets that ReleasedSets lists.
//
// # Files
//
// A file with DIR in its name describes the partitions in that log directory.
//
//	sets/SET.tar.gz                   the log directories
//	sets/SET.topics.json.gz           ids and configurations of the topics
//	sets/SET.DIR.offsets.json.gz      ListOffsets results; for the crash and torn sets, after Kafka's recovery
//	sets/SET.DIR.tiered-offsets.json.gz   ListOffsets results for the special timestamps
//	sets/SET.DIR.records.jsonl.gz     what a read_uncommitted consumer reads, one record per line
//	sets/SET.DIR.uncommitted.txt      which of these a read_committed consumer does not get
//	sets/SET.dump.gz                  what kafka-dump-log of 4.4.0 prints for all logs
package golden
