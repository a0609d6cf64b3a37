package rebuilder

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/gregor-kafka/gregor/internal/backoff"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

// acceptLossBackoffMax is long, because a survey makes every node read its metadata log.
const acceptLossBackoffMax = 5 * time.Minute

// recoveredAbove reports whether a recovery has put this leader above all epochs of a stopped node. Only then may that
// node drop its metadata. Otherwise its replicas may hold other records than their leaders in the same leader epochs, and
// would join the ISR without a comparison.
func (r *Report) recoveredAbove(stopped *Report) bool {
	return r.Epoch >= metadata.RecoveryEpoch(stopped.UsedEpoch)
}

// AcceptLoss makes this stopped node set its metadata aside and restart, once that is safe. It retries until ctx ends.
func (a *Agent) AcceptLoss(ctx context.Context) {
	for delay := retryBackoff; ; delay = min(2*delay, acceptLossBackoffMax) {
		err := a.tryAcceptLoss(ctx)
		if err == nil || ctx.Err() != nil {
			return
		}
		a.host.Log().Logger.Warn("--accept-metadata-loss cannot be applied, so this node keeps waiting; run gregor cluster recover", "err", err)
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
	o, leader := a.host.Log(), s.leader()
	switch {
	case leader == nil:
		return errors.New("no active controller has responded to the survey")
	case !leader.recoveredAbove(s.report(o.NodeID)):
		return fmt.Errorf("the quorum of node %d may reuse this node's leader epochs, because no recovery has raised them", leader.ID)
	}
	return a.accept(&Order{ClusterID: o.ClusterID, Node: o.NodeID})
}
