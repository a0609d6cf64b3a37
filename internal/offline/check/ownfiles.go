package check

import (
	"encoding/json"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/offline/files"
	"github.com/gregor-kafka/gregor/internal/ownership"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/quorum/recoverer"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/txnindex"
	"github.com/gregor-kafka/gregor/vfs"
)

// An ownFile is one of gregor's own files that is being checked.
type ownFile struct {
	fs    vfs.FS
	path  string
	data  []byte
	found *collector
}

// ownFileChecks has an entry for each file of checkpoint.OwnFiles that holds state. A file that keeps the node from
// serving is reported as Damage.
var ownFileChecks = map[string]func(ownFile){
	checkpoint.AppliedMetadata: ownFile.checkApplied,
	checkpoint.Committed:       ownFile.checkCommitted,
	checkpoint.DeletedNoteFile: ownFile.checkDeletedNote,
	checkpoint.Diverged:        ownFile.checkDiverged,
	checkpoint.RecoveryOrder:   ownFile.checkOrder,
	checkpoint.Restore:         ownFile.checkRestore,
	checkpoint.SeenCluster:     ownFile.checkSighting,
	checkpoint.SetAsideNote:    ownFile.checkSetAside,
	checkpoint.StoppedReplicas: ownFile.checkStopped,
	checkpoint.TierUsed:        ownFile.checkTierUsed,

	checkpoint.TxnSummaries: ownFile.checkTxnSummaries, // a safeguard

	// These are checked together with the logs and checkpoints that they describe.
	checkpoint.CopyMarker: nil, checkpoint.Journal: nil, checkpoint.LeftAlone: nil, checkpoint.LogStarts: nil,
	checkpoint.Losses: nil, checkpoint.TransactionsFile: nil, checkpoint.Truncations: nil,

	// These may have any contents.
	checkpoint.AsideFiles: nil, checkpoint.TookOver: nil,
}

// checkOwnFile checks a directory entry if it has the name of one of gregor's own files.
func checkOwnFile(fsys vfs.FS, path string, found *collector) {
	check := ownFileChecks[filepath.Base(path)]
	if check == nil {
		return
	}
	switch data, err := files.Read(fsys, path); {
	case errors.Is(err, fs.ErrNotExist): // a running broker has removed it
	case err != nil:
		found.damage(path, -1, -1, "cannot be read: %v", err)
	default:
		check(ownFile{fsys, path, data, found})
	}
}

func (f ownFile) damage(format string, args ...any) { f.found.damage(f.path, -1, -1, format, args...) }
func (f ownFile) note(format string, args ...any)   { f.found.note(f.path, -1, -1, format, args...) }

func (f ownFile) checkRestore() {
	if err := checkpoint.CheckRestored(f.fs, filepath.Dir(f.path), ""); err != nil {
		f.damage("the node does not start: %v", err)
	}
}

func (f ownFile) checkOrder() {
	dir := filepath.Dir(f.path)
	meta, metaErr := checkpoint.ReadMetaProperties(f.fs, filepath.Join(dir, checkpoint.MetaPropertyFile))
	o := metalog.Options{FS: f.fs, Dir: dir, NodeID: meta.NodeID, ClusterID: meta.ClusterID}
	order, err := recoverer.ReadOrder(o)
	if order != nil && metaErr == nil {
		err = order.Check(o)
	}
	if err != nil {
		f.damage("the node does not start: %v", err)
		return
	}
	f.note("a recovery of the quorum is pending; the next startup replaces the metadata log")
}

func (f ownFile) checkDiverged() {
	if len(f.data) > 0 {
		f.damage("the next startup waits for gregor cluster recover, because the node has stopped with %.1000q", f.data)
	}
}

func (f ownFile) checkTierUsed() {
	if !json.Valid(f.data) {
		f.note("is not valid JSON; the broker rewrites it when it has verified its tier")
	}
}

func (f ownFile) checkSighting() {
	var seen struct{ Address string }
	if err := json.Unmarshal(f.data, &seen); err != nil {
		f.damage("corrupt: %v; this controller does not form a new cluster, "+
			"and removes the file once it has followed a leader", err)
		return
	}
	f.note("the metadata of the controller at %.300q keeps this one from leading; see docs/recovery.md", seen.Address)
}

func (f ownFile) checkApplied() {
	switch a, err := ownership.DecodeApplied(f.data); {
	case err != nil:
		f.note("corrupt: %v; the next startup replaces the file, and cannot use it to detect restored metadata", err)
	case a.Rollback.Pending():
		f.note("the cluster's metadata has gone back since this directory was used; " +
			"see \"Restored metadata\" in docs/recovery.md")
	}
}

func (f ownFile) checkCommitted() {
	if _, ok := metalog.DecodeCommitted(f.data); !ok && len(f.data) > 0 {
		f.note("torn or corrupt; gregor ignores the file and rewrites it")
	}
}

func (f ownFile) checkTxnSummaries() {
	if _, err := txnindex.DecodeSummaryFile(f.data); err != nil {
		f.note("torn or corrupt; gregor ignores the file and rewrites it")
	}
}

func (f ownFile) checkSetAside() {
	if !json.Valid(f.data) {
		f.damage("corrupt, so the reason for which the directory was set aside is unknown")
	}
}

func (f ownFile) checkDeletedNote() {
	if _, err := checkpoint.ReadDeletedNote(f.fs, f.path); err != nil {
		f.note("torn or corrupt; an undelete of the topic does not rely on this replica")
	}
}

func (f ownFile) checkStopped() {
	list, err := checkpoint.ReadOffsets(f.fs, f.path)
	if err != nil {
		f.damage("%s; the broker uses the entries that it can read", reason(err))
	}
	var names []string
	for p := range list {
		names = append(names, p.String())
	}
	if len(names) > 0 {
		slices.Sort(names)
		f.note("replicas that the broker does not serve, because the metadata has gone back: %s", nameSome(names))
	}
}
