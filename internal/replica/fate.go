package replica

import (
	"fmt"

	"github.com/gregor-kafka/gregor/internal/storage/discard"
)

// This file decides what becomes of records that a follower is about to give up. The callers collect the facts and do
// the I/O.

// An occasion is why a follower considers giving up records.
type occasion int8

const (
	leaderLacksTail   occasion = iota // the records follow the last offset at which the logs agree
	leaderStartsLater                 // the logs have no offset in common, so leader epochs cannot compare them
	reassignedAway                    // the broker no longer has a replica
	startsWhileIdle                   // the leader has deleted records of a withdrawn replica, which does not fetch
	occasions                         // the number of occasions
)

// facts is the set of things that are known about the records.
type facts uint16

const (
	// belowHighWatermark shows that some were committed. Its absence shows nothing, because a follower's high watermark
	// trails the leader's, and is only checkpointed every few seconds.
	belowHighWatermark facts = 1 << iota
	passedOn                 // elections have passed all that were committed on to the leader
	ofDrill                  // they were written in a mirror's drill that is ending or has ended
	partlySetAside           // a crash has interrupted setting them aside, which has lowered the high watermark
	inSync                   // the replica is in the ISR
	beingAdded               // a reassignment is adding the replica
	ofSource                 // all replicas have the history of a mirror's source, whatever the elections were
	expired                  // retention.ms has passed for all of them
	noRecords                // the log is missing or empty
	onOldDisk                // the replica has continued on another disk; see Partition.Withheld

	// These show that the cluster metadata has gone back.
	replicaStopped    // this log is newer than the metadata
	brokerStopped     // some log of this broker is, so elections may only have overtaken the epochs of this one
	retentionWentBack // the leader may have applied the retention of metadata that was discarded
	epochsReused      // a recovery has followed the last record
	retentionHeld     // a hold keeps the replica from adopting a log start offset

	factsEnd // the first unused bit
)

// An action is what happens to the records.
type action int8

const (
	keepRecords action = iota
	deleteRecords
	setRecordsAside
	stopReplica // and keep them
)

// A fate is an action and its reason.
type fate struct {
	action action
	reason discard.Reason // unless the records are kept
}

// A fateRule applies if all facts of with are true, and none of without.
type fateRule struct {
	with, without facts
	fate          fate
}

// fateRules lists the rules of each occasion. The first one that applies decides, and the last one always applies.
var fateRules = [occasions][]fateRule{
	leaderLacksTail: {
		{with: ofDrill, fate: fate{deleteRecords, discard.Requested}},
		{with: passedOn, without: belowHighWatermark | partlySetAside, fate: fate{deleteRecords, discard.Uncommitted}},
		{with: brokerStopped, fate: fate{action: stopReplica}},
		{fate: fate{setRecordsAside, discard.Diverged}},
	},
	leaderStartsLater: {
		{with: inSync, fate: fate{deleteRecords, discard.Retention}},
		{with: passedOn, without: retentionWentBack, fate: fate{deleteRecords, discard.Retention}},
		{with: ofSource, without: retentionWentBack, fate: fate{deleteRecords, discard.Retention}},
		{with: expired, without: retentionWentBack, fate: fate{deleteRecords, discard.Retention}},
		{with: brokerStopped, fate: fate{action: stopReplica}},
		{fate: fate{setRecordsAside, discard.Diverged}},
	},
	reassignedAway: {
		{with: onOldDisk, fate: fate{setRecordsAside, discard.Diverged}},
		{with: noRecords, fate: fate{deleteRecords, discard.Redundant}},
		{with: replicaStopped, fate: fate{setRecordsAside, discard.Diverged}},
		{with: passedOn | inSync, fate: fate{deleteRecords, discard.Redundant}},
		{with: passedOn | beingAdded, fate: fate{deleteRecords, discard.Redundant}},
		// The others may have skipped a corrupt range while this replica was out of sync. The sweeper checks that.
		{fate: fate{setRecordsAside, discard.Reassigned}},
	},
	startsWhileIdle: {
		{
			with:    passedOn,
			without: noRecords | epochsReused | retentionHeld,
			fate:    fate{deleteRecords, discard.Retention},
		},
		{fate: fate{action: keepRecords}}, // until a fetcher has compared the log
	},
}

// fateOf decides what becomes of records.
func fateOf(o occasion, known facts) fate {
	for _, rule := range fateRules[o] {
		hasAllRequired := known&rule.with == rule.with
		hasNoneExcluded := known&rule.without == 0
		if hasAllRequired && hasNoneExcluded {
			return rule.fate
		}
	}
	panic(fmt.Sprintf("no rule for occasion %d and the facts %b", o, known))
}

// add adds a fact to the set if it is true.
func (f *facts) add(fact facts, isTrue bool) {
	if isTrue {
		*f |= fact
	}
}
