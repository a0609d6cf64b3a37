package journal

import (
	"errors"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/crc32c"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

// A committer is the state of the goroutine that writes the groups.
type committer struct {
	*Journal
	file *file // nil if there is none

	group   []*Member
	waiting []request // for a group, or until the file is emptied

	buffer  []byte    // the frame that is being built; empty, or a header and entries
	inFrame []*Member // the members that have batches in it

	// While the journal is draining, it takes no batches. Once all its members are synced, it empties its file.
	draining bool
	closing  bool // it stays so
	resting  bool // it takes no batches until the next tick, because its file has failed

	needsReview bool
	lastTick    uint64 // the number of the next frame at the last tick
}

// run works until nothing is due.
func (c *committer) run() {
	for {
		r, ok := c.take()
		if !ok {
			return
		}
		if r.abandoned {
			c.stop()
		}
		c.commit()
		c.maintain(r)
	}
}

// A round has the events since the previous one.
type round struct {
	ticked, abandoned bool
	released          bool // a release has ended, with releaseErr
	releaseErr        error
}

// take begins a round. If it returns false, the goroutine must end.
func (c *committer) take() (r round, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.mu.due {
		c.mu.running = false
		return r, false
	}
	c.group, c.mu.queue = c.mu.queue, c.group[:0]
	for _, m := range c.group {
		m.taken = true
	}
	for _, q := range c.mu.requests {
		c.closing = c.closing || q.member == nil
		c.waiting = append(c.waiting, q)
	}
	c.draining = c.draining || c.closing
	r = round{ticked: c.mu.ticked, abandoned: c.mu.abandoned}
	r.released, r.releaseErr = c.mu.release.take()
	c.mu.requests, c.mu.ticked, c.mu.due = nil, false, false
	return r, true
}

// stop closes the file of an abandoned journal.
func (c *committer) stop() {
	c.closing, c.draining = true, true
	c.closeFile()
	c.answerAll(errAbandoned)
}

func (c *committer) closeFile() {
	if c.file != nil {
		_ = c.file.Close() // what must be durable has been synced
	}
	c.file, c.buffer = nil, nil
}

// answerAll ends all requests.
func (c *committer) answerAll(err error) {
	for _, q := range c.waiting {
		q.done <- err
	}
	c.waiting = nil
}

// commit makes the bytes and voids of the group durable with one sync, and tells the logs.
func (c *committer) commit() {
	start := metrics.StartStopwatch()
	err := c.writeBatches()
	voided := false
	if err == nil {
		voided, err = c.writeVoids()
	}
	// If the journal is only full, the frames before that are still good.
	durable := false
	if c.file != nil && !c.file.broken && c.file.written.frame > c.file.synced {
		syncErr := c.file.sync()
		durable = syncErr == nil
		err = errors.Join(err, syncErr)
		c.o.Times.Observe(start.Elapsed())
	}
	if err != nil {
		c.failed(err)
	}
	c.endGroup(durable && voided)
	// A request waits for its partitions in order. If its first one comes last, it wakes up only once.
	for _, m := range slices.Backward(c.group) {
		if m.hasSpan {
			m.log.Committed(&m.span, durable && m.written)
		} else {
			m.log.Committed(nil, false)
		}
		m.span, m.written = Span{}, false
	}
	clear(c.group)
}

// failed drains the journal, because its file is full or its content is unknown.
func (c *committer) failed(err error) {
	c.draining = true
	c.buffer, c.inFrame = c.buffer[:0], c.inFrame[:0]
	isFull := errors.Is(err, errNoRoom) && (c.file == nil || !c.file.broken)
	if !isFull {
		c.resting = true
		c.o.OnFailure(err)
	}
}

// endGroup ends the requests that are satisfied. voided means that the group has made the voids of all of them durable.
func (c *committer) endGroup(voided bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.groups++
	for _, m := range c.group {
		m.taken = false
	}
	if voided {
		for _, q := range c.waiting {
			if q.member != nil {
				q.member.first, q.member.last = 0, 0
			}
		}
		c.mu.members = slices.DeleteFunc(c.mu.members, func(m *Member) bool { return m.last == 0 })
	}
	c.waiting = slices.DeleteFunc(c.waiting, func(q request) bool {
		satisfied := q.member != nil && q.member.last == 0
		if satisfied {
			q.done <- nil
		}
		return satisfied
	})
}

// writeBatches writes an entry for each log of the group that the journal takes.
func (c *committer) writeBatches() error {
	hasBatches, hasNewDir := false, false
	for _, m := range c.group {
		m.span, m.hasSpan = m.log.Unsynced()
		hasBatches = hasBatches || m.hasSpan
		hasNewDir = hasNewDir || m.span.NewDir
	}
	if !hasBatches || c.draining || c.resting || c.file == nil {
		return nil
	}
	if err := c.prepareFile(hasNewDir); err != nil {
		return err
	}
	for _, m := range c.group {
		if !m.hasSpan {
			continue
		}
		if err := c.addBatches(m); err != nil {
			return err
		}
	}
	return c.writeFrame()
}

// prepareFile checks that the first chunk fits on the disk. It makes the names of new logs durable, because a replay creates
// none.
func (c *committer) prepareFile(hasNewDir bool) error {
	if !c.hasFrames() && !c.o.HasRoom(int64(c.o.ChunkSize)) {
		return errNoRoom
	}
	if hasNewDir {
		return c.o.FS.SyncDir(c.o.Dir)
	}
	return nil
}

func (c *committer) nextFrame() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.next
}

