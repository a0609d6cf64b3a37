package extension

// The tagged fields with which the command line and the console read a node's state.
const (
	HealthTag     = 10_000
	GroupViewTag  = 10_001
	TimeSeriesTag = 10_010
	LogViewTag    = 10_011
	ProblemsTag   = 10_012 // release 0.6 also sends 10,000 in this response, so that number is not free
	ServiceTag    = 10_013
)

var _ = declare(
	Entry{
		Kind: TaggedField, In: "DescribeCluster", Number: HealthTag, Permission: "none; the reasons need " + describeCluster,
		Codec:   "request: `ready` or `in-sync`; response: text, with the state and then one line per reason",
		Purpose: "a node's state, for `gregor health`",
	},
	Entry{
		Kind: TaggedField, In: "DescribeLogDirs", Number: ProblemsTag, Permission: describeCluster,
		Codec:   "response: JSON (a list of `problem.Problem`)",
		Purpose: "a broker's problems, unless the request names topics, for `gregor cluster health` and the console",
	},
	Entry{
		Kind: TaggedField, In: "ListOffsets", Number: ServiceTag, Permission: "Describe on the topic",
		Codec:   "request: empty; response: text, why the broker's metadata may be stale; partition of the response: text, why reads or writes fail",
		Purpose: "the status of partitions",
	},
	Entry{
		Kind: TaggedField, In: "DescribeCluster", Number: GroupViewTag, Permission: clusterAction,
		Codec:   "request: a group ID; response: JSON",
		Purpose: "what one broker knows about a group, for another broker that explains it",
	},
	Entry{
		Kind: TaggedField, In: "DescribeCluster", Number: TimeSeriesTag, Permission: describeCluster,
		Codec:   "request: empty; response: JSON (`timeseries.Report`)",
		Purpose: "a broker's last hour of traffic, latency and lag",
	},
	Entry{
		Kind: TaggedField, In: "DescribeProducers", Number: LogViewTag, Permission: "Read on the topic; its configs need DescribeConfigs",
		Codec:   "request: JSON (`logview.Query`); first partition of the response: JSON (`logview.Response`)",
		Purpose: "a leader's description of one partition or record",
	},
)
