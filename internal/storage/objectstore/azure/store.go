package azure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/httpstore"
)

const (
	pageSize          = 1000 // blobs in one listing; Azure allows 5,000, whose XML would take several megabytes
	concurrentDeletes = 16
)

// A Store is a container. It starts no goroutine that outlasts an operation, except those of its connections.
type Store struct {
	config    config.Azure
	caller    httpstore.Caller
	transport *httpstore.Transport
	client    client
}

// New returns the store that c describes. It sends no request.
func New(c config.Azure, env httpstore.Env) (*Store, error) {
	s := &Store{config: c, transport: httpstore.NewTransport(env, isCommit)}
	s.caller = httpstore.Caller{Env: env, Describe: s.describe}
	if c.CAFile != "" {
		if err := s.transport.TrustOnly(env, c.CAFile); err != nil {
			return nil, fmt.Errorf("%s: %w", config.TierKey, err)
		}
	}
	identity, err := findCredentials(&s.config, env, s.transport)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s.config.Keys.Credentials, err)
	}
	s.config.Endpoint = cmp.Or(s.config.Endpoint, "https://"+c.Account+".blob.core.windows.net")
	if s.client, err = newClient(&s.config, identity, s.transport); err != nil {
		return nil, fmt.Errorf("%s: %w", s.config.Keys.Credentials, err)
	}
	return s, nil
}

// isCommit reports whether a request is Put Block List.
func isCommit(r *http.Request) bool { return r.URL.Query().Get("comp") == "blocklist" }

// Close closes the idle connections.
func (s *Store) Close() { s.transport.HTTP.CloseIdleConnections() }

func (s *Store) operation(verb, key string) httpstore.Operation {
	return httpstore.Operation{What: verb + " azure://" + s.config.Account + "/" + s.config.Container + "/" + key}
}

// Get implements objectstore.Store.
func (s *Store) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	if err := errors.Join(objectstore.CheckKey(key), objectstore.CheckRange(key, offset, length)); err != nil {
		return nil, err
	}
	return s.caller.Get(ctx, s.operation("get", key), offset, length, func(ctx context.Context, first, last int64) (httpstore.Response, error) {
		span := blob.HTTPRange{Offset: first, Count: blob.CountToEnd}
		if last >= 0 {
			span.Count = last - first + 1
		}
		r, err := s.client.blob(key).DownloadStream(ctx, &blob.DownloadStreamOptions{Range: span})
		if err != nil {
			return httpstore.Response{}, err
		}
		return httpstore.Response{
			Body: r.Body, ETag: string(valueOr(r.ETag, "")), ContentRange: valueOr(r.ContentRange, ""), Length: valueOr(r.ContentLength, -1),
		}, nil
	})
}

// valueOr returns a field of a response, which may be missing.
func valueOr[T any](field *T, otherwise T) T {
	if field == nil {
		return otherwise
	}
	return *field
}

// Delete implements objectstore.Store. It sends one request for each blob, because Azure bills a batch for each of its blobs too.
// A blob that has snapshots is an error, since they are copies that its owner has asked for.
func (s *Store) Delete(ctx context.Context, keys ...string) error {
	for _, key := range keys {
		if err := objectstore.CheckKey(key); err != nil {
			return err
		}
	}
	return httpstore.Concurrently(ctx, len(keys), concurrentDeletes, func(ctx context.Context, i int) error {
		err := s.caller.Do(ctx, s.operation("delete", keys[i]), func(ctx context.Context) error {
			_, err := s.client.blob(keys[i]).Delete(ctx, nil)
			return err
		})
		if errors.Is(err, objectstore.ErrNotFound) {
			return nil
		}
		return err
	})
}

// List implements objectstore.Store. It retries single pages, so it reports no object twice. Only a missing marker ends the
// listing, because Azure can return a short or empty page before the last one.
func (s *Store) List(ctx context.Context, prefix string, each func(objectstore.Object) error) error {
	for marker := ""; ; {
		var objects []objectstore.Object
		var next string
		err := s.caller.Do(ctx, s.operation("list", prefix), func(ctx context.Context) (err error) {
			objects, next, err = s.listPage(ctx, prefix, marker)
			return err
		})
		if err != nil {
			return err
		}
		for _, o := range objects {
			if err := each(o); err != nil {
				return err
			}
		}
		if marker = next; marker == "" {
			return nil
		}
	}
}

func (s *Store) listPage(ctx context.Context, prefix, marker string) (objects []objectstore.Object, next string, _ error) {
	options := &container.ListBlobsFlatOptions{MaxResults: new(int32(pageSize))}
	if prefix != "" {
		options.Prefix = &prefix
	}
	if marker != "" {
		options.Marker = &marker
	}
	page, err := s.client.list(ctx, options)
	next = valueOr(page.NextMarker, "")
	switch {
	case err != nil:
		return nil, "", err
	case page.Segment == nil: // the SDK accepts any XML document, or none
		return nil, "", errors.New("the response is not a listing")
	case next != "" && next == marker:
		return nil, "", errors.New("the listing does not advance")
	}
	for _, item := range page.Segment.BlobItems {
		switch p := item.Properties; {
		case p != nil && valueOr(p.ResourceType, "") == "directory": // of an account with a hierarchical namespace
		case item.Name == nil || p == nil || p.ContentLength == nil || p.LastModified == nil:
			return nil, "", errors.New("the listing has a blob without a name, a size or a time")
		case !strings.HasPrefix(*item.Name, prefix):
			return nil, "", errors.New("the listing has keys of another prefix")
		default:
			archived := valueOr(p.AccessTier, "") == blob.AccessTierArchive
			objects = append(objects, objectstore.Object{Key: *item.Name, Size: *p.ContentLength, Modified: *p.LastModified, Archived: archived})
		}
	}
	return objects, next, nil
}
