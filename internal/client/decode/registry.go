package decode

import (
	"container/list"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/schemas"
	"github.com/gregor-kafka/gregor/internal/client/typed"
	"github.com/gregor-kafka/gregor/internal/schema"
)

const (
	registryTimeout = 10 * time.Second // for a schema with all its references
	registryRetry   = 10 * time.Second // how long a failure is cached

	// Binary data that starts with a zero looks like a schema ID, and each record may have another. Lookups for the keys
	// or the values of a topic are therefore suspended for the rest of a period of registryRetry in which
	// registryFailuresMax of them have failed.
	registryFailuresMax = 100
	registryLookupsMax  = 64 // in progress

	registryCacheEntries = 1000
	registryCacheSize    = 16 << 20 // bytes of schema text
)

var (
	errNoSchemaID     = errors.New("the data does not start with the magic byte 0 and a schema ID")
	errTooManyLookups = errors.New("too many schema lookups have failed or are in progress; try again in a few seconds")
)

// A schemaKey is what a lookup asks for. An ID can mean another schema in another context, which the topic selects.
type schemaKey struct {
	id   schema.Identifier
	from origin
}

// A payloadDecoder decodes data that starts with a schema ID. payload is the data after the ID.
type payloadDecoder func(b *typed.Builder, data, payload []byte) Result

// A registrySchema is a compiled schema from a registry.
type registrySchema struct {
	decode payloadDecoder
	size   int // of the text, with references
}

// A registry decodes data by its schema ID. It caches schemas and failures, and evicts the least recently used.
type registry struct {
	fetch func(context.Context, schemaKey) (registrySchema, error)

	mu          sync.Mutex                  // guards the fields below; not held during fetch
	lookups     map[schemaKey]*schemaLookup // running and finished; a lookup is in finished exactly if its element is set
	finished    list.List                   // of *schemaLookup, most recently used first
	size        int                         // of the finished lookups
	failures    map[origin]int              // since periodStart
	periodStart time.Time
	outage      *schemaLookup // the last lookup that found the registry unavailable
}

// A schemaLookup is one request for a schema, which concurrent callers share. Its other fields are set before done is
// closed.
type schemaLookup struct {
	key  schemaKey
	done chan struct{}

	schema  registrySchema
	err     error
	time    time.Time
	element *list.Element
}

func newRegistry(fetch func(context.Context, schemaKey) (registrySchema, error)) *registry {
	return &registry{fetch: fetch, lookups: map[schemaKey]*schemaLookup{}}
}

// decode is the format "registry".
func (r *registry) decode(ctx context.Context, b *typed.Builder, in input) Result {
	result, _ := r.tryDecode(ctx, b, in)
	return result
}

// tryDecode is decode, and also reports whether there is a registry.
func (r *registry) tryDecode(ctx context.Context, b *typed.Builder, in input) (_ Result, exists bool) {
	id, payload, framed := in.cutSchemaID()
	if !framed {
		return failed(b, in.data, errNoSchemaID), true
	}
	found, err := r.schema(ctx, schemaKey{id, in.origin})
	if err == nil {
		return found.decode(b, in.data, payload), true
	}
	err = fmt.Errorf("cannot get schema %s from the registry: %w", strings.TrimPrefix(id.String(), "ID "), err)
	if len(in.data) == 8 && in.header == nil {
		err = fmt.Errorf("%w; if the %v is a number, use the format int64", err, in.part)
	}
	return failed(b, in.data, err), !errors.Is(err, schemas.ErrNoRegistry)
}

// schema waits for the schema until ctx ends. The lookup then continues for other callers.
func (r *registry) schema(ctx context.Context, key schemaKey) (registrySchema, error) {
	lookup, finished, err := r.lookup(key)
	if err != nil {
		return registrySchema{}, err
	}
	if !finished {
		select {
		case <-lookup.done:
		case <-ctx.Done():
			return registrySchema{}, ctx.Err()
		}
	}
	return lookup.schema, lookup.err
}

// lookup returns the cached or running lookup for key, or starts one.
func (r *registry) lookup(key schemaKey) (lookup *schemaLookup, finished bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	lookup = r.lookups[key]
	switch {
	case lookup == nil:
	case lookup.element == nil:
		return lookup, false, nil
	case lookup.err == nil || time.Since(lookup.time) < registryRetry:
		r.finished.MoveToFront(lookup.element)
		return lookup, true, nil
	default:
		r.evict(lookup)
	}
	if r.outage != nil && time.Since(r.outage.time) < registryRetry {
		return nil, false, r.outage.err
	}
	if time.Since(r.periodStart) >= registryRetry {
		r.periodStart, r.failures = time.Now(), map[origin]int{}
	}
	if r.failures[key.from] >= registryFailuresMax || len(r.lookups)-r.finished.Len() >= registryLookupsMax {
		return nil, false, errTooManyLookups
	}
	lookup = &schemaLookup{key: key, done: make(chan struct{})}
	r.lookups[key] = lookup
	go r.run(lookup)
	return lookup, false, nil
}

func (r *registry) run(lookup *schemaLookup) {
	ctx, cancel := context.WithTimeout(context.Background(), registryTimeout)
	defer cancel()
	fetched, err := r.fetch(ctx, lookup.key)

	r.mu.Lock()
	defer r.mu.Unlock()
	defer close(lookup.done)
	lookup.schema, lookup.err, lookup.time = fetched, err, time.Now()
	if err != nil {
		r.failures[lookup.key.from]++
	}
	if errors.As(err, new(schemas.UnavailableError)) {
		r.outage = lookup
	}
	lookup.element = r.finished.PushFront(lookup)
	r.size += fetched.size
	for r.finished.Len() > registryCacheEntries || r.size > registryCacheSize {
		r.evict(r.finished.Back().Value.(*schemaLookup))
	}
}

// evict removes a finished lookup. The caller holds r.mu.
func (r *registry) evict(lookup *schemaLookup) {
	r.finished.Remove(lookup.element)
	r.size -= lookup.schema.size
	delete(r.lookups, lookup.key)
}
