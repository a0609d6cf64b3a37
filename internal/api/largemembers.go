package api

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/support/memlimit"
)

// largeMemberMin is the size above which a JoinGroup or SyncGroup request counts against the limit of large members.
const largeMemberMin = 64 << 10

// largeMembers limits the memory of large JoinGroup and SyncGroup requests. They cannot hold memory from the shared
// pools while they wait, because they wait for each other, and because a group retains a member's metadata after the
// response.
type largeMembers struct {
	turn    *memlimit.Budget // admits one request at a time
	waiting atomic.Int64     // the bytes of requests that wait in the coordinator
	kept    atomic.Int64     // an upper limit on the bytes that groups retain; recounted when the limit is reached
}

// serveGroupMember serves a JoinGroup or SyncGroup request, and counts it against the limit if it is large.
func (s *Server) serveGroupMember(ctx context.Context, a *api, r *Request, w *wire.Response) error {
	if size := r.Cost / byteCost; size > largeMemberMin { // size is the request's bytes, plus a little for each entry
		if err := s.admitLargeMember(ctx, size); err != nil {
			return err
		}
		defer func() {
			s.largeMembers.kept.Add(size)
			s.largeMembers.waiting.Add(-size)
		}()
	}
	return s.serveDecoded(ctx, a, r, w)
}

func (s *Server) admitLargeMember(ctx context.Context, size int64) error {
	m, most := &s.largeMembers, s.requestMemoryMax.Load()/2
	if err := m.turn.Acquire(ctx, 1); err != nil {
		return err
	}
	defer m.turn.Release(1)
	total := func() int64 { return 2*(m.waiting.Load()+size) + m.kept.Load() } // a waiting request exists in two copies
	before := m.kept.Load()
	if total() > most {
		m.kept.Add(s.Groups.LargeMemberBytes(ctx, largeMemberMin) - before)
	}
	if total := total(); total > most {
		return &wire.LimitError{Limit: wire.LimitRequestMemory, Detail: fmt.Sprintf(
			"group members with large metadata would hold about %d bytes of memory, but may use only half of the limit (%d bytes)", total, most)}
	}
	m.waiting.Add(size)
	return nil
}
