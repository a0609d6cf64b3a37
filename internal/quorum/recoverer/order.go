package recoverer

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/filemode"
	"github.com/gregor-kafka/gregor/vfs"
)

// orderFile is the name of a stored Order in metadata.log.dir.
const orderFile = checkpoint.RecoveryOrder

// An Order is a decision to replace one node's metadata log. It stays on disk until it has been applied, so
// that the next startup completes it after a crash.
type Order struct {
	ClusterID string `json:"clusterId"`
	Node      int32  `json:"node"`
	Snapshot  []byte `json:"snapshot"` // nil makes the node set its log aside and fetch the leader's

	Unattended bool `json:"unattended,omitempty"` // no operator knows of it
}

// Store writes the Order durably.
func (order *Order) Store(o metalog.Options) error {
	data, err := json.Marshal(order)
	if err != nil {
		return err
	}
	if err := vfs.MkdirAll(o.FS, o.Dir, filemode.Dir); err != nil {
		return err
	}
	return metalog.WritePrivate(o.FS, filepath.Join(o.Dir, orderFile), data)
}

// HasOrder reports whether an Order is stored.
func HasOrder(o metalog.Options) bool {
	_, err := o.FS.Stat(filepath.Join(o.Dir, orderFile))
	return err == nil
}

// ReadOrder returns the stored Order, or nil.
func ReadOrder(o metalog.Options) (*Order, error) {
	if !HasOrder(o) {
		return nil, nil
	}
	path := filepath.Join(o.Dir, orderFile)
	order := new(Order)
	data, err := vfs.ReadFile(o.FS, path, metalog.CheckpointSizeMax)
	if err == nil {
		err = json.Unmarshal(data, order)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read %s: %w; remove it, start the node, and repeat gregor cluster recover",
			path, err)
	}
	return order, nil
}

// Check returns an error if the Order is for another node, or if its snapshot is corrupt.
func (order *Order) Check(o metalog.Options) error {
	path := filepath.Join(o.Dir, orderFile)
	if order.Node != o.NodeID || order.ClusterID != o.ClusterID {
		return fmt.Errorf("%s is for node %d of cluster %s; remove it", path, order.Node, order.ClusterID)
	}
	if order.Snapshot == nil {
		return nil
	}
	if _, err := metalog.DecodeCopy(order.Snapshot, o.ClusterID); err != nil {
		return fmt.Errorf("the snapshot in %s is corrupt: %w; remove the file, start the node, and repeat gregor cluster recover",
			path, err)
	}
	return nil
}

// Apply replaces the metadata log, which must be closed. It may be repeated until RemoveOrder.
func (order *Order) Apply(o metalog.Options) error {
	if err := order.Check(o); err != nil {
		return err
	}
	return metalog.Replace(o, order.Snapshot)
}

// RemoveOrder durably removes an Order that has been applied. The node must not write to its log before.
func RemoveOrder(o metalog.Options) error {
	err := o.FS.Remove(filepath.Join(o.Dir, orderFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	// Without the sync, the Order could reappear after a crash and replace a log that has grown since.
	return o.FS.SyncDir(o.Dir)
}
