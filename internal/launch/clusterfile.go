package launch

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/gregor-kafka/gregor/internal/ownership"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/properties"
	"github.com/gregor-kafka/gregor/vfs"
)

// ClusterFileVariable sets gregor serve --cluster-file. The unit of the packages uses it, because a variable still applies
// after an operator has replaced the unit's command.
const ClusterFileVariable = "GREGOR_CLUSTER_FILE"

// The keys of a cluster file. deploy/systemd/scripts/postinstall.sh writes them too.
const (
	clusterIDKey  = "cluster.id"
	mountPointKey = "mount.point"
)

// A ClusterFile stores which cluster a service belongs to, and where its disk is mounted. It implements broker.ClusterFile.
type ClusterFile struct {
	path   string
	mounts mounts
}

// NewClusterFile returns the file at path, which need not exist.
func NewClusterFile(path string) *ClusterFile { return &ClusterFile{path, hostMounts()} }

// Check returns what the previous startup has stored, or nil if there was none. It fails if the disk of the metadata
// directory is not mounted. The node could otherwise take the mount point for a replaced disk, and fill the root file system.
func (c *ClusterFile) Check(metadataDir string) (*ownership.Former, error) {
	former := c.read()
	if former != nil && c.mounts.lacks(former.MountPoint, metadataDir) {
		return nil, former.NotMounted(metadataDir)
	}
	_, err := os.Stat(filepath.Join(metadataDir, checkpoint.MetaPropertyFile))
	if isNew := errors.Is(err, fs.ErrNotExist); !isNew {
		return former, nil
	}
	for _, point := range c.mounts.configured() {
		if c.mounts.lacks(point, metadataDir) {
			return nil, fmt.Errorf("%w: the disk of %s is not mounted at %s. Mount it, or remove it from %s",
				ownership.ErrRejected, metadataDir, point, c.mounts.fstab)
		}
	}
	return former, nil
}

// read returns nil if the file does not exist. A file that cannot be read still shows that the service has run.
func (c *ClusterFile) read() *ownership.Former {
	data, err := os.ReadFile(c.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	former := &ownership.Former{Path: c.path}
	for entry, err := range properties.ParseText(string(data)) {
		switch {
		case err != nil:
			return former
		case entry.Key == clusterIDKey:
			former.ClusterID = entry.Value
		case entry.Key == mountPointKey:
			former.MountPoint = entry.Value
		}
	}
	return former
}

// Store makes the file describe this startup, and syncs it. It writes nothing if the file is up to date.
func (c *ClusterFile) Store(metadataDir, clusterID string) error {
	now := ownership.Former{Path: c.path, ClusterID: clusterID, MountPoint: c.mounts.pointOf(metadataDir)}
	if former := c.read(); former != nil && *former == now {
		return nil
	}
	text := fmt.Sprintf("# Written by gregor. Delete this file only to let the service form or join another cluster.\n%s=%s\n%s=%s\n",
		clusterIDKey, escape(now.ClusterID), mountPointKey, escape(now.MountPoint))
	return vfs.WriteFileAtomic(vfs.OS, c.path, []byte(text))
}

// escape also protects spaces, because a parser drops those at the beginning of a value.
func escape(value string) string { return strings.ReplaceAll(properties.Escape(value), " ", `\ `) }
