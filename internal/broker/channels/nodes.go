package channels

import (
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// This file implements wire.Config.IsNode. Without an authorizer every client has a node's rights, so the client ID must
// also be one that the nodes of gregor or Kafka use on that kind of listener.

// IsNode is for controller listeners, to which a node connects before it is registered.
func (cs *Set) IsNode(r *wire.Request) bool {
	id := r.ClientID
	isNodeID := id != "" && strings.Trim(id, "0123456789") == ""
	hasPrefix := strings.HasPrefix(id, "broker-") || strings.HasPrefix(id, "raft-client-")
	return (isNodeID || hasPrefix || id == "gregor-liveness" || id == "gregor-voter") && cs.hasNodeRights(r)
}

// IsBroker is for the other listeners, on which applications can have any client ID, such as a number.
func (cs *Set) IsBroker(r *wire.Request) bool {
	return isOfBroker(r.ClientID, cs.users.image) && cs.hasNodeRights(r)
}

// isOfBroker reports whether a client ID has the form broker-ID-PURPOSE with a registered ID, or is that of a ping.
func isOfBroker(clientID string, image func() *metadata.Image) bool {
	rest, hasPrefix := strings.CutPrefix(clientID, "broker-")
	if !hasPrefix {
		return clientID == "gregor-liveness"
	}
	number, _, hasPurpose := strings.Cut(rest, "-")
	id, err := strconv.ParseInt(number, 10, 32)
	return err == nil && hasPurpose && image().Broker(int32(id)) != nil
}

func (cs *Set) hasNodeRights(r *wire.Request) bool {
	return cs.Authorizer.Allows(&r.Caller, acl.Action{Operation: acl.ClusterAction, Type: acl.Cluster, Name: acl.ClusterName})
}
