package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/schemas"
	"github.com/gregor-kafka/gregor/internal/extension"
)

// Registry returns a client for the cluster's built-in schema registry. It uses the connections of c, so it needs no URL and
// has the same principal. Its methods return schemas.ErrNoRegistry if the cluster has none.
func (c *Client) Registry() *schemas.Client { return schemas.New(c.callRegistry) }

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

// callRegistry is a schemas.Transport. Any broker serves the registry, so it uses one that responds.
func (c *Client) callRegistry(ctx context.Context, r schemas.Request) (schemas.Response, error) {
	to, _, err := c.responsiveBroker(ctx)
	if err != nil {
		return schemas.Response{}, schemas.UnavailableError{Err: err}
	}
	req := kmsg.NewPtrDescribeClusterRequest()
	encoded, _ := json.Marshal(extension.RegistryRequest{Method: r.Method, Target: r.Target, Body: r.Body}) // its types cannot fail
	req.UnknownTags.Set(extension.RegistryTag, encoded)
	resp, err := req.RequestWith(ctx, to.broker) // only once, because it may be a write
	if err != nil {
		if ctx.Err() == nil && lacksRequest(ctx, to, kmsg.DescribeCluster) {
			return schemas.Response{}, schemas.UnavailableError{Err: schemas.ErrNoRegistry}
		}
		return schemas.Response{}, schemas.UnavailableError{Err: err}
	}
	encoded, found := extension.Find(&resp.UnknownTags, extension.RegistryTag)
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return schemas.Response{}, err
	} else if !found {
		return schemas.Response{}, schemas.UnavailableError{Err: schemas.ErrNoRegistry}
	}
	var response extension.RegistryResponse
	if err := json.Unmarshal(encoded, &response); err != nil {
		return schemas.Response{}, fmt.Errorf("the registry's response is not valid: %w", err)
	}
	return schemas.Response{Status: response.Status, Body: response.Body, Stale: response.Stale}, nil
}

// lacksRequest reports whether a broker says that it does not know a request.
func lacksRequest(ctx context.Context, broker kmsg.Requestor, key kmsg.Key) bool {
	resp, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, broker)
	return err == nil && !slices.ContainsFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == key.Int16() })
}
