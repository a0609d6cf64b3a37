// Package consumer is a group of the consumer protocol (KIP-848) as pure state: members, epochs, assignors, reconciliation, and the
// records of __consumer_offsets that hold them. Package group has the requests and the timers. (Kafka classes ConsumerGroup,
// CurrentAssignmentBuilder, TargetAssignmentBuilder.)
//
//	members, subscriptions or topics change    Group.Epoch + 1
//	an assignor makes each member's Target     Group.TargetEpoch = Group.Epoch
//	in its heartbeats, each member             Member.Epoch = Group.TargetEpoch
//
//	Stable ──> Unrevoked ──> Unreleased ──> Stable
//	           gives up what  waits for what
//	           is not its own others still hold
//
// # Rules
//
//   - Nobody is assigned a partition that another member has, or has not yet said to have given up.
//   - A Group changes by Replay or by a Change, which collects the records that say the same, and can be undone.
//   - A Member, and all that it points to, never changes: another takes its place.
package consumer
