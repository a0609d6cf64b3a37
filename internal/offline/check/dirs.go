package check

import (
	"context"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/offline/files"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// readLogDirs reads the directory-level files for every argument and passes their contents to the partitions. The
// metadata log is in only one directory of a broker, and also applies to the others.
func (c *checkRun) readLogDirs(ctx context.Context, all []*dirCheck) (err error) {
	topicsOf := map[string]topics{} // by cluster ID
	for _, d := range all {
		dir := d.path
		if !d.logDir {
			dir = filepath.Dir(d.path)
		}
		if d.info, err = c.readLogDir(ctx, dir, d); err != nil {
			return err
		}
		if t := d.info.topics; t.ids != nil {
			topicsOf[d.info.meta.ClusterID] = t
		}
	}
	for _, d := range all {
		if d.info.topics.ids == nil && d.info.meta.ClusterID != "" {
			d.info.topics = topicsOf[d.info.meta.ClusterID]
		}
		d.info.fillContext(d.partitions)
		d.reportZooKeeper()
	}
	c.checkNodes(all)
	return nil
}

// A node identifies a broker.
type node struct {
	cluster string
	id      int32
}

// A nodeDirs holds the log directories of one broker.
type nodeDirs struct {
	node
	dirs       []*dirCheck
	partitions map[topic.Partition]string // the directory of each partition
}

// checkNodes compares the log directories of each broker with each other and with the metadata log.
func (c *checkRun) checkNodes(all []*dirCheck) {
	var nodes []*nodeDirs
	byNode := map[node]*nodeDirs{}
	for _, d := range all {
		meta := d.info.meta
		if !d.logDir || meta.ClusterID == "" {
			continue
		}
		id := node{meta.ClusterID, meta.NodeID}
		n := byNode[id]
		if n == nil {
			n = &nodeDirs{node: id, partitions: map[topic.Partition]string{}}
			byNode[id] = n
			nodes = append(nodes, n)
		}
		n.dirs = append(n.dirs, d)
	}
	for _, n := range nodes {
		n.checkIDs()
		c.checkDuplicates(n)
		for _, d := range n.dirs {
			d.info.reportMoved(d.collector, n.partitions)
		}
		n.checkRegistration()
		n.checkAssignments()
	}
	checkClusters(all)
}

// checkIDs reports directories that have the same directory.id.
func (n *nodeDirs) checkIDs() {
	paths := map[uuid.UUID]string{}
	for _, d := range n.dirs {
		id := d.info.meta.DirectoryID
		if id.IsZero() {
			continue
		}
		if other, ok := paths[id]; ok && other != d.path {
			d.damageMeta("duplicate directory.id %v, also used by %s; "+
				"one directory is a copy of the other, and the broker does not start with both in log.dirs", id, other)
		}
		paths[id] = d.path
	}
}

func (d *dirCheck) damageMeta(format string, args ...any) {
	d.damage(filepath.Join(d.path, checkpoint.MetaPropertyFile), -1, -1, format, args...)
}

// checkDuplicates records the directory of each partition and reports partitions that exist in two.
func (c *checkRun) checkDuplicates(n *nodeDirs) {
	for _, d := range n.dirs {
		for _, p := range d.partitions {
			name, inactive, ok := files.ParseDir(p.dir)
			if inactive != "" || !ok {
				continue
			}
			other, twice := n.partitions[name]
			n.partitions[name] = p.dir
			switch {
			case !twice || other == p.dir:
			case c.hasCopyMarker(p.dir) || c.hasCopyMarker(other):
				d.note(p.dir, -1, -1, "partition also exists in %s because a move between log directories was "+
					"interrupted; gregor resumes the move at startup, but Kafka does not start", other)
			default:
				d.damage(p.dir, -1, -1, "partition also exists in %s; "+
					"the broker does not start until one of the two is moved out of the log directories", other)
			}
		}
	}
}

func (c *checkRun) hasCopyMarker(dir string) bool {
	return c.exists(filepath.Join(dir, checkpoint.CopyMarker))
}

// image returns the metadata image, or nil if none of the directories has a usable metadata log.
func (n *nodeDirs) image() *metadata.Image {
	for _, d := range n.dirs {
		if d.info.topics.image != nil {
			return d.info.topics.image
		}
	}
	return nil
}

// checkRegistration compares node.id and directory.id with the broker registrations in the metadata log. It skips
// directories that were never used, because no registration lists them.
func (n *nodeDirs) checkRegistration() {
	image := n.image()
	for _, d := range n.dirs {
		meta := d.info.meta
		if image == nil {
			if !meta.DirectoryID.IsZero() && len(d.partitions) > 0 {
				d.note(d.path, -1, -1, "no metadata log in any checked directory of this broker; "+
					"pass all of log.dirs and metadata.log.dir to gregor check, and if you did, "+
					"the metadata log is lost or unreadable")
			}
			continue
		}
		if owner := ownerOf(image, meta.DirectoryID); owner != nil && owner.ID != n.id {
			d.damageMeta("node.id is %d, but the metadata log registers directory.id %v for node %d",
				n.id, meta.DirectoryID, owner.ID)
			continue
		}
		b := image.Broker(n.id)
		neverUsed := len(d.info.offsets) == 0
		hasRegisteredDirs := b != nil && len(b.LogDirs) > 0
		predatesDirectoryIDs := meta.DirectoryID.IsZero() && !hasRegisteredDirs
		switch {
		case neverUsed || predatesDirectoryIDs:
		case b == nil:
			d.note(d.path, -1, -1, "node.id %d is not registered as a broker in the metadata log", n.id)
		case hasRegisteredDirs && !slices.Contains(b.LogDirs, meta.DirectoryID):
			// A crash can prevent the broker from updating the metadata log.
			d.addf(damageIf(d.info.clean), filepath.Join(d.path, checkpoint.MetaPropertyFile), -1, -1,
				"directory.id %v is not among the directories that node %d has registered in the metadata log",
				meta.DirectoryID, n.id)
		}
	}
}

func ownerOf(image *metadata.Image, dir uuid.UUID) *metadata.Broker {
	if dir.IsZero() {
		return nil
	}
	for _, b := range image.Brokers() {
		if slices.Contains(b.LogDirs, dir) {
			return b
		}
	}
	return nil
}

// checkAssignments reports partitions that the metadata log assigns to one of the directories but that are missing or
// in another one. A crash can precede the creation of a new partition's directory, and the metadata can lag behind a
// move, so those cases are only notes.
func (n *nodeDirs) checkAssignments() {
	image := n.image()
	if image == nil {
		return
	}
	type places struct{ is, should *dirCheck }
	misplaced := map[places][]string{}
	for _, name := range image.TopicNames() {
		for i, mp := range image.Topic(name).Partitions {
			p := topic.Partition{Topic: name, Partition: int32(i)}
			d := n.assignedDir(mp)
			path, ok := n.partitions[p]
			switch {
			case d == nil:
			case !ok:
				d.reportMissing(p, mp)
			case filepath.Dir(path) != d.path:
				is := slices.IndexFunc(n.dirs, func(d *dirCheck) bool { return d.path == filepath.Dir(path) })
				misplaced[places{n.dirs[is], d}] = append(misplaced[places{n.dirs[is], d}], p.String())
			}
		}
	}
	for where, list := range misplaced {
		where.is.note(where.is.path, -1, -1, "has partitions that the metadata log assigns to %s: %s",
			where.should.path, nameSome(list))
	}
}

// assignedDir returns the directory to which the metadata assigns this broker's replica, or nil if that directory is
// not being checked.
func (n *nodeDirs) assignedDir(mp *metadata.Partition) *dirCheck {
	if mp == nil {
		return nil
	}
	id, ok := mp.Directory(n.id)
	if !ok {
		return nil
	}
	for _, d := range n.dirs {
		if d.info.meta.DirectoryID == id {
			return d
		}
	}
	if len(n.dirs) == 1 && (id.IsZero() || id == uuid.Unassigned) { // with several, it could be in any of them
		return n.dirs[0]
	}
	return nil
}

func (d *dirCheck) reportMissing(p topic.Partition, mp *metadata.Partition) {
	path := filepath.Join(d.path, p.String())
	listed := false
	for _, name := range []string{checkpoint.RecoveryPoints, checkpoint.HighWatermarks} {
		if _, ok := d.info.offsets[name][p]; ok {
			listed = true
		}
	}
	// With partition epoch 0, the partition may be so new that the broker has stopped before creating it.
	mustHaveExisted := listed || d.info.clean && mp.PartitionEpoch > 0
	if mustHaveExisted {
		d.damage(path, -1, -1, "missing partition directory; the metadata log assigns the partition here, "+
			"and only another replica or a backup can restore its records")
	} else {
		d.note(path, -1, -1, "missing partition directory; the metadata log assigns the partition here, "+
			"but the broker may have stopped before creating it")
	}
}

// checkClusters reports a directory whose cluster.id differs from that of a metadata log that lists its directory.id.
func checkClusters(all []*dirCheck) {
	for _, d := range all {
		image := d.info.topics.image
		if image == nil || d.info.meta.ClusterID == "" {
			continue
		}
		for _, other := range all {
			meta := other.info.meta
			claimsOtherCluster := meta.ClusterID != "" && meta.ClusterID != d.info.meta.ClusterID
			if other.logDir && claimsOtherCluster && ownerOf(image, meta.DirectoryID) != nil {
				other.damageMeta("cluster.id is %s, but directory.id %v is registered in cluster %s, "+
					"according to the metadata log in %s",
					meta.ClusterID, meta.DirectoryID, d.info.meta.ClusterID, d.path)
			}
		}
	}
}
