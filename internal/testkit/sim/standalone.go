package sim

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/registry"
	"github.com/gregor-kafka/gregor/internal/testkit/machine"
	"github.com/gregor-kafka/gregor/vfs"
)

// A standalone is a single node that holds a copy of the cluster. It has no faults of its own.
type standalone struct {
	addresses []string
	stop      context.CancelFunc
	broker    atomic.Pointer[broker.Broker] // nil while it starts
}

// startStandalone starts a node on a disk, and reports whether it has become ready. It runs until the run ends or stop is called.
func (s *simulation) startStandalone(host string, disk *vfs.Mem) (*standalone, bool) {
	ctx, stop := context.WithCancel(s.ctx)
	n := &standalone{addresses: []string{host + ":9092"}, stop: stop}
	settings := []string{
		"node.id=1", "log.dirs=/data", "listeners=PLAINTEXT://" + n.addresses[0], "auto.create.topics.enable=false", "log.cleaner.backoff.ms=1000",
		"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
	}
	if s.plan.features.registry {
		settings = append(settings, registrySetting(host))
	}
	if s.plan.features.secured {
		settings = append(settings, authorizerSettings...)
	}
	c, _, err := config.Parse(nil, "", settings)
	if err != nil {
		panic("BUG: " + err.Error())
	}
	p := machine.New(&s.network, host).NewProcess()
	o := broker.Options{Config: c, Logger: s.logger.With("node", host), Env: broker.Env{
		FS: disk, Network: p, Random: func(purpose string) io.Reader { return s.streams.Stream(host + " " + purpose) },
	}}
	o.Process.Registry = registry.New
	s.running.Go(func() {
		err := n.run(ctx, o)
		if ctx.Err() == nil {
			s.checker.violate("%s exited unexpectedly: %v", host, err)
		}
	})
	return n, s.await("startup of "+host, serviceTimeout, func() error {
		if n.broker.Load() == nil {
			return errors.New("it is not ready")
		}
		return nil
	})
}

func (n *standalone) run(ctx context.Context, o broker.Options) error {
	b, err := broker.Start(ctx, o)
	if err != nil {
		return err
	}
	n.broker.Store(b)
	return serve(ctx, b)
}

// serve waits until ctx ends or the broker fails, and then closes it.
func serve(ctx context.Context, b *broker.Broker) error {
	select {
	case <-ctx.Done():
	case <-b.Done():
	}
	within, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return b.Close(within)
}

// checkCopy checks what a copy of the cluster has apart from its contents.
func (s *simulation) checkCopy(ctx context.Context, n *standalone, schemas map[int32]string) error {
	if n.broker.Load().Quorum().Image().Topic(forbiddenTopic) != nil {
		return errors.New("the copy has the forbidden topic")
	}
	return s.findSchemas(ctx, n.addresses, schemas)
}
