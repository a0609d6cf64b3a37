package recoverer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/quorum/recoveryplan"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// Recover plans a recovery, and executes it if r says so. cause is for the log.
func (a *Agent) Recover(ctx context.Context, r recoveryplan.Request, cause string) (*recoveryplan.Plan, error) {
	return a.coordinate(ctx, r.Execute, cause, func(s *survey) *recoveryplan.Plan { return decide(s, r.From) })
}

// A decider turns a survey into a plan.
type decider func(*survey) *recoveryplan.Plan

func (a *Agent) coordinate(
	ctx context.Context,
	execute bool,
	cause string,
	decide decider,
) (*recoveryplan.Plan, error) {
	select {
	case a.coordinating <- struct{}{}:
		defer func() { <-a.coordinating }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	s, p, err := a.plan(ctx, decide)
	if err != nil {
		return p, err
	}
	if p.Refusal != "" || !execute {
		return p, nil
	}
	replacesWorkingQuorum := p.Epoch > 0 && s.leader() != nil
	if replacesWorkingQuorum {
		// The snapshot would lack what the quorum commits until its nodes restart, such as the fencing of the brokers.
		paused := s
		a.pause(ctx, paused, pauseMax) // ends when a controller restarts
		s, p, err = a.plan(ctx, decide)
		if err != nil || p.Epoch == 0 {
			// No controller is going to restart, so the pause must be ended, even if the request was canceled.
			a.pause(context.WithoutCancel(ctx), paused, 0)
		}
		if err != nil || p.Refusal != "" {
			return p, err
		}
	}
	order := Order{ClusterID: s.report(p.Source).ClusterID, Unattended: cause == unattendedCause}
	if p.Epoch > 0 {
		order.Snapshot, err = s.snapshot(p, nil, a.host.Log())
		if err != nil {
			return nil, err
		}
	}
	a.logPlan(cause, p)
	// The brokers come first, because they verify the Order with the controllers, whose keys change when they restart.
	var brokers, others []*Report
	for _, id := range p.Restart {
		to := s.report(id)
		if to.viaBrokerListener() {
			brokers = append(brokers, to)
		} else {
			others = append(others, to)
		}
	}
	// A canceled request must not leave some nodes with the Order and others without it.
	ctx = context.WithoutCancel(ctx)
	err = errors.Join(a.sendAll(ctx, s, brokers, order), a.sendAll(ctx, s, others, order))
	if err != nil {
		return nil, fmt.Errorf("the recovery has not reached every node; repeat the command: %w", err)
	}
	p.Executed = true
	return p, nil
}

// pause pauses the writes of all surveyed controllers. A failure does not prevent the recovery, because a node sets its
// metadata log aside if the snapshot lacks a part of it.
func (a *Agent) pause(ctx context.Context, s *survey, d time.Duration) {
	var pausing sync.WaitGroup
	for _, r := range s.reports {
		if !r.Controller {
			continue
		}
		pausing.Go(func() {
			_, err := a.request(ctx, r.controllerListener(), reportTimeout, nodeRequest{Pause: &d})
			if err != nil && d > 0 {
				a.host.Log().Logger.Warn("cannot pause a controller's changes of the metadata for the recovery",
					"node", r.ID,
					"err", err,
				)
			}
		})
	}
	pausing.Wait()
}

// WhenIdle calls f on another goroutine, once this node has finished the Request that it is coordinating, if any.
func (a *Agent) WhenIdle(f func()) {
	go func() {
		a.coordinating <- struct{}{}
		<-a.coordinating
		f()
	}()
}

func (a *Agent) plan(ctx context.Context, decide decider) (*survey, *recoveryplan.Plan, error) {
	s, err := a.survey(ctx)
	if err == nil && s.hasController() { // otherwise no broker serves its metadata, and decide rejects the recovery
		err = a.fetchHeads(ctx, s)
	}
	if err != nil {
		return nil, nil, err
	}
	return s, decide(s), nil
}

func (a *Agent) logPlan(cause string, p *recoveryplan.Plan) {
	a.host.Log().Logger.Warn("recovering the cluster metadata",
		"cause", cause,
		"source", p.Source,
		"epoch", p.Epoch,
		"voters", p.Voters,
		"notSurveyed", p.Missing,
	)
}

func (a *Agent) sendAll(ctx context.Context, s *survey, nodes []*Report, order Order) error {
	errs := make([]error, len(nodes))
	var sending sync.WaitGroup
	for i, to := range nodes {
		sending.Go(func() { errs[i] = a.send(ctx, s, to, order) })
	}
	sending.Wait()
	return errors.Join(errs...)
}

// send delivers an Order. It retries, because a node restarts if it meets the new quorum first.
func (a *Agent) send(ctx context.Context, s *survey, to *Report, order Order) error {
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	order.Node = to.ID
	r := s.signed(nodeRequest{Order: &order}, to.ID)
	for {
		_, err := a.request(ctx, to.via, transferTimeout, r)
		if err == nil {
			return nil
		}
		// A retry helps only after a network error, which neither this node's own request nor a rejection is.
		final := to.via == nil || errors.As(err, new(recoveryplan.RejectedError))
		if final || backoff.Sleep(ctx, retryBackoff) != nil {
			return fmt.Errorf("node %d: %w", to.ID, err)
		}
	}
}

// ContinueAlone returns the Order that makes this starting node the only voter, with the newest metadata that any node
// reports. It unregisters the brokers of those former voters that do not respond. flag names the cause in messages.
// own reports that the metadata is this node's.
func (a *Agent) ContinueAlone(ctx context.Context, flag string, formerVoters []int32) (_ *Order, own bool, err error) {
	o := a.host.Log()
	s, p, err := a.plan(ctx, func(s *survey) *recoveryplan.Plan { return decide(s, nil) })
	switch {
	case err != nil:
		return nil, false, err
	case s.leader() != nil:
		return nil, false, fmt.Errorf("%s would split the cluster, because node %d leads a working quorum; start this node without the flag",
			flag, s.leader().ID)
	case p.Refusal != "":
		return nil, false, fmt.Errorf("%s cannot be applied; start this node without the flag: %s", flag, p.Refusal)
	}
	p.Voters = []int32{o.NodeID}
	a.logPlan(flag, p)
	// A standalone node surveys no other node, so the lack of a report says nothing there.
	lost := slices.DeleteFunc(slices.Clone(formerVoters), func(id int32) bool {
		return s.report(id) != nil || !o.Mode.Clustered()
	})
	snapshot, err := s.snapshot(p, lost, o)
	return &Order{ClusterID: o.ClusterID, Node: o.NodeID, Snapshot: snapshot}, p.Source == o.NodeID, err
}
