package wire

// DisconnectAll closes all open connections, cancels their requests, and returns their number. The server continues to accept
// new connections.
func (s *Server) DisconnectAll() (closed int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.mu.conns {
		if c.nc.Close() == nil { // it was still open
			closed++
		}
		c.cancel()
	}
	return closed
}
