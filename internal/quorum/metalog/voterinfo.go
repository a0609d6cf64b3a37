package metalog

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// An Identity identifies a voter. A node whose disk was reformatted counts as another voter.
type Identity struct {
	NodeID      int32
	DirectoryID uuid.UUID // id of the metadata directory; zero if unknown
}

// String names the voter as Kafka's tools do.
func (i Identity) String() string {
	if i.DirectoryID.IsZero() {
		return fmt.Sprintf("node %d", i.NodeID)
	}
	return fmt.Sprintf("node %d with directory %s", i.NodeID, i.DirectoryID)
}

// HasDirectory reports whether the voter's metadata directory is the given one or is unknown.
func (i Identity) HasDirectory(directory uuid.UUID) bool {
	return i.DirectoryID.IsZero() || i.DirectoryID == directory
}

// A VoterInfo describes a current or future voter as a VotersRecord does (KIP-853). It has an endpoint for each of its
// controller listeners, and the first is the one that it uses itself.
type VoterInfo struct {
	Identity
	Endpoints []metadata.Endpoint
}

// Valid reports whether the voter has a node id, a directory id and an endpoint.
func (s VoterInfo) Valid() bool {
	return s.NodeID >= 0 && !s.DirectoryID.IsZero() && len(s.Endpoints) > 0
}

// Address returns the host:port of the first endpoint, or "" if there is none.
func (s VoterInfo) Address() string {
	if len(s.Endpoints) == 0 {
		return ""
	}
	return addressOf(s.Endpoints[0])
}

// Addresses returns the host:port of each endpoint.
func (s VoterInfo) Addresses() (list []string) {
	for _, e := range s.Endpoints {
		list = append(list, addressOf(e))
	}
	return list
}

// HasAddress reports whether one of the endpoints is at the given host:port.
func (s VoterInfo) HasAddress(address string) bool { return slices.Contains(s.Addresses(), address) }

// AddressOn returns the host:port of the listener with the given name, or "" if the voter has none.
func (s VoterInfo) AddressOn(listener string) string {
	for _, e := range s.Endpoints {
		if e.Name == listener {
			return addressOf(e)
		}
	}
	return ""
}

// AddressFor returns where a node reaches this voter if it connects through the named listener. The name decides,
// because the node speaks that listener's security protocol. Nodes may also call one listener by different names, so
// the first endpoint stands in for a name that the voter lacks.
func (s VoterInfo) AddressFor(listener string) string {
	return cmp.Or(s.AddressOn(listener), s.Address())
}

func addressOf(e metadata.Endpoint) string {
	return net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port)))
}

// Equal reports whether two voters have the same identity and endpoints.
func (s VoterInfo) Equal(o VoterInfo) bool {
	return s.Identity == o.Identity && slices.Equal(s.Endpoints, o.Endpoints)
}

func (s VoterInfo) record() metadata.VotersRecordVoter {
	return metadata.VotersRecordVoter{
		VoterID:             s.NodeID,
		VoterDirectoryID:    s.DirectoryID,
		Endpoints:           s.Endpoints,
		KRaftVersionFeature: metadata.KRaftVersionFeature{MaxSupportedVersion: 1},
	}
}

func voterIn(r *metadata.VotersRecord, id int32) (_ VoterInfo, ok bool) {
	if r == nil {
		return VoterInfo{}, false
	}
	for _, v := range r.Voters {
		if v.VoterID == id {
			return VoterInfo{Identity{id, v.VoterDirectoryID}, v.Endpoints}, true
		}
	}
	return VoterInfo{}, false
}

func votersRecord(voters []VoterInfo) *metadata.VotersRecord {
	r := new(metadata.VotersRecord)
	for _, v := range voters {
		r.Voters = append(r.Voters, v.record())
	}
	return r
}
