package repair

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/offline/check"
	"github.com/gregor-kafka/gregor/internal/offline/files"
	"github.com/gregor-kafka/gregor/internal/ownership"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

// A partition is a partition directory, with what the rest of the broker's directories say about it.
type partition struct {
	logdir.FoundPartition // with the topic ID that the directory should have
	dir                   *logDir
	findings              findings
	config                commitlog.Config
	assignment            *metadata.Partition // nil if unknown

	missing  bool   // the metadata assigns the partition to the log directory, which lacks it
	idReason string // why partition.metadata must be written, or ""

	result result // of the last job
}

// findPartitions lists the partitions of all directories, and distributes the findings.
func (r *Repair) findPartitions(report *check.Report) error {
	byParent := map[string]findings{}
	for _, f := range report.Findings {
		byParent[filepath.Dir(f.File)] = append(byParent[filepath.Dir(f.File)], f)
	}
	for _, d := range r.dirs {
		d.image = report.Images[d.Path]
		d.findings = byParent[d.Path]
		d.node = slices.DeleteFunc(slices.Clone(r.dirs), func(other *logDir) bool { return !d.isSameNode(other) })
		if err := d.list(r.o.FS); err != nil {
			return err
		}
	}
	for _, d := range r.dirs {
		d.identify()
	}
	for _, d := range r.dirs {
		d.addMissing(r.o.FS)
		metadataIsCorrupt := slices.ContainsFunc(d.node, func(other *logDir) bool {
			return len(byParent[other.File(metadataPartition.String())].corruptFiles()) > 0
		})
		for _, p := range d.partitions {
			p.findings = byParent[p.Path]
			p.configure(metadataIsCorrupt)
		}
	}
	return nil
}

// isSameNode reports whether a directory is known to belong to the same broker.
func (d *logDir) isSameNode(other *logDir) bool {
	if other == d {
		return true
	}
	hasNodeID := d.meta.NodeID != checkpoint.NoNode
	return hasNodeID && other.meta.NodeID == d.meta.NodeID && other.meta.ClusterID == d.meta.ClusterID
}

// list finds the partitions of topics that a broker would load from the directory.
func (d *logDir) list(fsys vfs.FS) error {
	entries, err := fsys.ReadDir(d.Path)
	if err != nil {
		return err
	}
	skipped, err := checkpoint.ReadOffsets(fsys, d.File(checkpoint.LeftAlone))
	if readFailure(err) != nil {
		return err
	}
	d.listed = map[topic.Partition]bool{}
	for _, e := range files.Sorted(entries) {
		path := d.File(e.Name())
		name, inactive, ok := files.ParseDir(path)
		isServed := ok && inactive == "" && name.String() == e.Name()
		isMetadataLog := name.Topic == topic.ClusterMetadata // it has other rules; see metadatalog.go
		if !isServed || isMetadataLog || !files.IsDir(fsys, path, e) {
			continue
		}
		id, err := checkpoint.ReadPartitionMetadata(fsys, filepath.Join(path, checkpoint.PartitionMetadataFile))
		if readFailure(err) != nil {
			return err
		}
		d.listed[name] = true
		_, wasSkipped := skipped[name]
		found := logdir.FoundPartition{
			Partition: name, Path: path, TopicID: id.TopicID, IDErr: err, Accepted: wasSkipped, HasRecords: true,
		}
		d.partitions = append(d.partitions, &partition{FoundPartition: found, dir: d})
	}
	return nil
}

// knowsNode reports whether the metadata can be asked about this directory's broker.
func (d *logDir) knowsNode() bool {
	isKRaftNode := d.meta.Version > 0 && d.meta.NodeID != checkpoint.NoNode
	return d.image != nil && isKRaftNode && !d.findings.isCorrupt(d.File(checkpoint.MetaPropertyFile))
}

// identify finds the partitions whose partition.metadata must be written. It applies the rules of a broker's startup.
func (d *logDir) identify() {
	if !d.knowsNode() {
		d.identifyBySiblings()
		return
	}
	var found []logdir.FoundDir
	for _, other := range d.node {
		listed := logdir.FoundDir{Path: other.Path}
		for _, p := range other.partitions {
			listed.Partitions = append(listed.Partitions, p.FoundPartition)
		}
		found = append(found, listed)
	}
	decide := ownership.Offline(d.image, d.meta.NodeID, found)
	for _, p := range d.partitions {
		decision := decide(p.FoundPartition)
		switch {
		case decision.Action == logdir.RewriteTopicID:
			p.TopicID = decision.TopicID
			p.idReason = decision.Reason
		case decision.Action == logdir.Keep && errors.Is(p.IDErr, fs.ErrNotExist):
			p.TopicID = d.image.Topic(p.Partition.Topic).ID
			p.idReason = "the file is missing"
		}
	}
}

