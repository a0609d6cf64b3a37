package api

import (
	"github.com/gregor-kafka/gregor/internal/metadata"
)

// operationsUnknown is the value of authorized_operations if the client did not request them.
const operationsUnknown = -1 << 31

// endpoint returns a broker's address on a listener. ok is false if the broker does not have that listener.
func endpoint(b *metadata.Broker, listener string) (host string, port int32, ok bool) {
	for i := range b.Endpoints {
		if e := &b.Endpoints[i]; e.Name == listener {
			return e.Host, int32(e.Port), true
		}
	}
	return "", 0, false
}

// controllerID returns the broker to which clients should send controller requests. Every broker forwards those, so a
// broker names itself unless it is inactive.
func (s *Server) controllerID(img *metadata.Image) int32 {
	if img.Broker(s.NodeID).Active() {
		return s.NodeID
	}
	for _, b := range img.Brokers() {
		if b.Active() {
			return b.ID
		}
	}
	return -1
}
