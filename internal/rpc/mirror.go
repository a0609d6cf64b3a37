package rpc

import (
	"context"
	"errors"
	"fmt"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/mirror/state"
)

var errNoMirroring = errors.New("it runs Apache Kafka or a gregor release without mirroring; upgrade all nodes")

// AskMirror sends a query about a mirror to another broker.
func (p *Peers) AskMirror(ctx context.Context, broker int32, r mirroring.Request) (mirroring.Response, error) {
	return askBroker[mirroring.Response](ctx, p, broker, extension.MirrorTag, r, errNoMirroring)
}

// ChangeMirror sends a change to the active controller. It retries until ctx is done while none responds.
func (c *ClusterController) ChangeMirror(ctx context.Context, change state.Change) (state.Result, error) {
	result, err := askController(ctx, c, extension.MirrorChangeTag, change, (*controller.Controller).ChangeMirror, errNoMirroring)
	if err != nil {
		err = fmt.Errorf("the active controller: %w", err)
	}
	return result, err
}
