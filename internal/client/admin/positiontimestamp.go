package admin

// OffsetPosition returns the position of a fixed offset.
func OffsetPosition(offset int64) Position { return Position{kind: atOffset, offset: offset} }

// Timestamp returns the timestamp with which ListOffsets finds p, and false if Resolve needs no such request.
func (p Position) Timestamp() (int64, bool) {
	return p.millis(), p.kind == atTime || p.kind == atLocalStart
}
