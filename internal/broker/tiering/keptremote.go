package tiering

import (
	"context"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/tier/owner"
)

// verifyRemoteRecords ends the special treatment of the topics without segments in the tier. Their stored log start offset
// was stale, as after a crash, or tiering was switched off while this broker was down.
func (ts *Tier) verifyRemoteRecords(ctx context.Context) {
	for id, partitions := range ts.opts.Settings.KeptRemote {
		var found bool
		err := backoff.Retry(ctx, backoff.Exponential(100*time.Millisecond, 15*time.Second), func() bool {
			var err error // health reports the topic, and the failure of the store or the gate
			found, err = ts.hasRemoteSegments(ctx, partitions)
			return err == nil
		})
		if err == nil && !found {
			ts.opts.Settings.ReleaseKept(id, ts.opts.Quorum.Image)
		}
	}
}

// hasRemoteSegments lists the tier, because __remote_log_metadata may have been lost with the config.
func (ts *Tier) hasRemoteSegments(ctx context.Context, partitions []remote.Partition) (found bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	place := ts.Gate.Place()
	for _, p := range partitions {
		err := ts.Storage.ListPartition(ctx, p, func(remote.Listed) error {
			found = true
			return nil
		})
		if err != nil || found {
			return found, err
		}
	}
	if ts.opts.Quorum.Image().Topic(topic.RemoteLogMetadata) == nil {
		return false, nil // the gate verifies nothing without that topic
	}
	err := ts.Gate.Check(ctx, owner.Upload)
	if err == nil && ts.Gate.Place() != place {
		err = owner.ErrFrozen // the listing may be that of another place
	}
	return false, err
}
