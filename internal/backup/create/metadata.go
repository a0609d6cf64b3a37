package create

import (
	"context"
	"errors"
	"fmt"

	"github.com/gregor-kafka/gregor/internal/source"
)

var (
	errOtherCluster = errors.New("the brokers now belong to another cluster")
	errUnconfirmed  = errors.New("only one broker responds, and it may be cut off from its cluster")
)

// readPlacement returns the newest metadata of several brokers. A former leader would report an end that its successor has passed. If
// only one broker responds, the backup continues with its metadata and is partial.
func (r *run) readPlacement(ctx context.Context) (p *source.Placement, _ error) {
	err := r.retry(ctx, func() (err error) {
		if p, err = r.Cluster.Placement(ctx); err != nil {
			return err
		}
		if err := r.adopt(p.Metadata); err != nil {
			return err
		}
		if !p.Confirmed && !r.unconfirmed { // it waits for the other brokers only once
			return errUnconfirmed
		}
		return nil
	})
	if err != nil && !errors.Is(err, errUnconfirmed) {
		return nil, fmt.Errorf("cannot read the cluster's metadata: %w", err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.unconfirmed = !p.Confirmed
	return p, nil
}

// refresh reads the metadata from one broker. An error means that the whole cluster is unavailable.
func (r *run) refresh(ctx context.Context) (*source.Metadata, error) {
	err := r.retry(ctx, func() error {
		md, err := r.Cluster.Metadata(ctx, nil)
		if err != nil {
			return err
		}
		return r.adopt(md)
	})
	if err != nil {
		return nil, fmt.Errorf("cannot read the cluster's metadata: %w", err)
	}
	return r.latest(), nil
}

// adopt makes md the latest metadata, unless that is newer.
func (r *run) adopt(md *source.Metadata) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.metadata == nil {
		r.clusterID = md.ClusterID
	}
	if md.ClusterID != r.clusterID {
		return errOtherCluster
	}
	if r.metadata == nil || !r.Cluster.Precedes(md, r.metadata) {
		r.metadata = md
	}
	return nil
}

func (r *run) latest() *source.Metadata {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.metadata
}
