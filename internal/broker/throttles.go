package broker

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker/component"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/periodic"
)

const (
	// throttleGrace is how long a temporary throttle outlasts the moves. A command sets it before it starts them.
	throttleGrace         = 10 * time.Second
	throttleCheckInterval = time.Second
)

// A throttleWatch ends one kind of temporary throttle once its moves have ended.
type throttleWatch struct {
	stored func(*metadata.Image) map[string]string // see extension.EndThrottles
	needed func(*metadata.Image) bool
}

// watchThrottles ends the throttles of commands that were interrupted. The active controller does so for reassignments. Only a broker
// knows its moves between log directories, so each broker does it for those.
func (b *Broker) watchThrottles(_ context.Context, c *config.Broker) error {
	if b.mode.Controller() {
		b.startThrottleWatch("reassignment throttles", throttleWatch{
			stored: controller.ReassignmentThrottles,
			needed: func(img *metadata.Image) bool { return !b.quorum.Leads() || controller.HasOperatorMoves(img) },
		})
	}
	if c.IsBroker() && !b.isReadOnly() {
		self := strconv.Itoa(int(b.NodeID()))
		b.startThrottleWatch("log directory throttle", throttleWatch{
			stored: func(img *metadata.Image) map[string]string { return controller.DirThrottle(img, self) },
			needed: func(*metadata.Image) bool { return b.logs.HasFutures() },
		})
	}
	return nil
}

func (b *Broker) startThrottleWatch(name string, w throttleWatch) {
	changed := make(chan struct{}, 1)
	b.quorum.Subscribe(func(_ *metadata.Image, d *metadata.Delta) {
		if slices.Contains(d.Configs, controller.MovesResource) {
			component.Signal(changed)
		}
	})
	b.started.Background(name, func(ctx context.Context) {
		for ctx.Err() == nil {
			b.endThrottles(ctx, w)
			select {
			case <-changed:
			case <-ctx.Done():
			}
		}
	})
}

// endThrottles returns when no throttle of the kind is left, or ctx ends.
func (b *Broker) endThrottles(ctx context.Context, w throttleWatch) {
	var seen map[string]string
	var idleSince time.Time
	for {
		img := b.quorum.Image()
		stored := w.stored(img)
		switch {
		case len(stored) == 0:
			return
		case !maps.Equal(stored, seen) || w.needed(img):
			seen, idleSince = stored, time.Now()
		case time.Since(idleSince) >= throttleGrace:
			idleSince = time.Now()
			ended, err := b.controller.EndThrottles(ctx, extension.EndThrottles{Entries: stored})
			if ended > 0 {
				b.logger.Info("restored the throttle configs of moves that have ended", "configs", ended)
			} else if err != nil && ctx.Err() == nil {
				b.logger.Info("cannot restore the throttle configs of moves that have ended; retrying", "err", err)
			}
		}
		if !periodic.Wait(ctx, throttleCheckInterval) {
			return
		}
	}
}
