package registry

import (
	"context"
	"log/slog"
	"time"

	"github.com/gregor-kafka/gregor/internal/registry/host"
	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// Preview returns a registry that answers reads from a state as a broker would, but without a cluster. It needs no Close.
func Preview(state *store.State) host.Registry {
	s := New(host.Node{Cluster: idleCluster{end: state.Next()}, Now: time.Now, Logger: slog.New(slog.DiscardHandler), ReadOnly: true}).(*Service)
	s.start.Do(func() {}) // there is no topic to follow
	s.view.Store(&view{topicID: previewTopic.ID, state: state, served: state, loaded: true})
	return s
}

var previewTopic = host.Topic{ID: uuid.UUID{1}}

// An idleCluster has the methods that a read calls, for a topic that never grows.
type idleCluster struct {
	host.Cluster
	end int64
}

func (idleCluster) Topic() (host.Topic, <-chan struct{})             { return previewTopic, nil }
func (idleCluster) Current() bool                                    { return true }
func (c idleCluster) End(context.Context, host.Topic) (int64, error) { return c.end, nil }
