package problems

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker/disks"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/topic"
)

// Loading describes the progress of log loading.
func Loading(p logdir.Progress) string {
	var logs, done int64
	for i := range p.Dirs {
		logs += p.Dirs[i].Logs
		done += p.Dirs[i].LogsDone
	}
	reason := fmt.Sprintf("loading logs: %d of %d", done, logs)
	if p.Left > 0 {
		reason += fmt.Sprintf(", about %v left", p.Left.Round(time.Second))
	}
	return reason
}

// Storage describes the directories that are offline, full or stalled.
func Storage(logs *logdir.Manager, watch *disks.Watch, q *quorum.Quorum) (list []string) {
	for _, d := range logs.Statuses() {
		if d.Err != nil {
			list = append(list, fmt.Sprintf("log directory %s is offline: %v; repair or replace the disk, then restart the broker", d.Path, d.Err))
		}
	}
	list = append(list, watch.Problems()...)
	if err := q.Stalled(); err != nil {
		list = append(list, err.Error())
	}
	return list
}

// OfflineReplicas names the first offline replica and counts the others. A dedicated controller passes nil.
func OfflineReplicas(replicas *replica.Manager) []string {
	if replicas == nil {
		return nil
	}
	offline := replicas.Offline()
	if len(offline) == 0 {
		return nil
	}
	first := slices.MinFunc(slices.Collect(maps.Keys(offline)), topic.Partition.Compare)
	return []string{fmt.Sprintf("offline replicas: %d, the first is %v: %v; the broker's log has the cause of each", len(offline), first, offline[first])}
}

// SetAside reports directories that may hold committed records which the cluster does not serve. The node stays ready.
func SetAside(logs *logdir.Manager) []string {
	list := slices.DeleteFunc(logs.SetAsideEntries(), func(e *discard.Entry) bool { return !e.Unserved() })
	if len(list) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("%s and may hold committed records that the cluster lacks; directories: %d, the first is %s (%s); "+
		"see gregor set-aside list, save what you need with gregor dump, and then run gregor set-aside remove",
		extension.SetAsideProblem, len(list), list[0].Path, list[0].Detail)}
}

// Unrepaired reports corrupt or lost offsets in the partitions that this broker leads. Consumers cannot
// read them, although another replica may have some of them.
func Unrepaired(logs *logdir.Manager, replicas *replica.Manager) []string {
	var list []string
	inCatalog := false
	replicas.Partitions(func(p *replica.Partition) {
		log := logs.Log(p.ID())
		if log == nil || !p.State().Leading {
			return
		}
		for _, r := range log.Quarantine() {
			if r.End > max(r.First, log.Offsets().LogStart) {
				list = append(list, fmt.Sprintf("offsets %d-%d of %v", r.First, r.End-1, p.ID()))
				inCatalog = inCatalog || p.ID().Topic == topic.RemoteLogMetadata
			}
		}
	})
	if len(list) == 0 {
		return nil
	}
	remedy := `see "Corrupt data" in docs/recovery.md`
	if inCatalog {
		remedy = "run gregor tier rebuild for " + topic.RemoteLogMetadata + ", and for other topics " + remedy
	}
	return []string{fmt.Sprintf("corrupt or lost ranges that are not repaired yet: %d, the first is %s; start any replica that is down, and if this "+
		"persists, %s", len(list), slices.Min(list), remedy)}
}

// FirstOutOfSync returns the lowest partition that counts toward a broker's metadata.ReplicaCounts.OutOfSync.
func FirstOutOfSync(img *metadata.Image, id int32) topic.Partition {
	for _, name := range img.TopicNames() {
		for i, p := range img.Topic(name).Partitions {
			if p.OutOfSync(id) {
				return topic.Partition{Topic: name, Partition: int32(i)}
			}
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
	for t := range img.Topics() {
		for _, p := range t.Partitions {
			if p.Leader >= 0 && p.OutOfSync(id) {
				n++
			}
		}
	}
	return n
}
