package admin

import "time"

// Instant returns the time of a position, and false if the position is not a time.
func (p Position) Instant() (time.Time, bool) { return p.time, p.kind == atTime }
