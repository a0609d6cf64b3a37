package marker

import (
	"context"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/parallel"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A Writer appends transaction markers and waits until they are committed. Write may be called concurrently.
type Writer struct {
	replicas *replica.Manager
	groups   *group.Coordinator
	now      func() time.Time
	timeout  time.Duration
	pool     *parallel.Pool
}

// NewWriter returns a Writer that takes the timestamps of markers from now and waits up to timeout for replication. A nil
// now stands for time.Now.
func NewWriter(replicas *replica.Manager, groups *group.Coordinator, now func() time.Time, timeout time.Duration) *Writer {
	if now == nil {
		now = time.Now
	}
	return &Writer{replicas: replicas, groups: groups, now: now, timeout: timeout, pool: parallel.NewWidePool()}
}

// An Entry is a marker and the partition to append it to.
type Entry struct {
	Partition topic.Partition
	Marker    coordinator.Marker
}

// Write appends the markers and returns the result of each one. It appends all markers before it waits for the first
// one, so that they are replicated, and if necessary synced, together.
func (w *Writer) Write(ctx context.Context, entries []Entry) []error {
	deadline := time.Now().Add(w.timeout)
	waits, errs := make([]func() error, len(entries)), make([]error, len(entries))
	var active []int // the waits that append or sync, and so must run concurrently
	var unsynced []*replica.Partition
	var encoded, batch []byte
	for i, e := range entries {
		if i == 0 || e.Marker != entries[i-1].Marker {
			encoded = e.Marker.Batch(w.now().UnixMilli())
		}
		batch = append(batch[:0], encoded...) // an append modifies the batch
		var isActive bool
		if waits[i], isActive = w.begin(ctx, e, batch, deadline, &unsynced); isActive {
			active = append(active, i)
		}
	}
	var together commitlog.Together
	for _, p := range unsynced {
		p.StartSync(&together)
	}
	together.Start()
	w.pool.Each(len(active), func(n int) {
		i := active[n]
		errs[i], waits[i] = waits[i](), nil
	})
	for i, wait := range waits {
		if wait != nil {
			errs[i] = wait()
		}
	}
	return errs
}

// begin appends the batch of a marker and returns a function that waits until it is committed. active reports whether that function
// still has to append the marker through the group coordinator, or to sync it. It adds the partition to unsynced if
// flush.messages requires a sync, which the caller must start.
func (w *Writer) begin(
	ctx context.Context, e Entry, batch []byte, deadline time.Time, unsynced *[]*replica.Partition,
) (wait func() error, active bool) {
	m := e.Marker
	partition, err := w.replicas.Partition(e.Partition)
	switch {
	case err != nil:
		return func() error { return err }, false
	case m.ProducerID < 0 || m.ProducerEpoch < 0:
		return func() error { return commitlog.ErrInvalidProducerEpoch }, false
	case e.Partition.Topic == topic.ConsumerOffsets:
		return func() error {
			if err := w.groups.WriteMarker(ctx, e.Partition.Partition, m); err != nil || !m.NeedsSync() {
				return err
			}
			return partition.Sync(ctx, deadline)
		}, true
	}
	tenure := partition.Tenure()
	info, err := partition.Append(batch, replica.AppendOptions{
		Origin:             record.Coordinator,
		TransactionVersion: m.TransactionVersion,
		AllInSync:          true,
		LeaderEpoch:        replica.NoEpoch,
		IfUnconfirmed:      m.IfUnconfirmed,
		SyncLater:          true,
	})
	if err != nil {
		return func() error { return err }, false
	}
	if info.FlushTo > 0 {
		*unsynced = append(*unsynced, partition)
	}
	return func() error {
		if m.NeedsSync() {
			if err := partition.Sync(ctx, deadline); err != nil {
				return err
			}
		}
		return partition.AwaitCommitted(ctx, tenure, info.LastOffset+1, deadline)
	}, m.NeedsSync()
}
