package rpc

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/controller/clocks"
	"github.com/gregor-kafka/gregor/internal/controller/liveness"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// Delays between two attempts to register.
const (
	registerBackoff          = 100 * time.Millisecond
	duplicateRegisterBackoff = time.Second // while the session of the broker's previous incarnation has not expired
)

// RegisterBroker registers this broker and returns its broker epoch. It retries until the active controller accepts or
// permanently rejects the registration, or until ctx is done.
func (c *ClusterController) RegisterBroker(ctx context.Context, r controller.Registration) (epoch int64, err error) {
	var duplicate error // explains a timeout better than the error of the interrupted attempt
	for {
		epoch, err = c.tryToRegister(ctx, r)
		delay := registerBackoff
		switch controller.KindOf(err) {
		case controller.DuplicateBrokerRegistration:
			delay = duplicateRegisterBackoff
			duplicate = fmt.Errorf("%w: another broker with node.id=%d is running; if this node is a copy of it, stop it, or give it empty log directories and another node.id", err, r.ID)
		case controller.Kind(kerr.KafkaStorageError.Message), controller.OutcomeUnknown:
			// The controller could not commit the registration. It will either resign or its disk will recover.
		case "", controller.NotController:
			if err == nil {
				return epoch, nil
			}
		default:
			return epoch, err
		}
		if backoff.Sleep(ctx, delay) != nil {
			return -1, fmt.Errorf("%w (last error: %w)", ctx.Err(), cmp.Or(duplicate, err))
		}
	}
}

func (c *ClusterController) tryToRegister(ctx context.Context, r controller.Registration) (epoch int64, err error) {
	if c.Active.Leads() {
		return c.Controller.RegisterBroker(ctx, r)
	}
	received, err := c.Active.Request(ctx, registrationRequest(&r, c.ClusterID), 4)
	if err != nil {
		return -1, err
	}
	resp := received.(*kmsg.BrokerRegistrationResponse)
	return resp.BrokerEpoch, errcode.ToController(resp.ErrorCode, nil)
}

// registrationRequest converts a registration to a BrokerRegistration request.
func registrationRequest(r *controller.Registration, clusterID string) *kmsg.BrokerRegistrationRequest {
	req := kmsg.NewPtrBrokerRegistrationRequest()
	req.BrokerID, req.ClusterID, req.IncarnationID, req.Rack, req.PreviousBrokerEpoch = r.ID, clusterID, r.IncarnationID, r.Rack, r.PreviousEpoch
	for _, e := range r.Endpoints {
		l := kmsg.NewBrokerRegistrationRequestListener()
		l.Name, l.Host, l.Port, l.SecurityProtocol = e.Name, e.Host, e.Port, e.SecurityProtocol
		req.Listeners = append(req.Listeners, l)
	}
	for _, f := range r.Features {
		feature := kmsg.NewBrokerRegistrationRequestFeature()
		feature.Name, feature.MinSupportedVersion, feature.MaxSupportedVersion = f.Name, f.MinSupportedVersion, f.MaxSupportedVersion
		req.Features = append(req.Features, feature)
	}
	for _, dir := range r.LogDirs {
		req.LogDirs = append(req.LogDirs, dir)
	}
	return req
}

// Heartbeat sends one broker heartbeat to the active controller.
func (c *ClusterController) Heartbeat(ctx context.Context, h controller.Heartbeat) (a controller.HeartbeatResponse, err error) {
	if c.Active.Leads() {
		return c.Controller.Heartbeat(ctx, h)
	}
	received, err := c.Active.Request(ctx, heartbeatRequest(&h), 2)
	if err != nil {
		return a, err
	}
	resp := received.(*kmsg.BrokerHeartbeatResponse)
	a = controller.HeartbeatResponse{CaughtUp: resp.IsCaughtUp, Fenced: resp.IsFenced, Shutdown: resp.ShouldShutdown}
	resp.UnknownTags.Each(func(tag uint32, value []byte) {
		switch tag {
		case extension.SuspectsTag:
			a.Suspects = liveness.DecodeContacts(value)
		case extension.ClocksTag:
			a.Clocks = clocks.Decode(value)
		}
	})
	return a, errcode.ToController(resp.ErrorCode, nil)
}

// heartbeatRequest converts a heartbeat to a BrokerHeartbeat request.
func heartbeatRequest(h *controller.Heartbeat) *kmsg.BrokerHeartbeatRequest {
	req := kmsg.NewPtrBrokerHeartbeatRequest()
	req.BrokerID, req.BrokerEpoch, req.CurrentMetadataOffset = h.Broker, h.BrokerEpoch, h.MetadataOffset
	req.WantFence, req.WantShutdown = h.WantFence, h.WantShutdown
	req.OfflineLogDirs, req.CordonedLogDirs = bytesOf(h.OfflineDirs), bytesOf(h.CordonedDirs)
	if h.Unwritable {
		req.UnknownTags.Set(extension.UnwritableTag, []byte{1})
	}
	if len(h.StalledDirs) > 0 {
		var value []byte
		for _, id := range h.StalledDirs {
			value = append(value, id[:]...)
		}
		req.UnknownTags.Set(extension.StalledDirsTag, value)
	}
	if h.FrozenRoles != nil {
		req.UnknownTags.Set(extension.FrozenRolesTag, h.FrozenRoles.Encode())
	}
	if h.Rollback != nil {
		req.UnknownTags.Set(extension.RollbackTag, []byte(h.Rollback.Topics))
	}
	if len(h.Unreached) > 0 {
		req.UnknownTags.Set(extension.SuspectsTag, liveness.EncodeContacts(h.Unreached))
	}
	if h.HeapLimit != nil {
		req.UnknownTags.Set(extension.HeapLimitTag, binary.BigEndian.AppendUint64(nil, uint64(*h.HeapLimit)))
	}
	if len(h.Clock) > 0 {
		req.UnknownTags.Set(extension.ClocksTag, clocks.Encode(h.Clock))
	}
	if len(h.Contacts) > 0 {
		req.UnknownTags.Set(extension.ContactsTag, liveness.EncodeContacts(h.Contacts))
	}
	return req
}

func bytesOf(ids []uuid.UUID) [][16]byte {
	if ids == nil {
		return nil
	}
	list := make([][16]byte, len(ids))
	for i, id := range ids {
		list[i] = id
	}
	return list
}
