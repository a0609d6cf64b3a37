package api

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

const (
	cordonWaitMax = 5 * time.Second // how long to wait for the controller to learn of a change of cordoned.log.dirs

	// The delay between two checks. It starts short, because the controller usually learns of the change within milliseconds.
	cordonBackoffMin, cordonBackoffMax = 2 * time.Millisecond, 50 * time.Millisecond
)

// ownResource returns the config resource that holds the dynamic configs of this node.
func (s *Server) ownResource() metadata.ConfigResource {
	return metadata.ConfigResource{Type: metadata.ResourceBroker, Name: strconv.Itoa(int(s.NodeID))}
}

// awaitCordon returns once this broker has applied a committed value of its cordoned.log.dirs and its registration lists those
// directories.
//
// The controller places replicas by the registration, which the broker updates after it has applied the config. Delaying the
// response until then lets a client rely on the cordon in its next request.
func (s *Server) awaitCordon(ctx context.Context, value string) {
	ctx, cancel := context.WithTimeout(ctx, cordonWaitMax)
	defer cancel()
	retry := backoff.Exponential(cordonBackoffMin, cordonBackoffMax)
	for !s.cordonRegistered(value) {
		if retry.Wait(ctx) != nil {
			s.Logger.Warn("timed out waiting for the controller to register the new cordoned.log.dirs; it places replicas by the old value until then", "value", value)
			return
		}
	}
}

func (s *Server) cordonRegistered(value string) bool {
	img := s.Metadata()
	self := img.Broker(s.NodeID)
	if s.Logs == nil || self == nil || !metadata.SupportsCordonedDirs(img.Feature(metadata.MetadataVersion)) {
		return true // there is nothing to wait for
	}
	sorted := func(dirs []uuid.UUID) []uuid.UUID { return slices.SortedFunc(slices.Values(dirs), uuid.Compare) }
	return img.Configs(s.ownResource())[controller.CordonedKey] == value && slices.Equal(sorted(self.CordonedLogDirs), sorted(s.Logs.CordonedIDs()))
}

// mayCordon reports whether an alteration can change the cordoned.log.dirs of this broker.
func (s *Server) mayCordon(a *alteration) bool {
	cordons := func(c controller.ConfigChange) bool { return c.Key == controller.CordonedKey }
	return a.Resource == s.ownResource() && (a.Replace || slices.ContainsFunc(a.Changes, cordons))
}
