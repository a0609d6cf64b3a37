package controller

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/undeletion"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

const (
	// formerNamesMax limits undeletestate.Undeleted.FormerNames.
	formerNamesMax = 10
	// outcomeWait is how long after a deletion an open transaction is expected to end. It exceeds the default of
	// transaction.max.timeout.ms.
	outcomeWait = 20 * time.Minute
)

// undeleteTopic returns the records that create a deleted topic again, with the same ID and higher epochs.
func undeleteTopic(
	img *metadata.Image, t *undeletestate.Topic, c *undeletestate.Change, g *decisionContext,
) ([]metadata.Record, *undeletion.Undeleted, error) {
	details, err := undeletestate.DetailsOf(img, t)
	if err != nil {
		return nil, nil, err
	}
	if err := checkUndelete(img, t, details, c.Name, g); err != nil {
		return nil, nil, err
	}
	records := []metadata.Record{&metadata.TopicRecord{Name: c.Name, TopicID: t.ID}}
	for _, key := range slices.Sorted(maps.Keys(details.Configs)) {
		records = append(records, &metadata.ConfigRecord{
			ResourceType: metadata.ResourceTopic,
			ResourceName: c.Name,
			Name:         key,
			Value:        new(details.Configs[key]),
		})
	}
	for _, key := range details.Defaulted { // these replace the records above
		value, _ := strconv.Atoi(details.Configs[key])
		records = append(records, defaultRecord(topicResource(c.Name), key, value))
	}
	result := &undeletion.Undeleted{Name: c.Name, FormerName: t.Name, ID: t.ID, Partitions: t.Partitions}
	kept := newKeptLogs(img, c.Surveys)
	epoch := kept.nextEpoch(details)
	var open []int64
	var failures []error
	compared := 0
	for n := range details.Partitions {
		r, leader, err := kept.partition(int32(n), &details.Partitions[n], epoch)
		if err != nil {
			failures = append(failures, fmt.Errorf("partition %d: %w", n, err))
			continue
		}
		r.TopicID = t.ID
		records = append(records, r)
		open = append(open, leader.OpenProducers...)
		result.Offsets += leader.End - leader.Start
		if !isIntact(leader, &details.Partitions[n]) {
			compared++
		}
	}
	if len(failures) > 0 {
		// A topic with an empty or stale partition would look restored, although it has lost records.
		return nil, nil, fmt.Errorf("%d of %d partitions have no complete copy, so nothing was changed; %w",
			len(failures), t.Partitions, failures[0])
	}
	if compared > 0 {
		result.Warnings = append(result.Warnings,
			fmt.Sprintf("%d of %d partitions had no running, intact in-sync replica at the deletion, and use their longest log, which may lack the last records",
				compared, t.Partitions))
	}
	u := cmp.Or(undeletestate.UndeletedOf(img, t.ID), new(undeletestate.Undeleted))
	u.Deletion = t.Deletion
	u.Epoch = epoch
	u.FormerNames = append(slices.DeleteFunc(u.FormerNames, func(name string) bool { return name == t.Name }), t.Name)
	u.FormerNames = u.FormerNames[max(len(u.FormerNames)-formerNamesMax, 0):]
	if u.Outcomes, err = outcomesFor(img, t, open, result, g.now); err != nil {
		return nil, nil, err
	}
	marker := undeletestate.Record(undeletestate.UndeletedKey(t.ID), u)
	if len(*marker.Value) > undeletestate.ValueMax {
		return nil, nil, fmt.Errorf("it has %d open transactions, which is more than the metadata can store",
			u.Outcomes.Len())
	}
	moves, err := forgetMoves(img, t.ID)
	if err != nil {
		return nil, nil, err
	}
	return append(slices.Concat(records, moves, undeletestate.Remove(img, t)), marker), result, nil
}

