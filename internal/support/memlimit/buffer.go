package memlimit

// A Buffer collects output whose size the caller does not control.
type Buffer struct {
	SizeMax  int
	TooLarge error // the error of a write that would exceed SizeMax
	Bytes    []byte
}

func (b *Buffer) Write(p []byte) (int, error) {
	if len(b.Bytes)+len(p) > b.SizeMax {
		return 0, b.TooLarge
	}
	b.Bytes = append(b.Bytes, p...)
	return len(p), nil
}
