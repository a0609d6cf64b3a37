package reports

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker/component"
	"github.com/gregor-kafka/gregor/internal/extension/bestlog"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

const (
	// logReportInterval is how often a broker retries its reports, and checks whether they have changed.
	logReportInterval = 500 * time.Millisecond
	// logReportRefresh is how often it repeats all of them, in case they went to a controller that was about to step down.
	logReportRefresh = 20 * time.Second
	logReportTimeout = 10 * time.Second
)

type replicaID struct {
	topicID   uuid.UUID
	partition int32
}

// A logReporter describes this broker's replicas of the partitions that have no leader to the active controller, for
// best-log elections.
type logReporter struct {
	opts    Options
	changed chan struct{} // the metadata has changed, and has such a partition

	// The reports that the controller has received since a time, under one broker epoch.
	controller  quorum.LeaderAndEpoch
	brokerEpoch int64
	since       time.Time
	sent        map[replicaID]bestlog.Report
	unsupported bool

	failing bool // the last request failed, which was logged
}

// start starts the reporter, which is idle while every partition has a leader.
func (r *logReporter) start(started *component.Stack) {
	r.opts.Quorum.Subscribe(func(img *metadata.Image, d *metadata.Delta) {
		if r.needed(img) && len(d.ChangedTopics) > 0 {
			component.Signal(r.changed)
		}
	})
	started.Background("log reports", r.run)
}

func (r *logReporter) needed(img *metadata.Image) bool {
	return img.ReplicaCounts(r.opts.Logs.NodeID()).Leaderless > 0
}

func (r *logReporter) run(ctx context.Context) {
	for ctx.Err() == nil {
		var again <-chan time.Time
		if r.needed(r.opts.Image()) {
			err := r.pass(ctx)
			if err != nil && !r.failing && ctx.Err() == nil {
				r.opts.Logger.Info("cannot report the logs of offline partitions to the controller; retrying", "err", err)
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
	controller, epoch := r.opts.Quorum.Leader(), r.opts.Lifecycle.Epoch()
	if r.sent == nil || controller != r.controller || epoch != r.brokerEpoch || time.Since(r.since) >= logReportRefresh {
		r.controller, r.brokerEpoch, r.since, r.sent, r.unsupported = controller, epoch, time.Now(), map[replicaID]bestlog.Report{}, false
	}
	switch {
	case r.unsupported:
		return nil
	case r.opts.Disks.Stalled():
		return errDiskStalled
	}
	due := slices.DeleteFunc(r.opts.Replicas.LeaderlessLogs(), func(l bestlog.Report) bool { return r.sent[replicaID{l.TopicID, l.Partition}] == l })
	for batch := range slices.Chunk(due, bestlog.PartitionsMax) {
		switch err := r.opts.sendLogs(ctx, r.brokerEpoch, batch); {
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

func (o *Options) sendLogs(ctx context.Context, brokerEpoch int64, batch []bestlog.Report) error {
	ctx, cancel := context.WithTimeout(ctx, logReportTimeout)
	defer cancel()
	if o.Quorum.Leads() {
		return o.Controller.ReportLogs(ctx, o.Logs.NodeID(), brokerEpoch, batch)
	}
	return rpc.SendLogReports(ctx, o.Active, o.Logs.NodeID(), brokerEpoch, batch)
}