// addBatches copies the span of a member into the frame.
func (c *committer) addBatches(m *Member) error {
	s := &m.span
	size := int(s.To - s.From)
	headerSize := voidSize(m.partition) + batchesHeaderSize
	if err := c.reserve(headerSize + size); err != nil {
		return err
	}
	// One read gets the anchor and the batches. They are put after the place of the header, and then moved.
	before := int(min(s.From, anchorSize))
	at := len(c.buffer) + headerSize
	read := c.buffer[at : at+before+size]
	if segment.ReadAppended(s.Segment, read, s.From-int64(before)) != nil {
		return nil // the log syncs its own files, and so finds out what is wrong with them
	}
	e := entry{
		kind:      kindBatches,
		partition: m.partition,
		topicID:   s.TopicID,
		base:      s.Segment.BaseOffset(),
		position:  s.From,
		anchor:    crc32c.Checksum(read[:before]),
		batches:   read[before:],
	}
	c.buffer = append(e.appendHeader(c.buffer), e.batches...)
	c.inFrame = append(c.inFrame, m)
	return nil
}

// writeVoids writes a void for each request that needs one, and reports whether it has written them.
func (c *committer) writeVoids() (written bool, _ error) {
	if c.file == nil || c.file.broken {
		return false, nil // the requests wait until the file is emptied
	}
	for _, q := range c.waiting {
		if q.member == nil || q.member.last == 0 { // only the committer changes last, so it needs no lock to read it
			continue
		}
		if err := c.reserve(voidSize(q.member.partition)); err != nil {
			return false, err
		}
		c.buffer = (&entry{kind: kindVoid, partition: q.member.partition}).appendHeader(c.buffer)
		written = true
	}
	err := c.writeFrame()
	return written && err == nil, err
}

// reserve makes sure that the frame can take an entry of the given size. If the current chunk cannot, it writes the
// frame, and begins one in the next chunk.
func (c *committer) reserve(size int) error {
	if max(len(c.buffer), frameHeaderSize)+size > c.file.room() {
		if err := c.writeFrame(); err != nil {
			return err
		}
		if err := c.file.nextChunk(); err != nil {
			return err
		}
		c.needsReview = true
	}
	if c.buffer == nil {
		c.buffer = make([]byte, 0, c.o.ChunkSize+anchorSize) // see addBatches
	}
	c.buffer = c.buffer[:max(len(c.buffer), frameHeaderSize)]
	return nil
}

// writeFrame writes the frame if it has any entry.
func (c *committer) writeFrame() error {
	frame := c.buffer
	c.buffer = c.buffer[:0]
	if len(frame) <= frameHeaderSize {
		return nil
	}
	// The members are listed first, because even a write that fails may reach the disk.
	err := c.file.write(frame, c.listFrame())
	for _, m := range c.inFrame {
		m.written = err == nil
	}
	clear(c.inFrame)
	c.inFrame = c.inFrame[:0]
	return err
}

// listFrame returns the number of a new frame, and records that its members have entries in it.
func (c *committer) listFrame() (number uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	number = c.mu.next
	c.mu.next++
	for _, m := range c.inFrame {
		if m.last == 0 {
			c.mu.members = append(c.mu.members, m)
		}
		if m.first == 0 {
			m.first = number
		}
		m.last = number
	}
	return number
}
