package problem

// The problems of the schema registry.
var (
	// `_schemas` may have lost records, so the registry assigns no IDs.
	//
	// By itself: It ends if the records come back from another replica.
	//
	// What to do: Do not restart the brokers yet, because one may still have the schemas in memory. Follow
	// [Lost schemas](schema-registry.md#lost-schemas). Meanwhile changes fail with error 50001, which also replaces
	// "not found". As a notice, the code only says that the registry has skipped IDs after a restore or a recovery.
	//
	// If the topic and the metadata went back together, the registry reuses IDs until a node with newer metadata
	// returns. If that node is a dedicated controller, stop changes yourself until the quorum is recovered: send
	// `{"mode":"READONLY_OVERRIDE"}` to `PUT /mode/:.__GLOBAL:`. An ID that was given out since the rollback can have
	// two meanings.
	SchemasLost = define("schemas-lost", SchemaRegistry, Warning)

	// The registry cannot read or write `_schemas`, or has no memory for new schemas.
	//
	// By itself: It resumes when the cause is gone.
	//
	// What to do: Check that `_schemas` has a leader and enough in-sync replicas. Changes fail with 50004 while a
	// broker without the registry, such as Apache Kafka, leads the topic; move its replicas to brokers that have the
	// registry. If memory is short, add some, or permanently delete unused schemas.
	RegistryFailing = define("registry-failing", SchemaRegistry, Warning)

	// `_schemas` has several partitions, or deletes old records.
	//
	// By itself: It does not end.
	//
	// What to do: Set `cleanup.policy=compact`. If the topic has several partitions,
	// [copy the old registry](schema-registry.md#copy-a-registry) to a temporary single node. Then stop the old
	// registry, delete `_schemas`, turn on gregor's registry, and copy the schemas back.
	RegistryTopicUnsuitable = define("registry-topic-unsuitable", SchemaRegistry, Warning)

	// A broker that cannot validate records has a replica of a topic that requires it.
	//
	// By itself: It does not end.
	//
	// What to do: Apache Kafka, and a Go program without the package `schemaregistry`, ignore the validation configs.
	// Move the topic's replicas off that broker.
	RecordsUnvalidated = define("records-unvalidated", SchemaRegistry, Warning)

	// A mirror or another registry writes `_schemas`.
	//
	// By itself: The registry accepts changes once the other writer has stopped.
	//
	// What to do: Make changes in the other registry, promote the mirror, or
	// [complete the takeover](schema-registry.md#take-over-from-another-registry).
	RegistryReadOnly = define("registry-read-only", SchemaRegistry, Notice)

	// `_schemas` has records that are malformed, or that give a known ID another schema. Data that was written with the
	// second schema of an ID is decoded with the first.
	//
	// By itself: The registry skips the records, as Confluent's does.
	//
	// What to do: Read them with `gregor consume _schemas`, and find the client that wrote them.
	RegistryRecordsIgnored = define("registry-records-ignored", SchemaRegistry, Notice)

	// The default compatibility level may differ from that of the previous registry, or differs between brokers.
	//
	// By itself: It does not end.
	//
	// What to do: Give all brokers the same `gregor.registry.compatibility.level`. The value of the leader of
	// `_schemas` applies and is stored in the topic, so removing the key does not undo it; set it to `BACKWARD`
	// instead.
	RegistryDefaultLevel = define("registry-default-level", SchemaRegistry, Notice)
)
