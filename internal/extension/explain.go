package extension

// The tagged fields of `gregor explain --broker`.
const (
	ExplainTopicTag = 10_002
	ExplainGroupTag = 10_003
)

var _ = declare(
	Entry{
		Kind: TaggedField, In: "DescribeCluster", Number: ExplainTopicTag, Permission: describeCluster + "; Read and DescribeConfigs on the topic",
		Codec:   "request: a topic name; response: JSON (`explain.Report`)",
		Purpose: "the compaction and tiering of a broker's replicas of a topic",
	},
	Entry{
		Kind: TaggedField, In: "DescribeCluster", Number: ExplainGroupTag, Permission: "Describe on the group; share partitions need Describe on their topic",
		Codec:   "request: a group ID; response: JSON (`web.ClusterGroupReport`)",
		Purpose: "why a group rebalances, and which records it has in flight",
	},
)
