package segment

// Followers and consumers that have caught up request the last appended batch. Finding it takes neither the index nor a scan.

// newestAt returns the position of the last appended batch, if that batch begins at offset and nothing is quarantined.
func (s *Segment) newestAt(offset int64) (position int64, ok bool) {
	newest := s.newest.Load()
	return int64(uint32(newest)), newest != 0 && s.base+int64(newest>>32) == offset && s.health.quarantine.Load() == nil
}

// newestFrame reads the header of the last appended batch if it begins at offset, and not before position from.
func (s *Segment) newestFrame(f *openFile, offset, from int64) (frame, bool) {
	position, ok := s.newestAt(offset)
	if !ok || position < from {
		return frame{}, false
	}
	sc := s.scanner(f)
	defer sc.release()
	sc.large = true // reads only the header
	fr, err := sc.at(position)
	if err != nil || fr.corrupt || fr.base != offset {
		return frame{}, false
	}
	f.checked.Store(position<<32 | fr.end())
	return fr, true
}

// checkedNewest returns the last appended batch if it begins at offset, and newestFrame has read its header through the
// same descriptor. Only the first of a batch's readers therefore reads the header.
func (s *Segment) checkedNewest(f *openFile, offset int64) (BatchPosition, bool) {
	position, ok := s.newestAt(offset)
	end := s.size.Load()
	return BatchPosition{BaseOffset: offset, Position: position, Size: int(end - position)}, ok && f.checked.Load() == position<<32|end
}
