package wire

import "time"

// heldMax bounds the connections that are held for their address's rate. Further ones are closed at once.
const heldMax = 1024

// pace keeps to the rates of new connections, and reports whether c is still there. The listener waits for its own and the broker's;
// one address keeps no other waiting.
func (s *Server) pace(c *Conn) bool {
	s.mu.Lock()
	if connect := s.mu.limits.Connect; connect != nil {
		if pause := connect(c.addr); pause > 0 {
			s.holdLocked(c, pause)
			s.mu.Unlock()
			return false
		}
	}
	pause := s.recordLocked(c.listener)
	s.mu.Unlock()
	if pause > 0 {
		s.pause(pause)
	}
	return true
}

// recordLocked records a new connection, and returns how long its listener has to wait.
func (s *Server) recordLocked(listener string) (pause time.Duration) {
	limits, count := &s.mu.limits, s.countLocked(listener)
	if bound, ok := limits.Rates[AllListeners]; ok && listener != limits.Protected {
		pause = s.mu.rate.Connect(limits.Windows, bound)
	}
	if bound, ok := limits.Rates[listener]; ok {
		pause = max(pause, count.rate.Connect(limits.Windows, bound))
	}
	count.blocked += pause
	return pause
}

// holdLocked closes a connection after a pause, so that its client is not back at once. That takes half of the free descriptors at most.
func (s *Server) holdLocked(c *Conn, pause time.Duration) {
	s.countLocked(c.listener).refused++
	c.cancel()
	if all := s.mu.limits.Descriptors; s.mu.held >= heldMax || all > 0 && 2*s.mu.held >= all-len(s.mu.conns) {
		c.nc.Close()
		return
	}
	s.mu.held++
	s.wg.Go(func() {
		s.pause(pause)
		c.nc.Close()
		s.mu.Lock()
		defer s.mu.Unlock()
		s.mu.held--
	})
}

// awaitRoomLocked waits until max.connections lets a listener have another connection, or the server ends. Those that come
// meanwhile are in the kernel's backlog.
func (s *Server) awaitRoomLocked(listener string) {
	for count := s.countLocked(listener); !s.closing.Load(); {
		own, limited := s.mu.limits.OfListener[listener]
		if (!limited || count.open < own) && (!s.isFullLocked() || listener == s.mu.limits.Protected) {
			return
		}
		if now := s.tick.Load(); now >= count.warnAt {
			count.warnAt = now + warnPause
			s.cfg.Logger.Warn("max.connections is reached: new connections wait", "listener", listener, "its", count.open, "all", len(s.mu.conns))
		}
		began := time.Now()
		s.room.Wait()
		count.blocked += time.Since(began)
	}
}

func (s *Server) isFullLocked() bool { return len(s.mu.conns)-s.mu.displaced >= s.mu.limits.All }

// protectLocked closes a connection of another listener if one of the protected listener is one too many.
func (s *Server) protectLocked(listener string) {
	if s.isFullLocked() {
		s.closeIdlestLocked(func(c *Conn) bool { return c.listener != listener && !c.displaced })
	}
}
