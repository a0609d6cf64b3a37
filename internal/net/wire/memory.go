package wire

import "cmp"

// Memory holds the memory limits of a Server. A zero field selects the default.
type Memory struct {
	BufferBytes   int64 // queued.max.request.bytes: all frames above 64 KiB being read or handled
	HeldMax       int64 // the largest frame that is read into memory; by default there is no limit
	ResponseBytes int64 // gregor.queued.max.response.bytes: all large responses being built or sent
	PendingBytes  int   // all unauthenticated connections

	// ConnectionBufferBytes limits the buffers for smaller requests and responses. By default there is no limit.
	ConnectionBufferBytes int64
}

// The defaults of Memory.
const (
	DefaultBufferBytes   = 512 << 20
	DefaultResponseBytes = 128 << 20
	DefaultPendingBytes  = 64 << 20
)

// SetMemory changes the memory limits. Requests keep the memory that they hold.
func (s *Server) SetMemory(m Memory) {
	s.heldMax.Store(m.HeldMax)
	s.buffersMax.Store(m.ConnectionBufferBytes)
	s.requests.setSize(cmp.Or(m.BufferBytes, DefaultBufferBytes))
	s.responses.setSize(cmp.Or(m.ResponseBytes, DefaultResponseBytes))
	s.pending.setMax(cmp.Or(m.PendingBytes, DefaultPendingBytes))
}
