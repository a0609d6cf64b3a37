package api

import (
	"context"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator/txn"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// producerIDs hands out the producer ids of a block that the controller gave this broker.
// Ids of a block that was not used up are never used again.
type producerIDs struct {
	mu        sync.Mutex
	next, end int64
	asking    chan struct{} // closed when the request for the next block is answered, or has failed; nil: there is none
}

// take returns an id, if one is left. Else it returns a channel: to wait for if another asks for a
// block, nil if the caller has to and then to call give.
func (p *producerIDs) take() (id int64, ok bool, wait chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.next < p.end {
		p.next++
		return p.next - 1, true, nil
	}
	if wait = p.asking; wait == nil {
		p.asking = make(chan struct{})
	}
	return -1, false, wait
}

// give adds what the controller gave, which may be nothing.
func (p *producerIDs) give(first int64, count int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if count > 0 {
		p.next, p.end = first, first+int64(count)
	}
	close(p.asking)
	p.asking = nil
}

// initProducerID gives an idempotent producer a new id, and a transactional one what its coordinator has for it.
func (s *Server) initProducerID(ctx context.Context, r *Request, req *kmsg.InitProducerIDRequest) (*kmsg.InitProducerIDResponse, error) {
	if err := s.demandProducerID(r, req.TransactionalID); err != nil {
		return &kmsg.InitProducerIDResponse{ErrorCode: code(err), ProducerID: -1, ProducerEpoch: -1}, nil
	}
	var p txn.Producer
	var err error
	switch {
	case (req.ProducerID == -1) != (req.ProducerEpoch == -1):
		err = kerr.InvalidRequest
	case req.TransactionalID != nil:
		p, err = s.Transactions.Init(ctx, *req.TransactionalID, txn.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch}, req.TransactionTimeoutMillis)
	default:
		p.ID, err = s.NewProducerID(ctx)
	}
	if err != nil {
		p = txn.Nobody
	}
	resp := kmsg.NewPtrInitProducerIDResponse()
	resp.ErrorCode, resp.ProducerID, resp.ProducerEpoch = txnCode(err, r.Version >= 4), p.ID, p.Epoch
	return resp, nil
}

// NewProducerID returns an id that nobody had, or an error after which clients try again.
func (s *Server) NewProducerID(ctx context.Context) (int64, error) {
	ctx, cancel := s.briefly(ctx)
	defer cancel()
	id, err := s.nextProducerID(ctx)
	if err != nil {
		s.Logger.Warn("no producer ids could be allocated", "err", err)
		return -1, kerr.CoordinatorLoadInProgress
	}
	return id, nil
}

func (s *Server) nextProducerID(ctx context.Context) (int64, error) {
	for {
		id, ok, wait := s.producerIDs.take()
		switch {
		case ok:
			return id, nil
		case wait == nil:
			if err := s.askForProducerIDs(ctx); err != nil {
				return -1, err
			}
			continue
		}
		select {
		case <-wait:
		case <-ctx.Done():
			return -1, ctx.Err()
		}
	}
}

// askForProducerIDs gets the next block from the controller.
func (s *Server) askForProducerIDs(ctx context.Context) error {
	epoch := int64(-1)
	if b := s.Metadata().Broker(s.NodeID); b != nil {
		epoch = b.Epoch
	}
	first, count, err := s.Controller.AllocateProducerIDs(ctx, s.NodeID, epoch)
	if err != nil {
		count = 0
	}
	s.producerIDs.give(first, count)
	return err
}

func (s *Server) demandProducerID(r *Request, transactionalID *string) error {
	switch {
	case transactionalID != nil:
		return s.demand(r, acl.Write, acl.TransactionalID, *transactionalID)
	case s.Authorizer.AllowsSome(&r.Caller, acl.Write, acl.Topic):
		return nil
	}
	return s.demand(r, acl.IdempotentWrite, acl.Cluster, acl.ClusterName)
}
