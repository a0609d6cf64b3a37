package channels

import (
	"strings"

	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// IsNode implements wire.Config.IsNode. Without an authorizer every client has a node's rights, so the client ID must also
// be one that the nodes of gregor or Kafka use.
func (cs *Set) IsNode(r *wire.Request) bool {
	id := r.ClientID
	isNodeID := id != "" && strings.Trim(id, "0123456789") == ""
	hasPrefix := strings.HasPrefix(id, "broker-") || strings.HasPrefix(id, "raft-client-")
	if !isNodeID && !hasPrefix && id != "gregor-liveness" && id != "gregor-voter" {
		return false
	}
	return cs.Authorizer.Allows(&r.Caller, acl.Action{Operation: acl.ClusterAction, Type: acl.Cluster, Name: acl.ClusterName})
}
