package diskqueue

// writeBackStep is the size and alignment of the ranges that are written back. Appends never touch such a range again, so
// they do not wait for its pages.
const writeBackStep = 8 << 20

// scheduleWriteBack queues the steps that a write from start to end has completed. Otherwise the kernel could keep a whole
// segment dirty, and its sync would occupy the disk for many seconds.
func (f *file) scheduleWriteBack(start, end int64) {
	start, end = start-start%writeBackStep, end-end%writeBackStep
	if start == end || !f.hasFd {
		return
	}
	d := f.dir
	d.queue.mu.Lock()
	defer d.queue.mu.Unlock()
	if f.dirtyStart == f.dirtyEnd {
		f.dirtyStart = start
		d.dirty = append(d.dirty, f)
	}
	f.dirtyStart, f.dirtyEnd = min(f.dirtyStart, start), end
	if d.writer == nil {
		d.writer = make(chan struct{})
		go d.writeBack()
	}
}

// writeBack writes back one step of each dirty file in turn, until there is none.
func (d *directory) writeBack() {
	q := d.queue
	for f, position := d.nextStep(); f != nil; f, position = d.nextStep() {
		q.writeBack(f, position, writeBackStep)
		q.mu.Lock()
		f.writingBack = false
		closed := f.closed
		d.writtenBack += writeBackStep
		q.mu.Unlock()
		if closed {
			_ = f.File.Close() // loses nothing, because durability depends only on syncs
		}
	}
}

// nextStep returns the next range to write back and keeps its file open. If it returns nil, the writer must end.
func (d *directory) nextStep() (f *file, position int64) {
	d.queue.mu.Lock()
	defer d.queue.mu.Unlock()
	for len(d.dirty) > 0 {
		f, d.dirty = d.dirty[0], d.dirty[1:]
		if f.closed {
			continue
		}
		position, f.writingBack = f.dirtyStart, true
		f.dirtyStart += writeBackStep
		if f.dirtyStart < f.dirtyEnd {
			d.dirty = append(d.dirty, f)
		}
		return f, position
	}
	close(d.writer)
	d.dirty, d.writer = nil, nil
	return nil, 0
}

// Wait waits for the write-back in progress. Once all files are closed, that is at most one step in each directory.
func (q *Queue) Wait() {
	for _, d := range q.dirs.Values() {
		q.mu.Lock()
		done := d.writer
		q.mu.Unlock()
		if done != nil {
			<-done
		}
	}
}
