package metalog

import (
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

// A VoterInfo describes a current or future voter as a VotersRecord does (KIP-853). Other nodes connect to its first
// endpoint.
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
	return net.JoinHostPort(s.Endpoints[0].Host, strconv.Itoa(int(s.Endpoints[0].Port)))
}

// Equal reports whether two voters have the same identity and endpoints.
func (s VoterInfo) Equal(o VoterInfo) bool {
	return s.Identity == o.Identity && slices.Equal(s.Endpoints, o.Endpoints)
}

func (s VoterInfo) record() metadata.VotersRecordVoter {
	return metadata.VotersRecordVoter{
		VoterID: s.NodeID, VoterDirectoryID: s.DirectoryID, Endpoints: s.Endpoints, KRaftVersionFeature: metadata.KRaftVersionFeature{MaxSupportedVersion: 1},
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
