package logdir

import (
	"errors"
	"fmt"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// Truncate removes records from a follower's log. Depending on the reason, it destroys them or sets them aside. If they
// cannot be set aside, the log keeps them.
func (m *Manager) Truncate(p topic.Partition, t discard.Truncation) error {
	switch {
	case t.Reason.SetsAside():
		return m.truncateAside(p, t)
	case t.Fully:
		return m.TruncateFullyAndStartAt(p, t.Offset)
	}
	return m.TruncateTo(p, t.Offset)
}

// truncateAside renames whole segments. It copies a part of one segment, and the transactions that lose their markers.
func (m *Manager) truncateAside(p topic.Partition, t discard.Truncation) error {
	move := (*commitlog.Log).TruncateInto
	destroy := (*commitlog.Log).TruncateTo
	if t.Fully {
		move = (*commitlog.Log).TruncateFullyInto
		destroy = (*commitlog.Log).TruncateFullyAndStartAt
	}
	var live *commitlog.Log
	var path string
	prepare := func(e entry) (stays int64, err error) {
		live = e.log
		if path, err = m.prepareAside(e, t); err != nil {
			return 0, fmt.Errorf("cannot set aside records that may have been committed, so the log is not truncated: %w",
				err)
		}
		if t.Fully {
			return 0, nil // no offset stays, so the checkpoints are lowered to 0
		}
		return live.Offsets().TruncationEnd(t.Offset), nil
	}
	finish := m.setAside.begin(p)
	err := m.truncate(p, t.Offset, prepare, func(l *commitlog.Log) error {
		if l == live {
			return move(l, path, t.Offset)
		}
		return destroy(l, t.Offset) // the future log of a move is only a copy
	})
	finish(path)
	return err
}

// prepareAside creates the directory for the records that t removes, and copies those into it whose segment stays in
// the log. It runs before the high watermark is lowered, because that may be all that shows that the records were
// committed.
func (m *Manager) prepareAside(e entry, t discard.Truncation) (path string, err error) {
	n := m.noteFor(e.log, t.Reason, t.Detail)
	if t.Lost {
		// The truncation removes the log's own record of the loss, so the note must keep reporting it.
		n.Lost = true
		n.Detail += "; this replica had lost committed records that the leader lacks too"
	}
	if t.Fully {
		// Every segment is renamed as a whole, so nothing is copied.
		return discard.Create(m.cfg.FS, e.dir.path, e.log.TopicID(), n)
	}
	n.Start = max(n.Start, t.Offset)
	// The records of a transaction that loses its marker stay in the log. They are copied too, because the new leader
	// may abort the transaction, and compaction would then remove them.
	copies, err := e.log.ReopenedTxns(t.Offset)
	if err != nil {
		return "", err
	}
	if len(copies) > 0 {
		n.Start = copies[0].Base
		n.Detail += fmt.Sprintf("; the records below offset %d are copies from the transactions whose markers were removed",
			t.Offset)
	}
	base, tail, err := e.log.SegmentTail(t.Offset)
	if err != nil {
		return "", err
	}
	if tail != nil {
		copies = append(copies, commitlog.Excerpt{Base: base, Size: tail.Size(), Reader: tail})
	}
	return m.copyAside(e, n, copies)
}

// copyAside creates a directory with a note and one segment for each excerpt.
func (m *Manager) copyAside(e entry, n discard.Note, copies []commitlog.Excerpt) (string, error) {
	var size int64
	for _, c := range copies {
		size += c.Size
	}
	// A copy must not use the disk reserve. The note alone may, so that whole segments can be set aside on a full disk.
	if size > 0 {
		if err := m.space().checkFits(e.dir, size); err != nil {
			return "", err
		}
	}
	path, err := discard.Create(m.cfg.FS, e.dir.path, e.log.TopicID(), n)
	if err != nil {
		return "", err
	}
	for _, c := range copies {
		if err := discard.Copy(m.cfg.FS, path, segment.Name(c.Base, segment.LogFile, ""), c); err != nil {
			// The log still has all records, so the incomplete directory holds nothing of its own.
			return "", errors.Join(err, vfs.RemoveAll(m.cfg.FS, path))
		}
	}
	return path, nil
}

func (m *Manager) noteFor(l *commitlog.Log, reason discard.Reason, detail string) discard.Note {
	p := l.Partition()
	o := l.Offsets()
	return discard.Note{
		Topic:     p.Topic,
		Partition: p.Partition,
		Reason:    reason,
		Detail:    detail,
		Time:      m.cfg.Now(),
		Start:     o.LocalStart(),
		End:       o.End,
		Expires:   true,
	}
}

// SetAside is like Delete for one partition, but keeps its files. If the directory cannot be renamed, it is skipped
// until the next startup.
func (m *Manager) SetAside(p topic.Partition, reason discard.Reason, detail string) error {
	leave, err := m.change(p)
	if err != nil {
		return err
	}
	defer leave()
	if err := m.mover.withdraw(p); err != nil {
		return err
	}
	m.cfg.Cleaner.Pause(p)
	defer m.cfg.Cleaner.Resume(p)
	e, ok := m.registry.take(p)
	if !ok {
		return fmt.Errorf("%v: %w", p, ErrUnknownPartition)
	}
	n := m.noteFor(e.log, reason, detail)
	// An error does not stop the rename, because the files are kept in any state.
	closeErr := e.log.Close()
	finish := m.setAside.begin(p)
	path, err := discard.Rename(m.cfg.FS, e.log.Dir(), n)
	finish(path)
	if path == "" {
		// The directory still has the partition's name. Without this, Create would open it as the new log.
		m.skip(e.dir, p, e.log.Dir(), detail)
	} else {
		e.dir.markGone(p)
	}
	if err != nil {
		m.failSoon(e.dir, err)
	}
	return errors.Join(closeErr, err)
}

// renameAside sets aside a directory of p whose log is not open. It drops the checkpoint entries of p, unless they
// belong to another directory.
func (m *Manager) renameAside(d *dir, p topic.Partition, path string, reason discard.Reason, detail string) error {
	finish := m.setAside.begin(p)
	renamed, err := discard.Rename(m.cfg.FS, path, discard.Note{
		Topic:     p.Topic,
		Partition: p.Partition,
		Reason:    reason,
		Detail:    detail,
		Time:      m.cfg.Now(),
		Expires:   true,
	})
	finish(renamed)
	other, parked := d.parked(p)
	live, _ := m.registry.entry(p)
	// Checkpoint entries are listed by partition. If path was a future or -delete directory, the entries may be those
	// of another log of p in d, which needs them for its recovery.
	hasOpenLog := live.dir == d
	hasOtherParkedLog := parked && other.path != path
	ownsEntries := !hasOpenLog && !hasOtherParkedLog
	if renamed != "" && ownsEntries {
		d.unpark(p)
		d.markGone(p)
	}
	return err
}

// skip leaves a partition directory in its place without serving it, and reports it with the data that is set aside.
func (m *Manager) skip(d *dir, p topic.Partition, path, detail string) {
	d.park(p, path, fmt.Errorf("%w: %s", ErrSkipped, detail))
	m.setAside.put(discard.ReadEntry(m.cfg.FS, path, skippedNote(p, detail)))
}

func skippedNote(p topic.Partition, detail string) discard.Note {
	return discard.Note{Topic: p.Topic, Partition: p.Partition, Reason: discard.Skipped, Detail: detail}
}
