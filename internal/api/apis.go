package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// table has one row for each API that is served. An API without a row closes the connection. The ACL rules are those of
// Kafka's classes KafkaApis and ControllerApis.
//
// Version 0 of OffsetCommit and OffsetFetch, which Kafka dropped together with ZooKeeper, uses the same offset store as
// the later versions.
func table() []spec {
	return []spec{
		{
			key: kmsg.Produce, min: 0, max: 13, trace: noChange, handler: streaming((*Server).produce), kafka4Min: 3, topicIDsSince: 13,
			acl: aclRule{inHandler: "Write on each topic, and on the transactional ID if a batch is transactional", items: "Topics", echo: true},
		},
		{
			key: kmsg.Fetch, min: 0, max: 18, trace: noChange, handler: streaming((*Server).fetch), kafka4Min: 4, topicIDsSince: 13,
			acl: aclRule{inHandler: "Read on each topic; ClusterAction on the cluster for a follower", items: "Topics", echo: true},
		},
		{
			key: kmsg.ListOffsets, min: 0, max: 11, trace: noChange, handler: streaming((*Server).listOffsets), kafka4Min: 1,
			acl: aclRule{inHandler: "Describe on each topic, or ClusterAction on the cluster for a replica; see mayLookUp"},
		},
		{
			key: kmsg.Metadata, min: 0, max: 13, trace: noChange, handler: streaming((*Server).metadata),
			acl: aclRule{inHandler: "Describe on each topic; to auto-create one, Create on it or on the cluster", items: "Topics", echo: true},
		},
		{
			key: kmsg.OffsetCommit, min: 0, max: 10, trace: byHandler, handler: decoded((*Server).offsetCommit), waits: true, topicIDsSince: 10,
			acl: aclRule{request: onGroup(acl.Read), each: permission{acl.Read, acl.Topic}, items: "Topics"},
		},
		{
			key: kmsg.OffsetFetch, min: 0, max: 10, trace: noChange, handler: streaming((*Server).offsetFetch),
			acl: aclRule{inHandler: "Describe on each group and topic"},
		},
		{
			key: kmsg.FindCoordinator, min: 0, max: 6, trace: noChange, handler: decoded((*Server).findCoordinator), waits: true, emptyMessages: true,
			acl: aclRule{inHandler: "Describe on each group or transactional ID; ClusterAction on the cluster for a share coordinator"},
		},
		{
			key: kmsg.JoinGroup, min: 0, max: 9, trace: noChange, handler: decoded((*Server).joinGroup), waits: true, groupMember: true,
			acl: aclRule{request: onGroup(acl.Read)},
		},
		{
			key: kmsg.Heartbeat, min: 0, max: 4, trace: noChange, handler: decoded((*Server).heartbeat), waits: true,
			acl: aclRule{request: onGroup(acl.Read)},
		},
		{
			key: kmsg.LeaveGroup, min: 0, max: 5, trace: noChange, handler: decoded((*Server).leaveGroup), waits: true,
			acl: aclRule{request: onGroup(acl.Read)},
		},
		{
			key: kmsg.SyncGroup, min: 0, max: 5, trace: noChange, handler: decoded((*Server).syncGroup), waits: true, groupMember: true,
			acl: aclRule{request: onGroup(acl.Read)},
		},
		{
			key: kmsg.DescribeGroups, min: 0, max: 6, trace: noChange, handler: decoded((*Server).describeGroups),
			acl: aclRule{each: permission{acl.Describe, acl.Group}, items: "Groups"},
		},
		{
			key: kmsg.ListGroups, min: 0, max: 5, trace: noChange, handler: decoded((*Server).listGroups),
			acl: aclRule{listed: permission{acl.Describe, acl.Group}, results: "Groups", bypass: acl.Describe},
		},
		{
			key: kmsg.SASLHandshake, min: 0, max: handshakeVersionMax, trace: noChange, handler: decoded((*Server).saslHandshake), route: everywhere,
			acl: aclRule{inHandler: "none; every client needs this API"},
		},
		{
			key: kmsg.ApiVersions, min: 0, max: 5, trace: noChange, handler: decoded((*Server).apiVersions), route: everywhere,
			acl: aclRule{inHandler: "none; every client needs this API"},
		},
		{
			key: kmsg.CreateTopics, min: 0, max: 7, trace: byController, handler: decoded((*Server).createTopics), route: forwarded,
			acl: aclRule{
				each: permission{acl.Create, acl.Topic}, items: "Topics", bypass: acl.Create,
				inHandler: "DescribeConfigs on a topic, to see its configs in the response",
			},
		},
		{
			key: kmsg.DeleteTopics, min: 0, max: 6, trace: byController, handler: decoded((*Server).deleteTopics), route: forwarded,
			acl: aclRule{inHandler: "Describe and Delete on each topic, or Delete on the cluster"},
		},
		{
			key: kmsg.DeleteRecords, min: 0, max: 2, trace: byHandler, handler: decoded((*Server).deleteRecords), waits: true,
			acl: aclRule{each: permission{acl.Delete, acl.Topic}, items: "Topics"},
		},
		{
			key: kmsg.InitProducerID, min: 0, max: 5, trace: noChange, handler: decoded((*Server).initProducerID), waits: true,
			acl: aclRule{inHandler: "Write on the transactional ID; without one, IdempotentWrite on the cluster or Write on any topic"},
		},
		{
			key: kmsg.OffsetForLeaderEpoch, min: 0, max: 4, trace: noChange, handler: decoded((*Server).offsetForLeaderEpoch),
			acl: aclRule{each: permission{acl.Describe, acl.Topic}, items: "Topics", bypass: acl.ClusterAction},
		},
		{
			key: kmsg.AddPartitionsToTxn, min: 0, max: 5, trace: noChange, handler: decoded((*Server).addPartitionsToTxn), waits: true, interBrokerSince: 4,
			acl: aclRule{request: onTransactionalID(acl.Write), items: "Topics", echo: true, inHandler: "Write on each topic"},
		},
		{
			key: kmsg.AddOffsetsToTxn, min: 0, max: 4, trace: noChange, handler: decoded((*Server).addOffsetsToTxn), waits: true,
			acl: aclRule{request: []permission{{acl.Write, acl.TransactionalID}, {acl.Read, acl.Group}}},
		},
		{
			key: kmsg.EndTxn, min: 0, max: 5, trace: noChange, handler: decoded((*Server).endTxn), waits: true,
			acl: aclRule{request: onTransactionalID(acl.Write)},
		},
		{
			key: kmsg.WriteTxnMarkers, min: 0, max: 2, trace: byHandler, handler: decoded((*Server).writeTxnMarkers), waits: true,
			acl: aclRule{request: onCluster(acl.ClusterAction), items: "Markers", bypass: acl.Alter},
		},
		{
			key: kmsg.TxnOffsetCommit, min: 0, max: 6, trace: noChange, handler: decoded((*Server).txnOffsetCommit), waits: true, topicIDsSince: 6,
			acl: aclRule{
				request: []permission{{acl.Write, acl.TransactionalID}, {acl.Read, acl.Group}},
				each:    permission{acl.Read, acl.Topic}, items: "Topics",
			},
		},
		{
			key: kmsg.DescribeACLs, min: 0, max: 3, trace: noChange, handler: decoded((*Server).describeACLs), route: everywhere, emptyMessages: true,
			acl: aclRule{request: onCluster(acl.Describe)},
		},
		{
			key: kmsg.CreateACLs, min: 0, max: 3, trace: byController, handler: decoded((*Server).createACLs), route: forwarded, emptyMessages: true,
			acl: aclRule{request: onCluster(acl.Alter), items: "Creations", results: "Results"},
		},
		{
			key: kmsg.DeleteACLs, min: 0, max: 3, trace: byController, handler: decoded((*Server).deleteACLs), route: forwarded,
			acl: aclRule{request: onCluster(acl.Alter), items: "Filters", results: "Results"},
		},
		{
			key: kmsg.DescribeConfigs, min: 0, max: 4, trace: noChange, handler: decoded((*Server).describeConfigs), route: everywhere, emptyMessages: true,
			acl: aclRule{each: permission{acl.DescribeConfigs, configResource}, items: "Resources"},
		},
		{
			key: kmsg.AlterConfigs, min: 0, max: 2, trace: byController, handler: decoded((*Server).alterConfigs), route: forwarded, forward: (*Server).forwardConfigChanges,
			acl: aclRule{each: permission{acl.AlterConfigs, configResource}, items: "Resources"},
		},
		{
			key: kmsg.AlterReplicaLogDirs, min: 0, max: 2, trace: byHandler, handler: decoded((*Server).alterReplicaLogDirs),
			acl: aclRule{request: onCluster(acl.Alter), items: "Dirs.Topics", results: "Topics"},
		},
		{
			key: kmsg.DescribeLogDirs, min: 0, max: 5, trace: noChange, handler: decoded((*Server).describeLogDirs),
			acl: aclRule{request: onCluster(acl.Describe)},
		},
		{
			key: kmsg.SASLAuthenticate, min: 0, max: authenticateVersionMax, trace: noChange, handler: decoded((*Server).saslAuthenticate), route: everywhere,
			acl: aclRule{inHandler: "none; every client needs this API"},
		},
		{
			key: kmsg.CreatePartitions, min: 0, max: 3, trace: byController, handler: decoded((*Server).createPartitions), route: forwarded,
			acl: aclRule{each: permission{acl.Alter, acl.Topic}, items: "Topics"},
		},
		{
			key: kmsg.CreateDelegationToken, min: 0, max: 3, trace: byController, handler: decoded((*Server).createToken), route: forwarded, tokenAPI: true,
			acl: aclRule{inHandler: "CreateTokens on the owner, if that is another user"},
		},
		{
			key: kmsg.RenewDelegationToken, min: 0, max: 2, trace: byController, handler: decoded((*Server).renewToken), route: forwarded, tokenAPI: true,
			acl: aclRule{inHandler: "no ACL; the caller must be the owner or a renewer"},
		},
		{
			key: kmsg.ExpireDelegationToken, min: 0, max: 2, trace: byController, handler: decoded((*Server).expireToken), route: forwarded, tokenAPI: true,
			acl: aclRule{inHandler: "no ACL; the caller must be the owner or a renewer"},
		},
		{
			key: kmsg.DescribeDelegationToken, min: 0, max: 3, trace: noChange, handler: decoded((*Server).describeTokens), route: everywhere, tokenAPI: true,
			acl: aclRule{inHandler: "Describe on the token or DescribeTokens on its owner, unless the caller is its owner, requester or a renewer"},
		},
		{
			key: kmsg.DeleteGroups, min: 0, max: 3, trace: byHandler, handler: decoded((*Server).deleteGroups), waits: true,
			acl: aclRule{each: permission{acl.Delete, acl.Group}, items: "Groups"},
		},
		{
			key: kmsg.ElectLeaders, min: 0, max: 2, trace: byController, handler: decoded((*Server).electLeaders), route: forwarded,
			acl: aclRule{request: onCluster(acl.Alter), items: "Topics", echo: true},
		},
		{
			key: kmsg.IncrementalAlterConfigs, min: 0, max: 1, trace: byController, handler: decoded((*Server).incrementalAlterConfigs), route: forwarded, forward: (*Server).forwardConfigChanges,
			acl: aclRule{each: permission{acl.AlterConfigs, configResource}, items: "Resources"},
		},
		{
			key: kmsg.AlterPartitionAssignments, min: 0, max: 1, trace: byController, handler: decoded((*Server).alterPartitionReassignments), route: forwarded,
			acl: aclRule{request: onCluster(acl.Alter), items: "Topics", echo: true},
		},
		{
			key: kmsg.ListPartitionReassignments, min: 0, max: 0, trace: noChange, handler: decoded((*Server).listPartitionReassignments), route: forwarded,
			acl: aclRule{request: onCluster(acl.Describe), items: "Topics", echo: true},
		},
		{
			key: kmsg.OffsetDelete, min: 0, max: 0, trace: byHandler, handler: decoded((*Server).offsetDelete), waits: true,
			acl: aclRule{request: onGroup(acl.Delete), each: permission{acl.Read, acl.Topic}, items: "Topics"},
		},
		{
			key: kmsg.DescribeClientQuotas, min: 0, max: 1, trace: noChange, handler: decoded((*Server).describeClientQuotas), emptyMessages: true,
			acl: aclRule{request: onCluster(acl.DescribeConfigs)},
		},
		{
			key: kmsg.AlterClientQuotas, min: 0, max: 1, trace: byController, handler: decoded((*Server).alterClientQuotas), route: forwarded,
			acl: aclRule{request: onCluster(acl.AlterConfigs), items: "Entries"},
		},
		{
			key: kmsg.DescribeUserSCRAMCredentials, min: 0, max: 0, trace: noChange, handler: decoded((*Server).describeUserSCRAM), route: everywhere, emptyMessages: true,
			acl: aclRule{request: onCluster(acl.Describe), items: "Users", results: "Results", echo: true},
		},
		{
			key: kmsg.AlterUserSCRAMCredentials, min: 0, max: 0, trace: byController, handler: decoded((*Server).alterUserSCRAM), route: forwarded,
			acl: aclRule{inHandler: "Alter on the cluster"},
		},
		{
			key: kmsg.DescribeQuorum, min: 0, max: 2, trace: noChange, handler: decoded((*Server).describeQuorum), route: forwarded, emptyMessages: true,
			acl: aclRule{request: onCluster(acl.Describe)},
		},
		{
			key: kmsg.UpdateFeatures, min: 0, max: 2, trace: byController, handler: decoded((*Server).updateFeatures), route: forwarded,
			acl: aclRule{request: onCluster(acl.Alter)},
		},
		{
			key: kmsg.DescribeCluster, min: 0, max: 2, trace: noChange, handler: decoded((*Server).describeCluster),
			acl: aclRule{inHandler: "none; every client needs this API"},
		},
		{
			key: kmsg.DescribeProducers, min: 0, max: 0, trace: noChange, handler: decoded((*Server).describeProducers),
			acl: aclRule{
				each: permission{acl.Read, acl.Topic}, items: "Topics",
				inHandler: "DescribeConfigs on a topic, for the configs and the predictions in extension.LogViewTag",
			},
		},
		{
			key: kmsg.UnregisterBroker, min: 0, max: 0, trace: byController, handler: decoded((*Server).unregisterBroker), route: forwarded, emptyMessages: true,
			acl: aclRule{request: onCluster(acl.Alter)},
		},
		{
			key: kmsg.DescribeTransactions, min: 0, max: 0, trace: noChange, handler: decoded((*Server).describeTransactions),
			acl: aclRule{
				each: permission{acl.Describe, acl.TransactionalID}, items: "TransactionalIDs", results: "TransactionStates",
				inHandler: "Describe on a topic, to see it in the response",
			},
		},
		{
			key: kmsg.ListTransactions, min: 0, max: 2, trace: noChange, handler: decoded((*Server).listTransactions),
			acl: aclRule{listed: permission{acl.Describe, acl.TransactionalID}, results: "TransactionStates"},
		},
		{
			key: kmsg.ConsumerGroupHeartbeat, min: 0, max: 1, trace: noChange, handler: decoded((*Server).consumerGroupHeartbeat), waits: true,
			acl: aclRule{request: onGroup(acl.Read), inHandler: "Describe on each topic"},
		},
		{
			key: kmsg.ConsumerGroupDescribe, min: 0, max: 1, trace: noChange, handler: decoded((*Server).consumerGroupDescribe),
			acl: aclRule{each: permission{acl.Describe, acl.Group}, items: "Groups", inHandler: "Describe on all of a group's topics"},
		},
		{
			key: kmsg.GetTelemetrySubscriptions, min: 0, max: 0, trace: noChange, handler: decoded((*Server).getTelemetrySubscriptions), unlisted: true,
			acl: aclRule{inHandler: "none; every client needs this API"},
		},
		{
			key: kmsg.PushTelemetry, min: 0, max: 0, trace: noChange, handler: decoded((*Server).pushTelemetry), unlisted: true,
			acl: aclRule{inHandler: "none; every client needs this API"},
		},
		{
			key: kmsg.ListConfigResources, min: 0, max: 1, trace: noChange, handler: decoded((*Server).listConfigResources),
			acl: aclRule{request: onCluster(acl.DescribeConfigs)},
		},
		{
			key: kmsg.DescribeTopicPartitions, min: 0, max: 0, trace: noChange, handler: decoded((*Server).describeTopicPartitions),
			acl: aclRule{inHandler: "Describe on each topic"},
		},
		{
			key: kmsg.ShareGroupHeartbeat, min: 1, max: 1, trace: noChange, handler: decoded((*Server).shareGroupHeartbeat), waits: true,
			acl: aclRule{request: onGroup(acl.Read), inHandler: "Describe on each subscribed topic"},
		},
		{
			key: kmsg.ShareGroupDescribe, min: 1, max: 1, trace: noChange, handler: decoded((*Server).shareGroupDescribe),
			acl: aclRule{each: permission{acl.Describe, acl.Group}, items: "GroupIDs", results: "Groups", inHandler: "Describe on each assigned topic"},
		},
		{
			key: kmsg.ShareFetch, min: 1, max: 2, trace: noChange, handler: streaming((*Server).shareFetch), topicIDsSince: 1,
			acl: aclRule{inHandler: "Read on the group and on each topic"},
		},
		{
			key: kmsg.ShareAcknowledge, min: 1, max: 2, trace: noChange, handler: streaming((*Server).shareAcknowledge), topicIDsSince: 1,
			acl: aclRule{inHandler: "Read on the group and on each topic"},
		},
		{
			key: kmsg.AddRaftVoter, min: 0, max: 1, trace: byHandler, handler: decoded((*Server).addRaftVoter), route: forwarded,
			acl: aclRule{request: onCluster(acl.Alter)},
		},
		{
			key: kmsg.RemoveRaftVoter, min: 0, max: 0, trace: byHandler, handler: decoded((*Server).removeRaftVoter), route: forwarded,
			acl: aclRule{request: onCluster(acl.Alter)},
		},
		{
			key: kmsg.StreamsGroupHeartbeat, min: 0, max: 1, trace: noChange, handler: decoded((*Server).streamsGroupHeartbeat), waits: true, tooLarge: streamsHeartbeatTooLarge,
			acl: aclRule{request: onGroup(acl.Read), inHandler: "Describe on each topic of the topology; Create on the cluster or on each missing internal topic"},
		},
		{
			key: kmsg.StreamsGroupDescribe, min: 0, max: 1, trace: noChange, handler: decoded((*Server).streamsGroupDescribe),
			acl: aclRule{each: permission{acl.Describe, acl.Group}, items: "Groups", inHandler: "Describe on all of a group's topics"},
		},
		{
			key: kmsg.DescribeShareGroupOffsets, min: 0, max: 1, trace: noChange, handler: decoded((*Server).describeShareGroupOffsets), waits: true,
			acl: aclRule{inHandler: "Describe on each group and topic"},
		},
		{
			key: kmsg.AlterShareGroupOffsets, min: 0, max: 0, trace: byHandler, handler: decoded((*Server).alterShareGroupOffsets), waits: true,
			acl: aclRule{request: onGroup(acl.Read), each: permission{acl.Read, acl.Topic}, items: "Topics"},
		},
		{
			key: kmsg.DeleteShareGroupOffsets, min: 0, max: 0, trace: byHandler, handler: decoded((*Server).deleteShareGroupOffsets), waits: true,
			acl: aclRule{request: onGroup(acl.Delete), each: permission{acl.Read, acl.Topic}, items: "Topics"},
		},
		{
			key: kmsg.StreamsGroupTopologyDescriptionUpdate, min: 0, max: 0, trace: noChange, handler: decoded((*Server).streamsTopologyDescriptionUpdate),
			acl: aclRule{request: onGroup(acl.Read)},
		},
		{
			key: kmsg.InitializeShareGroupState, min: 0, max: 0, trace: noChange, handler: decoded((*Server).initializeShareGroupState), waits: true,
			acl: aclRule{request: onCluster(acl.ClusterAction), items: "Topics"},
		},
		{
			key: kmsg.ReadShareGroupState, min: 0, max: 0, trace: noChange, handler: decoded((*Server).readShareGroupState), waits: true,
			acl: aclRule{request: onCluster(acl.ClusterAction), items: "Topics"},
		},
		{
			key: kmsg.WriteShareGroupState, min: 0, max: 1, trace: noChange, handler: decoded((*Server).writeShareGroupState), waits: true,
			acl: aclRule{request: onCluster(acl.ClusterAction), items: "Topics"},
		},
		{
			key: kmsg.DeleteShareGroupState, min: 0, max: 0, trace: noChange, handler: decoded((*Server).deleteShareGroupState), waits: true,
			acl: aclRule{request: onCluster(acl.ClusterAction), items: "Topics"},
		},
		{
			key: kmsg.ReadShareGroupStateSummary, min: 0, max: 1, trace: noChange, handler: decoded((*Server).readShareGroupStateSummary), waits: true,
			acl: aclRule{request: onCluster(acl.ClusterAction), items: "Topics"},
		},
		{
			key: kmsg.UnregisterController, min: 0, max: 0, trace: byController, handler: decoded((*Server).unregisterController), route: forwarded, emptyMessages: true,
			acl: aclRule{request: onCluster(acl.Alter)},
		},

		// Controller listeners only. Fetch and DescribeCluster have other handlers there.
		{
			key: kmsg.Fetch, min: 13, max: 18, trace: noChange, handler: decoded((*Server).fetchMetadata), route: controllersOnly,
			acl: aclRule{request: onCluster(acl.ClusterAction)},
		},
		{
			key: kmsg.AlterPartition, min: 2, max: 3, trace: noChange, handler: decoded((*Server).alterPartition), route: controllersOnly,
			acl: aclRule{request: onCluster(acl.ClusterAction)},
		},
		{
			key: kmsg.Envelope, min: 0, max: 0, trace: noChange, handler: decoded((*Server).envelope), route: controllersOnly,
			acl: aclRule{request: onCluster(acl.ClusterAction)},
		},
		{
			key: kmsg.FetchSnapshot, min: 0, max: 1, trace: noChange, handler: decoded((*Server).fetchSnapshot), route: controllersOnly,
			acl: aclRule{request: onCluster(acl.ClusterAction)},
		},
		{
			key: kmsg.DescribeCluster, min: 0, max: 2, trace: noChange, handler: decoded((*Server).describeControllers), route: controllersOnly,
			acl: aclRule{request: onCluster(acl.Alter)},
		},
		{
			key: kmsg.BrokerRegistration, min: 0, max: 4, trace: noChange, handler: decoded((*Server).brokerRegistration), route: controllersOnly,
			acl: aclRule{request: onCluster(acl.ClusterAction)},
		},
		{
			key: kmsg.BrokerHeartbeat, min: 0, max: 2, trace: noChange, handler: decoded((*Server).brokerHeartbeat), route: controllersOnly,
			acl: aclRule{request: onCluster(acl.ClusterAction)},
		},
		{
			key: kmsg.AllocateProducerIDs, min: 0, max: 0, trace: noChange, handler: decoded((*Server).allocateProducerIDs), route: controllersOnly,
			acl: aclRule{request: onCluster(acl.ClusterAction)},
		},
		{
			key: kmsg.ControllerRegistration, min: 0, max: 0, trace: noChange, handler: decoded((*Server).controllerRegistration), route: controllersOnly, emptyMessages: true,
			acl: aclRule{request: onCluster(acl.ClusterAction)},
		},
		{
			key: kmsg.AssignReplicasToDirs, min: 0, max: 0, trace: noChange, handler: decoded((*Server).assignReplicasToDirs), route: controllersOnly,
			acl: aclRule{request: onCluster(acl.ClusterAction)},
		},
		{
			key: kmsg.UpdateRaftVoter, min: 0, max: 0, trace: noChange, handler: decoded((*Server).updateRaftVoter), route: controllersOnly,
			acl: aclRule{request: onCluster(acl.ClusterAction)},
		},
	}
}
