package s3

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/httpstore"
)

const (
	maxParts     = 10_000
	abortTimeout = 2 * time.Second // limits how long a failed upload delays a shutdown

	opComplete = "complete the upload of"
)

var errNoETag = errors.New("the response has no ETag, so the object may not have been stored")

// Put implements objectstore.Store. It reads body twice, first for the checksums, and buffers no part in memory.
func (s *Store) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	if err := objectstore.CheckKey(key); err != nil {
		return err
	}
	if size < 0 {
		return fmt.Errorf("put %s: invalid size %d", key, size)
	}
	options := minio.PutObjectOptions{StorageClass: s.config.StorageClass, ServerSideEncryption: serverSide(&s.config), DisableContentSha256: true}
	if size > s.config.PartSize {
		return s.putParts(ctx, key, body, size, options)
	}
	return s.send(ctx, key, io.NewSectionReader(body, 0, size), func(ctx context.Context, c *client, r io.Reader, sums checksums) error {
		info, err := c.PutObject(ctx, s.config.Bucket, key, r, size, sums.md5, sums.sha256, options)
		if err == nil && info.ETag == "" {
			return errNoETag
		}
		return err
	})
}

type checksums struct{ md5, sha256 string }

// send computes the checksums of data, and calls request with a new reader for each attempt.
func (s *Store) send(ctx context.Context, key string, data *io.SectionReader, request func(context.Context, *client, io.Reader, checksums) error) error {
	weak, strong := md5.New(), sha256.New()
	var hashes io.Writer = weak
	if s.config.Checksums {
		hashes = io.MultiWriter(weak, strong)
	}
	if err := httpstore.Hash(ctx, hashes, data); err != nil {
		return fmt.Errorf("put %s: %w", key, err)
	}
	sums := checksums{md5: base64.StdEncoding.EncodeToString(weak.Sum(nil))}
	if s.config.Checksums {
		sums.sha256 = hex.EncodeToString(strong.Sum(nil))
	}
	o := s.begin("put", key)
	return s.caller.Send(ctx, o.Operation, data, func(ctx context.Context, r io.ReadSeeker) error {
		return request(ctx, o.client(), struct{ io.Reader }{r}, sums) // minio-go would rewind it for retries of its own
	})
}

// putParts stores an object with a multipart upload, in parts of equal size except for the last. It aborts an upload
// that fails.
func (s *Store) putParts(ctx context.Context, key string, body io.ReaderAt, size int64, options minio.PutObjectOptions) error {
	var id string
	err := s.do(ctx, "put", key, func(ctx context.Context, c *client) (err error) {
		if id, err = c.NewMultipartUpload(ctx, s.config.Bucket, key, options); err == nil && id == "" {
			return errors.New("the response has no upload ID")
		}
		return err
	})
	if err != nil {
		return err
	}
	parts, err := s.sendParts(ctx, key, id, body, size)
	if err == nil {
		err = s.complete(ctx, key, id, parts, io.NewSectionReader(body, 0, size))
	}
	if err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
		defer cancel()
		s.abort(ctx, key, id) // AbortUploads tries again
	}
	return err
}

func (s *Store) sendParts(ctx context.Context, key, id string, body io.ReaderAt, size int64) ([]minio.CompletePart, error) {
	data := httpstore.Split(body, size, s.config.PartSize, maxParts)
	parts := make([]minio.CompletePart, len(data))
	return parts, httpstore.SendParts(ctx, data, func(ctx context.Context, i int) error {
		return s.send(ctx, key, data[i], func(ctx context.Context, c *client, r io.Reader, sums checksums) error {
			o := minio.PutObjectPartOptions{Md5Base64: sums.md5, Sha256Hex: sums.sha256, DisableContentSha256: true}
			part, err := c.PutObjectPart(ctx, s.config.Bucket, key, id, i+1, r, data[i].Size(), o)
			parts[i] = minio.CompletePart{PartNumber: i + 1, ETag: part.ETag}
			if err == nil && part.ETag == "" {
				return errNoETag
			}
			return err
		})
	})
}

// complete finishes a multipart upload of data. If a response is lost, the retry finds no upload, so the object decides.
func (s *Store) complete(ctx context.Context, key, id string, parts []minio.CompletePart, data *io.SectionReader) error {
	attempts := 0
	return s.do(ctx, opComplete, key, func(attempt context.Context, c *client) error {
		attempts++
		_, err := c.CompleteMultipartUpload(attempt, s.config.Bucket, key, id, parts, minio.PutObjectOptions{})
		switch {
		case minio.ToErrorResponse(err).Code != minio.NoSuchUpload:
			return err
		case s.holds(ctx, key, data):
			return nil
		case attempts > 1:
			return errors.New("the upload has ended (NoSuchUpload), but its object has not appeared")
		}
		return err
	})
}

// holds reports whether an object is known to equal data. It reads the object, because the key may have had an earlier
// one, and stores differ in how they compute an ETag.
func (s *Store) holds(ctx context.Context, key string, data *io.SectionReader) bool {
	body, err := s.Get(ctx, key, 0, data.Size()+1)
	if err != nil {
		return false
	}
	defer body.Close()
	got, want := sha256.New(), sha256.New()
	if _, err = io.Copy(got, body); err == nil {
		err = httpstore.Hash(ctx, want, data)
	}
	return err == nil && bytes.Equal(got.Sum(nil), want.Sum(nil))
}

func (s *Store) abort(ctx context.Context, key, id string) error {
	return s.do(ctx, "abort the upload of", key, func(ctx context.Context, c *client) error {
		if err := c.AbortMultipartUpload(ctx, s.config.Bucket, key, id); minio.ToErrorResponse(err).Code != minio.NoSuchUpload {
			return err
		}
		return nil
	})
}
