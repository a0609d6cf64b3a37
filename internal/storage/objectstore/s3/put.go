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
	"sync"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
)

const (
	maxParts        = 10_000
	concurrentParts = 4
	abortTimeout    = 2 * time.Second // limits how long a failed upload delays a shutdown
	hashBufferSize  = 256 << 10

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
	options := minio.PutObjectOptions{StorageClass: s.config.StorageClass, DisableContentSha256: true}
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
	if _, err := io.CopyBuffer(hashes, &source{ctx: ctx, data: data}, make([]byte, min(data.Size()+1, hashBufferSize))); err != nil {
		return fmt.Errorf("put %s: %w", key, err)
	}
	sums := checksums{md5: base64.StdEncoding.EncodeToString(weak.Sum(nil))}
	if s.config.Checksums {
		sums.sha256 = hex.EncodeToString(strong.Sum(nil))
	}
	return s.do(ctx, "put", key, func(ctx context.Context, c *client) error {
		r := &source{ctx: ctx, data: data}
		err := request(ctx, c, r, sums)
		if failure := r.detach(); failure != nil {
			return permanentError{failure}
		}
		return err
	})
}

// A source reads the bytes of one request. net/http may read a body after the response has arrived, which detach
// prevents, because the caller of Put may close its file by then.
type source struct {
	ctx  context.Context
	data *io.SectionReader

	mu       sync.Mutex
	position int64
	detached bool
	err      error // of data
}

func (r *source) Read(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.position == r.data.Size():
		return 0, io.EOF
	case r.detached:
		return 0, io.ErrClosedPipe
	case r.ctx.Err() != nil:
		return 0, r.ctx.Err()
	}
	p = p[:min(int64(len(p)), r.data.Size()-r.position)]
	n, err := r.data.ReadAt(p, r.position)
	r.position += int64(n)
	if n < len(p) {
		r.err = fmt.Errorf("read the source: %w", err)
	}
	return n, r.err
}

// detach ends all reading, and returns the error of the data, if any.
func (r *source) detach() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.detached = true
	return r.err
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
	partSize := max(s.config.PartSize, (size+maxParts-1)/maxParts)
	parts := make([]minio.CompletePart, (size+partSize-1)/partSize)
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var next atomic.Int64
	var workers sync.WaitGroup
	for range min(concurrentParts, len(parts)) {
		workers.Go(func() {
			for i := next.Add(1) - 1; i < int64(len(parts)) && ctx.Err() == nil; i = next.Add(1) - 1 {
				data := io.NewSectionReader(body, i*partSize, min(partSize, size-i*partSize))
				err := s.send(ctx, key, data, func(ctx context.Context, c *client, r io.Reader, sums checksums) error {
					o := minio.PutObjectPartOptions{Md5Base64: sums.md5, Sha256Hex: sums.sha256, DisableContentSha256: true}
					part, err := c.PutObjectPart(ctx, s.config.Bucket, key, id, int(i+1), r, data.Size(), o)
					parts[i] = (minio.CompletePart{PartNumber: int(i + 1), ETag: part.ETag})
					if err == nil && part.ETag == "" {
						return errNoETag
					}
					return err
				})
				if err != nil {
					fail(err)
				}
			}
		})
	}
	workers.Wait()
	return parts, context.Cause(ctx)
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
		_, err = io.Copy(want, &source{ctx: ctx, data: data})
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