// checkUndelete returns an error if a topic with the name and the stored configs cannot be created now.
func checkUndelete(
	img *metadata.Image, t *undeletestate.Topic, details *undeletestate.Details, name string, g *decisionContext,
) error {
	names := newTopicNames(nil)
	if g.IgnoresCase {
		names.foldCase(img)
	}
	switch {
	case img.TopicByID(t.ID) != nil:
		return fmt.Errorf("topic %s has the same topic ID", img.TopicByID(t.ID).Name)
	case t.Tiered && (name != t.Name || img.Topic(name) != nil):
		return fmt.Errorf("a tiered topic can be undeleted only as %s, because the keys of its remote segments contain that name; if another topic has the name, delete that one first",
			t.Name)
	case img.Topic(name) != nil:
		return fmt.Errorf("topic %s already exists; choose another name with --as, or delete that topic first", name)
	case !topic.IsRegular(name):
		return fmt.Errorf("%s is the name of an internal topic", name)
	}
	return cmp.Or(undeletestate.CheckBrokers(img), names.check(img, name), g.validate(
		topicResource(name),
		details.Configs,
	),
		checkSchemaValidation(img, nil, details.Configs), g.checkRoom(name, t.Partitions))
}

// outcomesFor returns the outcomes that the leaders apply to the open transactions of the given producers. A
// transaction without a recorded outcome has not ended, so its coordinator still writes the marker, but only to a topic
// with the old name.
func outcomesFor(
	img *metadata.Image, t *undeletestate.Topic, open []int64, result *undeletion.Undeleted, now time.Time,
) (list undeletestate.Outcomes, _ error) {
	recorded := undeletestate.OutcomesOf(img, t.ID)
	var unknown []int64
	slices.Sort(open)
	for _, id := range slices.Compact(open) {
		committed, known := recorded.Of(id)
		switch {
		case known:
			list.Add(id, committed)
		case result.Name == t.Name && !recorded.Full():
			// The transaction is still open, and its coordinator will write the marker.
		case !recorded.Full() && now.Sub(time.UnixMilli(t.Deleted)) < outcomeWait:
			// No marker would reach the new name. Aborting now could contradict a later commit in other topics.
			return list, fmt.Errorf("a transaction of producer %d has records in it and is still open; try again when it has ended or timed out",
				id)
		default:
			// The outcome may never be known, and an open transaction would block read_committed consumers for good.
			list.Add(id, false)
			unknown = append(unknown, id)
		}
	}
	if len(unknown) > 0 {
		result.Warnings = append(result.Warnings,
			fmt.Sprintf("%d transactions are aborted in this topic, because their outcome is unknown; the first has producer ID %d",
				len(unknown), unknown[0]))
	}
	return list, nil
}

// keptLogs are the logs that the active brokers keep of a deleted topic.
type keptLogs struct {
	img      *metadata.Image
	byBroker map[int32]map[int32]*undeletion.Log // by partition; a broker that has not responded has no entry
}

// newKeptLogs ignores the survey of a broker that has restarted since, because it may have lost the logs.
func newKeptLogs(img *metadata.Image, surveys []undeletestate.Survey) *keptLogs {
	k := &keptLogs{img: img, byBroker: map[int32]map[int32]*undeletion.Log{}}
	for _, s := range surveys {
		b := img.Broker(s.Broker)
		if !b.Active() || b.Epoch != s.BrokerEpoch {
			continue
		}
		k.byBroker[s.Broker] = map[int32]*undeletion.Log{}
		for i := range s.Logs {
			if b.Serves(s.Logs[i].Directory) {
				k.byBroker[s.Broker][s.Logs[i].Partition] = &s.Logs[i]
			}
		}
	}
	return k
}

// nextEpoch returns a leader epoch that none of the partitions has used, which fences a leader that has missed the
// deletion.
func (k *keptLogs) nextEpoch(details *undeletestate.Details) (epoch int32) {
	for n, p := range details.Partitions {
		epoch = max(epoch, p.LeaderEpoch)
		for _, logs := range k.byBroker {
			if log := logs[int32(n)]; log != nil {
				epoch = max(epoch, log.LastEpoch)
			}
		}
	}
	return epoch + 1
}

// isIntact reports whether the log of a replica that was complete at the deletion is known to have lost nothing since.
func isIntact(log *undeletion.Log, p *undeletestate.Partition) bool {
	// ClosedIn differs if the replica was not running in the last leader epoch. A crash may then have cost it records.
	return log != nil && !p.Unverified && log.ClosedIn == p.LeaderEpoch
}

func compareLogs(a, b *undeletion.Log) int {
	return cmp.Or(cmp.Compare(a.LastEpoch, b.LastEpoch), cmp.Compare(a.End, b.End))
}

