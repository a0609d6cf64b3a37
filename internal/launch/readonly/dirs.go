package readonly

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/parallel"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

const metadataLogName = topic.ClusterMetadata + "-0"

// A Dir is one log directory.
type Dir struct {
	Path   string
	Served int // how many partitions are served from it

	meta           checkpoint.MetaProperties // as found
	hasMetadataLog bool
	missedRename   bool // it has a topic under the name from before an undelete
	replicas       []*Replica
}

// String says whose directory it was, and how much of it is served.
func (d *Dir) String() string {
	owner := fmt.Sprintf("node %d", d.meta.NodeID)
	if d.meta.NodeID == checkpoint.NoNode {
		owner = "unknown node"
	}
	return fmt.Sprintf("%s; serving %d of its %s", owner, d.Served, human.Count(len(d.replicas), "partition"))
}

func (d *Dir) file(name string) string { return filepath.Join(d.Path, name) }

// id returns the directory ID that the broker sees. The stored one may be missing, or be that of a cloned disk.
func (d *Dir) id() uuid.UUID { return derivedID("directory", d.Path) }

// derivedID returns an ID that is the same at each startup, so that mirrors and incremental backups can continue.
func derivedID(parts ...string) uuid.UUID {
	sum := sha256.Sum256([]byte(strings.Join(parts, "\x00")))
	sum[0] &= 0x7f // so that its text does not begin with a dash
	return uuid.UUID(sum[:16])
}

func (v *View) listDirs(ctx context.Context) error {
	for _, path := range v.o.Dirs {
		d := &Dir{Path: path}
		if err := v.listDir(ctx, d); err != nil {
			return err
		}
		v.Dirs = append(v.Dirs, d)
	}
	return nil
}

// listDir finds the replicas in a directory, and hides its other subdirectories except the metadata log.
func (v *View) listDir(ctx context.Context, d *Dir) error {
	entries, err := v.fs.ReadDir(d.Path)
	if err != nil {
		return fmt.Errorf("cannot read the data directory: %w", err)
	}
	if v.inUse(d) {
		return fmt.Errorf("a running broker has locked %s, so its files keep changing; stop that broker, or serve a snapshot of the directory", d.Path)
	}
	var others []string
	for _, e := range entries {
		p, err := topic.ParsePartition(e.Name())
		switch {
		case !e.IsDir():
		case e.Name() == metadataLogName:
			d.hasMetadataLog = true
		case err == nil && topic.ValidateName(p.Topic) == nil:
			d.replicas = append(d.replicas, &Replica{dir: d, id: p})
		default:
			others = append(others, e.Name())
		}
	}
	parallel.NewPool().Each(len(d.replicas), func(i int) {
		if ctx.Err() == nil {
			v.identify(d.replicas[i])
		}
	})
	d.replicas = slices.DeleteFunc(d.replicas, func(r *Replica) bool {
		if !r.hasSegment && r.err == nil {
			others = append(others, r.id.String())
		}
		return !r.hasSegment && r.err == nil
	})
	if len(d.replicas) == 0 && !d.hasMetadataLog && !v.exists(d.file(checkpoint.MetaPropertyFile)) {
		return v.noLogDir(d, others)
	}
	v.readIdentity(d)
	return v.hideOthers(d, others)
}

func (v *View) exists(path string) bool {
	_, err := v.fs.Stat(path)
	return err == nil
}

// inUse reports whether another process has locked a directory. It takes no lock itself.
func (v *View) inUse(d *Dir) bool {
	name := d.file(checkpoint.LockFile)
	if info, err := v.o.FS.Stat(name); err != nil || !info.Mode().IsRegular() {
		return false
	}
	f, err := v.o.FS.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		return false
	}
	defer f.Close()
	return isLocked(f)
}

// noLogDir returns the error for a directory without Kafka's files. It suggests a parent or a child that has them.
func (v *View) noLogDir(d *Dir, children []string) error {
	var remedy strings.Builder
	remedy.WriteString("name a directory that was in a broker's log.dirs")
	for _, dir := range append(children, "..") {
		if v.exists(filepath.Join(d.Path, dir, checkpoint.MetaPropertyFile)) {
			remedy.WriteString(", such as " + human.Printable(d.file(dir)))
			break
		}
	}
	return fmt.Errorf("%s has no partitions and no %s; %s", d.Path, checkpoint.MetaPropertyFile, remedy.String())
}

