package member

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/config/mode"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// FindClusterID returns the cluster ID for a node whose log directories are new. It is that of the existing cluster, or a
// new ID. If noNewCluster is not nil, it is returned instead of a new ID.
func (m *Member) FindClusterID(ctx context.Context, c *config.Broker, noNewCluster error) (string, error) {
	if !slices.ContainsFunc(m.voters, func(v quorum.Voter) bool { return v.ID == m.node }) {
		ctx, cancel := context.WithTimeout(ctx, c.Milliseconds("initial.broker.registration.timeout.ms"))
		defer cancel()
		return m.fetchClusterID(ctx, m.opts.Logger)
	}
	m.cluster.Store(new(string))
	bootstrap := m.bootstrapper()
	bootstrap.NoNewCluster = noNewCluster
	id, err := bootstrap.Agree(ctx)
	if err == nil {
		m.cluster.Store(&id)
	}
	return id, err
}

// SetClusterID sets the cluster ID that this node reports to other controllers.
func (m *Member) SetClusterID(id string) { m.cluster.Store(&id) }

func (m *Member) bootstrapper() *quorum.Bootstrap {
	return &quorum.Bootstrap{NodeID: m.node, Voters: m.voters, Dial: m.dial, NewID: m.opts.NewClusterID, Preset: m.opts.PresetID, RequestTimeout: m.tuning.RequestTimeout, Logger: m.opts.Logger}
}

// clusterIDBackoff is the delay before the next controller is queried for the cluster ID.
const clusterIDBackoff = 100 * time.Millisecond

// fetchClusterID queries the controllers in turn for the cluster ID, so that a new node needs no format step before its
// first startup.
func (m *Member) fetchClusterID(ctx context.Context, logger *slog.Logger) (string, error) {
	const waiting = "new node is waiting for a controller to report the cluster id"
	source, addresses := rpc.MetadataSource{Request: m.Fetches.Request}, slices.Clone(m.bootstrap)
	for _, v := range m.voters {
		addresses = append(addresses, v.Address)
	}
	for turn, began, warned := 0, time.Now(), false; ; turn++ {
		address := addresses[turn%len(addresses)]
		within, cancel := context.WithTimeout(ctx, m.tuning.RequestTimeout)
		id, voters, err := source.ClusterAt(within, address)
		cancel()
		switch {
		case m.mode == mode.Observer && slices.Contains(voters, m.node):
			return "", fmt.Errorf("node.id=%d belongs to a voter, according to controller %s; choose an id that no other node has", m.node, address)
		case err == nil:
			return id, nil
		case errors.Is(err, rpc.ErrNoControllerListener):
			return "", fmt.Errorf("%s: %w", address, err)
		case turn < len(addresses) || warned:
		case time.Since(began) > unregisteredWarnInterval || !quorum.MayBeStarting(err):
			warned = true
			logger.Warn(waiting, "controllers", addresses, "err", err)
		case turn == len(addresses):
			logger.Info(waiting, "controllers", addresses, "err", err)
		}
		if backoff.Sleep(ctx, clusterIDBackoff) != nil {
			return "", fmt.Errorf("new node cannot get the cluster id from any of the controllers %v: %w", addresses, err)
		}
	}
}
