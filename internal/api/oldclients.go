package api

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/wire"
)

// oldClientsMax limits the number of OldClient entries. Further requests are counted under the client ID "(others)".
const oldClientsMax = 1000

// An OldClient identifies requests that need a feature that Kafka 4 has removed: an old API version, or conversion
// between message formats.
type OldClient struct {
	ClientID        string // from the request header
	Software        string // from ApiVersions version 3 or later, or ""
	SoftwareVersion string
	API             string // Produce, Fetch or ListOffsets
	Version         int16
}

// An OldClientCount is the number of requests of an OldClient.
type OldClientCount struct {
	OldClient
	Requests    int64
	Conversions int64 // the record sets and batches that were converted
}

// oldClients counts requests of old clients.
type oldClients struct {
	known sync.Map // from oldRequest to its entry of seen, so that further requests of a client take no lock

	mu   sync.Mutex
	seen map[OldClient]*oldClientCounters
	ids  map[string]bool // the client IDs that have been logged
}

type oldRequest struct {
	OldClient
	isOld bool
}

type oldClientCounters struct{ requests, conversions atomic.Int64 }

func (n *oldClientCounters) add(conversions int) {
	n.requests.Add(1)
	n.conversions.Add(int64(conversions))
}

// OldClients returns the counts since startup, in a stable order. These clients would break if conversion were
// disabled, or if gregor were replaced with Kafka 4.
func (s *Server) OldClients() []OldClientCount {
	c := &s.oldClients
	c.mu.Lock()
	defer c.mu.Unlock()
	list := make([]OldClientCount, 0, len(c.seen))
	for k, n := range c.seen {
		list = append(list, OldClientCount{k, n.requests.Load(), n.conversions.Load()})
	}
	slices.SortFunc(list, func(a, b OldClientCount) int {
		return cmp.Or(cmp.Compare(a.ClientID, b.ClientID), cmp.Compare(a.API, b.API), cmp.Compare(a.Version, b.Version),
			cmp.Compare(a.Software, b.Software), cmp.Compare(a.SoftwareVersion, b.SoftwareVersion))
	})
	return list
}

// countOldClient counts a request, and logs a warning the first time a client ID uses a version that Kafka 4 has
// removed. A current client that produces to a log in an old message format is only counted.
func (s *Server) countOldClient(r *Request, conversions int) {
	k := OldClient{ClientID: wire.ClipClientText(r.ClientID), API: kmsg.NameForKey(r.Key), Version: r.Version}
	if r.Conn != nil {
		software := r.Conn.Software()
		k.Software, k.SoftwareVersion = software.Name, software.Version
	}
	isOld := r.Version < s.apis[r.Key].kafka4Min
	if s.oldClients.add(k, conversions, isOld) {
		s.Logger.Warn("old client: it uses an API version that Kafka 4 has removed", "client", k.ClientID, "software", k.Software,
			"softwareVersion", k.SoftwareVersion, "api", k.API, "version", k.Version)
	}
}

// add counts a request and reports whether it is the first one with an old version from this client ID.
func (c *oldClients) add(k OldClient, conversions int, isOld bool) (isNew bool) {
	if n, ok := c.known.Load(oldRequest{k, isOld}); ok {
		n.(*oldClientCounters).add(conversions)
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.seen == nil {
		c.seen, c.ids = map[OldClient]*oldClientCounters{}, map[string]bool{}
	}
	n := c.seen[k]
	if n == nil && len(c.seen) >= oldClientsMax {
		k = OldClient{ClientID: "(others)"}
		n = c.seen[k]
	}
	k.ClientID = strings.Clone(k.ClientID) // do not keep the request buffer alive
	if n == nil {
		n = new(oldClientCounters)
		c.seen[k] = n
	}
	c.known.LoadOrStore(oldRequest{k, isOld}, n)
	n.add(conversions)
	if !isOld || c.ids[k.ClientID] {
		return false
	}
	c.ids[k.ClientID] = true
	return true
}
