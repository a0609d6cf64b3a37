package extension

// EraseKeyTag is the tagged field with which `gregor keys erase` compacts and checks one replica.
const EraseKeyTag = 10_210

var _ = declare(Entry{
	Kind: TaggedField, In: "DescribeCluster", Number: EraseKeyTag, Permission: "Read and AlterConfigs on the topic",
	Codec:   "request: JSON (`extension.EraseOrder`); response: JSON (`extension.EraseReport`)",
	Purpose: "compacts a replica that has values of a key, and counts those that remain",
})

// An EraseOrder names a key in a broker's replica of a partition.
type EraseOrder struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Key       []byte `json:"key"`
	Until     int64  `json:"until"` // the offset after the key's tombstone; 0 if none was written
}

// An EraseReport says what a replica has of a key after an EraseOrder.
type EraseReport struct {
	Erased   bool   `json:"erased"`             // the whole log was read, and has no value of the key
	Obstacle string `json:"obstacle,omitempty"` // otherwise, the reason
}
