package rpc

import (
	"context"
	"errors"
	"fmt"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/undeletion"
	"github.com/gregor-kafka/gregor/internal/undelete/state"
)

// ErrNoUndelete means that another node does not know about deleted topics.
var ErrNoUndelete = errors.New("it runs Apache Kafka or a gregor release that cannot undelete topics; upgrade all nodes")

// AskDeleted sends a request about a deleted topic to another broker.
func (p *Peers) AskDeleted(ctx context.Context, broker int32, r undeletion.Request) (undeletion.Response, error) {
	return askBroker[undeletion.Response](ctx, p, broker, extension.UndeleteTag, r, ErrNoUndelete)
}

// ChangeDeleted sends a change to the active controller. It retries until ctx is done while none responds.
func (c *ClusterController) ChangeDeleted(ctx context.Context, change state.Change) (state.Result, error) {
	result, err := askController(ctx, c, extension.UndeleteChangeTag, change, (*controller.Controller).ChangeDeleted, ErrNoUndelete)
	if err != nil {
		err = fmt.Errorf("the active controller: %w", err)
	}
	return result, err
}
