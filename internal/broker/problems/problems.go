package problems

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker/disks"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// Loading describes the progress of log loading.
func Loading(p logdir.Progress) problem.Problem {
	var logs, done int64
	for i := range p.Dirs {
		logs += p.Dirs[i].Logs
		done += p.Dirs[i].LogsDone
	}
	cause := fmt.Sprintf("loading logs: %d of %d", done, logs)
	if p.Left > 0 {
		cause += fmt.Sprintf(", about %v left", p.Left.Round(time.Second))
	}
	return problem.LoadingLogs.New(cause, "wait, because a restart would begin again")
}

// Frozen describes a committed metadata change that cannot be applied.
func Frozen(err error) problem.Problem {
	return problem.MetadataFrozen.New(fmt.Sprintf("metadata is frozen because a committed change cannot be applied: %v", err),
		"restart this node, which then names the record; upgrade it first if other nodes run a newer release")
}

// Storage describes the directories that are offline, full or stalled.
func Storage(logs *logdir.Manager, watch *disks.Watch, q *quorum.Quorum) (list []problem.Problem) {
	for _, d := range logs.Statuses() {
		if d.Err != nil {
			list = append(list, problem.DiskOffline.New(fmt.Sprintf("log directory %s is offline: %v", d.Path, d.Err), "repair or replace the disk, then restart the broker").InDir(d.Path))
		}
	}
	list = append(list, watch.Problems()...)
	if err := q.Stalled(); err != nil {
		list = append(list, problem.DiskStalled.New(err.Error(), "check the device and the kernel log"))
	}
	return list
}

// OfflineReplicas names the first offline replica and counts the others. A dedicated controller passes nil.
func OfflineReplicas(replicas *replica.Manager) []problem.Problem {
	if replicas == nil {
		return nil
	}
	offline := replicas.Offline()
	if len(offline) == 0 {
		return nil
	}
	first := slices.MinFunc(slices.Collect(maps.Keys(offline)), topic.Partition.Compare)
	cause := fmt.Sprintf("offline replicas: %d, the first is %v: %v", len(offline), first, offline[first])
	code := problem.ReplicasOffline
	if errors.Is(offline[first], replica.ErrOnlyDiskMissing) {
		code = problem.DiskLost
	}
	return []problem.Problem{code.New(cause, "the broker's log has the cause of each")}
}

// OnlyLacksLostDisks reports whether each offline replica is the only one of its partition, and was on a disk that is gone.
func OnlyLacksLostDisks(replicas *replica.Manager) bool {
	if replicas == nil {
		return false
	}
	for _, err := range replicas.Offline() {
		if !errors.Is(err, replica.ErrOnlyDiskMissing) {
			return false
		}
	}
	return true
}

// SetAside reports directories that may hold committed records which the cluster does not serve. The node stays ready.
// A dedicated controller passes nil for replicas.
func SetAside(logs *logdir.Manager, replicas *replica.Manager) []problem.Problem {
	var lacked, kept []*discard.Entry
	for _, e := range logs.SetAsideEntries() {
		if replicas.NeedsOperator(e) {
			lacked = append(lacked, e)
		} else if e.Unserved() {
			kept = append(kept, e)
		}
	}
	remedy := "see gregor holds list, save what you need with gregor dump, and then run gregor holds accept"
	if replicas == nil {
		remedy = "see gregor set-aside list, save what you need with gregor dump, and then run gregor set-aside remove; " +
			"for this dedicated controller, run the commands on its machine with --data"
	}
	return slices.Concat(
		setAside(problem.RecordsSetAside, lacked, "data is set aside and may hold committed records that the cluster lacks", remedy),
		setAside(problem.RecordsKept, kept, "data that Kafka would have deleted is set aside", "no action is needed; gregor holds accept frees its space"))
}

func setAside(code problem.Code, list []*discard.Entry, summary, remedy string) []problem.Problem {
	if len(list) == 0 {
		return nil
	}
	found := code.New(fmt.Sprintf("%s; directories: %d, the first is %s (%s)", summary, len(list), list[0].Path, list[0].Detail), remedy)
	for _, e := range list {
		if topic.StoresGroups(e.Topic) {
			found.GroupLosses = append(found.GroupLosses, "the directory "+filepath.Base(e.Path)+", which is set aside")
		}
	}
	return []problem.Problem{found}
}

// FirstOutOfSync returns the lowest partition that counts toward a broker's metadata.ReplicaCounts.OutOfSync.
func FirstOutOfSync(img *metadata.Image, id int32) topic.Partition {
	for t, n := range img.PartitionsOf(id) {
		if t.Partitions[n].OutOfSync(id) {
			return topic.Partition{Topic: t.Name, Partition: n}
		}
	}
	return topic.Partition{}
}

// CatchingUp counts a broker's replicas that are not in sync. It leaves out those that a reassignment is
// adding, and those without a leader, which cannot catch up until another node returns.
func CatchingUp(img *metadata.Image, id int32) (n int) {
	if counts := img.ReplicaCounts(id); counts.OutOfSync == 0 || counts.Leaderless == 0 {
		return counts.OutOfSync
	}
	for t, i := range img.PartitionsOf(id) {
		p := t.Partitions[i]
		if p.Leader >= 0 && p.OutOfSync(id) {
			n++
		}
	}
	return n
}
