package check

import (
	"context"
	"errors"
	"io/fs"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/offline/files"
	"github.com/gregor-kafka/gregor/internal/offline/startup"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/recovery"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

// unlimited is larger than any size or offset.
const unlimited = math.MaxInt64

// unknown is the value of an offset that no file provides.
const unknown = -1

// A partition holds the state of the check of one partition directory.
type partition struct {
	fs   vfs.FS
	dir  string
	name topic.Partition
	dirContext
	*collector
	shallow  bool                  // do not validate records
	batchMax int                   // largest batch, in bytes, that an index entry may point at; 0 means no limit
	read     func(int64)           // called with the number of bytes read
	kinds    map[string]files.Kind // by file name

	logs      []int64 // base offsets, ascending
	offsets   offsetWalk
	epochs    epochWalk
	txns      txnWalk
	producers producerWalk
	losses    knownLosses
	records   recordVisitor // set only for the metadata log
	torn      bool          // the active segment ends with invalid bytes
	compacted bool          // offset gaps are expected
	holed     bool          // a batch has fewer records than offsets
	padded    int           // number of index files that end in zeros

	snapshotTimes map[int64]int64 // timestamp of the last batch that each KRaft snapshot covers
}

// A dirContext holds what the enclosing log directory records about a partition. Offsets that it does not record are
// unknown.
type dirContext struct {
	recoveryPoint, highWatermark, logStart, cleaned int64

	hasLogDir bool      // the parent is a log directory
	clean     bool      // the last shutdown was clean
	listed    bool      // the recovery point or high watermark checkpoint of a clean shutdown lists it
	topicID   uuid.UUID // from the metadata log, or zero
	kraft     bool      // every partition must have a topic ID
	compacted bool      // cleanup.policy includes compact
	tiered    bool      // records below the first segment may be in tiered storage
	inactive  bool      // a -delete, -stray or -future directory

	startup    *startup.Dir        // from which a broker would load the log
	configs    map[string]string   // of the topic; nil if unknown
	assignment *metadata.Partition // nil if unknown

	leaderEpoch           int32 // from the metadata log
	coordinatorPartitions int32 // partition count if it is a coordinator's topic, otherwise 0
	nodeID                int32 // from meta.properties
}

func unknownDir() dirContext {
	return dirContext{
		recoveryPoint: unknown, highWatermark: unknown, logStart: unknown, cleaned: unknown,
		leaderEpoch: unknown, nodeID: unknown,
		startup: &startup.Dir{Clean: true}, // nothing shows a crash that would explain missing records
	}
}

func newPartition(fsys vfs.FS, dir string, c *collector) *partition {
	name, _, _ := files.ParseDir(dir)
	return &partition{
		fs: fsys, dir: dir, name: name, dirContext: unknownDir(), collector: c,
		read: func(int64) {}, kinds: map[string]files.Kind{}, snapshotTimes: map[int64]int64{},
	}
}

func (p *partition) path(base int64, kind segment.Kind) string {
	return filepath.Join(p.dir, segment.Name(base, kind, ""))
}

// setAside reports whether this is a -stray directory. No broker loads it, so it needs no indexes or leader epochs, and
// gregor writes none for the records that it copies there.
func (p *partition) setAside() bool {
	return strings.HasSuffix(filepath.Clean(p.dir), checkpoint.StrayDirSuffix)
}

// list classifies the files in the directory and reports those that do not belong there.
func (p *partition) list() error {
	entries, err := p.fs.ReadDir(p.dir)
	if err != nil {
		return err
	}
	left := map[string]int{}
	for _, e := range entries {
		kind, base := files.Classify(e.Name())
		switch {
		case e.IsDir():
			p.note(filepath.Join(p.dir, e.Name()), -1, -1, "unexpected subdirectory in a partition directory")
			continue
		case kind == files.LogFile:
			p.logs = append(p.logs, base)
		case kind == files.KRaftSnapshot:
			p.snapshotTimes[base] = unknown
		case filepath.Ext(e.Name()) == filepath.Ext(checkpoint.AsideFiles):
			p.note(filepath.Join(p.dir, e.Name()), -1, -1,
				"bytes that were set aside; no broker reads or deletes the file")
		case kind == files.OwnFile:
			checkOwnFile(p.fs, filepath.Join(p.dir, e.Name()), p.collector)
		case kind == files.Leftover:
			left[filepath.Ext(e.Name())]++
		}
		p.kinds[e.Name()] = kind
	}
	slices.Sort(p.logs)
	if _, ok := p.kinds[checkpoint.CopyMarker]; ok {
		p.note(filepath.Join(p.dir, checkpoint.CopyMarker), -1, -1,
			"a move of the partition to this log directory was interrupted; gregor completes it after the next startup")
	}
	for suffix, count := range left {
		p.note(p.dir, -1, -1, "%d files end in %s: %s", count, suffix, files.LeftoverReason(suffix))
	}
	return nil
}

// check checks all files in the directory. It returns an error only if reading fails.
func (p *partition) check(ctx context.Context) error {
	if err := p.list(); err != nil {
		return err
	}
	// Without a metadata log, only the cleaner's checkpoint and the topic's name show that gaps are normal.
	hasBeenCleaned := p.cleaned != unknown
	isAlwaysCompacted := p.name.Topic == topic.ConsumerOffsets || p.name.Topic == topic.TransactionState
	p.compacted = p.dirContext.compacted || hasBeenCleaned || isAlwaysCompacted
	if err := p.loadEpochs(); err != nil {
		return err
	}
	if err := errors.Join(p.loadProducers(), p.loadLosses()); err != nil {
		return err
	}
	for i, base := range p.logs {
		if err := p.walkSegment(ctx, base, i == len(p.logs)-1); err != nil {
			return err
		}
	}
	if p.padded > 0 {
		p.note(p.dir, -1, -1, "%d index files end in zeros: they keep their preallocated size after an unclean "+
			"shutdown, and always in the metadata log of Kafka 4", p.padded)
	}
	survey, err := p.survey(ctx)
	if err != nil {
		return err
	}
	p.reportMissing(survey)
	p.noteOrphans(survey)
	p.noteGaps(survey)
	p.reportLostMarkers()
	epochsErr := p.checkEpochs()
	p.producers.finish(p)
	p.checkStart()
	p.checkEnds(max(p.end(), survey.End))
	if err := errors.Join(epochsErr, p.checkSnapshots(ctx)); err != nil {
		return err
	}
	return p.checkIdentity()
}

// appeared reports whether a file that was not in the directory listing exists now.
func (p *partition) appeared(path string) bool {
	_, err := p.fs.Stat(path)
	return err == nil
}

// noteOrphans mentions the index files without a .log file that are no sign of a missing segment.
func (p *partition) noteOrphans(s *recovery.Survey) {
	for name, kind := range p.kinds {
		_, base := files.Classify(name)
		if isIndex(kind) && !slices.Contains(p.logs, base) && !slices.Contains(s.MissingFiles, base) {
			p.note(filepath.Join(p.dir, name), -1, base, "index of no segment of the log; the next startup removes it")
		}
	}
}

func isIndex(kind files.Kind) bool {
	return kind == files.OffsetIndexFile || kind == files.TimeIndexFile || kind == files.TxnIndexFile
}

// end returns the log end offset.
func (p *partition) end() int64 {
	if len(p.logs) == 0 {
		return max(0, p.logStart)
	}
	return p.offsets.expected
}

// checkStart checks that the first leader epoch does not begin below the checkpointed log start offset. The broker
// advances both together, so they must agree after a clean shutdown. reportEarly covers the opposite case. A tiered log
// keeps the epochs of its remote records; see checkTiered.
func (p *partition) checkStart() {
	mustAgree := p.clean && !p.tiered
	if !mustAgree || len(p.epochs.entries) == 0 || len(p.logs) == 0 {
		return
	}
	if first := p.epochs.entries[0].StartOffset; first < p.logStart && p.logStart <= p.end() {
		p.damage(p.path(p.logs[0], segment.LogFile), -1, first,
			"the log starts at offset %d, but its leader epochs start at %d; %s or %s is corrupt",
			p.logStart, first, checkpoint.LogStartOffsets, checkpoint.LeaderEpochs)
	}
}

// checkEnds reports the checkpoints of the log directory that disagree with the log end offset. end includes the
// offsets that are missing at the end of the log.
func (p *partition) checkEnds(end int64) {
	if p.offsets.inconsistent { // already reported
		return
	}
	file := func(name string) string { return filepath.Join(filepath.Dir(p.dir), name) }
	for _, c := range []struct {
		name, what string
		offset     int64
	}{
		{checkpoint.RecoveryPoints, "recovery point", p.recoveryPoint},
		{checkpoint.HighWatermarks, "high watermark", p.highWatermark},
		{checkpoint.LogStartOffsets, "log start offset", p.logStart},
	} {
		mustBeListed := p.listed && end > 0 && c.name != checkpoint.LogStartOffsets
		mustEqualEnd := p.clean && c.name == checkpoint.RecoveryPoints
		switch {
		case c.offset == unknown && mustBeListed:
			p.note(file(c.name), -1, end, "%v is missing from the checkpoint, although its log ends at %d", p.name, end)
		case c.offset == unknown:
		case c.offset > end || mustEqualEnd && c.offset < end:
			p.damage(file(c.name), -1, end, "the %s of %v is %d, but its log ends at %d", c.what, p.name, c.offset, end)
			// No checksum covers the base offset of the last batch, so that may be the wrong value.
			if last := p.offsets.prev; mustEqualEnd && last.path != "" {
				p.damage(last.path, last.position, end,
					"the log ends at %d, but the recovery point of the clean shutdown is %d", end, c.offset)
			}
		}
	}
	if p.cleaned > end {
		p.note(file(checkpoint.CleanerOffsets), -1, end,
			"the first dirty offset of %v is %d, but its log ends at %d; the cleaner resets it", p.name, p.cleaned, end)
	}
}

func itoa(v int64) string { return strconv.FormatInt(v, 10) }

// checkIdentity checks partition.metadata.
func (p *partition) checkIdentity() error {
	path := filepath.Join(p.dir, checkpoint.PartitionMetadataFile)
	m, err := checkpoint.ReadPartitionMetadata(p.fs, path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		p.reportMissingIdentity(path)
		return nil
	case errors.Is(err, checkpoint.ErrCorrupt):
		p.damage(path, -1, -1, "%s", reason(err))
		return nil
	case err != nil:
		return err
	}
	if !p.topicID.IsZero() && m.TopicID != p.topicID {
		p.damage(path, -1, -1, "topic ID is %v, but the metadata log has %v for topic %s; "+
			"the file is corrupt, or the directory belongs to an earlier topic of that name",
			m.TopicID, p.topicID, p.name.Topic)
	}
	if m.Version != 0 {
		p.damage(path, -1, -1, "unsupported version %d, want 0", m.Version)
	}
	return nil
}

// reportMissingIdentity reports that partition.metadata does not exist.
func (p *partition) reportMissingIdentity(path string) {
	hasBatch := p.offsets.prev.path != ""
	switch {
	case !p.kraft: // old brokers have no topic IDs
	case p.name.Topic == topic.ClusterMetadata: // its topic ID is a constant
		p.note(path, -1, -1,
			"missing, as after a startup on a full disk; the next startup or shutdown with free space writes it")
	case p.crashed() && !hasBatch:
		p.note(path, -1, -1, "missing, as after a crash before the partition's first batch; the next startup writes it")
	default:
		p.damage(path, -1, -1, "missing; a KRaft broker may treat a partition without a topic ID as a stray")
	}
}

// reason returns the text of a checkpoint error without the path.
func reason(err error) string {
	if e, ok := errors.AsType[*checkpoint.CorruptError](err); ok {
		return strings.TrimPrefix(e.Error(), e.Path+": ")
	}
	return err.Error()
}
