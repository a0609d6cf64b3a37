package sim

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/schemas"
	"github.com/gregor-kafka/gregor/internal/schema"
)

const subject = "s"

func registrySetting(host string) string { return "gregor.registry.listener=" + host + ":8081" }

// A schemaLedger has the schemas whose IDs the registry has returned. It is safe for concurrent use.
type schemaLedger struct {
	mu    sync.Mutex
	sent  int
	texts map[int32]string
}

// draft returns a new schema that is compatible with all earlier ones.
func (l *schemaLedger) draft() *schemas.Schema {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sent++
	return &schemas.Schema{Subject: subject, Text: fmt.Sprintf(`{"type":"record","name":"R","fields":[{"name":"f","type":"int","default":%d}]}`, l.sent)}
}

// add records a schema, and returns the first one that had its ID.
func (l *schemaLedger) add(id int32, text string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.texts == nil {
		l.texts = map[int32]string{}
	}
	return once(l.texts, id, text)
}

func (l *schemaLedger) registered() map[int32]string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.texts)
}

// registerSchema registers a new schema. Any goroutine may call it.
func (s *simulation) registerSchema(ctx context.Context) error {
	return s.withAdmin(ctx, s.addresses(), func(ctx context.Context, c *admin.Client) error {
		draft := s.schemas.draft()
		got, err := c.Registry().Register(ctx, draft, false)
		if err == nil && s.schemas.add(got.ID, draft.Text) != draft.Text {
			s.checker.violate("the registry has returned ID %d for two schemas", got.ID)
		}
		return err
	})
}

func (c *client) registerSchemas(ctx context.Context, s *simulation) {
	for ; ctx.Err() == nil; time.Sleep(upTo(c.rng, 8*produceInterval)) {
		_ = s.registerSchema(ctx) // it may fail during a fault
	}
}

// findSchemas returns an error unless a cluster serves the schemas under their IDs. Any goroutine may call it.
func (s *simulation) findSchemas(ctx context.Context, addresses []string, texts map[int32]string) error {
	if len(texts) == 0 {
		return nil
	}
	return s.withAdmin(ctx, addresses, func(ctx context.Context, c *admin.Client) error {
		for id, text := range texts {
			got, err := c.Registry().Find(ctx, schema.Identifier{ID: id}, "")
			if err != nil {
				return fmt.Errorf("schema %d: %w", id, err)
			}
			if got.Text != text {
				return fmt.Errorf("schema %d was %s, but is now %s", id, text, got.Text)
			}
		}
		return nil
	})
}

// auditRegistry checks that the registry has all schemas, and that it accepts another one. None of the faults may make it stop
// writes.
func (s *simulation) auditRegistry() {
	s.insist("registering the last schema", serviceTimeout, s.registerSchema)
	s.insist("finding all schemas", serviceTimeout, func(ctx context.Context) error {
		return s.findSchemas(ctx, s.addresses(), s.schemas.registered())
	})
}
