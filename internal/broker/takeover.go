package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/broker/dircheck"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/ownership"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/vfs"
)

// tookOverFile in metadata.log.dir shows that every startup since a takeover has had --take-over-as-only-voter.
const tookOverFile = checkpoint.TookOver

// takesOver reports whether --take-over-as-only-voter is in effect. A flag that was left in a service file must not
// remove the voters that have joined since.
func (r *recovery) takesOver(o metalog.Options) bool {
	if !r.config.Bool(dircheck.TakeOverKey) || !r.exists(tookOverFile) || !o.Mode.Clustered() {
		return r.config.Bool(dircheck.TakeOverKey)
	}
	own, err := metalog.ReadCopy(o)
	if err == nil && len(otherVoters(own.Inspection, o.NodeID)) == 0 && (r.order == nil || own.Voters == nil) {
		return true
	}
	r.b.logger.Warn("ignoring --take-over-as-only-voter, because this node has already taken over; remove the flag")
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
// needed. Either may continue with outdated metadata, so both are a recovery with new epochs.
func (b *Broker) applyOverrides(ctx context.Context, c *config.Broker) (err error) {
	r, found, permitted := &b.recovery, b.quorum.Inspection(), b.dirs.Result
	others := otherVoters(found, b.logs.NodeID())
	acceptsLoss := permitted.AcceptLoss && r.order == nil
	if acceptsLoss {
		b.logger.Warn("metadata was lost; continuing with the remaining metadata (--accept-metadata-loss)", "log", found.Dir, "end", b.quorum.NextOffset())
	}
	switch {
	case found.Empty || b.quorum.Mode().Shared():
	case permitted.TakeOver && len(others) > 0:
		err = b.continueAlone(ctx, c, "--take-over-as-only-voter", others)
	case acceptsLoss:
		err = b.continueAlone(ctx, c, "--accept-metadata-loss", nil)
	}
	if err == nil && permitted.AcceptLoss {
		err = b.quorum.AcceptLoss()
	}
	if err != nil {
		return err
	}
	if permitted.TakeOver {
		b.logger.Warn("this node is now the only voter (--take-over-as-only-voter)", "node", b.logs.NodeID())
		b.quorum.TakeOver(b.logs.MetadataDirectoryID())
	}
	switch {
	case !c.Bool(dircheck.TakeOverKey):
		return r.forget(tookOverFile)
	case r.exists(tookOverFile) || !b.mode.Clustered():
		return nil
	}
	return vfs.WriteFileAtomic(b.fs, r.path(tookOverFile), nil)
}

// continueAlone replaces the metadata log with one in which this node is the only voter, and reads it again.
func (b *Broker) continueAlone(ctx context.Context, c *config.Broker, flag string, formerVoters []int32) error {
	r := &b.recovery
	order, own, err := r.agent.ContinueAlone(ctx, flag, formerVoters)
	if err != nil {
		return fmt.Errorf("%w: %w", ownership.ErrRejected, err)
	}
	if err := errors.Join(order.Store(r.Log()), b.quorum.Close()); err != nil {
		return err
	}
	r.order = order
	checked := b.dirs.Result
	r.found.ClusterKnown = true // meta.properties has been written
	err = b.checkOwnership(c, r.found)
	if own { // the first check still saw which topics the log had deleted
		b.dirs.Result = checked
	}
	return err
}
