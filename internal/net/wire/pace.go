package wire

import "time"

// heldMax limits how many connections are held open because their address exceeded its connection rate. Further ones
// are closed immediately.
const heldMax = 1024

// pace enforces the connection creation rates and reports whether c should be served. The listener's and the broker's
// rate block the accept loop. The rate of an address does not, so that one address cannot delay others.
func (s *Server) pace(c *Conn) bool {
	s.mu.Lock()
	if connect := s.mu.limits.Connect; connect != nil {
		if throttle := connect(c.addr); throttle > 0 {
			s.holdLocked(c, throttle)
			s.mu.Unlock()
			return false
		}
	}
	throttle := s.recordLocked(c.listener)
	s.mu.Unlock()
	if throttle > 0 {
		s.sleep(throttle)
	}
	return true
}

// recordLocked records a new connection and returns how long its listener must wait.
func (s *Server) recordLocked(listener string) (throttle time.Duration) {
	limits, count := &s.mu.limits, s.countLocked(listener)
	if limit, ok := limits.Rates[AllListeners]; ok && listener != limits.Protected {
		throttle = s.mu.rate.Connect(limits.Windows, limit)
	}
	if limit, ok := limits.Rates[listener]; ok {
		throttle = max(throttle, count.rate.Connect(limits.Windows, limit))
	}
	count.blocked += throttle
	return throttle
}

// holdLocked closes a connection after the throttle time, so that its client does not reconnect immediately. Held
// connections use at most half of the free descriptors.
func (s *Server) holdLocked(c *Conn, throttle time.Duration) {
	s.countLocked(c.listener).rejected++
	c.cancel()
	if all := s.mu.limits.Descriptors; s.mu.held >= heldMax || all > 0 && 2*s.mu.held >= all-len(s.mu.conns) {
		c.nc.Close()
		return
	}
	s.mu.held++
	s.wg.Go(func() {
		s.sleep(throttle)
		c.nc.Close()
		s.mu.Lock()
		defer s.mu.Unlock()
		s.mu.held--
	})
}

// awaitRoomLocked waits until max.connections allows the listener another connection, or the server shuts down.
// Meanwhile, new connections wait in the kernel's backlog.
func (s *Server) awaitRoomLocked(listener string) {
	for count := s.countLocked(listener); !s.closing.Load(); {
		own, limited := s.mu.limits.OfListener[listener]
		if (!limited || count.open < own) && (!s.isFullLocked() || listener == s.mu.limits.Protected) {
			return
		}
		if now := s.tick.Load(); now >= count.warnAt {
			count.warnAt = now + warnInterval
			s.cfg.Logger.Warn("max.connections reached; new connections wait until one closes", "listener", listener, "listenerConnections", count.open, "totalConnections", len(s.mu.conns))
		}
		began := time.Now()
		s.room.Wait()
		count.blocked += time.Since(began)
	}
}

func (s *Server) isFullLocked() bool { return len(s.mu.conns)-s.mu.displaced >= s.mu.limits.All }

// protectLocked closes a connection of another listener if a new connection on the protected listener would exceed
// max.connections.
func (s *Server) protectLocked(listener string) {
	if s.isFullLocked() {
		s.closeIdlestLocked(func(c *Conn) bool { return c.listener != listener && !c.displaced })
	}
}
