package s3

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/httpstore"
)

// A Store is a bucket. It starts no goroutine except those of its connections.
type Store struct {
	config      config.S3
	caller      httpstore.Caller
	endpoint    *url.URL
	transport   *httpstore.Transport
	provider    *provider
	credentials *credentials.Credentials

	client        atomic.Pointer[client] // replaced when the store names the region of the bucket
	singleDeletes atomic.Bool            // the store has no DeleteObjects
}

// getenv returns the first of AWS's variables that is not empty, and its name.
func getenv(names ...string) (value, name string) {
	for _, name := range names {
		if value := os.Getenv(name); value != "" {
			return value, name
		}
	}
	return "", ""
}

// New returns the store that c describes. It sends no request.
func New(c config.S3, env httpstore.Env) (_ *Store, err error) {
	if value, name := getenv("AWS_REGION", "AWS_DEFAULT_REGION"); c.Region == "" && value != "" {
		c.Region, c.Keys.Region = value, name
	}
	if value, name := getenv("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"); c.Endpoint == "" && value != "" {
		var ok bool
		if c.Endpoint, ok = config.ParseEndpointURL(value); !ok {
			return nil, fmt.Errorf("%s: want http://HOST[:PORT] or https://HOST[:PORT], without a path or credentials", name)
		}
		c.Keys.Endpoint = name
	}
	s := &Store{config: c}
	s.caller = httpstore.Caller{Env: env, CallTimeout: c.CallTimeout, AttemptTimeout: c.AttemptTimeout, Describe: s.describe}
	if s.endpoint, err = url.Parse(cmp.Or(c.Endpoint, "https://"+globalHost)); err != nil {
		return nil, fmt.Errorf("%s: %w", c.Keys.Endpoint, err)
	}
	if s.transport, err = newTransport(c, env); err != nil {
		return nil, err
	}
	s.provider = &provider{config: c, readFile: env.ReadFile, client: &http.Client{Transport: s.transport, Timeout: credentialsTimeout}}
	s.credentials = credentials.New(s.provider)
	first, err := s.newClient(cmp.Or(c.Region, regionOf(s.endpoint)), s.transport)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", c.Keys.Endpoint, err)
	}
	s.client.Store(first)
	return s, nil
}

// Close closes the idle connections.
func (s *Store) Close() { s.transport.HTTP.CloseIdleConnections() }

// pageSize is the largest number of keys in one listing or deletion.
const pageSize = 1000

// List implements objectstore.Store. It retries single pages, so it reports no object twice.
func (s *Store) List(ctx context.Context, prefix string, each func(objectstore.Object) error) error {
	for token := ""; ; {
		var page minio.ListBucketV2Result
		err := s.do(ctx, "list", prefix, func(ctx context.Context, c *client) (err error) {
			// ListObjectsV2 takes no context, so the transport supplies it.
			if c, err = s.newClient(c.region, boundTransport{ctx, s.transport}); err != nil {
				return err
			}
			page, err = c.ListObjectsV2(s.config.Bucket, prefix, "", token, "", pageSize)
			switch {
			case err == nil && page.Name == "" && len(page.Contents) == 0: // minio-go accepts any XML document
				return errors.New("the response is not a listing")
			case err == nil && page.IsTruncated && page.NextContinuationToken == token:
				return errors.New("the listing does not advance")
			case slices.ContainsFunc(page.Contents, func(o minio.ObjectInfo) bool { return !strings.HasPrefix(o.Key, prefix) }):
				return errors.New("the listing has keys of another prefix")
			}
			return err
		})
		if err != nil {
			return err
		}
		for _, o := range page.Contents {
			archived := o.StorageClass == "GLACIER" || o.StorageClass == "DEEP_ARCHIVE"
			if err := each(objectstore.Object{Key: o.Key, Size: o.Size, Modified: o.LastModified, Archived: archived}); err != nil {
				return err
			}
		}
		token = page.NextContinuationToken
		if !page.IsTruncated {
			return nil
		}
	}
}

