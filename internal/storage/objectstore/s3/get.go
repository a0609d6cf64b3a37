package s3

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/minio/minio-go/v7"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/httpstore"
)

// A missingObject is NoSuchKey in response to a download. For other requests, that code says nothing about an object.
type missingObject struct{ error }

func (e missingObject) Unwrap() error { return e.error }

// Get implements objectstore.Store.
func (s *Store) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	if err := errors.Join(objectstore.CheckKey(key), objectstore.CheckRange(key, offset, length)); err != nil {
		return nil, err
	}
	o := s.begin("get", key)
	return s.caller.Get(ctx, o.Operation, offset, length, func(ctx context.Context, first, last int64) (httpstore.Response, error) {
		var options minio.GetObjectOptions
		if last >= 0 {
			options.Set("Range", fmt.Sprintf("bytes=%d-%d", first, last))
		} else if first > 0 {
			options.Set("Range", fmt.Sprintf("bytes=%d-", first))
		}
		body, info, header, err := o.client().GetObject(ctx, s.config.Bucket, key, options)
		if minio.ToErrorResponse(err).Code == minio.NoSuchKey {
			err = missingObject{err}
		}
		return httpstore.Response{Body: body, ETag: info.ETag, ContentRange: header.Get("Content-Range"), Length: info.Size}, err
	})
}
