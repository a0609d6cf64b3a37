package admin

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/schemas"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// Registry returns a client for the cluster's built-in schema registry. It uses the connections of c, so it needs no URL and
// has the same principal. Its methods return schemas.ErrNoRegistry if the cluster has none.
func (c *Client) Registry() *schemas.Client { return schemas.New(c.callRegistry) }

// HasRegistry reports whether the cluster has the built-in registry, so that the brokers manage _schemas.
func (c *Client) HasRegistry(ctx context.Context) (bool, error) {
	_, err := c.callRegistry(ctx, schemas.Request{Method: http.MethodGet, Target: "/"})
	if errors.Is(err, schemas.ErrNoRegistry) {
		return false, nil
	}
	return err == nil, err
}

// Registry is Client.Registry for a program that may not need it: it connects on first use. The caller must call release.
func (b Brokers) Registry() (_ *schemas.Client, release func()) {
	var mu sync.Mutex // guards client
	var client *Client
	connect := func(ctx context.Context) (_ *Client, err error) {
		mu.Lock()
		defer mu.Unlock()
		if client == nil {
			client, err = Connect(ctx, b)
		}
		return client, err
	}
	release = func() {
		mu.Lock()
		defer mu.Unlock()
		if client != nil {
			client.Close()
		}
	}
	return schemas.New(func(ctx context.Context, r schemas.Request) (schemas.Response, error) {
		c, err := connect(ctx)
		if err != nil {
			return schemas.Response{}, schemas.UnavailableError{Err: err}
		}
		return c.callRegistry(ctx, r)
	}), release
}

// busyAttempts limits the repetitions of a request that a broker has had no memory for, to about ten seconds.
const busyAttempts = 15

// callRegistry is a schemas.Transport. Any broker serves the registry, so it uses one that responds.
func (c *Client) callRegistry(ctx context.Context, r schemas.Request) (schemas.Response, error) {
	to, _, err := c.responsiveBroker(ctx)
	if err != nil {
		return schemas.Response{}, schemas.UnavailableError{Err: err}
	}
	unavailable := func(err error) error { return schemas.UnavailableError{Err: err} }
	req := taggedRequest{
		tag: extension.RegistryTag, body: extension.RegistryRequest{Method: r.Method, Target: r.Target, Body: r.Body}, subject: "schemas",
		unsupported: unavailable(schemas.ErrNoRegistry), unanswered: unavailable,
	}
	delay := backoff.Exponential(50*time.Millisecond, time.Second)
	for attempt := 1; ; attempt++ {
		var response extension.RegistryResponse
		if err := req.send(ctx, to, &response); err != nil {
			return schemas.Response{}, err
		}
		if !response.Moved || attempt == busyAttempts || delay.Wait(ctx) != nil {
			return schemas.Response{Status: response.Status, Body: response.Body, Stale: response.Stale}, nil
		}
	}
}
