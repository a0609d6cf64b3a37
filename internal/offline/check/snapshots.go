package check

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/offline/files"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/vfs"
)

// checkSnapshots checks the KRaft snapshots and the quorum-state file of a partition.
func (p *partition) checkSnapshots(ctx context.Context) error {
	names := make([]string, 0, len(p.kinds))
	for name := range p.kinds {
		names = append(names, name)
	}
	slices.Sort(names)
	for _, name := range names {
		path := filepath.Join(p.dir, name)
		var err error
		switch p.kinds[name] {
		case files.KRaftSnapshot:
			err = p.checkKRaftSnapshot(ctx, path)
		case files.QuorumState:
			err = p.checkQuorumState(path)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkKRaftSnapshot checks a .checkpoint file. It must consist of consecutive batches that start at offset 0 with a
// header and end with a footer.
func (p *partition) checkKRaftSnapshot(ctx context.Context, path string) (err error) {
	scan, err := files.OpenScanner(p.fs, path, 0)
	if errors.Is(err, fs.ErrNotExist) {
		p.vanished(path)
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, scan.Close()) }()
	s := &segmentCheck{partition: p, path: path, size: scan.Size()}
	var first, last record.ControlType = noControl, noControl
	count := 0
	var end int64
	_, nameEpoch, named := checkpoint.ParseSnapshotName(filepath.Base(path))
	for {
		if err := ctx.Err(); err != nil {
			return err
		}
		sp, err := scan.Next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return err
		}
		p.read(sp.End - sp.Position)
		if sp.Err != nil {
			p.damage(path, sp.Position, end, "corrupt snapshot: %s", plain(sp.Err))
			continue
		}
		if sp.Batch.BaseOffset() != end {
			p.damage(path, sp.Position, sp.Batch.BaseOffset(),
				"corrupt snapshot: batch does not start at the expected offset %d", end)
		}
		in, err := s.inspect(sp.Batch, nil)
		if err != nil {
			p.damage(path, sp.Position, sp.Batch.BaseOffset(), "corrupt snapshot: %v", err)
		}
		if count == 0 {
			first = firstControl(sp.Batch)
			p.checkHeader(path, sp.Batch)
		}
		if named && sp.Batch.LeaderEpoch() != nameEpoch {
			p.damage(path, sp.Position, sp.Batch.BaseOffset(),
				"batch has leader epoch %d, but the snapshot's file name says %d", sp.Batch.LeaderEpoch(), nameEpoch)
		}
		count++
		last = in.control
		end = in.last + 1
	}
	if first != record.ControlSnapshotHeader || last != record.ControlSnapshotFooter {
		p.damage(path, -1, -1, "snapshot is truncated or corrupt: its header or footer record is missing")
	}
	return nil
}

// checkHeader compares a snapshot with the log: its end offset, and the timestamp of the last batch that it covers.
func (p *partition) checkHeader(path string, b record.Batch) {
	end, _, named := checkpoint.ParseSnapshotName(filepath.Base(path))
	if !named {
		return
	}
	if end > p.end() && len(p.logs) > 0 {
		p.damage(path, -1, end, "the snapshot ends at offset %d, but the log ends at %d", end, p.end())
	}
	want, ok := p.snapshotTimes[end]
	if !ok || want == unknown {
		return
	}
	for r, err := range b.Records() {
		header := metadata.NewSnapshotHeaderRecord()
		if err == nil && metadata.DecodeControl(r.Value, header) == nil && header.LastContainedLogTimestamp != want {
			p.damage(path, -1, end,
				"snapshot does not match the log: its last timestamp is %d, but the log's batch at that offset has %d",
				header.LastContainedLogTimestamp, want)
		}
		return
	}
}

// recordSnapshotTime remembers the timestamp of a batch if a snapshot ends with it.
func (p *partition) recordSnapshotTime(b record.Batch) {
	if b.IsControl() {
		return
	}
	if _, ok := p.snapshotTimes[b.NextOffset()]; ok {
		p.snapshotTimes[b.NextOffset()] = b.MaxTimestamp()
	}
}

func firstControl(b record.Batch) record.ControlType {
	if t, ok := b.ControlType(); ok {
		return t
	}
	return noControl
}

func (p *partition) checkQuorumState(path string) error {
	data, err := vfs.ReadFile(p.fs, path, 1<<20)
	if errors.Is(err, fs.ErrNotExist) {
		p.vanished(path)
		return nil
	}
	if err != nil {
		return err
	}
	var state struct {
		LeaderID    *int32 `json:"leaderId"`
		LeaderEpoch *int32 `json:"leaderEpoch"`
		VotedID     *int32 `json:"votedId"`
		Version     *int16 `json:"data_version"`
	}
	if err := json.Unmarshal(data, &state); err != nil {
		p.damage(path, -1, -1, "corrupt JSON: %v", err)
		return nil
	}
	hasLeader := state.LeaderID != nil && state.LeaderEpoch != nil
	if !hasLeader || state.VotedID == nil || state.Version == nil {
		p.damage(path, -1, -1, "corrupt: leaderId, leaderEpoch, votedId or data_version is missing")
		return nil
	}
	epoch := *state.LeaderEpoch
	last := p.epochs.prev.got
	knowsVersion := *state.Version == 0 || *state.Version == 1
	isLeader := *state.LeaderID >= 0 && *state.LeaderID == p.nodeID
	switch {
	case !knowsVersion || epoch < 0:
		p.damage(path, -1, -1, "data_version %d or leaderEpoch %d is invalid", *state.Version, epoch)
	case epoch < last: // a node stores an epoch before it appends a batch of it
		p.damage(path, -1, -1, "stale: leaderEpoch is %d, but the log has batches with epoch %d", epoch, last)
	case epoch > last && isLeader: // a new leader appends a batch at once
		p.note(path, -1, -1, "node %d is leader in epoch %d, but the log ends with epoch %d; "+
			"the node crashed right after its election, or the log is truncated",
			*state.LeaderID, epoch, last)
	}
	return nil
}
