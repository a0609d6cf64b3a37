package ownership

import (
	"fmt"
	"path/filepath"
)

// A Former is what a service has stored about its previous startup. The file lies outside the log directories, because
// the mount point of a missing disk looks exactly like the directory of a new node. A nil Former permits everything.
type Former struct {
	Path        string   // of the file
	ClusterID   string   // "" if the file shows only that the service has run
	MountPoints []string // of the file systems that had its directories, as far as they are known
}

// NoData returns the error for a node that would form a new cluster in dir, or nil if it may do that.
func (f *Former) NoData(dir string) error {
	if f == nil {
		return nil
	}
	return fmt.Errorf("%w: this service has run before, but there is no meta.properties in %s, so it would form a new cluster. "+
		"Mount the disk, or correct log.dirs. A node with a replaced disk needs a running controller that has the metadata. "+
		"To give up the old data and form a new cluster, delete %s", ErrRejected, dir, f.Path)
}

// NotMounted returns the error for a directory that is no longer on the file system at one of MountPoints.
func (f *Former) NotMounted(dir, point string) error {
	return fmt.Errorf("%w: the disk of %s is not mounted at %s. Mount it, or an empty disk that replaces it. "+
		"To use the directory without that disk, delete %s", ErrRejected, dir, point, f.Path)
}

// formerErrors rejects the directories or the controllers of another cluster than the former one. A mount point has such
// directories if a cluster was once formed there.
func formerErrors(e *Inputs) []error {
	f := e.Former
	if f == nil || f.ClusterID == "" || f.ClusterID == e.Logs.ClusterID {
		return nil
	}
	return []error{fmt.Errorf("%w: this service belongs to cluster %s, but its log directories or controllers belong to cluster %s. "+
		"Mount the right disk, or correct the configuration. To continue with the other cluster, delete %s",
		ErrRejected, f.ClusterID, e.Logs.ClusterID, f.Path)}
}

// formerLogErrors reports a new metadata directory among used log directories. Without partitions, those do not show
// that a metadata log has existed. NoData covers a node whose directories are all new.
func formerLogErrors(e *Inputs) []error {
	if e.Former == nil || !e.Logs.ClusterKnown {
		return nil
	}
	for _, d := range e.Logs.Dirs {
		if holdsMetadata := d.Path == filepath.Dir(e.Metadata.Dir); holdsMetadata && !d.HasMeta {
			return []error{e.Former.NoData(d.Path)}
		}
	}
	return nil
}
