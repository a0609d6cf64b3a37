package broker

import (
	"context"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/uuid"
	"github.com/gregor-kafka/gregor/internal/web"
)

func (b *Broker) newHistoryID() string { return uuid.From(b.env.Random("history id")).String() }

// admit shows this node's history to other nodes and to health checks, and waits until the node may join the quorum.
func (b *Broker) admit(ctx context.Context, _ *config.Broker) error {
	b.admitting.Store(b.quorum)
	return b.quorum.Admit(ctx)
}

// verifyPeer implements peer.Options.Verify for all connections to other nodes. The only connections before admit are
// those of a new node that requests the cluster ID.
func (b *Broker) verifyPeer(address string, claim []byte) error {
	q := b.admitting.Load()
	if q == nil {
		return nil
	}
	return q.VerifyPeer(address, claim)
}

func (b *Broker) historyProblems() []string {
	q := b.admitting.Load()
	if q == nil {
		return nil
	}
	return q.HistoryProblems()
}

// addHistoryProblems explains why a running node is not ready. A node that is ready only gets a warning, because another
// node's volume must not take it out of service.
func (b *Broker) addHistoryProblems(h *web.Health) {
	if h.Ready() {
		h.Warnings = append(h.Warnings, b.historyProblems()...)
	} else {
		h.Reasons = append(h.Reasons, b.historyProblems()...)
	}
}
