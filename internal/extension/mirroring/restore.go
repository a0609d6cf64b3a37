package mirroring

// A restore into a running cluster is a mirror whose source is a backup. The client reads the backup, and sends:
//
//	Create    with Definition.Backup and Request.Restored; repeating it is harmless
//	Append    to the leader of each partition, until the logs are complete
//	Failover  which makes the topics writable
//	Delete    which leaves ordinary topics

// A RestoredTopic is a topic that a restore creates.
type RestoredTopic struct {
	Name    string            `json:"name"`
	Epochs  []int32           `json:"epochs"` // the highest leader epoch in each partition's batches, or -1
	Configs map[string]string `json:"configs"`

	// Inherited are the values that the topic had from its brokers. The promotion lets them follow this cluster's defaults where
	// that does no harm. Earlier releases ignore them.
	Inherited map[string]string `json:"inherited,omitempty"`

	// Replicas is the replication factor in the backup. Unless the Definition sets one, the topic gets at least that many
	// replicas, as far as brokers are running. Earlier releases ignore it.
	Replicas int `json:"replicas,omitempty"`
}

// Batches are the next part of a restored partition.
type Batches struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	LogStart  int64  `json:"logStart"` // of the whole partition

	// Records are whole batches. They are appended only if the log ends at After, and may be empty to ask for that end.
	After   int64  `json:"after"`
	Records []byte `json:"records,omitempty"`
}

// Appended is the state of a restored partition.
type Appended struct {
	End   int64  `json:"end"`             // all earlier offsets are committed
	Retry string `json:"retry,omitempty"` // why End is unknown; ask the current leader again
}
