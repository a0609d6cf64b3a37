package journal

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/parallel"
)

// This file frees the journal: it finds the frames that no log needs, and syncs the logs that keep it from doing so.

// Tick is how often a journal that has frames gets rid of the old ones, which may hold deleted records.
const Tick = 10 * time.Second

// releaseWorkers is enough for the file system to share its own commits, and leaves the disk time for the groups.
const releaseWorkers = 16

// A releaseState describes the goroutine that syncs logs for the journal.
type releaseState struct {
	running bool
	ended   bool // since the committer last asked
	err     error
}

// take returns the result of a release that has ended since the last call.
func (s *releaseState) take() (ended bool, err error) {
	if s.ended {
		ended, err = true, s.err
		*s = releaseState{}
	}
	return ended, err
}

// maintain runs after each group.
func (c *committer) maintain(r round) {
	if r.abandoned {
		return
	}
	defer c.scheduleTick()
	var agedBelow uint64
	if r.ticked {
		agedBelow = c.tick()
	}
	switch {
	case r.releaseErr != nil:
		// Another attempt at once would fail too. The entries stay, and the next tick or request tries again.
		c.resting = true
		c.o.OnFailure(r.releaseErr)
		c.answerAll(r.releaseErr)
	case c.resting && len(c.waiting) == 0:
	case c.draining:
		if !c.startRelease(math.MaxUint64) {
			c.restart()
		}
	case c.needsReview || r.ticked || r.released:
		c.review(agedBelow)
	}
}

// tick erases old frames, and returns the frame below which the logs must be synced for their age.
func (c *committer) tick() (agedBelow uint64) {
	agedBelow, c.lastTick = c.lastTick, c.nextFrame()
	c.resting = false
	if c.file == nil && !c.draining {
		c.startFile()
	}
	if !c.hasFrames() || c.draining {
		return 0
	}
	if idle := agedBelow == c.lastTick; idle {
		c.draining = true
		return 0
	}
	err := c.file.trim()
	if err == nil {
		// A chunk that fills slowly would otherwise keep its frames, and those of its previous use, for a long time.
		err = c.file.nextChunk()
	}
	if err != nil {
		c.failed(err)
	}
	return agedBelow
}

func (c *committer) hasFrames() bool { return c.file != nil && c.file.written.frame > 0 }

// scheduleTick starts the timer, unless the journal is empty and works.
func (c *committer) scheduleTick() {
	if !c.hasFrames() && !c.resting {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.timer != nil || c.mu.abandoned {
		return
	}
	c.mu.timer = time.AfterFunc(Tick, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.mu.timer, c.mu.ticked = nil, true
		c.wakeLocked()
	})
}

// review determines the oldest frame that is needed, and has logs synced if they occupy too much or for too long.
func (c *committer) review(agedBelow uint64) {
	c.needsReview = false
	if c.file == nil {
		return
	}
	c.mu.Lock()
	oldest := c.mu.next
	c.mu.members = slices.DeleteFunc(c.mu.members, func(m *Member) bool {
		if m.first != 0 {
			oldest = min(oldest, m.first)
		}
		if m.last < c.file.freeBelow { // a replay would no longer read its entries
			m.last = 0
		}
		return m.last == 0
	})
	c.mu.Unlock()
	c.file.oldest = oldest
	if below := max(agedBelow, c.file.crowdedBelow()); below > oldest {
		c.startRelease(below)
	}
}

// startRelease begins to sync the logs that need a frame below the given one. It returns false if there are none, and
// no release is running.
func (c *committer) startRelease(below uint64) (running bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.release.running {
		return true // its end causes another round
	}
	var due []*Member
	for _, m := range c.mu.members {
		if m.first != 0 && m.first < below {
			due = append(due, m)
		}
	}
	if len(due) > 0 {
		c.mu.release.running = true
		go c.release(due, below)
	}
	return len(due) > 0
}

func (j *Journal) release(due []*Member, below uint64) {
	errs := make([]error, len(due))
	parallel.NewPoolOf(releaseWorkers).Each(len(due), func(i int) {
		m := due[i]
		j.mu.Lock()
		stillDue := m.first != 0 && m.first < below && !j.mu.abandoned // the background flush may have been faster
		j.mu.Unlock()
		if stillDue {
			errs[i] = j.secure(m)
		}
	})
	j.mu.Lock()
	defer j.mu.Unlock()
	j.mu.release.ended, j.mu.release.err = true, cmp.Or(errs...)
	j.wakeLocked()
}

// secure makes the segments of a log hold the bytes of its entries durably.
func (j *Journal) secure(m *Member) error {
	began := m.BeginSync()
	if err := m.log.SyncRecords(); err != nil {
		return err
	}
	m.Synced(began)
	return nil
}

// restart empties the file of a drained journal, and replaces it by one with a new salt.
func (c *committer) restart() {
	isUsed := c.file != nil && (c.hasFrames() || c.file.broken)
	if c.file != nil && !isUsed && !c.closing {
		c.answerAll(nil)
		c.draining = false
		return
	}
	if isUsed {
		if err := emptyFile(c.o.FS, c.o.Dir, &c.file.header); err != nil {
			c.file.broken = true // its name may be gone, so a later frame in it could be lost
			c.failed(err)
			c.answerAll(err)
			return
		}
	}
	c.closeFile()
	c.mu.Lock()
	for _, m := range c.mu.members {
		m.last = 0
	}
	c.mu.members = nil
	c.mu.Unlock()
	c.answerAll(nil)
	c.draining = c.closing
	if !c.closing && !c.resting {
		c.startFile()
	}
}

// startFile creates the file before it is needed, because a directory without one seems to have lost it. The first append
// after a pause then also waits for only one sync.
func (c *committer) startFile() {
	var err error
	c.file, err = createFile(&c.o, c.nextFrame())
	c.resting = err != nil // the logs sync their own files, and so find out what is wrong with the disk
}
