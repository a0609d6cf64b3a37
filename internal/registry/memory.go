package registry

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"runtime"

	"github.com/gregor-kafka/gregor/internal/registry/host"
	"github.com/gregor-kafka/gregor/internal/registry/model"
	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/registry/work"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// This file applies the memory budget to requests.

const (
	// turnBytes is enough for the largest schema. Work is done in parallel only if each turn gets that much.
	turnBytes = 256 << 20

	// largeMessage is the size above which a request or a response counts against the budget.
	largeMessage = 32 << 10

	bodyValuesMax = 50_000

	// itemSize is the usual size of an item of a list in a response.
	itemSize = 64
)

// A memory is the registry's part of the broker's memory. Its queues are acquired in the order of the fields.
type memory struct {
	bodies    *work.Queue // of HTTP requests
	relayed   *work.Queue // the bodies in Kafka requests
	responses *work.Queue // to HTTP requests
	pool      *work.Pool
}

func newMemory(m host.Memory) memory {
	const unlimited = 1 << 40
	messages, tasks := cmp.Or(m.Messages, unlimited), cmp.Or(m.Work, unlimited)
	limits := work.Limits{Cache: cmp.Or(m.Cache, turnBytes), Small: tasks / 8, Large: tasks - tasks/8}
	limits.Turns = max(min(runtime.GOMAXPROCS(0)/2, int(limits.Large/turnBytes)), 1)
	return memory{work.NewQueue(messages / 3), work.NewQueue(messages / 3), work.NewQueue(messages / 3), work.NewPool(limits)}
}

func (s *Service) memoryUse() host.Memory {
	m := host.Memory{Stored: s.view.Load().state.Size(), Messages: s.bodies.Used() + s.relayed.Used() + s.responses.Used()}
	m.Cache, m.Work = s.pool.Used()
	return m
}

func userOf(caller security.Caller) work.User {
	return work.User{Name: string(caller.Principal), Address: caller.Addr}
}

var errBusy = model.Errorf(model.TimedOut, "The registry is busy with other large requests; try again.")

// withTask is work.Pool.Do with the errors of the API.
func (c *call) withTask(ctx context.Context, run func(*work.Task) error) error {
	err := c.service.pool.Do(ctx, userOf(c.caller), run)
	switch {
	case errors.Is(err, work.ErrBusy):
		return errBusy
	case errors.Is(err, schema.ErrLimit):
		return model.Errorf(model.TooLarge, "The request is too large: %v.", err)
	}
	return err
}

// runIn is run at the expense of a task. It parses the body each time, so that a waiting request holds only its bytes.
func (c *call) runIn(task *work.Task, r *model.Registry, change *store.Change) ([]byte, error) {
	r.Compiler = model.Compiler{Task: task}
	defer func() { c.body = nil }()
	if err := c.parseBody(task); err != nil {
		return nil, err
	}
	body, err := c.run(r, change)
	return body, cmp.Or(task.Err(), err)
}

func (c *call) parseBody(task *work.Task) (err error) {
	if !hasBody(c.route.method) {
		return nil
	}
	if err := task.Charge(len(c.json)/16, 3*len(c.json)); err != nil { // as a string, and twice without escapes
		return err
	}
	budget := schema.NewBudget(task, bodyValuesMax)
	c.body, err = jsontree.ParseWithin(string(c.json), budget)
	switch {
	case budget.Err() != nil:
		return model.Errorf(model.TooLarge, "The request body has more than %d JSON values.", bodyValuesMax)
	case err != nil:
		return model.Errorf(model.BadRequest, "The request body is not valid: %v", err)
	case c.body.Kind() != jsontree.Object:
		return model.Errorf(model.BadRequest, "The request body must be a JSON object.")
	}
	return nil
}

// chargeResponse charges a part of the response, with room for escapes and copies.
func (c *call) chargeResponse(bytes int) error { return c.Compiler.Charge(bytes/32, 4*bytes) }

// isFull reports whether a state must not grow. Every broker loads all of it at each startup.
func (s *Service) isFull(state *store.State) bool {
	return s.node.Memory.Stored > 0 && state.Size() > s.node.Memory.Stored
}

// grows reports whether a route stores a schema or a config. Modes do not count, because a deletion may need another one.
func (r *route) grows() bool {
	return r.flags&readsFirst != 0 || r.method == http.MethodPut && r.segments[0] == "config"
}

func (s *Service) fullProblem(state *store.State) problem.Problem {
	return problem.RegistryFailing.New(
		fmt.Sprintf("the schema registry accepts no new schemas, because the stored ones take %d MiB, which is over a quarter of the heap limit", state.Size()>>20),
		"give the brokers more memory, or permanently delete schemas that no record uses")
}
