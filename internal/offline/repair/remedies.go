package repair

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/offline/check"
	"github.com/gregor-kafka/gregor/internal/offline/files"
	"github.com/gregor-kafka/gregor/internal/ownership"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
)

// plannedFiles returns a function that reports whether the steps of a plan are expected to resolve a finding.
func (r *Repair) plannedFiles(plan *Report) func(check.Finding) bool {
	planned := map[string]bool{}
	for _, s := range plan.Steps {
		planned[s.File] = true
	}
	rewritten := map[string]bool{}
	for _, d := range r.dirs {
		for _, p := range d.partitions {
			// A checkpoint that contradicts a log causes a finding about that log too.
			point, isStored := d.Stored[checkpoint.RecoveryPoints][p.Partition]
			mustEqualEnd := isStored && p.result.loaded && d.Clean
			pointIsWrong := mustEqualEnd && point != p.result.end
			rewritten[p.Path] = len(p.result.Steps) > 0 || pointIsWrong
		}
	}
	return func(f check.Finding) bool {
		kind, _ := files.Classify(f.File)
		isRewrittenSegment := kind == files.LogFile && rewritten[filepath.Dir(f.File)]
		return planned[f.File] || rewritten[f.File] || isRewrittenSegment
	}
}

// addUnresolved reports the findings that keep a broker from starting or serving, with one problem for each file.
func (r *Repair) addUnresolved(out *Report, list findings) {
	for _, f := range list.corruptFiles() {
		name := filepath.Base(f.File)
		_, inactive, _ := files.ParseDir(filepath.Dir(f.File))
		isKnownLoss := (name == checkpoint.Losses || name == checkpoint.TransactionsFile) && f.Offset >= 0
		if isKnownLoss { // the job has reported it
			continue
		}
		if inactive != "" && !strings.HasSuffix(filepath.Dir(f.File), checkpoint.FutureDirSuffix) {
			out.warn("%s is corrupt, and is not repaired because no broker serves it; "+
				"to repair a deleted topic, undelete it first", f.File)
			continue
		}
		out.Unresolved = append(out.Unresolved, Problem{f.File, f.Message, r.remedy(f.File)})
	}
	for _, d := range r.dirs {
		entries, _ := r.o.FS.ReadDir(d.Path) // the check has just read it
		for _, e := range entries {
			_, _, isPartition := files.ParseDir(e.Name())
			if e.IsDir() && !isPartition && e.Name() != checkpoint.RemoteIndexCache {
				out.warn("%s: Kafka does not start until this directory is moved out of the log directory",
					d.File(e.Name()))
			}
		}
		if d.meta.Version == 0 && d.meta.NodeID != checkpoint.NoNode && len(out.Steps) > 0 {
			out.warn("%s: the directory belongs to a broker in ZooKeeper mode, so the topic settings are unknown; "+
				"start that broker on it, or see docs/migration.md", d.Path)
		}
	}
}

// remedy says what to do about a file that the repair does not change.
func (r *Repair) remedy(path string) string {
	kind, _ := files.Classify(path)
	parent := filepath.Base(filepath.Dir(path))
	_, _, isPartition := files.ParseDir(path)
	inLogDir := slices.ContainsFunc(r.dirs, func(d *logDir) bool { return d.Path == filepath.Dir(path) })
	switch {
	case kind == files.QuorumState:
		return "gregor rebuilds this file at startup. Start gregor once before you start Kafka."
	case parent == metadataPartition.String() || kind == files.KRaftSnapshot:
		return "Repeat the command with --from and the metadata directory of another node, or restore the file. " +
			"Otherwise rebuild the node from its cluster, or copy the records out with gregor serve --read-only; " +
			"see \"Startup is rejected\" in docs/recovery.md."
	case filepath.Base(path) == checkpoint.Restore:
		return "If a broker has run on the directory, or the restore is known to have completed, delete the file. " +
			"Otherwise repeat the restore into a new directory."
	case kind == files.MetaProperties:
		return "Restore the file, or write it with version=1, the broker's node.id, " +
			"the cluster.id of its other directories or nodes, " +
			"and the directory.id that gregor dump shows in the broker's registration in the metadata log."
	case kind == files.PartitionMetadata:
		return "If the directory belongs to the current topic of that name, " +
			"write the lines \"version: 0\" and \"topic_id: ID\" to the file. " +
			"Otherwise move the directory out of the log directory, because Kafka may delete it."
	case strings.HasSuffix(parent, checkpoint.FutureDirSuffix):
		return "Move the -future directory out of the log directory. " +
			"It is only a copy if the partition's own directory exists."
	case isPartition && inLogDir && !exists(r.o.FS, path):
		return r.remedyOfMissing(path)
	case isPartition && inLogDir:
		return "Keep the directory that has the newer records, and move the other one out of the log directories."
	case kind == files.LogFile:
		return "Inspect the file with gregor dump. Restore it from a backup, " +
			"or move it out of the directory and repeat the command with --from."
	}
	return "Restore the file from a backup, or see docs/recovery.md."
}

// remedyOfMissing says what to do about a missing partition directory that was not recreated.
func (r *Repair) remedyOfMissing(path string) string {
	const replicated = "If the partition has other replicas, start the broker, which copies it. "
	missing, _, _ := files.ParseDir(path)
	for _, d := range r.dirs {
		for id, list := range d.holdings(r.o.FS) {
			i := slices.IndexFunc(list, func(h holding) bool { return h.inactive && h.Partition == missing })
			if i >= 0 && !d.isOtherTopic(missing.Topic, id) {
				return replicated + "Otherwise " + list[i].where + " may have its records. " +
					"Rename that directory to " + missing.String() + ", " +
					"or move it out of the log directory so that the partition can be recreated. " +
					"Then repeat the command."
			}
		}
	}
	isTiered := func(d *logDir) bool { return d.image != nil && ownership.IsTiered(d.image, missing.Topic) }
	if slices.ContainsFunc(r.dirs, isTiered) {
		return "The partition is tiered, so start the broker, " +
			"which continues after the records in the tier or on other replicas. " +
			"To get any others from a backup, run gregor backup restore with --topics and --suffix."
	}
	return replicated + "Otherwise repeat the command with all log directories of the broker, and with --from."
}
