// Package connect opens the object store that a configuration names, and tests its settings.
package connect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"strings"
	"syscall"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/azure"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/httpstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/s3"
	"github.com/gregor-kafka/gregor/vfs"
)

// Env is what a store uses of its machine. FS, Dial and ReadFile are required.
type Env struct {
	FS       vfs.FS // holds a store that is a folder
	Dial     func(ctx context.Context, network, address string) (net.Conn, error)
	ReadFile func(path string) ([]byte, error)

	Private bool        // see objectstore.NewPrivateFolder
	Patient bool        // see httpstore.Env
	Waiting func(error) // see httpstore.Env
}

// Open returns the store of t, without using it. Release it with objectstore.Close. The store does not add t.Prefix to
// keys.
func Open(t *config.Tier, env Env) (store objectstore.Store, err error) {
	web := httpstore.Env{Dial: env.Dial, ReadFile: env.ReadFile, Patient: env.Patient, Waiting: env.Waiting}
	switch {
	case t.S3 != nil:
		store, err = s3.New(*t.S3, web)
	case t.Azure != nil:
		store, err = azure.New(*t.Azure, web)
	case env.Private:
		store = objectstore.NewPrivateFolder(env.FS, t.Folder)
	default:
		store = objectstore.NewFolder(env.FS, t.Folder)
	}
	if err != nil {
		return nil, err
	}
	return store, nil
}

// A SettingError means that the store rejects a setting, so that waiting will not help.
type SettingError struct {
	Key string // a configuration key or an environment variable
	Err error
}

func (e *SettingError) Error() string { return e.Key + ": " + e.Err.Error() }
func (e *SettingError) Unwrap() error { return e.Err }

// ProbeTimeout is the longest that a store which does not respond delays a startup.
const ProbeTimeout = 3 * time.Second

// Probe writes, reads and deletes a small object, whose name includes that of the node. It returns a *SettingError if a
// setting is wrong, and another error if the store is unavailable.
func Probe(ctx context.Context, store objectstore.Store, t *config.Tier, node string) error {
	ctx, cancel := context.WithTimeout(httpstore.WithoutRetries(ctx), ProbeTimeout)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- roundTrip(ctx, store, t.Prefix+"gregor-probe-"+node) }() // a hanging file system ignores ctx
	select {
	case err := <-done:
		return Blame(t, err)
	case <-ctx.Done():
		return fmt.Errorf("%s did not respond: %w", t.URL, ctx.Err())
	}
}

func roundTrip(ctx context.Context, store objectstore.Store, key string) error {
	const content = "gregor tests its access to this store. This object may be deleted.\n"
	// Some stores create a missing bucket at the first write, so a read comes first. Its other errors prove nothing,
	// because S3 denies the read of a missing key without the permission to list.
	if body, err := store.Get(ctx, key, 0, 0); err == nil {
		body.Close()
	} else if e, ok := errors.AsType[*httpstore.Error](err); ok && e.Setting == httpstore.Bucket {
		return err
	}
	if err := store.Put(ctx, key, strings.NewReader(content), int64(len(content))); err != nil {
		return err
	}
	body, err := store.Get(ctx, key, 0, int64(len(content)))
	if err == nil {
		var got []byte
		if got, err = io.ReadAll(body); err == nil && string(got) != content {
			err = fmt.Errorf("get %s: the store returns other bytes than it was given", key)
		}
		body.Close()
	}
	return cmp.Or(err, store.Delete(ctx, key))
}

// Blame wraps an error of the store of t in a *SettingError if it points to a wrong setting.
func Blame(t *config.Tier, err error) error {
	if e, ok := errors.AsType[*httpstore.Error](err); ok {
		if e.Setting != httpstore.NoSetting {
			return &SettingError{cmp.Or(e.Key, t.Key), err}
		}
		return err
	}
	for _, wrong := range []error{objectstore.ErrInvalidKey, fs.ErrPermission, fs.ErrNotExist, syscall.ENOTDIR, syscall.ENAMETOOLONG} {
		if errors.Is(err, wrong) {
			return &SettingError{t.Key, err}
		}
	}
	return err
}
