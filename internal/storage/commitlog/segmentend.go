package commitlog

// SegmentEnd returns the offset after the segment that contains offset, or after the first segment if offset is lower. For
// the active segment it returns the log end.
func (o *Offsets) SegmentEnd(offset int64) int64 {
	if i := max(0, o.floor(offset)); i+1 < len(o.segments) {
		return o.segments[i+1].BaseOffset()
	}
	return o.End
}
