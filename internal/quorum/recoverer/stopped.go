package recoverer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/recoveryplan"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// stoppedBackoffMax is long, because a survey makes every node read its metadata log.
const stoppedBackoffMax = 5 * time.Minute

// stoppedPatience is how long a stopped node lets the other nodes start before its log asks for an operator.
const stoppedPatience = 30 * time.Second

// StoppedRemedy says what to do about a node that has stopped to keep its metadata.
const StoppedRemedy = "run gregor cluster recover, which shows the node with the newest metadata; if the voters were started on the wrong disks, " +
	`correct that and restart this node; see "The voters have lost metadata" in docs/recovery.md`

const unattendedCause = "the voters have lost metadata, and have not been used since"

// recoveredAbove reports whether a recovery has put this leader above all epochs of a stopped node. Only then may that
// node drop its metadata. Otherwise its replicas may hold other records than their leaders in the same leader epochs,
// and would join the ISR without a comparison.
func (r *Report) recoveredAbove(stopped *Report) bool {
	return r.Epoch >= metadata.RecoveryEpoch(stopped.UsedEpoch)
}

// AcceptLoss makes this stopped node set its metadata aside and restart, once that is safe. It retries until ctx ends.
func (a *Agent) AcceptLoss(ctx context.Context) {
	a.keepTrying(ctx, "--accept-metadata-loss cannot be applied", a.tryAcceptLoss)
}

// RecoverUnattended continues the cluster with the metadata of this stopped node, once an operator would have nothing
// to choose. It retries until ctx ends.
func (a *Agent) RecoverUnattended(ctx context.Context) {
	self := a.host.Log().NodeID
	a.keepTrying(ctx, "the cluster cannot recover by itself", func(ctx context.Context) error {
		s, err := a.surveyOnce(ctx) // unlike a recovery, this does not delay an operator's command
		if err == nil {
			err = s.checkUndisputed(self)
		}
		if err != nil {
			return err
		}
		p, err := a.coordinate(ctx, true, unattendedCause, func(s *survey) *recoveryplan.Plan {
			// This is a new survey, so the check is repeated.
			err := s.checkUndisputed(self)
			if err == nil {
				err = s.checkReplicasSurvive(s.copies[self].Image)
			}
			if err != nil {
				return &recoveryplan.Plan{Refusal: err.Error()}
			}
			return decide(s, &self)
		})
		if err == nil && !p.Executed {
			err = errors.New(p.Refusal)
		}
		return err
	})
}

// checkUndisputed returns an error unless the metadata of a node can replace that of all others without any loss. That
// holds for one node at most.
func (s *survey) checkUndisputed(id int32) error {
	switch {
	case len(s.missing) > 0:
		return fmt.Errorf("the node at %s does not respond, and may have newer metadata", s.missing[0].Address)
	case s.leader() == nil:
		return errors.New("no active controller has responded to the survey")
	}
	heads := s.heads()
	// A stopped node has committed metadata that the quorum lacks. It must also have everything that any other node
	// has.
	i := slices.IndexFunc(heads, func(head *Report) bool {
		hasMore := func(r *Report) bool { return !head.Log.Supersedes(&r.Log) }
		return head.State == recoveryplan.Stopped && s.find(hasMore) == nil
	})
	// A running partition leader may have acknowledged records under the older metadata.
	servesPartition := func(r *Report) bool { return r.State == recoveryplan.Running && r.Leads }
	if i < 0 || s.find(servesPartition) != nil {
		return errors.New("the cluster has been used since it lost metadata, so an operator must choose a branch")
	}
	// Every stopped node makes this check, and only one of them may coordinate.
	if heads[i].ID != id {
		return fmt.Errorf("the recovery is left to node %d", heads[i].ID)
	}
	return nil
}

// checkReplicasSurvive returns an error if the newest metadata shows that only nodes which have gone back had all
// records of a partition. Their right disks may still exist.
func (s *survey) checkReplicasSurvive(newest *metadata.Image) error {
	// A node that has stopped has seen the newer metadata, so its disk has not gone back with the others.
	survives := func(id int32) bool { return s.report(id) != nil && s.report(id).State == recoveryplan.Stopped }
	for t := range newest.Topics() {
		for i, p := range t.Partitions {
			if !slices.ContainsFunc(p.ISR, survives) && !slices.ContainsFunc(p.ELR, survives) {
				return fmt.Errorf("all in-sync replicas of %s-%d may be on older disks", t.Name, i)
			}
		}
	}
	return nil
}

func (a *Agent) keepTrying(ctx context.Context, failure string, try func(context.Context) error) {
	logger := a.host.Log().Logger
	began := time.Now()
	for delay := retryBackoff; ; delay = min(2*delay, stoppedBackoffMax) {
		err := try(ctx)
		if err == nil || ctx.Err() != nil {
			return
		}
		if time.Since(began) < stoppedPatience {
			logger.Warn(failure+" yet; retrying", "err", err)
		} else {
			logger.Error(failure+", so this node keeps waiting", "err", err, "remedy", StoppedRemedy)
		}
		if backoff.Sleep(ctx, delay) != nil {
			return
		}
	}
}

func (a *Agent) tryAcceptLoss(ctx context.Context) error {
	s, err := a.surveyOnce(ctx)
	if err != nil {
		return err
	}
	o := a.host.Log()
	leader := s.leader()
	switch {
	case leader == nil:
		return errors.New("no active controller has responded to the survey")
	case !leader.recoveredAbove(s.report(o.NodeID)):
		return fmt.Errorf("the quorum of node %d may reuse this node's leader epochs, because no recovery has raised them",
			leader.ID)
	}
	return a.accept(&Order{ClusterID: o.ClusterID, Node: o.NodeID})
}
