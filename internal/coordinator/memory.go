package coordinator

import "maps"

// TimerBytes is the memory of one deadline in Timers whose key has two strings, without their contents.
const TimerBytes = 176

// Allocated returns the memory of a string or byte slice with n bytes, which the allocator rounds up.
func Allocated(n int) int64 { return int64(n+n/16+7) &^ 7 }

// OptionalBytes returns the memory of optional strings.
func OptionalBytes(list ...*string) (bytes int64) {
	for _, s := range list {
		if s != nil {
			bytes += StringsBytes(*s)
		}
	}
	return bytes
}

// StringsBytes returns the memory of a slice of strings.
func StringsBytes(list ...string) (bytes int64) {
	const headerBytes = 16
	for _, s := range list {
		bytes += headerBytes + Allocated(len(s))
	}
	return bytes
}

// Shrunk returns a copy of m that has no room for the entries that were deleted, which a map never frees. It returns nil
// if m is nil.
func Shrunk[M ~map[K]V, K comparable, V any](m M) M {
	if m == nil {
		return nil
	}
	shrunk := make(M, len(m))
	maps.Copy(shrunk, m)
	return shrunk
}
