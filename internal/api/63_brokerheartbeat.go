package api

import (
	"context"
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/controller/clocks"
	"github.com/gregor-kafka/gregor/internal/controller/liveness"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/quorum/suspension"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// brokerHeartbeat renews a broker's session, and tells the broker whether it is caught up, is fenced or may shut down
// (KIP-631).
func (s *Server) brokerHeartbeat(ctx context.Context, r *Request, req *kmsg.BrokerHeartbeatRequest) (*kmsg.BrokerHeartbeatResponse, error) {
	h := heartbeatOf(req)
	if r.Conn != nil {
		h.Connection = r.Conn.Context()
	}
	a, err := s.Brokers.Heartbeat(ctx, h)
	resp := kmsg.NewPtrBrokerHeartbeatResponse()
	resp.ErrorCode = errcode.Of(err)
	if err == nil {
		resp.IsCaughtUp, resp.IsFenced, resp.ShouldShutdown = a.CaughtUp, a.Fenced, a.Shutdown
	}
	if len(a.Suspects) > 0 {
		resp.UnknownTags.Set(extension.SuspectsTag, liveness.EncodeContacts(a.Suspects))
	}
	if len(a.Clocks) > 0 {
		resp.UnknownTags.Set(extension.ClocksTag, clocks.Encode(a.Clocks))
	}
	return resp, nil
}

func heartbeatOf(req *kmsg.BrokerHeartbeatRequest) controller.Heartbeat {
	h := controller.Heartbeat{
		Broker: req.BrokerID, BrokerEpoch: req.BrokerEpoch, MetadataOffset: req.CurrentMetadataOffset,
		WantFence: req.WantFence, WantShutdown: req.WantShutdown,
		OfflineDirs: uuidsOf(req.OfflineLogDirs), CordonedDirs: uuidsOf(req.CordonedLogDirs),
	}
	req.UnknownTags.Each(func(tag uint32, value []byte) {
		switch tag {
		case extension.UnwritableTag:
			h.Unwritable = true
		case extension.StalledDirsTag:
			for size := len(uuid.Zero); len(value) >= size; value = value[size:] {
				h.StalledDirs = append(h.StalledDirs, uuid.UUID(value))
			}
		case extension.FrozenRolesTag:
			h.FrozenRoles = controller.DecodeFrozenRoles(value)
		case extension.RollbackTag:
			h.Rollback = suspension.NewReport(string(value))
		case extension.SuspectsTag:
			h.Unreached = liveness.DecodeContacts(value)
		case extension.HeapLimitTag:
			if len(value) == 8 {
				h.HeapLimit = new(int64(binary.BigEndian.Uint64(value)))
			}
		case extension.ClocksTag:
			h.Clock = clocks.Decode(value)
		case extension.ContactsTag:
			h.Contacts = liveness.DecodeContacts(value)
		}
	})
	return h
}

// uuidsOf converts a list of UUIDs. It preserves the difference between nil and an empty list.
func uuidsOf(list [][16]byte) []uuid.UUID {
	if list == nil {
		return nil
	}
	ids := make([]uuid.UUID, len(list))
	for i, id := range list {
		ids[i] = uuid.UUID(id)
	}
	return ids
}
