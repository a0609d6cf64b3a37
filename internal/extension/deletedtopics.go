package extension

// DeletedTopicKeyPrefix, followed by a topic ID, is the config that records the deletion of a tiered topic.
const DeletedTopicKeyPrefix = "gregor.deleted.topic."

var _ = declare(Entry{
	Kind: StoredConfig, In: "ConfigRecord of broker " + HistoryIDBroker, Name: DeletedTopicKeyPrefix + "ID",
	Codec:   "the metadata offset before the deletion",
	Purpose: "lets brokers delete the remote segments of the topic with that ID after the metadata log has been trimmed",
})
