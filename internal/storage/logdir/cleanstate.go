package logdir

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/crc32c"
	"github.com/gregor-kafka/gregor/internal/support/filemode"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// The file gregor-clean-state holds the in-memory state of each log of a directory at a clean shutdown, so that the
// next startup need not open thousands of partition directories. Kafka ignores it. It is valid only together with the
// clean-shutdown marker that it was written for, which is identified by its modification time: Kafka, or a gregor
// release that does not know the file, removes the marker and writes a new one. In addition, each log checks its entry
// against its files (commitlog.CleanState).
//
//	"GCS1" | CRC-32C of all that follows | modification time of the marker, i64 ns |
//	count, uvarint | count entries of: topic length, uvarint; topic; partition, uvarint; state |
//	optionally the findings of each state, in the same order |
//	optionally the transaction summaries of each state, in the same order |
//	"GAPS", unless the release recorded unsynced tails as corruption (commitlog.Options.TornTails)
//
// The file is not synced, because the checksum detects a torn write.
const (
	cleanStateMagic   = "GCS1"
	cleanStateHeader  = len(cleanStateMagic) + 4 + 8
	cleanStateSizeMax = 1 << 30
	cleanStateTrailer = "GAPS"
)

type cleanStates map[topic.Partition]*commitlog.CleanState

// writeCleanState writes the file for the marker that was just written. The file is only an optimization, so an error
// is merely logged.
func (m *Manager) writeCleanState(d *dir, states cleanStates) {
	if len(states) == 0 {
		_ = m.cfg.FS.Remove(d.file(checkpoint.CleanState)) // the start marker means nothing after a clean shutdown
		return
	}
	marker, err := m.cfg.FS.Stat(d.cleanShutdown())
	if err == nil {
		data := encodeCleanStates(states, marker.ModTime().UnixNano())
		err = writeHint(m.cfg.FS, d.file(checkpoint.CleanState), data)
	}
	if err != nil {
		m.logger.Warn("cannot write the clean state file; the next startup will be slower",
			"file", d.file(checkpoint.CleanState),
			"err", err)
	}
}

// writeHint overwrites a file without a sync. It is for files whose loss does no harm.
func writeHint(fsys vfs.FS, path string, data []byte) error {
	f, err := fsys.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, filemode.File)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(data, 0)
	return errors.Join(err, f.Close())
}

// readCleanState reads the file. It returns nil if the file is missing, corrupt or was written for another marker, or
// if it is the start marker, which it keeps for Load.
func (m *Manager) readCleanState(d *dir) cleanStates {
	path := d.file(checkpoint.CleanState)
	data, err := vfs.ReadFile(m.cfg.FS, path, cleanStateSizeMax)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if found, isStartMarker := checkpoint.ParseStartMarker(data); err == nil && isStartMarker {
		d.marker.found = found
		return nil
	}
	marker, statErr := m.cfg.FS.Stat(d.cleanShutdown())
	if errors.Is(statErr, fs.ErrNotExist) { // a broker has run since the file was written, and has crashed
		return nil
	}
	var states cleanStates
	if err = errors.Join(err, statErr); err == nil {
		states, err = decodeCleanStates(data, marker.ModTime().UnixNano())
	}
	if err != nil {
		m.logger.Warn("ignoring unusable clean state file; startup will be slower", "file", path, "err", err)
		return nil
	}
	// A release that writes no trailer has recorded unsynced tails as corruption.
	d.tornTails = !bytes.HasSuffix(data, []byte(cleanStateTrailer))
	return states
}

// SizesAtShutdown returns the size of each .log file, by partition and base offset, from the contents of
// gregor-clean-state. It returns nil if they are corrupt, or were written for a marker with another modification time.
func SizesAtShutdown(data []byte, marker time.Time) map[topic.Partition]map[int64]int64 {
	states, err := decodeCleanStates(data, marker.UnixNano())
	if err != nil {
		return nil
	}
	sizes := make(map[topic.Partition]map[int64]int64, len(states))
	for p, s := range states {
		sizes[p] = s.SegmentSizes()
	}
	return sizes
}

func encodeCleanStates(states cleanStates, markerTime int64) []byte {
	b := make([]byte, cleanStateHeader, cleanStateHeader+192*len(states))
	b = binary.AppendUvarint(b, uint64(len(states)))
	var findings, txns []byte
	for p, s := range states {
		b = binary.AppendUvarint(b, uint64(len(p.Topic)))
		b = append(b, p.Topic...)
		b = binary.AppendUvarint(b, uint64(p.Partition))
		b = s.AppendTo(b)
		findings = s.AppendFindings(findings)
		txns = s.AppendTxnSummaries(txns)
	}
	b = slices.Concat(b, findings, txns, []byte(cleanStateTrailer))
	seal(b, markerTime)
	return b
}

// seal fills in the header.
func seal(b []byte, markerTime int64) {
	copy(b, cleanStateMagic)
	binary.BigEndian.PutUint64(b[8:], uint64(markerTime))
	binary.BigEndian.PutUint32(b[4:], crc32c.Checksum(b[8:]))
}

var (
	errBadCleanState   = errors.New("file is corrupt")
	errOtherCleanState = errors.New("file was written for a different shutdown")
)

func decodeCleanStates(b []byte, markerTime int64) (cleanStates, error) {
	if len(b) < cleanStateHeader || string(b[:4]) != cleanStateMagic {
		return nil, errBadCleanState
	}
	if crc32c.Checksum(b[8:]) != binary.BigEndian.Uint32(b[4:]) {
		return nil, errBadCleanState
	}
	if int64(binary.BigEndian.Uint64(b[8:])) != markerTime {
		return nil, errOtherCleanState
	}
	b = b[cleanStateHeader:]
	count, n := binary.Uvarint(b)
	if n <= 0 || count > uint64(len(b)) { // a count that cannot fit must not size the allocations below
		return nil, errBadCleanState
	}
	b = b[n:]
	states := make(cleanStates, count)
	ordered := make([]*commitlog.CleanState, 0, count)
	var last string // consecutive partitions of a topic share one string
	for range count {
		size, n := binary.Uvarint(b)
		if n <= 0 || size > uint64(len(b)-n) {
			return nil, errBadCleanState
		}
		if name := b[n : n+int(size)]; string(name) != last {
			last = string(name)
		}
		b = b[n+int(size):]
		partition, n := binary.Uvarint(b)
		if n <= 0 || partition > 1<<31-1 {
			return nil, errBadCleanState
		}
		var s *commitlog.CleanState
		var err error
		if s, b, err = commitlog.ParseCleanState(b[n:]); err != nil {
			return nil, err
		}
		states[topic.Partition{Topic: last, Partition: int32(partition)}] = s
		ordered = append(ordered, s)
	}
	b, err := parseOptional(b, ordered, (*commitlog.CleanState).ParseFindings)
	if err == nil {
		_, err = parseOptional(b, ordered, (*commitlog.CleanState).ParseTxnSummaries)
	}
	if err != nil {
		return nil, err
	}
	return states, nil
}

// parseOptional reads a section that has an entry for each state, unless the file has ended, and returns the rest.
func parseOptional(
	b []byte,
	states []*commitlog.CleanState,
	parse func(*commitlog.CleanState, []byte) ([]byte, error),
) (_ []byte, err error) {
	if len(b) == 0 {
		return nil, nil
	}
	for _, s := range states {
		if b, err = parse(s, b); err != nil {
			return nil, err
		}
	}
	return b, nil
}
