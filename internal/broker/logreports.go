package broker

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/bestlog"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/rpc"
)

const (
	// logReportInterval is how often a broker retries its reports, and checks whether they have changed.
	logReportInterval = 500 * time.Millisecond
	// logReportRefresh is how often it repeats all of them, in case they went to a controller that was about to step down.
	logReportRefresh = 20 * time.Second
	logReportTimeout = 10 * time.Second
)

// A logReporter describes this broker's replicas of the partitions that have no leader to the active controller, for
// best-log elections. The controller cannot request that, because a dedicated one has no credentials for the brokers' listeners.
type logReporter struct {
	b       *Broker
	changed chan struct{} // the metadata has changed, and has such a partition

	// The reports that the controller has received since a time, under one broker epoch.
	controller  quorum.LeaderAndEpoch
	brokerEpoch int64
	since       time.Time
	sent        map[replicaID]bestlog.Report
	unsupported bool

	failing bool // the last request failed, which was logged
}

// startLogReports starts the logReporter of a broker in a multi-node cluster. It is idle while every partition has a leader.
func (b *Broker) startLogReports() {
	if !b.mode.Clustered() {
		return
	}
	r := &logReporter{b: b, changed: make(chan struct{}, 1)}
	b.quorum.Subscribe(func(img *metadata.Image, d *metadata.Delta) {
		if r.needed(img) && len(d.ChangedTopics) > 0 {
			select {
			case r.changed <- struct{}{}:
			default:
			}
		}
	})
	b.background("log reports", r.run)
}

func (r *logReporter) needed(img *metadata.Image) bool {
	return img.ReplicaCounts(r.b.logs.NodeID()).Leaderless > 0
}

func (r *logReporter) run(ctx context.Context) {
	for ctx.Err() == nil {
		var again <-chan time.Time
		if r.needed(r.b.image()) {
			err := r.pass(ctx)
			if err != nil && !r.failing && ctx.Err() == nil {
				r.b.logger.Info("cannot report the logs of offline partitions to the controller; retrying", "err", err)
			}
			r.failing, again = err != nil, time.After(logReportInterval)
		} else {
			r.sent = nil
		}
		select {
		case <-r.changed:
		case <-again:
		case <-ctx.Done():
		}
	}
}

// pass sends the reports that the active controller does not have.
func (r *logReporter) pass(ctx context.Context) error {
	b := r.b
	controller, epoch := b.quorum.Leader(), b.lifecycle.Epoch()
	if r.sent == nil || controller != r.controller || epoch != r.brokerEpoch || time.Since(r.since) >= logReportRefresh {
		r.controller, r.brokerEpoch, r.since, r.sent, r.unsupported = controller, epoch, time.Now(), map[replicaID]bestlog.Report{}, false
	}
	switch {
	case r.unsupported:
		return nil
	case b.disks.current.Load().stalled:
		return errDiskStalled
	}
	due := slices.DeleteFunc(b.replicas.LeaderlessLogs(), func(l bestlog.Report) bool { return r.sent[replicaID{l.TopicID, l.Partition}] == l })
	for batch := range slices.Chunk(due, bestlog.PartitionsMax) {
		switch err := r.send(ctx, batch); {
		case errors.Is(err, rpc.ErrNoBestLogElections):
			r.unsupported = true
			return nil
		case err != nil:
			return err
		}
		for _, l := range batch {
			r.sent[replicaID{l.TopicID, l.Partition}] = l
		}
	}
	return nil
}

func (r *logReporter) send(ctx context.Context, batch []bestlog.Report) error {
	ctx, cancel := context.WithTimeout(ctx, logReportTimeout)
	defer cancel()
	b := r.b
	if b.quorum.Leads() {
		return b.controller.ReportLogs(ctx, b.logs.NodeID(), r.brokerEpoch, batch)
	}
	return rpc.SendLogReports(ctx, b.member.active, b.logs.NodeID(), r.brokerEpoch, batch)
}
