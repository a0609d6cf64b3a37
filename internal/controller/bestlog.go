package controller

import (
	"context"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/bestlog"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// This file runs best-log elections. Package bestlog has their rules, and logSurvey has their inputs.

// AnnounceLogReports returns the feature with which a broker promises to call ReportLogs.
func AnnounceLogReports() metadata.BrokerFeature {
	return metadata.BrokerFeature{Name: extension.LogPositionsFeature, MaxSupportedVersion: 1}
}

func reportsLogs(b *metadata.Broker) bool {
	return b != nil && slices.ContainsFunc(b.Features, func(f metadata.BrokerFeature) bool {
		return f.Name == extension.LogPositionsFeature
	})
}

// hasUnverifiedISR reports whether the last member of a partition's ISR may lack committed records. See keepLastISR.
func hasUnverifiedISR(p *metadata.Partition) bool {
	return p.Leader == metadata.NoLeader && recovering(p) && len(p.ISR) > 0
}

// standingOf returns the replicas that have all committed records, and the last leader of a partition that has none.
func standingOf(p *metadata.Partition) (complete, lastLeader []int32) {
	if hasUnverifiedISR(p) {
		return nil, p.ISR
	}
	return slices.Concat(p.ISR, p.ELR), p.LastKnownELR
}

// bestLogElections collects the elections of one decision.
type bestLogElections struct {
	survey  *logSurvey
	changes *partitionChanges
	now     time.Time

	records []metadata.Record
	absent  []int32 // the brokers that an election has stopped waiting for
	example topic.Partition
}

// consider elects the best log of a partition that has no leader, unless the election has to wait.
func (e *bestLogElections) consider(t *metadata.Topic, n int32) {
	p := t.Partitions[n]
	img := e.changes.img
	// Without an active broker that reports its log there is nothing to compare, and Kafka's rules apply.
	canReport := func(id int32) bool { return img.Broker(id).Active() && reportsLogs(img.Broker(id)) }
	if !slices.ContainsFunc(p.Replicas, canReport) {
		return
	}
	c := e.changes.of(t, p)
	replicas, waited := e.survey.replicas(img, t, n, e.now)
	d := bestlog.Decide(replicas, c.rules.Unclean)
	if !d.Due(waited) {
		return
	}
	c.best = d.Best
	c.compared = &d
	if r, _ := c.record(); r != nil {
		r.TopicID, r.PartitionID = t.ID, n
		e.records = append(e.records, r)
		e.example = topic.Partition{Topic: t.Name, Partition: n}
		e.absent = append(e.absent, exclude(d.Awaited, e.absent)...)
	}
}

// addComparison adds to the record of an election what the replicas need to know about the comparison of their logs.
func addComparison(r *metadata.PartitionChangeRecord, before *metadata.Partition, d *bestlog.Decision) {
	otherLeader := r.Leader != d.Best // the comparison describes only the log of its winner
	logUnusable := d.Log.End == 0     // it is empty or unknown, or may lack records below its end
	noFollowers := len(before.Replicas) == 1
	if otherLeader || logUnusable || noFollowers {
		return
	}
	// A follower that returns late can tell from this that the winner had its records, even if they are deleted by
	// then.
	e := metadata.PartitionChangeRecordElectedLog{
		LeaderEpoch: before.LeaderEpoch + 1,
		LastEpoch:   d.Log.Epoch,
		EndOffset:   d.Log.End,
	}
	// After an unclean election in between, the winner may have other records at the deleted offsets.
	if before.CleanBetween(d.MissedStart.Epoch, d.Log.Epoch) {
		e.DeleteBefore = d.MissedStart.Offset
	}
	r.ElectedLogs = append(r.ElectedLogs, e)
}

func (c *Controller) newBestLogElections(img *metadata.Image, g decisionContext) *bestLogElections {
	return &bestLogElections{survey: c.surveyAt(img, g), changes: newPartitionChanges(img, &g.Rules, nil), now: g.now}
}

func (c *Controller) logElections(e *bestLogElections) {
	switch {
	case len(e.absent) > 0:
		c.opts.Logger.Warn("elected the best available logs without comparing all replicas; the other brokers will set aside any records that only they have",
			"partitions", len(e.records),
			"example", e.example,
			"brokers", e.absent)
	case len(e.records) > 0:
		c.opts.Logger.Info("elected the best logs of partitions that had no in-sync or eligible replica",
			"partitions", len(e.records),
			"example", e.example)
	}
}

// ReportLogs stores a broker's reports, and runs the elections that were waiting only for them. From the reports
// of leaders it stores how far their partitions have come. It ignores stale reports.
func (c *Controller) ReportLogs(ctx context.Context, broker int32, brokerEpoch int64, reports []bestlog.Report) error {
	e, err := c.decide(ctx, false,
		func(img *metadata.Image, g decisionContext) ([]metadata.Record, *bestLogElections, error) {
			b := img.Broker(broker)
			if err := checkBrokerEpoch(b, broker, brokerEpoch); err != nil {
				return nil, nil, err
			}
			e := c.newBestLogElections(img, g)
			var reached []metadata.Record
			for i := range reports {
				if r := reachedOffset(img, broker, &reports[i]); r != nil {
					reached = append(reached, r)
				}
			}
			if len(reached) > 0 { // a request has reports either of leaders or of partitions without one
				return reached, e, nil
			}
			// surveyAt has returned a temporary survey. The error makes the broker send its reports again.
			if e.survey != c.survey {
				return nil, nil, reject(NotController, "this node is not the active controller of a multi-node cluster")
			}
			seen := make(map[partitionKey]bool, len(reports))
			for i := range reports {
				key := partitionKey{reports[i].TopicID, reports[i].Partition}
				// A second election of the same partition would be decided on its state from before the first one.
				if t := e.survey.store(img, b, &reports[i], g.now); t != nil && !seen[key] {
					seen[key] = true
					e.consider(t, key.number)
				}
			}
			return e.records, e, nil
		})
	if err == nil {
		c.logElections(e)
	}
	return err
}

// electBestLogs runs the elections whose wait is over. It does not wait for the commit.
func (c *Controller) electBestLogs() {
	for more := true; more; {
		v := propose(context.Background(), c, false,
			func(img *metadata.Image, g decisionContext) ([]metadata.Record, *bestLogElections, error) {
				e := c.newBestLogElections(img, g)
				e.survey.refresh(img, g.now)
				for t, n := range img.Leaderless() {
					if len(e.records) == recordsMax {
						break
					}
					e.consider(t, n)
				}
				return e.records, e, nil
			})
		if v.err != nil {
			return
		}
		c.logElections(v.response)
		more = len(v.response.records) == recordsMax
	}
}

// reportPollInterval is how often a request checks whether the reports that it needs have arrived.
const reportPollInterval = 100 * time.Millisecond

// awaitLogReports waits until the running brokers have reported their logs of some partitions, or of all if partitions
// is nil. It gives up after bestlog.ShortWait. A new controller also waits for fenced brokers, which may not have found
// it yet.
func (c *Controller) awaitLogReports(ctx context.Context, partitions []topic.Partition) error {
	for range bestlog.ShortWait / reportPollInterval {
		pending, err := c.decide(ctx, false,
			func(img *metadata.Image, g decisionContext) ([]metadata.Record, bool, error) {
				list := partitions
				survey := c.surveyAt(img, g)
				if list == nil {
					list = ElectUnclean.candidates(img)
				}
				// A new controller takes every fenced broker for down, and could pass over a running one with the best
				// log.
				isNew := survey == c.survey && g.now.Sub(survey.began) < bestlog.ShortWait
				return nil, slices.ContainsFunc(list, func(at topic.Partition) bool {
					d, waited := survey.uncleanDecision(img, at, g.now)
					moreMayReport := !d.Due(waited) || isNew && len(d.Awaited) > 0
					return d.Best != bestlog.NoBroker && moreMayReport
				}), nil
			})
		if err != nil || !pending {
			return err
		}
		if err := backoff.Sleep(ctx, reportPollInterval); err != nil {
			return err
		}
	}
	return nil
}

// uncleanDecision decides a requested unclean election. The partition need not exist.
func (s *logSurvey) uncleanDecision(
	img *metadata.Image, at topic.Partition, now time.Time,
) (_ bestlog.Decision, waited time.Duration) {
	if p := img.Partition(at); p == nil || p.Leader != metadata.NoLeader {
		return bestlog.Decision{Best: bestlog.NoBroker}, 0
	}
	replicas, waited := s.replicas(img, img.Topic(at.Topic), at.Partition, now)
	return bestlog.Decide(replicas, true), waited
}

// PendingElections describes those of the partitions that have no leader. With withReplicas, it first waits for the
// reports as an unclean election does, and includes what each replica lacks.
func (c *Controller) PendingElections(
	ctx context.Context, partitions []topic.Partition, withReplicas bool,
) ([]bestlog.Status, error) {
	if len(partitions) > bestlog.PartitionsMax {
		return nil, reject(InvalidRequest, "the request names more than %d partitions; split it into smaller requests",
			bestlog.PartitionsMax)
	}
	if withReplicas && len(partitions) > 0 {
		if err := c.awaitLogReports(ctx, partitions); err != nil {
			return nil, err
		}
	}
	return c.decide(ctx, false,
		func(img *metadata.Image, g decisionContext) (_ []metadata.Record, list []bestlog.Status, _ error) {
			survey := c.surveyAt(img, g)
			changes := newPartitionChanges(img, &g.Rules, nil)
			for _, at := range partitions {
				t, p := img.Topic(at.Topic), img.Partition(at)
				if p == nil || p.Leader != metadata.NoLeader {
					continue
				}
				change := changes.of(t, p)
				replicas, waited := survey.replicas(img, t, at.Partition, g.now)
				s := bestlog.Decide(replicas, change.rules.Unclean).Status(waited)
				// Report the replica that an unclean election would choose. This change produces no record.
				change.election = electUnclean
				change.best = s.Best
				s.Topic = at.Topic
				s.Partition = at.Partition
				s.Best = change.outcome().Leader
				if withReplicas {
					s.Replicas = replicas.Choices()
				}
				list = append(list, s)
			}
			return nil, list, nil
		})
}
