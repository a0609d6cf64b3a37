package metalog

import (
	"bytes"
	"errors"
	"hash/crc32"
	"iter"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/filemode"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// An Extent says which batches one node's metadata log has.
type Extent struct {
	End       OffsetAndEpoch `json:"end"`
	Committed Point          `json:"committed"`
	Ancestry  Ancestry       `json:"ancestry"`
	// Used is the end of the last batch that users could miss; see usage. It is nil if that is unknown.
	Used *Point `json:"used,omitempty"`
}

// Includes reports whether this log has the committed batches of another, as far as the ancestry shows.
func (e *Extent) Includes(other *Extent) bool { return e.reaches(other.Committed) }

// IncludesAll is like Includes, for all batches. A lost quorum may have committed them without telling the other node.
func (e *Extent) IncludesAll(other *Extent) bool { return e.reaches(other.Ancestry.Point(other.End)) }

// Supersedes reports whether this log can replace another without a loss, because it lacks at most the startups and
// failures of nodes.
func (e *Extent) Supersedes(other *Extent) bool {
	if e.IncludesAll(other) {
		return true
	}
	return other.Used != nil && e.reaches(*other.Used)
}

// reaches reports whether this log has the batches up to c, as far as the ancestry shows.
func (e *Extent) reaches(c Point) bool {
	endsAtOrAfter := c.Offset <= e.End.Offset && c.Epoch <= e.End.Epoch
	return endsAtOrAfter && !e.Ancestry.Excludes(c)
}

// A Copy is the content of one node's metadata log, for the recovery of a quorum.
type Copy struct {
	Extent
	Image  *metadata.Image // after the last batch, because the lost voters may have committed it
	Voters []VoterInfo     // nil if the voters are static

	// Only ReadCopy sets these fields.
	Epoch      int32 // the newest epoch that the node has heard of
	Inspection Inspection
}

// ReadCopy reads a metadata log and changes no file. It can fail if a running node removes a file meanwhile.
func ReadCopy(o Options) (*Copy, error) {
	s, img, err := Open(o)
	if err != nil {
		return nil, err
	}
	var transactions metadata.Transactions
	used := usage{end: s.Snapshots.Newest().End, registered: map[int32]OffsetAndEpoch{}}
	err = s.Log.Replay(func(_ uint64, batch record.Batch) error {
		records, err := DecodeBatch(batch)
		if err == nil {
			records, err = transactions.Next(records)
		}
		if err == nil {
			used.add(records, OffsetAndEpoch{batch.NextOffset(), batch.LeaderEpoch()})
			img, _, err = img.Apply(records, batch.LastOffset(), batch.LeaderEpoch())
		}
		return err
	})
	c := &Copy{
		End:        s.Log.EndOfEpoch(math.MaxInt32, s.Snapshots.Newest().End),
		Committed:  s.Log.Committed(),
		Ancestry:   s.Log.Ancestry(),
		Used:       new(s.Log.Ancestry().Point(used.end)),
		Image:      img,
		Voters:     voterInfos(s.Log.Voters()),
		Epoch:      s.State.Epoch(),
		Inspection: s.inspection,
	}
	return c, errors.Join(err, s.Close())
}

func voterInfos(r *metadata.VotersRecord) (list []VoterInfo) {
	if r == nil {
		return nil
	}
	for _, v := range r.Voters {
		list = append(list, VoterInfo{Identity{v.VoterID, v.VoterDirectoryID}, v.Endpoints})
	}
	return list
}

// Encode returns the copy as a snapshot. now is its timestamp, in ms.
func (c *Copy) Encode(now int64) ([]byte, error) { return c.encode(c.Image.Records(), now) }

// Continue returns a snapshot that continues this log with other records and voters. end must be in a new epoch. The
// offsets up to end are skipped.
func (c *Copy) Continue(
	end OffsetAndEpoch, records iter.Seq[metadata.Record], voters []VoterInfo, now int64,
) ([]byte, error) {
	next := *c
	next.End = end
	next.Voters = voters
	// The new epoch has no first batch whose checksum could be its stamp. The time tells two recoveries apart instead.
	stamp := crc32.ChecksumIEEE(strconv.AppendInt(nil, now, 10))
	next.Ancestry = c.Ancestry.with(EpochStart{Epoch: end.Epoch, Offset: c.End.Offset, Stamp: stamp})
	return next.encode(records, now)
}

func (c *Copy) encode(records iter.Seq[metadata.Record], now int64) ([]byte, error) {
	// No raft index is above its offset, so this one is above those of all logs that the snapshot replaces.
	position := snapshotPosition{endOffset: c.End.Offset, index: uint64(c.End.Offset)}
	data := checkpointData{timestamp: now, ancestry: c.Ancestry, position: position}
	if c.Voters != nil {
		data.kraftVersion = &metadata.KRaftVersionRecord{KRaftVersion: 1}
		data.voters = votersRecord(c.Voters)
	}
	var b bytes.Buffer
	err := writeCheckpoint(&b, data, records, c.Image.Feature(metadata.MetadataVersion), c.End.Epoch, now)
	return b.Bytes(), err
}

// DecodeCopy reads the result of Encode or Continue.
func DecodeCopy(b []byte, clusterID string) (*Copy, error) {
	data, err := readCheckpoint(b)
	if err != nil {
		return nil, err
	}
	end := OffsetAndEpoch{data.position.endOffset, data.epoch}
	// encode makes the raft index equal to the end offset. A snapshot that Kafka has written states neither.
	if end.Offset <= 0 || data.position.index != uint64(end.Offset) {
		return nil, errors.New("the snapshot does not state its end offset")
	}
	img, err := data.image(clusterID, end.snapshotID())
	return &Copy{
		End: end, Committed: data.ancestry.Point(end), Ancestry: data.ancestry,
		Image:  img,
		Voters: voterInfos(data.voters),
	}, err
}

// Replace makes the result of Continue replace a closed metadata log. Unless the snapshot
// supersedes the log, the log is set aside. With a nil snapshot it is set aside too, so that the node fetches the
// leader's. After an error or a crash, the caller must repeat the call before it opens the log.
func Replace(o Options, snapshot []byte) error {
	old, readErr := ReadCopy(o)
	if snapshot == nil {
		return setAside(o, old)
	}
	next, err := DecodeCopy(snapshot, o.ClusterID)
	if err != nil {
		return err
	}
	reason := discard.Redundant
	// A log that cannot be read may have batches that the snapshot lacks.
	superseded := readErr == nil && next.Supersedes(&old.Extent)
	if !superseded || old.Inspection.tailMayHaveBatches() {
		reason = discard.Diverged
	}
	if reason.SetsAside() {
		if err := setAside(o, old); err != nil {
			return err
		}
	}
	return writeReceived(o, next.End, snapshot)
}

// tailMayHaveBatches reports whether the invalid bytes at the end of the log may be corrupt batches and not a torn
// write, because another file shows that the log was longer. No comparison of logs includes such batches.
func (i *Inspection) tailMayHaveBatches() bool { return i.Torn > 0 && len(i.EndOffsets) > 0 }

// setAside renames the directory of the metadata log, unless it has no metadata. c is nil if it cannot be read.
func setAside(o Options, c *Copy) error {
	dir := logDir(o.Dir)
	// A log with only invalid bytes counts as empty, but those bytes may be corrupt batches.
	if c != nil && c.Inspection.Empty && c.Inspection.Torn == 0 {
		return nil
	}
	note := discard.Note{
		Topic:  topic.ClusterMetadata,
		Reason: discard.Diverged,
		Time:   o.Now(),
		Detail: "an operator continued the cluster without part of this metadata log",
	}
	if c != nil {
		note.End = c.End.Offset
	}
	path, err := discard.Rename(o.FS, dir, note)
	if err == nil {
		o.Logger.Warn("set aside this node's metadata log, because the cluster continues without part of it",
			"dir", path)
	}
	return err
}

// writeReceived stores a snapshot that the next Prepare installs. It removes quorum-state, if that names other
// voters, and any other received snapshot.
func writeReceived(o Options, end OffsetAndEpoch, snapshot []byte) error {
	dir := logDir(o.Dir)
	name := end.String() + checkpoint.SnapshotSuffix + checkpoint.ReceivedSuffix
	if err := errors.Join(vfs.MkdirAll(o.FS, dir, filemode.Dir), o.FS.SyncDir(o.Dir)); err != nil {
		return err
	}
	if err := vfs.WriteFileAtomic(privateFS{o.FS}, filepath.Join(dir, name), snapshot); err != nil {
		return err
	}
	list, err := o.FS.ReadDir(dir)
	for _, e := range list {
		namesOtherVoters := e.Name() == checkpoint.QuorumState && !votedAlone(o)
		// Startup installs the first received snapshot that it finds.
		otherSnapshot := e.Name() != name && strings.HasSuffix(e.Name(), checkpoint.ReceivedSuffix)
		if namesOtherVoters || otherSnapshot {
			err = errors.Join(err, o.FS.Remove(filepath.Join(dir, e.Name())))
		}
	}
	return errors.Join(err, o.FS.SyncDir(dir))
}

// votedAlone reports whether quorum-state names this node as the only voter, which keepOnlyVoter relies on.
func votedAlone(o Options) bool {
	b, readErr := vfs.ReadFile(o.FS, filepath.Join(logDir(o.Dir), checkpoint.QuorumState), 1<<20)
	state, err := parseQuorumState(b)
	return readErr == nil && err == nil && slices.Equal(state.voters(), []int32{o.NodeID})
}

// WritePrivate atomically writes a file that contains metadata records, and that only its owner may read.
func WritePrivate(fsys vfs.FS, path string, data []byte) error {
	return vfs.WriteFileAtomic(privateFS{fsys}, path, data)
}