// Delete implements objectstore.Store. Each object whose deletion DeleteObjects does not confirm is deleted singly.
func (s *Store) Delete(ctx context.Context, keys ...string) error {
	for _, key := range keys {
		if err := objectstore.CheckKey(key); err != nil {
			return err
		}
	}
	for batch := range slices.Chunk(keys, pageSize) {
		deleted := s.deleteBatch(ctx, batch)
		for _, key := range batch {
			if deleted[key] {
				continue
			}
			err := s.do(ctx, "delete", key, func(ctx context.Context, c *client) error { return s.deleteOne(ctx, c, key) })
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// deleteOne sends one DeleteObject request. S3 responds with 204. An empty response with 200 can come from another store or
// from a gateway, so a read must confirm the deletion then.
func (s *Store) deleteOne(ctx context.Context, c *client, key string) error {
	err := c.RemoveObject(ctx, s.config.Bucket, key, minio.RemoveObjectOptions{})
	if minio.ToErrorResponse(err).StatusCode == http.StatusOK {
		var body io.ReadCloser
		body, _, _, err = c.GetObject(ctx, s.config.Bucket, key, minio.GetObjectOptions{})
		if err == nil {
			body.Close()
			return errors.New("the object still exists after its deletion")
		}
	}
	if minio.ToErrorResponse(err).Code == minio.NoSuchKey {
		return nil
	}
	return err
}

// deleteBatch sends one DeleteObjects request, and returns the keys that it has deleted.
func (s *Store) deleteBatch(ctx context.Context, keys []string) map[string]bool {
	if len(keys) == 1 || s.singleDeletes.Load() {
		return nil
	}
	ctx, cancel := httpstore.WithLimit(ctx, cmp.Or(s.config.AttemptTimeout, s.config.CallTimeout))
	defer cancel()
	results, err := s.client.Load().RemoveObjectsWithIter(ctx, s.config.Bucket, func(yield func(minio.ObjectInfo) bool) {
		for _, key := range keys {
			if !yield(minio.ObjectInfo{Key: key}) {
				return
			}
		}
	}, minio.RemoveObjectsOptions{})
	if err != nil {
		return nil
	}
	deleted := make(map[string]bool, len(keys))
	for result := range results {
		deleted[result.ObjectName] = result.Err == nil
		if r := minio.ToErrorResponse(result.Err); r.Code == minio.NotImplemented || r.StatusCode == http.StatusNotImplemented || r.StatusCode == http.StatusMethodNotAllowed {
			s.singleDeletes.Store(true)
		}
	}
	return deleted
}

// isAbandoned reports whether AbortUploads applies to an upload. One of unknown age may be in progress, unless the caller has
// named its key.
func isAbandoned(u minio.ObjectMultipartInfo, prefix string, before time.Time) bool {
	if u.Initiated.IsZero() {
		return u.Key == prefix
	}
	return strings.HasPrefix(u.Key, prefix) && u.Initiated.Before(before)
}

// AbortUploads implements objectstore.AbortUploads for multipart uploads.
func (s *Store) AbortUploads(ctx context.Context, prefix string, before time.Time) (n int, _ error) {
	for key, id := "", ""; ; {
		var page minio.ListMultipartUploadsResult
		err := s.do(ctx, "list uploads", prefix, func(ctx context.Context, c *client) (err error) {
			page, err = c.ListMultipartUploads(ctx, s.config.Bucket, prefix, key, id, "", pageSize)
			if code := minio.ToErrorResponse(err).Code; code == minio.NoSuchUpload || code == minio.NotImplemented {
				return nil
			}
			return err
		})
		if err != nil {
			return n, err
		}
		for _, u := range page.Uploads {
			if !isAbandoned(u, prefix, before) {
				continue
			}
			if err := s.abort(ctx, u.Key, u.UploadID); err != nil {
				return n, err
			}
			n++
		}
		if !page.IsTruncated || page.NextKeyMarker == key && page.NextUploadIDMarker == id {
			return n, nil
		}
		key, id = page.NextKeyMarker, page.NextUploadIDMarker
	}
}