// identifyBySiblings replaces a corrupt topic ID if all other partitions of the topic have the same one.
func (d *logDir) identifyBySiblings() {
	for _, p := range d.partitions {
		if !errors.Is(p.IDErr, checkpoint.ErrCorrupt) {
			continue
		}
		var ids []uuid.UUID
		for _, other := range d.partitions {
			if other.Partition.Topic == p.Partition.Topic && other.IDErr == nil && !slices.Contains(ids, other.TopicID) {
				ids = append(ids, other.TopicID)
			}
		}
		if len(ids) == 1 {
			p.TopicID = ids[0]
			p.idReason = "the file is corrupt, and the topic's other partitions have this ID"
		}
	}
}

// addMissing adds the partitions that the metadata assigns to this directory, but that the broker lacks. It does
// nothing unless all of the broker's directories are known, because the partition may be in another one.
func (d *logDir) addMissing(fsys vfs.FS) {
	if !d.knowsNode() || !d.hasWholeNode() {
		return
	}
	present, known := d.presentPartitions(fsys)
	if !known {
		return
	}
	for _, name := range d.image.TopicNames() {
		t := d.image.Topic(name)
		for i, assignment := range t.Partitions {
			p := topic.Partition{Topic: name, Partition: int32(i)}
			if present[p] || assignment == nil || !d.shouldHave(p, assignment) {
				continue
			}
			d.partitions = append(d.partitions, &partition{
				Partition: p, Path: d.File(p.String()), TopicID: t.ID,
				dir:      d,
				missing:  true,
				idReason: "the directory is missing",
			})
		}
	}
}

// shouldHave reports whether the broker has a replica of a partition, and it belongs in this directory.
func (d *logDir) shouldHave(p topic.Partition, assignment *metadata.Partition) bool {
	id, isReplica := assignment.Directory(d.meta.NodeID)
	if !isReplica {
		return false
	}
	if id.IsZero() || id == uuid.Unassigned { // only the checkpoints show which directory had it
		return d.isCheckpointed(p)
	}
	return id == d.meta.DirectoryID
}

// presentPartitions returns the partitions for which the broker has a directory in any form, such as a -stray one. A
// deleted topic with the same name does not count.
func (d *logDir) presentPartitions(fsys vfs.FS) (present map[topic.Partition]bool, known bool) {
	present = map[topic.Partition]bool{}
	for _, other := range d.node {
		entries, err := fsys.ReadDir(other.Path)
		if err != nil {
			return nil, false
		}
		for _, e := range entries {
			name, inactive, _ := files.ParseDir(e.Name())
			if inactive == "" || !d.isOtherTopic(name.Topic, topicIDIn(fsys, other.File(e.Name()))) {
				present[name] = true
			}
		}
		if !undeletestate.Used(d.image) {
			continue
		}
		for id, list := range other.holdings(fsys) { // the broker has not yet followed an undelete under another name
			for _, h := range list {
				if t := d.image.TopicByID(id); t != nil && undeletestate.MissedDeletion(d.image, id, h.Topic) {
					present[topic.Partition{Topic: t.Name, Partition: h.Partition.Partition}] = true
				}
			}
		}
	}
	return present, true
}

// isOtherTopic reports whether the metadata shows that an ID is not that of the current topic with a name.
func (d *logDir) isOtherTopic(name string, id uuid.UUID) bool {
	return d.image != nil && d.image.Topic(name) != nil && differ(id, d.image.Topic(name).ID)
}

// hasWholeNode reports whether the repair covers every log directory that the broker has registered.
func (d *logDir) hasWholeNode() bool {
	b := d.image.Broker(d.meta.NodeID)
	return b != nil && !slices.ContainsFunc(b.LogDirs, func(id uuid.UUID) bool {
		return !slices.ContainsFunc(d.node, func(other *logDir) bool { return other.meta.DirectoryID == id })
	})
}

// configure finds the partition's assignment and settings.
func (p *partition) configure(metadataIsCorrupt bool) {
	d := p.dir
	name := p.Partition
	var configs map[string]string
	if d.image != nil && d.image.Topic(name.Topic) != nil && d.image.Topic(name.Topic).ID == p.TopicID {
		// With another ID, the metadata would describe another topic of that name.
		configs = d.image.TopicConfigs(name.Topic)
		p.assignment = d.image.Partition(name)
	}
	p.config = d.Config(name, configs, p.assignment)
	if metadataIsCorrupt && p.assignment == nil && len(p.findings.corruptFiles()) == 0 {
		p.config.Compact = true // the policy is unknown, and a gap alone must not be recorded as a loss
	}
}

// isOnlyReplica reports whether the partition is known to have no other replica.
func (p *partition) isOnlyReplica() bool {
	return p.assignment != nil && len(p.assignment.Replicas) == 1
}

func (p *partition) file(name string) string { return filepath.Join(p.Path, name) }
