package api

import (
	"strconv"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Limits on the memory for tracking unsupported requests.
const (
	unservedMax         = 1000
	unservedClientIDMax = 100 // bytes
)

// An unservedRequest identifies an unsupported API or version from one client ID. As in Kafka, such a request closes
// the connection without a response, so only the log can explain why.
type unservedRequest struct {
	subject      string // the client ID, or the topic of a refused creation
	key, version int16
}

// unserved remembers which kinds of requests were logged.
type unserved struct {
	mu   sync.Mutex
	seen map[unservedRequest]bool
}

// isNew reports whether r is seen for the first time. It returns false once unservedMax kinds have been seen.
func (u *unserved) isNew(r unservedRequest) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.seen[r] || len(u.seen) >= unservedMax {
		return false
	}
	if u.seen == nil {
		u.seen = map[unservedRequest]bool{}
	}
	r.subject = strings.Clone(r.subject) // do not keep the request buffer alive
	u.seen[r] = true
	return true
}

// logUnserved logs a request with an unsupported API key or version, once per client ID.
func (s *Server) logUnserved(r *Request) {
	requested := unservedRequest{r.ClientID[:min(len(r.ClientID), unservedClientIDMax)], r.Key, r.Version}
	if !s.unserved.isNew(requested) {
		return
	}
	var address, software string
	if r.Conn != nil {
		address, software = r.Conn.RemoteAddr().String(), r.Conn.Software().Name
	}
	s.Logger.Warn("closing the connection: unsupported API or API version", "api", apiName(r.Key), "version", r.Version,
		"client", requested.subject, "software", software, "address", address)
}

// apiName returns the name of an API key, or its number if the key is unknown.
func apiName(key int16) string {
	if kmsg.RequestForKey(key) == nil {
		return strconv.Itoa(int(key))
	}
	return kmsg.NameForKey(key)
}
