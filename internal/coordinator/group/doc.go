// Package group is the group coordinator. It manages classic, consumer, share and streams groups, and stores the
// offsets that groups commit. It corresponds to Kafka's GroupMetadataManager, ClassicGroup and OffsetMetadataManager.
//
// Each type of group implements the interface in membership.go. epochgroup.go has what the three newer types share.
//
//	type                state               requests
//	classic             group.go            join.go, sync.go, leave.go, classicgroup.go
//	consumer (KIP-848)  package consumer    heartbeat.go, classicmembers.go; migration.go converts from and to classic
//	share (KIP-932)     package sharegroup  share*.go
//	streams (KIP-1071)  package streams     streams*.go
//
// The states and membership rules below apply to classic groups.
//
// # States of a classic group
//
//		      first member joins            join phase ends            leader syncs
//		Empty ─────────> PreparingRebalance ─────> CompletingRebalance ─────> Stable
//		  ^                 │         ^                     │                   │
//		  └─────────────────┘         └─────────────────────┴───────────────────┘
//		    no members left           a member joins, leaves, expires or changes
//
//	  - PreparingRebalance: JoinGroup requests wait until every known member has sent one, or until the longest rebalance
//	    timeout has passed. A join phase that began in Empty ends after group.initial.rebalance.delay.ms instead. If only
//	    static members remain and none of them has rejoined, the join phase starts over.
//	  - CompletingRebalance: all members have received the new generation, and SyncGroup requests wait for the leader's
//	    assignment. The rebalance timeout limits this phase too.
//	  - Stable: the assignment has been written to the log.
//	  - Empty: the group has no members. It is deleted on request, or when its last offset has expired.
//
// Every completed join phase increments the generation, even if no members are left.
//
// # Records
//
// A classic group has one record, with key type 2 and value version 3. It is written only when the group is created,
// when the leader has synced, when a static member rejoins with a new member ID, and when the last member has left. A
// group is therefore loaded either as Stable, with the members of its last completed rebalance, or as Empty. The
// exception is a downgraded group, whose record has no leader: it is loaded as PreparingRebalance. Loaded members start
// a new session.
//
// Each committed offset has one record, with key type 1 and value version 4. The value version is 1 if the client set a
// retention time (OffsetCommit versions 2 to 4).
//
//	key    type i16, group str [, topic str, partition i32]
//	value  version i16, fields; null is a tombstone
//
// Offsets committed in a transaction are pending until the producer's marker. A commit marker applies them, unless a
// later offset has been committed outside the transaction. An abort marker discards them.
//
// An offset that a mirror has copied from another cluster has a tagged field; see takeover.go. So has an offset of a
// group that began to use a topic after partitions were added to it; see addedpartitions.go.
//
// # Membership
//
//   - The coordinator generates the ID of a dynamic member from the client ID, a dash and a UUID. From JoinGroup
//     version 4 on, the client must rejoin with that ID before it becomes a member.
//   - A static member is identified by its instance ID. If it rejoins without a member ID, it gets a new one and keeps
//     its assignment, unless a rebalance is owed (static.go). The old member ID is fenced.
//   - A session expires if no Heartbeat, JoinGroup, SyncGroup or OffsetCommit arrives within the session timeout. A
//     member with a waiting request does not expire, except that a new member waits at most five minutes for its first
//     generation.
//
// # Memory
//
// accounting.go counts the memory of all groups, admission.go decides which requests may add to it, and idle.go deletes
// what may give way.
//
// # Performance
//
// A group coordinator indexes its groups by topic, so deleting a topic visits only the groups that have offsets of it.
// Regular expressions are matched only against new topics, until ACLs change or their refresh interval ends.
package group
