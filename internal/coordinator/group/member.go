package group

import (
	"bytes"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator/consumer"
)

// A Protocol is an assignment strategy that a member supports.
type Protocol = consumer.Protocol

// A member is a member of a classic group.
type member struct {
	id         string
	instanceID *string // set for a static member
	clientID   string
	clientHost string

	rebalanceTimeout time.Duration
	sessionTimeout   time.Duration
	protocols        []Protocol // in order of preference
	assignment       []byte     // its part of the last assignment that was written to the log

	// mayLackProtocols is set from loading until the member's next join, because the log has only the selected protocol.
	mayLackProtocols bool

	isNew bool                // has not been part of a generation yet
	join  func(*JoinResponse) // responds to the waiting JoinGroup request; nil if there is none
	sync  func(*SyncResponse) // responds to the waiting SyncGroup request; nil if there is none
}

func (m *member) isStatic() bool { return m.instanceID != nil }

// isWaiting reports whether the member is waiting for a response. Such a member is not expected to send heartbeats.
func (m *member) isWaiting() bool { return m.join != nil || m.sync != nil }

func (m *member) respondToJoin(r *JoinResponse) {
	if m.join != nil {
		m.join(r)
		m.join = nil
	}
}

func (m *member) respondToSync(r *SyncResponse) {
	if m.sync != nil {
		m.sync(r)
		m.sync = nil
	}
}

// supports reports whether the member lists the protocol.
func (m *member) supports(name string) bool {
	return slices.ContainsFunc(m.protocols, func(p Protocol) bool { return p.Name == name })
}

// metadata returns the metadata that the member sent for a protocol.
func (m *member) metadata(name string) []byte {
	for _, p := range m.protocols {
		if p.Name == name {
			return p.Metadata
		}
	}
	return []byte{}
}

// vote returns the member's most preferred protocol among candidates.
func (m *member) vote(candidates []string) string {
	for _, p := range m.protocols {
		if slices.Contains(candidates, p.Name) {
			return p.Name
		}
	}
	panic("BUG: group: member " + m.id + " supports no common protocol")
}

func equalProtocols(a, b []Protocol) bool {
	return slices.EqualFunc(a, b, func(x, y Protocol) bool {
		return x.Name == y.Name && bytes.Equal(x.Metadata, y.Metadata)
	})
}

// update copies the client details, timeouts and protocols from a join request.
func (m *member) update(r *JoinRequest) {
	m.clientID, m.clientHost = r.ClientID, r.ClientHost
	m.sessionTimeout, m.rebalanceTimeout = r.SessionTimeout, r.RebalanceTimeout
	m.protocols, m.mayLackProtocols = r.Protocols, false
}
