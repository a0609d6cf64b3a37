package commitlog

// An Observer learns of the changes of a log that readers can see. Its methods may run under the append lock, so they
// must not block or change the log.
type Observer interface {
	// OffsetsChanged is called when after has replaced before.
	OffsetsChanged(before, after *Offsets)
	// LogFailed is called when Failed begins to return an error, which includes the closing of the log.
	LogFailed()
}

// Observe replaces the log's observer. nil removes it.
func (l *Log) Observe(o Observer) {
	if o == nil {
		l.offsets.observer.Store(nil)
		return
	}
	l.offsets.observer.Store(&o)
}

// setFailure stores the result of Failed, and reports whether there was none yet.
func (l *Log) setFailure(e *StorageError) bool {
	first := l.failure.CompareAndSwap(nil, e)
	if o := l.offsets.observer.Load(); first && o != nil {
		(*o).LogFailed()
	}
	return first
}

// BytesSince returns how many bytes have become readable with an isolation since an earlier snapshot. ok is false if
// the snapshots do not tell, or if the limit has gone back.
func (o *Offsets) BytesSince(before *Offsets, i Isolation) (n int64, ok bool) {
	from, to := before.limit(i), o.limit(i)
	if from.Offset == to.Offset {
		return 0, true
	}
	inSameFile := to.Segment != nil && to.Segment == from.Segment // without a segment, the position is unknown
	return to.Position - from.Position, inSameFile && to.Position > from.Position
}
