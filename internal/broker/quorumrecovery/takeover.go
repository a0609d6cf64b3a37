package quorumrecovery

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/broker/dircheck"
	"github.com/gregor-kafka/gregor/internal/ownership"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/quorum/recoveryplan"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/vfs"
)

// tookOverFile in metadata.log.dir shows that every startup since a takeover has had --take-over-as-only-voter.
const tookOverFile = checkpoint.TookOver

// takesOver reports whether --take-over-as-only-voter is in effect. A flag that was left in a service file must not
// remove the voters that have joined since.
func (r *Node) takesOver(o metalog.Options) bool {
	if !r.config.Bool(dircheck.TakeOverKey) || !r.exists(tookOverFile) || !o.Mode.Clustered() {
		return r.config.Bool(dircheck.TakeOverKey)
	}
	own, err := metalog.ReadCopy(o)
	stillAlone := err == nil && len(otherVoters(own.Inspection, o.NodeID)) == 0
	if stillAlone && (r.order == nil || own.Voters == nil) {
		return true
	}
	r.opts.Logger.Warn("ignoring --take-over-as-only-voter, because this node has already taken over; remove the flag")
	return false
}

// otherVoters returns the other nodes that the files of the metadata log name as voters or leaders.
func otherVoters(found metalog.Inspection, self int32) (ids []int32) {
	for _, s := range found.States {
		ids = append(append(ids, s.Voters...), s.Leader)
	}
	return slices.DeleteFunc(ids, func(id int32) bool { return id == self || id == metalog.NoNode })
}

// applyOverrides accepts a metadata loss or takes over as the only voter, if the operator has permitted that and it is
// needed. Either may be a rollback, so both are a recovery with new epochs.
func (r *Node) applyOverrides(ctx context.Context, s Startup) (err error) {
	found, permitted := s.Quorum().Inspection(), s.Dirs.Result
	others := otherVoters(found, s.Logs.NodeID())
	acceptsLoss := permitted.AcceptLoss && !permitted.Refetches && r.order == nil
	if acceptsLoss {
		r.opts.Logger.Warn("metadata was lost; continuing with the remaining metadata (--accept-metadata-loss)", "log", found.Dir, "end", s.Quorum().NextOffset())
	}
	switch {
	case found.Empty || s.Quorum().Mode().Shared():
	case permitted.TakeOver && len(others) > 0:
		err = r.continueAlone(ctx, s, "--take-over-as-only-voter", others)
	case acceptsLoss:
		err = r.continueAlone(ctx, s, "--accept-metadata-loss", nil)
	}
	if err == nil && permitted.AcceptLoss {
		err = s.Quorum().AcceptLoss()
	}
	if err != nil {
		return err
	}
	if permitted.TakeOver {
		r.opts.Logger.Warn("this node is now the only voter (--take-over-as-only-voter)", "node", s.Logs.NodeID())
		s.Quorum().TakeOver(s.Logs.MetadataDirectoryID())
	}
	switch {
	case !r.config.Bool(dircheck.TakeOverKey):
		return r.forget(tookOverFile)
	case r.exists(tookOverFile) || !r.opts.Mode.Clustered():
		return nil
	}
	return vfs.WriteFileAtomic(r.opts.FS, r.path(tookOverFile), nil)
}

// continueAlone replaces the metadata log with one in which this node is the only voter, and reads it again.
func (r *Node) continueAlone(ctx context.Context, s Startup, flag string, formerVoters []int32) error {
	order, own, err := r.Agent.ContinueAlone(ctx, flag, formerVoters)
	if err != nil {
		return fmt.Errorf("%w: %w", ownership.ErrRejected, err)
	}
	if err := errors.Join(order.Store(r.Log()), s.Quorum().Close()); err != nil {
		return err
	}
	r.order = order
	checked := s.Dirs.Result
	r.found.ClusterKnown = true // meta.properties has been written
	err = s.Reread(r.found)
	if own { // the first check still saw which topics the log had deleted
		s.Dirs.Result = checked
	}
	return err
}

// RecoverSingleNode raises the epochs and producer IDs if the metadata of a node outside a cluster has gone back. No other node can
// have the newer metadata, so an operator would have nothing to choose. The result matches ErrRestart, or is nil.
func (r *Node) RecoverSingleNode(ctx context.Context) error {
	if r.opts.Mode.Clustered() || r.order != nil || !r.opts.Rollback.Current().NeedsRecovery() {
		return nil
	}
	p, err := r.Agent.Recover(ctx, recoveryplan.Request{Execute: true}, "the metadata has gone back, and this single node recovers by itself; repeat recent changes of configs, ACLs and users")
	if err == nil && !p.Executed {
		err = errors.New(p.Refusal)
	}
	if err != nil {
		r.opts.Logger.Warn("cannot recover the metadata automatically", "err", err)
	}
	return r.Restarting()
}

// Notices reports an unattended recovery until the next startup, because no operator may know of it.
func (r *Node) Notices() []problem.Problem {
	if !r.unattended.Load() {
		return nil
	}
	return []problem.Problem{problem.MetadataWentBack.New("this node has recovered from metadata that had gone back",
		"records that were written after the newest disk are missing; repeat recent changes of configs, ACLs and users").AsNotice()}
}
