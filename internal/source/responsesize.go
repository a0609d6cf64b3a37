package source

import (
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/rpc"
)

// entriesMax limits the array entries of a response. An entry of a few bytes can take over a hundred once it is decoded.
const entriesMax = 1 << 20

var errTooManyEntries = fmt.Errorf("the response has more than %d entries", entriesMax)

// A responseChecker limits the memory that decoding a response takes. kmsg allocates an array for the length that a response
// claims, before it reads the entries. The zero value is ready, and is safe for concurrent use.
type responseChecker struct {
	schemas sync.Map // key and version -> *wire.Schema
}

// check implements peer.Options.CheckResponse.
func (c *responseChecker) check(resp kmsg.Response, body []byte) error {
	if _, checksItself := resp.(*rpc.FetchResponse); checksItself {
		return nil
	}
	d := wire.NewDecoder(body)
	switch count := c.schema(resp.Key(), resp.GetVersion()).Count(&d, resp.IsFlexible()); {
	case d.Bad():
		return rpc.ErrMalformed
	case count.Entries > entriesMax:
		return errTooManyEntries
	}
	return nil
}

func (c *responseChecker) schema(key, version int16) *wire.Schema {
	id := [2]int16{key, version}
	s, ok := c.schemas.Load(id)
	if !ok {
		resp := kmsg.ResponseForKey(key)
		resp.SetVersion(version)
		s, _ = c.schemas.LoadOrStore(id, wire.SchemaOf(resp))
	}
	return s.(*wire.Schema)
}
