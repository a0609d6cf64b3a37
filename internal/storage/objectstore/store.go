// Package objectstore defines the interface to an object store, and implements it on a folder. It knows nothing of
// segments. Packages s3 and azure implement the interface on S3 and Azure Blob Storage, and package storetest in
// memory, with faults.
package objectstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"
)

var (
	// ErrNotFound means that the store works and has no object with the key.
	ErrNotFound = errors.New("object not found")
	// ErrInvalidKey means that a store cannot hold an object with the key.
	ErrInvalidKey = errors.New("invalid object key")
	// ErrUnavailable means that an outage has outlasted the store's retries. The operation may succeed later.
	ErrUnavailable = errors.New("object store is unavailable")
	// ErrDenied means that the store knows the credentials, but does not permit them the operation.
	ErrDenied = errors.New("access denied")
	// ErrImmutable means that a retention rule or a legal hold does not permit replacing or deleting an object yet.
	ErrImmutable = errors.New("the object is immutable")
	// ErrArchived means that an object exists, but cannot be read in its storage class.
	ErrArchived = errors.New("the object is in an archive storage class; move it to a class that can be read at once")
)

// A Store holds objects under keys whose elements are separated by slashes. All methods are safe for concurrent use,
// and retry transient failures for a limited time. A Put or Delete that fails may still have taken effect.
type Store interface {
	// Put creates or replaces an object with the first size bytes of body. It is atomic, and the object is durable when
	// it returns. It may read body several times and concurrently, but not after it returns.
	Put(ctx context.Context, key string, body io.ReaderAt, size int64) error

	// Get reads length bytes from offset, or the rest of the object if length is -1. The reader returns io.EOF early
	// only if the object ends there. A broken transfer never matches io.EOF or io.ErrUnexpectedEOF. ctx also applies to
	// the reader, which the caller must close.
	Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error)

	// Delete removes objects. A missing object is no error.
	Delete(ctx context.Context, keys ...string) error

	// List calls each for every object whose key starts with prefix, in any order. It stops at the first error of each
	// and returns it. each may call the store.
	List(ctx context.Context, prefix string, each func(Object) error) error
}

// An Object is one entry of a listing.
type Object struct {
	Key      string
	Size     int64
	Modified time.Time
	Archived bool // its storage class may not allow reads
}

// AbortUploads frees the space of the unfinished uploads that began before a time, and returns their number. A crash
// during a Put leaves such an upload, which no listing shows. Only keys that start with prefix are affected, if the
// store knows the keys of its uploads. If the store does not report when an upload began, the upload is aborted only if prefix
// is its whole key, so pass a whole key only if no Put of it is running.
func AbortUploads(ctx context.Context, s Store, prefix string, before time.Time) (int, error) {
	if a, ok := s.(interface {
		AbortUploads(ctx context.Context, prefix string, before time.Time) (int, error)
	}); ok {
		return a.AbortUploads(ctx, prefix, before)
	}
	return 0, nil
}

// Close releases the idle connections of a store that has any.
func Close(s Store) {
	if c, ok := s.(interface{ Close() }); ok {
		c.Close()
	}
}

// CheckRange rejects arguments that Get does not allow.
func CheckRange(key string, offset, length int64) error {
	if offset < 0 || length < -1 || length > 0 && offset+length < 0 {
		return fmt.Errorf("get %s: invalid range of %d bytes at position %d", key, length, offset)
	}
	return nil
}

// Clip returns the part of a range that lies within an object of the given size.
func Clip(offset, length, size int64) (start, end int64) {
	start = min(offset, size)
	if length < 0 {
		return start, size
	}
	return start, start + min(length, size-start)
}

// maxKeyLength is the limit of S3 and of Azure.
const maxKeyLength = 1024

// CheckKey rejects a key that is empty or too long, or that a file system or an HTTP proxy could resolve to another key.
func CheckKey(key string) error {
	if key == "" || len(key) > maxKeyLength {
		return fmt.Errorf("%w %.80q: want 1 to %d bytes", ErrInvalidKey, key, maxKeyLength)
	}
	for element := range strings.SplitSeq(key, "/") {
		if element == "." || element == ".." || strings.ContainsRune(element, 0) {
			return fmt.Errorf("%w %q: want no . or .. element and no NUL character", ErrInvalidKey, key)
		}
	}
	return nil
}
