package main

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/decode"
	"github.com/gregor-kafka/gregor/internal/client/schemas"
	"github.com/gregor-kafka/gregor/internal/schema"
)

// subjectWaitMax limits how long gregor produce waits for the registry after its last record.
const subjectWaitMax = 250 * time.Millisecond

// A subjectCheck warns if keys or values have no schema ID although the topic has a subject for them. It only warns,
// because the bytes that a script stores must not depend on whether a registry responds. No record waits for it.
type subjectCheck struct {
	ctx    context.Context
	cancel context.CancelFunc
	topic  string
	lookup func(ctx context.Context, part string) (*schemas.Schema, error) // set before the first call of start
	notify func(string)

	started  [2]atomic.Bool // by decode.Part
	finished chan struct{}  // receives once for each started lookup
}

// newSubjectCheck returns a check on which the caller must call finish.
func newSubjectCheck(ctx context.Context, topic string, notify func(string)) *subjectCheck {
	c := &subjectCheck{topic: topic, notify: notify, finished: make(chan struct{}, 2)}
	c.ctx, c.cancel = context.WithCancel(ctx)
	return c
}

// useRegistry selects remote if it has a URL, and otherwise the built-in registry of the producer's cluster. That lookup
// has its own connection, because a broker responds in order and a slow registry would delay the producer's requests.
func (c *subjectCheck) useRegistry(remote schemas.Remote, producer []kgo.Opt) {
	c.lookup = func(ctx context.Context, part string) (*schemas.Schema, error) {
		if remote.URL != "" {
			registry, err := remote.Open()
			if err != nil {
				return nil, err
			}
			return registry.OfTopic(ctx, c.topic, part)
		}
		client, err := kgo.NewClient(append(slices.Clone(producer), kgo.WithContext(ctx))...)
		if err != nil {
			return nil, err
		}
		defer client.Close()
		return admin.NewClient(client).Registry().OfTopic(ctx, c.topic, part)
	}
}

// observe checks a record that is about to be sent. Null needs no schema.
func (c *subjectCheck) observe(r *kgo.Record) {
	for _, part := range []decode.Part{decode.Key, decode.Value} {
		if !c.started[part].Load() && part.Of(r) != nil && !decode.HasSchemaID(r, part) {
			c.start(part)
		}
	}
}

// start looks up the subject of a part in the background. It must be called at most once for each part.
func (c *subjectCheck) start(part decode.Part) {
	c.started[part].Store(true)
	go func() {
		found, err := c.lookup(c.ctx, part.String())
		if err == nil && found != nil && c.ctx.Err() == nil {
			c.notify(fmt.Sprintf("warning: topic %s has a %v schema (%s), but %[2]vs are sent without it, so its deserializers cannot read them\n"+
				"To encode JSON with the schema, add --%[2]v-schema %[4]s", c.topic, part, found.Type, schema.SubjectOf(c.topic, part.String())))
		}
		c.finished <- struct{}{}
	}()
}

// finish waits briefly for the lookups, and cancels those that remain.
func (c *subjectCheck) finish() {
	defer c.cancel()
	limited, cancel := context.WithTimeout(c.ctx, subjectWaitMax)
	defer cancel()
	for part := range c.started {
		if c.started[part].Load() {
			select {
			case <-c.finished:
			case <-limited.Done():
			}
		}
	}
}
