package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// table lists what is served, by API key. OffsetCommit and OffsetFetch 0, which Kafka gave up
// with ZooKeeper, use the same store as later versions.
func (s *Server) table() []api {
	return []api{
		{key: int16(kmsg.Produce), min: 0, max: 13, handle: s.produce},
		{key: int16(kmsg.Fetch), min: 0, max: 18, handle: s.fetch},
		{key: int16(kmsg.ListOffsets), min: 0, max: 11, handle: handle(s, s.listOffsets)},
		{key: int16(kmsg.Metadata), min: 0, max: 13, handle: handle(s, s.metadata)},
		{key: int16(kmsg.OffsetCommit), min: 0, max: 10, handle: handle(s, s.offsetCommit)},
		{key: int16(kmsg.OffsetFetch), min: 0, max: 10, handle: handle(s, s.offsetFetch)},
		{key: int16(kmsg.FindCoordinator), min: 0, max: 6, handle: handle(s, s.findCoordinator)},
		{key: int16(kmsg.JoinGroup), min: 0, max: 9, handle: handle(s, s.joinGroup)},
		{key: int16(kmsg.Heartbeat), min: 0, max: 4, handle: handle(s, s.heartbeat)},
		{key: int16(kmsg.LeaveGroup), min: 0, max: 5, handle: handle(s, s.leaveGroup)},
		{key: int16(kmsg.SyncGroup), min: 0, max: 5, handle: handle(s, s.syncGroup)},
		{key: int16(kmsg.DescribeGroups), min: 0, max: 6, handle: handle(s, s.describeGroups)},
		{key: int16(kmsg.ListGroups), min: 0, max: 5, handle: handle(s, s.listGroups)},
		{key: handshakeKey, min: 0, max: handshakeVersionMax, handle: handle(s, s.saslHandshake)},
		{key: apiVersionsKey, min: 0, max: 5, handle: handle(s, s.apiVersions)},
		{key: int16(kmsg.CreateTopics), min: 0, max: 7, forwarded: true, handle: handle(s, s.createTopics)},
		{key: int16(kmsg.DeleteTopics), min: 0, max: 6, forwarded: true, handle: handle(s, s.deleteTopics)},
		{key: int16(kmsg.DeleteRecords), min: 0, max: 2, handle: handle(s, s.deleteRecords)},
		{key: int16(kmsg.InitProducerID), min: 0, max: 5, handle: handle(s, s.initProducerID)},
		{key: int16(kmsg.OffsetForLeaderEpoch), min: 0, max: 4, handle: handle(s, s.offsetForLeaderEpoch)},
		{key: int16(kmsg.AddPartitionsToTxn), min: 0, max: 5, handle: handle(s, s.addPartitionsToTxn)},
		{key: int16(kmsg.AddOffsetsToTxn), min: 0, max: 4, handle: handle(s, s.addOffsetsToTxn)},
		{key: int16(kmsg.EndTxn), min: 0, max: 5, handle: handle(s, s.endTxn)},
		{key: int16(kmsg.WriteTxnMarkers), min: 0, max: 2, handle: handle(s, s.writeTxnMarkers)},
		{key: int16(kmsg.TxnOffsetCommit), min: 0, max: 6, handle: handle(s, s.txnOffsetCommit)},
		{key: int16(kmsg.DescribeACLs), min: 0, max: 3, handle: handle(s, s.describeACLs)},
		{key: int16(kmsg.CreateACLs), min: 0, max: 3, forwarded: true, handle: handle(s, s.createACLs)},
		{key: int16(kmsg.DeleteACLs), min: 0, max: 3, forwarded: true, handle: handle(s, s.deleteACLs)},
		{key: int16(kmsg.DescribeConfigs), min: 0, max: 4, handle: handle(s, s.describeConfigs)},
		{key: int16(kmsg.AlterConfigs), min: 0, max: 2, forwarded: true, handle: handle(s, s.alterConfigs)},
		{key: int16(kmsg.AlterReplicaLogDirs), min: 0, max: 2, handle: handle(s, s.alterReplicaLogDirs)},
		{key: int16(kmsg.DescribeLogDirs), min: 0, max: 5, handle: handle(s, s.describeLogDirs)},
		{key: authenticateKey, min: 0, max: authenticateVersionMax, handle: handle(s, s.saslAuthenticate)},
		{key: int16(kmsg.CreatePartitions), min: 0, max: 3, forwarded: true, handle: handle(s, s.createPartitions)},
		{key: int16(kmsg.CreateDelegationToken), min: 0, max: 3, forwarded: true, handle: handle(s, s.createToken)},
		{key: int16(kmsg.RenewDelegationToken), min: 0, max: 2, forwarded: true, handle: handle(s, s.renewToken)},
		{key: int16(kmsg.ExpireDelegationToken), min: 0, max: 2, forwarded: true, handle: handle(s, s.expireToken)},
		{key: int16(kmsg.DescribeDelegationToken), min: 0, max: 3, handle: handle(s, s.describeTokens)},
		{key: int16(kmsg.DeleteGroups), min: 0, max: 3, handle: handle(s, s.deleteGroups)},
		{key: int16(kmsg.ElectLeaders), min: 0, max: 2, forwarded: true, handle: handle(s, s.electLeaders)},
		{key: int16(kmsg.IncrementalAlterConfigs), min: 0, max: 1, forwarded: true, handle: handle(s, s.incrementalAlterConfigs)},
		{key: int16(kmsg.AlterPartitionAssignments), min: 0, max: 1, forwarded: true, handle: handle(s, s.alterPartitionReassignments)},
		{key: int16(kmsg.ListPartitionReassignments), min: 0, max: 0, forwarded: true, handle: handle(s, s.listPartitionReassignments)},
		{key: int16(kmsg.OffsetDelete), min: 0, max: 0, handle: handle(s, s.offsetDelete)},
		{key: int16(kmsg.DescribeClientQuotas), min: 0, max: 1, handle: handle(s, s.describeClientQuotas)},
		{key: int16(kmsg.AlterClientQuotas), min: 0, max: 1, forwarded: true, handle: handle(s, s.alterClientQuotas)},
		{key: int16(kmsg.DescribeUserSCRAMCredentials), min: 0, max: 0, handle: handle(s, s.describeUserSCRAM)},
		{key: int16(kmsg.AlterUserSCRAMCredentials), min: 0, max: 0, forwarded: true, handle: handle(s, s.alterUserSCRAM)},
		{key: int16(kmsg.DescribeQuorum), min: 0, max: 2, forwarded: true, handle: handle(s, s.describeQuorum)},
		{key: int16(kmsg.UpdateFeatures), min: 0, max: 2, forwarded: true, handle: handle(s, s.updateFeatures)},
		{key: int16(kmsg.DescribeCluster), min: 0, max: 2, handle: handle(s, s.describeCluster)},
		{key: int16(kmsg.DescribeProducers), min: 0, max: 0, handle: handle(s, s.describeProducers)},
		{key: int16(kmsg.UnregisterBroker), min: 0, max: 0, forwarded: true, handle: handle(s, s.unregisterBroker)},
		{key: int16(kmsg.DescribeTransactions), min: 0, max: 0, handle: handle(s, s.describeTransactions)},
		{key: int16(kmsg.ListTransactions), min: 0, max: 2, handle: handle(s, s.listTransactions)},
		{key: int16(kmsg.ConsumerGroupHeartbeat), min: 0, max: 1, handle: handle(s, s.consumerGroupHeartbeat)},
		{key: int16(kmsg.ConsumerGroupDescribe), min: 0, max: 1, handle: handle(s, s.consumerGroupDescribe)},
		{key: int16(kmsg.GetTelemetrySubscriptions), min: 0, max: 0, unlisted: true, handle: handle(s, s.getTelemetrySubscriptions)},
		{key: int16(kmsg.PushTelemetry), min: 0, max: 0, unlisted: true, handle: handle(s, s.pushTelemetry)},
		{key: int16(kmsg.ListConfigResources), min: 0, max: 1, handle: handle(s, s.listConfigResources)},
		{key: int16(kmsg.DescribeTopicPartitions), min: 0, max: 0, handle: handle(s, s.describeTopicPartitions)},
		{key: int16(kmsg.AddRaftVoter), min: 0, max: 1, forwarded: true, handle: handle(s, s.addRaftVoter)},
		{key: int16(kmsg.RemoveRaftVoter), min: 0, max: 0, forwarded: true, handle: handle(s, s.removeRaftVoter)},
		{key: int16(kmsg.UnregisterController), min: 0, max: 0, forwarded: true, handle: handle(s, s.unregisterController)},
	}
}

