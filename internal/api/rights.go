package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// A need is an operation on a resource whose name the request has. The zero value is none.
type need struct {
	op acl.Operation
	on acl.ResourceType
}

// ofItem as the type of a need is that which each resource of configs says it has.
const ofItem acl.ResourceType = -1

// A right says what a request asks of its caller. authorize.go enforces it, in front of the handler and behind it.
type right struct {
	whole  [2]need       // else the request is refused: at the top, and in list if the answer has no code there, or if echo is set
	each   need          // else an item of list is refused, and the handler does not see it
	shown  need          // else an item of list is left out of the answer
	unless acl.Operation // on the cluster makes all of that needless
	list   string        // kmsg's field of the items; "A.B>C" where request and answer differ
	echo   bool
	own    string // what the handler asks itself, or why nothing is asked
}

func whole(op acl.Operation, on acl.ResourceType) [2]need { return [2]need{{op, on}} }

// rightOf is the table of Kafka's classes KafkaApis and ControllerApis. A key without a row is not served.
func rightOf(key kmsg.Key, version int16, ofControllers bool) right {
	readTopic, inTransaction := need{acl.Read, acl.Topic}, [2]need{{acl.Write, acl.TransactionalID}, {acl.Read, acl.Group}}
	ofBrokers, alters, describes := whole(acl.ClusterAction, acl.Cluster), whole(acl.Alter, acl.Cluster), whole(acl.Describe, acl.Cluster)
	switch {
	case key == kmsg.Fetch && ofControllers, key == kmsg.AddPartitionsToTxn && version >= 4:
		return right{whole: ofBrokers}
	case key == kmsg.DescribeCluster && ofControllers:
		return right{whole: alters}
	}
	switch key {
	case kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate, kmsg.GetTelemetrySubscriptions, kmsg.PushTelemetry, kmsg.DescribeCluster:
		return right{own: "nothing: every client needs it"}
	case kmsg.Produce:
		return right{own: "Write of each topic; of the transactional id, if a batch is transactional"}
	case kmsg.Fetch:
		return right{own: "Read of each topic; of a follower ClusterAction"}
	case kmsg.Metadata, kmsg.DescribeTopicPartitions:
		return right{own: "Describe of each topic; to create one, Create of it or of the cluster"}
	case kmsg.ListOffsets:
		return right{each: need{acl.Describe, acl.Topic}, list: "Topics"}
	case kmsg.OffsetForLeaderEpoch:
		return right{each: need{acl.Describe, acl.Topic}, list: "Topics", unless: acl.ClusterAction}
	case kmsg.DescribeProducers:
		return right{each: readTopic, list: "Topics"}
	case kmsg.CreateTopics:
		return right{each: need{acl.Create, acl.Topic}, list: "Topics", unless: acl.Create, own: "DescribeConfigs, for those in the answer"}
	case kmsg.DeleteTopics:
		return right{own: "Describe and Delete of each topic, or Delete of the cluster"}
	case kmsg.DeleteRecords:
		return right{each: need{acl.Delete, acl.Topic}, list: "Topics"}
	case kmsg.CreatePartitions:
		return right{each: need{acl.Alter, acl.Topic}, list: "Topics"}
	case kmsg.DescribeConfigs:
		return right{each: need{acl.DescribeConfigs, ofItem}, list: "Resources"}
	case kmsg.AlterConfigs, kmsg.IncrementalAlterConfigs:
		return right{each: need{acl.AlterConfigs, ofItem}, list: "Resources"}

	case kmsg.FindCoordinator:
		return right{own: "Describe of each group or transactional id"}
	case kmsg.JoinGroup, kmsg.SyncGroup, kmsg.Heartbeat, kmsg.LeaveGroup:
		return right{whole: whole(acl.Read, acl.Group)}
	case kmsg.ConsumerGroupHeartbeat:
		return right{whole: whole(acl.Read, acl.Group), own: "Describe of each topic"}
	case kmsg.OffsetCommit:
		return right{whole: whole(acl.Read, acl.Group), each: readTopic, list: "Topics"}
	case kmsg.OffsetDelete:
		return right{whole: whole(acl.Delete, acl.Group), each: readTopic, list: "Topics"}
	case kmsg.OffsetFetch:
		return right{own: "Describe of each group and topic"}
	case kmsg.DescribeGroups:
		return right{each: need{acl.Describe, acl.Group}, list: "Groups"}
	case kmsg.ConsumerGroupDescribe:
		return right{each: need{acl.Describe, acl.Group}, list: "Groups", own: "Describe of all their topics"}
	case kmsg.DeleteGroups:
		return right{each: need{acl.Delete, acl.Group}, list: "Groups"}
	case kmsg.ListGroups:
		return right{shown: need{acl.Describe, acl.Group}, list: "Groups", unless: acl.Describe}

	case kmsg.InitProducerID:
		return right{own: "Write of the transactional id; without one IdempotentWrite of the cluster, or Write of any topic"}
	case kmsg.AddPartitionsToTxn:
		return right{whole: whole(acl.Write, acl.TransactionalID), list: "Topics", echo: true, own: "Write of each topic"}
	case kmsg.AddOffsetsToTxn:
		return right{whole: inTransaction}
	case kmsg.TxnOffsetCommit:
		return right{whole: inTransaction, each: readTopic, list: "Topics"}
	case kmsg.EndTxn:
		return right{whole: whole(acl.Write, acl.TransactionalID)}
	case kmsg.WriteTxnMarkers:
		return right{whole: ofBrokers, list: "Markers", unless: acl.Alter}
	case kmsg.DescribeTransactions:
		return right{each: need{acl.Describe, acl.TransactionalID}, list: "TransactionalIDs>TransactionStates", own: "Describe of the topics that are shown"}
	case kmsg.ListTransactions:
		return right{shown: need{acl.Describe, acl.TransactionalID}, list: "TransactionStates"}

	case kmsg.AlterUserSCRAMCredentials:
		return right{own: "Alter of the cluster"}
	case kmsg.CreateDelegationToken:
		return right{own: "CreateTokens of the owner, if that is another user"}
	case kmsg.RenewDelegationToken, kmsg.ExpireDelegationToken:
		return right{own: "no ACL: to be owner or renewer"}
	case kmsg.DescribeDelegationToken:
		return right{own: "to be owner, requester or renewer; or Describe of the token, or DescribeTokens of its owner"}

	case kmsg.DescribeACLs, kmsg.DescribeLogDirs, kmsg.DescribeQuorum:
		return right{whole: describes}
	case kmsg.ListPartitionReassignments:
		return right{whole: describes, list: "Topics", echo: true}
	case kmsg.DescribeUserSCRAMCredentials:
		return right{whole: describes, list: "Users>Results", echo: true}
	case kmsg.DescribeClientQuotas, kmsg.ListConfigResources:
		return right{whole: whole(acl.DescribeConfigs, acl.Cluster)}
	case kmsg.AlterClientQuotas:
		return right{whole: whole(acl.AlterConfigs, acl.Cluster), list: "Entries"}
	case kmsg.CreateACLs:
		return right{whole: alters, list: "Creations>Results"}
	case kmsg.DeleteACLs:
		return right{whole: alters, list: "Filters>Results"}
	case kmsg.AlterReplicaLogDirs:
		return right{whole: alters, list: "Dirs.Topics>Topics"}
	case kmsg.ElectLeaders, kmsg.AlterPartitionAssignments:
		return right{whole: alters, list: "Topics", echo: true}
	case kmsg.UpdateFeatures, kmsg.UnregisterBroker, kmsg.UnregisterController, kmsg.AddRaftVoter, kmsg.RemoveRaftVoter:
		return right{whole: alters}
	case kmsg.Envelope, kmsg.FetchSnapshot, kmsg.UpdateRaftVoter, kmsg.AlterPartition, kmsg.BrokerRegistration, kmsg.BrokerHeartbeat,
		kmsg.AllocateProducerIDs, kmsg.ControllerRegistration, kmsg.AssignReplicasToDirs:
		return right{whole: ofBrokers}
	}
	return right{}
}
