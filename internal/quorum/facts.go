package quorum

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/quorum/lineage"
)

// Facts is what a controller tells another one about itself, in both directions of a Hello and in the response to an
// IdentityKey request. It is JSON, so it can gain fields. A nil *Facts stands for a node that has sent none.
//
// A request has its Facts in the client ID, after factsPrefix, because the body has a fixed length. The
// response has Facts after its string, but only if the request had that prefix.
type Facts struct {
	Summary   lineage.Summary `json:"claim"`
	Directory string          `json:"directory"` // id of the metadata directory
	Address   string          `json:"address"`   // advertised host:port of the first controller listener
	Started   bool            `json:"started"`   // the node takes part in the quorum
	HasLeader bool            `json:"hasLeader"` // the node is the leader or follows one

	Addresses []string `json:"addresses,omitempty"` // of all controller listeners

	Process string  `json:"process,omitempty"` // random for each startup; lets a node recognize itself
	Branch  *Branch `json:"branch,omitempty"`  // nil without a leader
}

const (
	factsPrefix = "gregor-voter;"
	factsMax    = 16 << 10 // bytes of JSON
)

// Facts describes this node. It may be called before Start. q is nil on a node that has not read its log yet, and the
// result is empty then.
func (q *Quorum) Facts() *Facts {
	if q == nil {
		return new(Facts)
	}
	f := &Facts{Summary: q.Summary(), Started: q.admission.started.Load()}
	own := VoterInfo{Endpoints: q.opts.peers.Endpoints}
	f.Address = own.Address()
	f.Addresses = own.Addresses()
	if f.Started { // before Start, raft and the network do not exist, and the directory ID may be unknown
		f.Directory = q.identity().DirectoryID.String()
		f.HasLeader = q.Leader().ID >= 0
		f.Branch = q.branch()
		f.Process = q.network.offers.process
	}
	return f
}

// advertises reports whether the controller advertises a listener at the given host:port.
func (f *Facts) advertises(address string) bool {
	return f.Address == address || slices.Contains(f.Addresses, address)
}

func (f *Facts) appendTo(b []byte) []byte {
	if f == nil {
		return b
	}
	text, _ := json.Marshal(f) // cannot fail for these types
	return append(b, text...)
}

func parseFacts(b []byte) (f *Facts, err error) {
	if len(b) > 0 && json.Unmarshal(b, &f) != nil {
		return nil, errHello
	}
	return f, nil
}

// RequestFacts returns the Facts in the client ID of a request.
func RequestFacts(clientID string) (*Facts, error) {
	text, found := strings.CutPrefix(clientID, factsPrefix)
	if !found {
		return nil, nil
	}
	return parseFacts([]byte(text))
}

// AppendFacts completes the response to a request with the given client ID.
func AppendFacts(b []byte, clientID string, f *Facts) []byte {
	if !strings.HasPrefix(clientID, factsPrefix) {
		return b
	}
	return f.appendTo(b)
}