// controllerTable lists what is served on controller listeners, as Kafka's controllers do.
func (s *Server) controllerTable() []api {
	table := []api{
		{key: apiVersionsKey, min: 0, max: 5, handle: handle(s, s.apiVersions)},
		{key: int16(kmsg.Fetch), min: 13, max: 18, handle: handle(s, s.fetchMetadata)},
		{key: int16(kmsg.FetchSnapshot), min: 0, max: 1, handle: handle(s, s.fetchSnapshot)},
		{key: int16(kmsg.DescribeCluster), min: 0, max: 2, handle: handle(s, s.describeControllers)},
		{key: int16(kmsg.Envelope), min: 0, max: 0, handle: handle(s, s.envelope)},
		{key: int16(kmsg.AlterPartition), min: 2, max: 3, handle: handle(s, s.alterPartition)},
		{key: int16(kmsg.BrokerRegistration), min: 0, max: 4, handle: handle(s, s.brokerRegistration)},
		{key: int16(kmsg.BrokerHeartbeat), min: 0, max: 2, handle: handle(s, s.brokerHeartbeat)},
		{key: int16(kmsg.AllocateProducerIDs), min: 0, max: 0, handle: handle(s, s.allocateProducerIDs)},
		{key: int16(kmsg.AssignReplicasToDirs), min: 0, max: 0, handle: handle(s, s.assignReplicasToDirs)},
		{key: int16(kmsg.ControllerRegistration), min: 0, max: 0, handle: handle(s, s.controllerRegistration)},
		{key: int16(kmsg.UpdateRaftVoter), min: 0, max: 0, handle: handle(s, s.updateRaftVoter)},
	}
	local := []kmsg.Key{ // answered from this node's own state
		kmsg.SASLHandshake, kmsg.SASLAuthenticate, kmsg.DescribeConfigs, kmsg.DescribeACLs, kmsg.DescribeDelegationToken, kmsg.DescribeUserSCRAMCredentials,
	}
	for _, a := range s.table() {
		if a.forwarded || slices.Contains(local, kmsg.Key(a.key)) {
			table = append(table, a)
		}
	}
	return table
}
