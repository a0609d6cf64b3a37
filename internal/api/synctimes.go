package api

import (
	"context"

	"github.com/gregor-kafka/gregor/internal/rpc"
)

// serveSyncTimes answers extension.SyncTimesTag.
func (s *Server) serveSyncTimes(context.Context, *Request, []byte) ([]byte, error) {
	if s.SyncTimes == nil {
		return nil, errNotServed
	}
	return rpc.EncodeSyncTimes(s.SyncTimes())
}