// identify reads the topic ID of a replica, and whether it has a segment.
func (v *View) identify(r *Replica) {
	var entries []fs.DirEntry
	entries, r.err = v.fs.ReadDir(r.path())
	r.hasSegment = slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		return strings.HasSuffix(e.Name(), ".log") || strings.HasSuffix(e.Name(), ".log.swap")
	})
	if meta, err := checkpoint.ReadPartitionMetadata(v.fs, filepath.Join(r.path(), checkpoint.PartitionMetadataFile)); err == nil {
		r.topicID = meta.TopicID
	}
}

func (v *View) readIdentity(d *Dir) {
	var err error
	d.meta, err = checkpoint.ReadMetaProperties(v.fs, d.file(checkpoint.MetaPropertyFile))
	if err != nil {
		d.meta = checkpoint.MetaProperties{NodeID: checkpoint.NoNode}
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		v.warn(problem.ReadOnlyMetadata, "the cluster and the node of a directory are unknown: "+human.ErrorLine(err), "make sure that it is the directory that you mean")
	}
	if note, _ := checkpoint.ReadRestoreNote(v.fs, d.Path); note != nil && !note.Complete {
		v.warn(problem.ReadOnlyMetadata, d.Path+" is the result of an interrupted restore, so it is incomplete", "repeat the restore")
	}
}

// hideOthers hides the subdirectories that are not live partitions, and reports those that may have records.
func (v *View) hideOthers(d *Dir, names []string) error {
	var listed []string
	for _, name := range names {
		if err := v.fs.Hide(d.file(name)); err != nil {
			return err
		}
		if name != checkpoint.RemoteIndexCache && name != "lost+found" {
			listed = append(listed, human.Printable(name))
		}
	}
	v.warnOf(listed, problem.ReadOnlyUnserved, fmt.Sprintf("directories in %s are not served, because they are deleted, stray or unfinished copies, or have no segment: %d", d.Path, len(listed)),
		`see "Deleted and stray partitions" in docs/rescue.md`)
	return nil
}

// identifyCluster finds the cluster ID, and rejects directories of different clusters.
func (v *View) identifyCluster(context.Context) error {
	var first *Dir
	var unknown []string
	for _, d := range v.Dirs {
		switch {
		case d.meta.ClusterID == "":
			unknown = append(unknown, d.Path)
		case first == nil:
			first, v.clusterID = d, d.meta.ClusterID
		case d.meta.ClusterID != v.clusterID:
			return fmt.Errorf("%s belongs to cluster %q, but %s belongs to cluster %q; serve each cluster with its own process", first.Path, v.clusterID, d.Path, d.meta.ClusterID)
		}
	}
	if len(unknown) > 0 && len(v.Dirs) > 1 {
		v.warn(problem.ReadOnlyUnidentified, "these directories have no cluster ID, and are assumed to be of the same cluster as the others: "+strings.Join(unknown, ", "),
			"if they are not, serve them separately")
	}
	if first != nil {
		return nil
	}
	if v.clusterID = v.o.Broker.ClusterID; v.clusterID == "" {
		path := slices.Min(unknown)
		info, err := v.o.FS.Stat(path)
		if err != nil {
			return err
		}
		v.clusterID = derivedID("cluster", path, fmt.Sprint(info.ModTime().UnixNano())).String() // another disk may be mounted there later
	}
	return nil
}

// adopt makes a directory that of the read-only broker. It hides the files that describe its former node.
func (v *View) adopt(d *Dir) error {
	hidden := []string{metadataLogName, checkpoint.BootstrapSnapshot, checkpoint.AppliedMetadata, checkpoint.LeftAlone, checkpoint.StoppedReplicas, checkpoint.AddingReplicas, checkpoint.Reserve}
	for _, f := range checkpoint.OwnFiles {
		if f.Place == checkpoint.InMetadataDir {
			hidden = append(hidden, f.Name)
		}
	}
	for _, name := range hidden {
		if err := v.fs.Hide(d.file(name)); err != nil {
			return err
		}
	}
	meta := checkpoint.MetaProperties{ClusterID: v.clusterID, NodeID: NodeID, DirectoryID: d.id()}
	return checkpoint.WriteMetaProperties(v.fs, d.file(checkpoint.MetaPropertyFile), meta, time.Now())
}
