package segment

import "errors"

// errNotStreamed means that rebuilt indexes cannot or must not replace the index files.
var errNotStreamed = errors.New("rebuilt indexes were not written")

// invalidate rebuilds the indexes after an entry of idx pointed to the wrong place. It is for callers that scan the log
// next, and so will see the error if the log cannot be read.
func (s *Segment) invalidate(idx *indexes) { _ = s.rebuild(idx) }

// rebuild replaces idx with indexes built from the log, unless idx was built from the log or is already replaced.
func (s *Segment) rebuild(idx *indexes) error {
	if idx.built {
		return nil
	}
	return s.rebuildGeneration(idx.generation, toNewFiles, nil)
}

// A rebuildTarget says where a rebuild puts large indexes.
type rebuildTarget bool

const (
	toMemory   rebuildTarget = false
	toNewFiles rebuildTarget = true
)

// rebuildGeneration rebuilds the indexes from the batch headers, unless that generation is already replaced. Appends,
// and lookups that the old indexes can serve, continue meanwhile.
//
// With toNewFiles, large indexes go to new files as they are built. Otherwise, and if that fails, as on a full disk,
// they stay in memory until the segment is written to or closed. pace may be nil; see RebuildMissingIndexes.
func (s *Segment) rebuildGeneration(generation int, target rebuildTarget, pace func(int) error) error {
	s.rebuilding.Lock()
	defer s.rebuilding.Unlock()
	s.index.Lock()
	cfg := s.cfg
	current := s.index.generation
	held := s.index.held
	recovering := s.index.recovering
	s.index.Unlock()
	if generation != current {
		return nil
	}
	if recovering {
		return errors.New(s.Path(IndexFile) + ": index files changed during recovery; check the disk and restart")
	}
	f, err := s.log.acquire()
	if err != nil {
		return err
	}
	defer f.release()
	// The scan reads only headers, so corrupt ranges must be quarantined first.
	if _, err := s.health.verifyAll(&s.files, f, pace); err != nil {
		return err
	}
	if held || cfg.ReadOnly {
		target = toMemory
	}
	err = s.newRebuild(f, &cfg, target).run()
	if err != errNotStreamed {
		return err
	}
	r := s.newRebuild(f, &cfg, toMemory)
	r.keepFiles = true
	return r.run()
}

// An indexRebuild is one pass over the batch headers. With quarantine on it skips corrupt ranges; otherwise it stops at
// the first one.
type indexRebuild struct {
	indexBuilder
	s      *Segment
	log    *openFile
	stream bool
	out    newIndexFiles

	keepFiles bool // Close must not write the indexes, because a full disk would make the shutdown unclean

	position, last int64 // the position after the batches so far, and their last offset
	ended          bool  // position is the end of the file
}

func (s *Segment) newRebuild(f *openFile, cfg *Config, target rebuildTarget) *indexRebuild {
	stream := target == toNewFiles
	b := indexBuilder{base: s.base, cfg: cfg, idx: newIndexes(true), max: unknownMax(s.base)}
	return &indexRebuild{indexBuilder: b, s: s, log: f, stream: stream, out: newIndexFiles{s: s}, last: s.base - 1}
}

// run builds and publishes the indexes. It keeps the old files if they record batches that are missing from the log.
func (r *indexRebuild) run() error {
	s := r.s
	defer r.out.discard()
	if err := r.scan(); err != nil {
		return err
	}
	lost, err := s.quarantineLostEnd(r.last+1, func() (int64, error) {
		next, _, err := s.endWith(r.log, r.idx)
		return next, err
	})
	if err != nil {
		return err
	}
	streamed := r.out.started() || r.stream && r.idx.hasPiece()
	keepsOldFiles := lost || !r.ended // they are the only record of the batches that the scan has not reached
	if streamed && (keepsOldFiles || r.out.finish(r.idx) != nil) {
		return errNotStreamed
	}
	// Any new files are synced by now, so later entries stay in memory.
	r.stream = false
	if err := r.scan(); err != nil { // leaves few batches for the scan that appends wait for
		return err
	}
	s.index.Lock()
	defer s.index.Unlock()
	if err := r.scan(); err != nil {
		return err
	}
	if streamed && r.out.installLocked() != nil {
		return errNotStreamed
	}
	r.idx.partial = !r.ended && s.health.scope.Load() == nil
	s.files.renamed.Store(true) // the files may be missing
	s.replaceLocked(r.idx)
	s.stamps.learnRebuilt(r.max)
	written := streamed && len(r.idx.offsets.unstored())+len(r.idx.times.unstored()) == 0
	s.index.dirty = !written && !lost && !r.keepFiles
	if written {
		s.cacheLocked(r.idx)
	}
	return nil
}

// scan indexes the batches that the log has gained since the last call.
func (r *indexRebuild) scan() (err error) {
	r.ended, r.position, err = r.s.eachValid(r.log, r.position, r.last, func(fr frame) {
		r.last = fr.last
		if r.add(fr) && r.stream && len(r.idx.offsets.unstored()) == streamEntries {
			r.out.write(r.idx)
		}
	})
	r.addTime(finalEntry)
	return err
}

// HoldIndexFiles keeps rebuilt indexes in memory until ReleaseIndexFiles. Startup needs the old files unchanged until
// it has determined the log end, because they can show that batches are lost.
func (s *Segment) HoldIndexFiles() {
	s.index.Lock()
	defer s.index.Unlock()
	s.index.held = true
}

// ReleaseIndexFiles ends HoldIndexFiles, and writes large indexes that were rebuilt meanwhile. If that fails they stay
// in memory. Only the writer may call it.
func (s *Segment) ReleaseIndexFiles() {
	s.rebuilding.Lock()
	defer s.rebuilding.Unlock()
	s.index.Lock()
	s.index.held = false
	old := s.idx.Load()
	awaitsWrite := s.index.dirty && !s.index.owned // a writer stores the entries itself
	wholeInMemory := old != nil && !old.partial && old.offsets.stored == 0
	pinned := awaitsWrite && wholeInMemory && old.hasPiece()
	s.index.Unlock()
	if !pinned || s.cfg.ReadOnly {
		return
	}
	idx := newIndexes(true)
	idx.offsets.Store(old.offsets.Load())
	idx.times.Store(old.times.Load())
	out := newIndexFiles{s: s}
	defer out.discard()
	if out.finish(idx) != nil {
		return
	}
	s.index.Lock()
	defer s.index.Unlock()
	if out.installLocked() == nil {
		s.index.dirty = false
		s.replaceLocked(idx)
		s.cacheLocked(idx)
	}
}