// partition returns the record of an undeleted partition, and the log of its leader. Only replicas that have reported a
// complete log join the ISR. The others follow, as after an outage.
func (k *keptLogs) partition(
	n int32, p *undeletestate.Partition, epoch int32,
) (*metadata.PartitionRecord, *undeletion.Log, error) {
	logOf := func(id int32) *undeletion.Log { return k.byBroker[id][n] }
	holders := slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return logOf(id) == nil })
	intact := slices.DeleteFunc(include(holders, p.Complete), func(id int32) bool { return !isIntact(logOf(id), p) })
	candidates := intact
	if len(intact) == 0 {
		if err := k.checkComparable(p, holders); err != nil {
			return nil, nil, err
		}
		candidates = holders
	}
	leader := slices.MaxFunc(candidates, func(a, b int32) int {
		return cmp.Or(compareLogs(logOf(a), logOf(b)), cmp.Compare(logOf(a).HighWatermark, logOf(b).HighWatermark))
	})
	r := &metadata.PartitionRecord{
		PartitionID:      n,
		Replicas:         p.Replicas,
		AddingReplicas:   p.Adding,
		RemovingReplicas: p.Removing,
		Leader:           leader,
		LeaderEpoch:      epoch,
		PartitionEpoch:   p.PartitionEpoch + 1,
		Added:            p.Added,
	}
	for _, id := range p.Replicas {
		b := k.img.Broker(id)
		log := logOf(id)
		dir := uuid.Unassigned
		if log != nil {
			dir = log.Directory
		} else if b != nil {
			dir = onlyDirectory(b)
		}
		r.Directories = append(r.Directories, dir)
		matchesLeader := func() bool {
			return log != nil && slices.Contains(p.Complete, id) && compareLogs(log, logOf(leader)) == 0
		}
		// An intact replica has all committed records even if its log is shorter than the leader's.
		if id == leader || slices.Contains(intact, id) || matchesLeader() {
			r.ISR = append(r.ISR, id)
		}
	}
	if len(intact) > 0 && len(p.Replicas) > 1 { // otherwise the followers set aside what the leader lacks
		r.CleanEpochs = p.CleanEpochs + epoch - p.LeaderEpoch
	}
	if invariant.Enabled() {
		invariant.Assert(k.checkISR(r, p))
	}
	return r, logOf(leader), nil
}

// checkISR returns an error unless the ISR of an undeleted partition has the leader, and only replicas with a log that
// is not ahead of the leader's. A follower must also have been complete at the deletion, because it can be elected
// cleanly.
func (k *keptLogs) checkISR(r *metadata.PartitionRecord, p *undeletestate.Partition) error {
	if !slices.Contains(r.ISR, r.Leader) {
		return fmt.Errorf("the ISR %v of undeleted partition %d lacks its leader %d", r.ISR, r.PartitionID, r.Leader)
	}
	leaderLog := k.byBroker[r.Leader][r.PartitionID]
	for _, id := range r.ISR {
		log := k.byBroker[id][r.PartitionID]
		hasRecords := log != nil && (id == r.Leader || slices.Contains(p.Complete, id))
		if !hasRecords || compareLogs(log, leaderLog) > 0 {
			return fmt.Errorf("broker %d is in the ISR of undeleted partition %d with the log %+v; the leader has %+v",
				id, r.PartitionID, log, leaderLog)
		}
	}
	return nil
}

// checkComparable returns an error unless the best log of the holders is the best one that the partition has left.
func (k *keptLogs) checkComparable(p *undeletestate.Partition, holders []int32) error {
	needed := p.Complete
	if p.Unverified {
		needed = p.Replicas
	}
	// An unregistered broker will not return, so waiting for it would block the undelete for good.
	absent := slices.DeleteFunc(slices.Clone(needed), func(id int32) bool {
		return k.byBroker[id] != nil || k.img.Broker(id) == nil
	})
	switch {
	case len(absent) > 0:
		return fmt.Errorf("the brokers %v may have one, but are down or do not respond; start them and try again",
			absent)
	case len(include(holders, needed)) > 0:
		return nil
	case len(holders) > 0:
		return fmt.Errorf("only the brokers %v still have the log, and they were not in sync", holders)
	}
	return errors.New("no broker has its log any more, or its disk is offline")
}
