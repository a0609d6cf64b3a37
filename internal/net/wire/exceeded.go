package wire

import (
	"log/slog"
	"maps"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The configuration keys of the limits that close a connection when they are exceeded.
const (
	LimitRequestSize   = "socket.request.max.bytes"
	LimitRequestBytes  = "queued.max.request.bytes"
	LimitResponseBytes = "gregor.queued.max.response.bytes"
	LimitRequestMemory = "gregor.request.max.memory.bytes"
)

// A LimitError reports that a client has exceeded a limit. The server closes the connection and logs a warning.
type LimitError struct {
	Limit  string // the limit's configuration key, or a fixed name if it has none
	Detail string
}

func (e *LimitError) Error() string { return e.Limit + ": " + e.Detail }

// exceededWarnInterval is the minimum number of seconds between two warnings for the same limit and API.
const exceededWarnInterval = 10

// noAPI replaces the API key if no particular request is at fault, or if its header was not read.
const noAPI = -1

// exceeded counts the connections that were closed because of a limit.
type exceeded struct {
	mu     sync.Mutex
	counts map[string]int64       // by limit
	warnAt map[exceededKind]int64 // the earliest tick of the next warning
}

type exceededKind struct {
	limit string
	api   int16
}

// add counts a connection. It returns the count for the limit, and whether a warning is due.
func (e *exceeded) add(kind exceededKind, now int64) (count int64, warn bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.counts == nil {
		e.counts, e.warnAt = map[string]int64{}, map[exceededKind]int64{}
	}
	e.counts[kind.limit]++
	if warn = now >= e.warnAt[kind]; warn {
		e.warnAt[kind] = now + exceededWarnInterval
	}
	return e.counts[kind.limit], warn
}

func (e *exceeded) snapshot() map[string]int64 {
	e.mu.Lock()
	defer e.mu.Unlock()
	return maps.Clone(e.counts)
}

// shortageSeconds is how long requests must have been waiting for a pool before a warning is logged.
const shortageSeconds = 30

// A shortage warns when a pool is too small for the load.
type shortage struct {
	limit   string
	seconds int   // consecutive seconds in which requests were waiting
	warnAt  int64 // the earliest tick of the next warning
}

// observe logs a warning if requests have been waiting for long. The reaper calls it once a second.
func (s *shortage) observe(log *slog.Logger, now int64, stats PoolStats) {
	s.seconds++
	if stats.Waiting == 0 {
		s.seconds = 0
	}
	if s.seconds >= shortageSeconds && now >= s.warnAt {
		s.warnAt = now + warnInterval
		log.Warn("requests keep waiting for memory; raise the limit if this is the normal load",
			"limit", s.limit, "bytes", stats.BytesMax, "waiting", stats.Waiting)
	}
}

// reportLimit counts and logs that the connection is closed because of a limit. r is the request at fault, or nil.
func (c *Conn) reportLimit(err *LimitError, r *Request) {
	kind := exceededKind{err.Limit, noAPI}
	if r != nil {
		kind.api = r.Key
	}
	count, warn := c.server.exceeded.add(kind, c.server.tick.Load())
	if !warn {
		return
	}
	fields := []any{"limit", err.Limit, "reason", err.Detail, "client", c.nc.RemoteAddr(), "listener", c.listener, "total", count}
	if r != nil {
		fields = append(fields, "api", kmsg.NameForKey(r.Key), "version", r.Version, "bytes", r.Size, "clientId", r.ClientID[:min(len(r.ClientID), 100)])
	}
	c.server.cfg.Logger.Warn("closing a connection that exceeded a limit", fields...)
}
