//go:build linux

// Command libraries runs eight client libraries through the events of an ordinary cluster, and reports what they
// notice.
//
//	libraries -gregor BINARY -dir DIR -programs DIR [-brokers "gregor kafka"] [-events "EVENT..."] JAVA-COMMAND...
//
// conformance/libraries.sh runs it in the namespaces that package diskcluster needs:
//
//	conformance/run libraries           # the six events whose results do not depend on timing
//	LONG=1 conformance/run libraries    # all events, on gregor and on Kafka
//	EVENTS="restart kill" conformance/run libraries:kafka
//
// The libraries are the Java client, librdkafka, franz-go, sarama, kafka-go, KafkaJS, kafka-python and aiokafka, with
// their default settings. Each has producers with and without idempotence and transactions, and consumers with and
// without a rack, on topics with three replicas and with one.
//
// Each cell of the matrix is one broker and one event (events.go), and has a new cluster of three nodes in three racks.
// Each library runs producers and consumers on topics of its own (clients.go). Once all of them work, the event
// happens. Then every client must work again, and new consumers read from the beginning. At the end, what the clients
// were told is compared with the logs (findings.go), and gregor's findings with Kafka's (verdict.go).
//
// DIR keeps the matrix, and the logs, reports, findings and log directories of each cell.
//
// # When a cell fails
//
// A cell fails if a library shows a kind of finding that it has never shown on Kafka in that event. Errors, resent
// records and repeats hit whichever client has a request in flight, so for those any library counts.
// conformance/libraries/kafka.txt records Kafka's findings, and a run with Kafka writes an extended list. In a repair,
// an accepted hold, a restore, a promotion, for an added partition or an idle group (resuming.go), and for the same
// password (passwords.go), no library may notice anything.
// gregor runs with no flush key, so a power loss may take no record that has acks=all. Only
// unsynced-power-loss sets a key, so that the libraries meet a gap.
//
// # Full memory
//
// In three events (memory.go), the suite fills gregor's memory for one kind of state, starts new clients, and makes room
// after 80 seconds. The clients that ran before must notice nothing. The new ones must work afterwards, and are compared
// with new clients in an event that runs only on Kafka:
//
//	event              room is made by         Kafka's event      in which
//	-----              ---------------         -------------      --------
//	full-groups        deleting the groups     no-coordinator     the only replicas of __consumer_offsets are offline
//	full-producers     deleting their topic    few-replicas       the clients' topics have too few in-sync replicas
//	full-connections   closing them            connection-limit   max.connections.per.ip is reached
//
// As on Kafka, a rejected group ends the consumers of sarama and kafka-go, and a transaction that times out while it is
// rejected ends the producers of kafka-python and aiokafka.
//
// # Results
//
// The table has the libraries that crashed, stalled, looped or got foreign records, on two cores. gregor ran once, and
// Kafka one to three times. The crashes of kafka-go and sarama are errors that end a consumer.
//
//	event                           gregor                      Kafka 4.4
//	-----                           ------                      ---------
//	rolling restart                 kafka-go                    kafka-go, KafkaJS, aiokafka
//	kill                            kafka-go, sarama, KafkaJS   kafka-go, sarama, KafkaJS, kafka-python, aiokafka
//	pause of 4 or 15 seconds, slow  none                        none
//	  disk
//	power loss of all nodes,        librdkafka, KafkaJS,        all eight
//	  without syncs                   kafka-python, aiokafka
//	full disk of a leader           kafka-go                    kafka-go, kafka-python, aiokafka
//	full disk of a follower         none                        franz-go, sarama, KafkaJS, kafka-python
//	recreated topic                 franz-go, sarama, kafka-go  franz-go, sarama, kafka-go, KafkaJS, aiokafka
//	reassignment                    none                        kafka-go
//	repair, accepted hold,          none                        no such event
//	  undelete, restore, promotion
//
// Two cells fail in some runs. A pause of four seconds causes a failover (docs/failover.md) that Kafka does not have,
// after which KafkaJS can get a record again. And a producer with acks=1 can lose a record when a leader with a full
// disk hands over.
package main
