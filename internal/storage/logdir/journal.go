package logdir

import (
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/diskspace"
	"github.com/gregor-kafka/gregor/internal/storage/journal"
	"github.com/gregor-kafka/gregor/internal/support/parallel"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const (
	// journalDiskShare is the divisor of a disk's size that limits the size of its journal.
	journalDiskShare = 32
	// journalChunkMin lets the journal take the default batch of a Java producer.
	journalChunkMin = 64 << 10
	// journalChunksMin lets the journal take appends while it frees its older chunks.
	journalChunksMin = 4
)

// openJournal replays the journal that the last run has left, and then starts that of this run.
func (m *Manager) openJournal(d *dir) error {
	if !d.holdsLogs {
		return nil
	}
	replay := journal.Replay
	if m.needsJournal(d) && !journal.Exists(m.cfg.FS, d.path) {
		replay = journal.ReportLost
	}
	result, err := replay(m.cfg.FS, d.path, m.cfg.Now())
	m.reportReplay(d, &result)
	if err != nil {
		return err
	}
	d.setAsideEnds = map[topic.Partition]int64{}
	for _, r := range result.SetAside {
		d.setAsideEnds[r.Partition] = r.End
	}
	if result.Corruption != nil {
		if err := m.withdrawDurability(d); err != nil {
			return err
		}
	}
	if m.cfg.JournalMemory > 0 {
		d.disk.Journal = journal.New(m.journalOptions(d))
		d.journal.Store(d.disk.Journal)
	}
	return nil
}

// needsJournal reports whether the last run may have left acknowledged records only in its journal.
func (m *Manager) needsJournal(d *dir) bool {
	s := &d.marker
	_, err := m.cfg.FS.Stat(d.cleanShutdown())
	lostPageCache := err != nil && (s.cache == "" || s.cache != s.found.Cache)
	return m.cfg.JournalMemory > 0 && s.found.ListsUnsynced && lostPageCache
}

func (m *Manager) journalOptions(d *dir) journal.Options {
	size := int64(journal.DefaultSize)
	if total, _, err := m.cfg.FS.Space(d.path); err == nil && total > 0 {
		size = min(size, total/journalDiskShare)
	}
	chunk := min(journal.DefaultChunkSize, m.cfg.JournalMemory/int64(len(m.cfg.Dirs)), size/journalChunksMin)
	chunk = max(diskspace.WholeBlocks(chunk), journalChunkMin)
	return journal.Options{
		FS:        m.cfg.FS,
		Dir:       d.path,
		ChunkSize: int(chunk),
		Chunks:    int(max(size/chunk, journalChunksMin)),
		Random:    m.cfg.Random,
		Times:     &m.flushTimes,
		HasRoom: func(size int64) bool {
			taken, ok := d.space.Take(diskspace.NewRecords, size)
			d.space.Done(taken)
			return ok
		},
		OnFailure: func(err error) { m.failSoon(d, err) },
	}
}

// reportReplay logs what a replay has changed, and lists what it has set aside.
func (m *Manager) reportReplay(d *dir, result *journal.Result) {
	if len(result.Restored) > 0 {
		var size int64
		for _, r := range result.Restored {
			size += r.Size
		}
		m.logger.Info("restored records from the journal", "dir", d.path, "logs", len(result.Restored), "bytes", size)
	}
	for _, r := range result.SetAside {
		m.setAside.begin(r.Partition)(r.Path)
	}
	if result.CorruptPath != "" {
		m.logger.Error("the journal is corrupt or missing, so the logs may lack their last records; see gregor holds list",
			"file", d.file(checkpoint.Journal),
			"err", result.Corruption)
		m.setAside.begin(journal.CorruptAs)(result.CorruptPath)
	}
}

// closeJournal syncs the records that only the journal has, and empties it.
func (d *dir) closeJournal() error {
	if j := d.journal.Load(); j != nil {
		return j.Close()
	}
	return nil
}

// voidJournals voids the entries of logs that are about to be renamed one by one, so that they share their syncs.
func (m *Manager) voidJournals(partitions []topic.Partition) {
	parallel.NewPoolOf(closeWorkers).Each(len(partitions), func(i int) {
		if l := m.Log(partitions[i]); l != nil {
			_ = l.VoidJournal() // the rename repeats it, and returns the error
		}
	})
}

// JournalProgress returns a number that increases whenever the journal of a log directory has served a group of logs.
func (m *Manager) JournalProgress(path string) int64 {
	i := slices.IndexFunc(m.dirs, func(d *dir) bool { return d.path == filepath.Clean(path) })
	if i < 0 {
		return 0
	}
	if j := m.dirs[i].journal.Load(); j != nil {
		return j.Progress()
	}
	return 0
}
