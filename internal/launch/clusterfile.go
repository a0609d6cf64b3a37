package launch

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/ownership"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/properties"
	"github.com/gregor-kafka/gregor/vfs"
)

// ClusterFileVariable sets gregor serve --cluster-file. The unit of the packages uses it, because a variable still applies
// after an operator has replaced the unit's command.
const ClusterFileVariable = "GREGOR_CLUSTER_FILE"

// The keys of a cluster file. deploy/systemd/scripts/postinstall.sh writes them too. The second one repeats.
const (
	clusterIDKey  = "cluster.id"
	mountPointKey = "mount.point"
)

// A ClusterFile stores which cluster a service belongs to, and where its disks are mounted. It implements broker.ClusterFile.
type ClusterFile struct {
	path   string
	mounts mounts
}

// NewClusterFile returns the file at path, which need not exist.
func NewClusterFile(path string) *ClusterFile { return &ClusterFile{path, hostMounts()} }

// Check returns what the previous startup has stored, or nil if there was none. It fails if the disk of one of
// the directories is not mounted. The node could otherwise take the mount point for a new disk, and store records there
// that the real disk hides later.
func (c *ClusterFile) Check(dirs ...string) (*ownership.Former, error) {
	former := c.read()
	for _, dir := range dirs {
		if err := c.checkMounted(former, dir); err != nil {
			return nil, err
		}
	}
	return former, nil
}

func (c *ClusterFile) checkMounted(former *ownership.Former, dir string) error {
	isMissing := func(point string) bool { return c.mounts.lacks(point, dir) }
	if former != nil {
		if i := slices.IndexFunc(former.MountPoints, isMissing); i >= 0 {
			return former.NotMounted(dir, former.MountPoints[i])
		}
	}
	_, err := os.Stat(filepath.Join(dir, checkpoint.MetaPropertyFile))
	if isNew := errors.Is(err, fs.ErrNotExist); !isNew {
		return nil
	}
	configured := c.mounts.configured()
	if i := slices.IndexFunc(configured, isMissing); i >= 0 {
		return fmt.Errorf("%w: the disk of %s is not mounted at %s. Mount it, or remove it from %s",
			ownership.ErrRejected, dir, configured[i], c.mounts.fstab)
	}
	return nil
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
			former.MountPoints = append(former.MountPoints, entry.Value)
		}
	}
	return former
}

// Store makes the file describe this startup, and syncs it. It writes nothing if the file is up to date.
func (c *ClusterFile) Store(clusterID string, dirs ...string) error {
	former := c.read()
	var points []string
	if former != nil { // a directory may return to log.dirs before its disk does
		points = slices.Clone(former.MountPoints)
	}
	for _, dir := range dirs {
		points = append(points, c.mounts.pointOf(dir))
	}
	points = slices.Compact(slices.Sorted(slices.Values(points)))
	if former != nil && former.ClusterID == clusterID && slices.Equal(former.MountPoints, points) {
		return nil
	}
	text := []byte("# Written by gregor. Delete this file only to let the service form or join another cluster.\n")
	text = fmt.Appendf(text, "%s=%s\n", clusterIDKey, properties.Escape(clusterID))
	for _, point := range points {
		text = fmt.Appendf(text, "%s=%s\n", mountPointKey, properties.Escape(point))
	}
	return vfs.WriteFileAtomic(vfs.OS, c.path, text)
}
