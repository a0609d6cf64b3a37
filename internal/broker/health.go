package broker

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/topic"
	"github.com/gregor-kafka/gregor/internal/web"
)

// health reports whether this node can do its work and, if not, the causes and remedies. It never waits for a disk or
// for another node. The state determines which fields of the Broker are set and may be read.
func (b *Broker) health() web.Health {
	h := web.Health{State: web.State(b.state.Load())}
	if err := b.frozen.Load(); err != nil {
		h.Reasons = append(h.Reasons, fmt.Sprintf("metadata is frozen because a committed change cannot be applied: %v", *err))
	}
	switch h.State {
	case web.Starting:
		h.Reasons = slices.Concat(h.Reasons, b.kafkaVoterProblems(), b.historyProblems())
		if why := b.recovery.stopped.Load(); why != nil {
			h.Reasons = append(h.Reasons, *why)
		} else if b.mode.Clustered() {
			h.Reasons = append(h.Reasons, "joining the cluster, which needs a majority of the controllers to be running and reachable")
		}
	case web.Recovery:
		h.Reasons = slices.Concat(h.Reasons, []string{loadingReason(b.logs.Progress())}, b.storageProblems())
	case web.Running:
		h.Reasons = slices.Concat(h.Reasons, b.storageProblems(), b.replicaProblems(), b.clusterProblems())
		h.Warnings = slices.Concat(b.slowDiskProblems(), b.rewindProblems(), b.tierProblems(), b.setAsideProblems())
		b.addHistoryProblems(&h)
	case web.ShuttingDown:
		h.Reasons = append(h.Reasons, b.storageProblems()...)
	}
	return h
}

// loadingReason describes the progress of log loading.
func loadingReason(p logdir.Progress) string {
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

func (b *Broker) storageProblems() (list []string) {
	for _, d := range b.logs.Statuses() {
		if d.Err != nil {
			list = append(list, fmt.Sprintf("log directory %s is offline: %v; repair or replace the disk, then restart the broker", d.Path, d.Err))
		}
	}
	for _, p := range b.disks.current.Load().problems {
		list = append(list, b.disks.explain(p))
	}
	if err := b.quorum.Stalled(); err != nil {
		list = append(list, err.Error())
	}
	return list
}

// replicaProblems names the first offline replica and counts the others.
func (b *Broker) replicaProblems() []string {
	if b.replicas == nil {
		return nil
	}
	offline := b.replicas.Offline()
	if len(offline) == 0 {
		return nil
	}
	first := slices.MinFunc(slices.Collect(maps.Keys(offline)), topic.Partition.Compare)
	return []string{fmt.Sprintf("offline replicas: %d, the first is %v: %v; the broker's log has the cause of each", len(offline), first, offline[first])}
}

func (b *Broker) clusterProblems() []string {
	if problem := b.standing().Problem; problem != "" {
		return append([]string{problem}, b.kafkaVoterProblems()...)
	}
	return nil
}

// stalledDirs reports for each log directory whether its disk has stalled.
func (b *Broker) stalledDirs() map[string]bool {
	dirs := map[string]bool{}
	for _, d := range b.logs.Statuses() {
		dirs[d.Path] = false
	}
	for _, p := range b.disks.current.Load().problems {
		dirs[p.path] = p.stalled
	}
	return dirs
}
