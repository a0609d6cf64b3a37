package rpc

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

// A ProducerIDSource allocates blocks of producer IDs. It is the controller, on this node or on another one.
type ProducerIDSource interface {
	AllocateProducerIDs(ctx context.Context, broker int32, brokerEpoch int64) (first int64, count int, err error)
}

// A ProducerIDAllocator hands out producer IDs from blocks that it requests from the controller (KIP-730). IDs that are left
// in a block at shutdown are never used. Next may be called concurrently. (Kafka class RPCProducerIdManager.)
type ProducerIDAllocator struct {
	NodeID     int32
	Controller ProducerIDSource
	Metadata   func() *metadata.Image // the source of this broker's epoch
	Timeout    time.Duration          // how long Next waits for a new block
	Logger     *slog.Logger

	// mu guards the fields below. The IDs [next, end) are unused.
	//
	// Invariant: refilled is not nil only while next == end, so a new block never replaces unused IDs.
	mu        sync.Mutex
	next, end int64
	refilled  chan struct{} // closed when the pending request for a block has finished; nil if no request is pending
}

// Next returns a producer ID that has never been used. If it cannot get a block in time, it returns
// COORDINATOR_LOAD_IN_PROGRESS, which all clients retry.
func (a *ProducerIDAllocator) Next(ctx context.Context) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	id, err := a.await(ctx)
	if err != nil {
		a.Logger.Warn("failed to allocate producer IDs from the controller; the client will retry", "err", err)
		return -1, kerr.CoordinatorLoadInProgress
	}
	return id, nil
}

// Discard gives up the unused IDs of the current block.
func (a *ProducerIDAllocator) Discard() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.next = a.end
}

// await returns the next ID. When the block is used up, one caller requests a new block and the others wait for it.
func (a *ProducerIDAllocator) await(ctx context.Context) (int64, error) {
	for {
		id, ok, refilled := a.take()
		switch {
		case ok:
			return id, nil
		case refilled == nil:
			if err := a.refill(ctx); err != nil {
				return -1, err
			}
			continue
		}
		select {
		case <-refilled:
		case <-ctx.Done():
			return -1, ctx.Err()
		}
	}
}

// take returns an ID if the block has one left. Otherwise it returns the channel to wait on if another caller is already
// requesting a block, or a nil channel if this caller must call refill.
func (a *ProducerIDAllocator) take() (id int64, ok bool, refilled chan struct{}) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.next < a.end {
		a.next++
		return a.next - 1, true, nil
	}
	if refilled = a.refilled; refilled == nil {
		a.refilled = make(chan struct{})
	}
	return -1, false, refilled
}

// refill requests the next block from the controller and wakes the waiting callers, even if the request fails.
func (a *ProducerIDAllocator) refill(ctx context.Context) error {
	epoch := int64(-1)
	if b := a.Metadata().Broker(a.NodeID); b != nil {
		epoch = b.Epoch
	}
	first, count, err := a.Controller.AllocateProducerIDs(ctx, a.NodeID, epoch)
	a.mu.Lock()
	defer a.mu.Unlock()
	if err == nil {
		a.next, a.end = first, first+int64(count)
	}
	close(a.refilled)
	a.refilled = nil
	return err
}
