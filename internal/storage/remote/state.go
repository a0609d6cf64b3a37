package remote

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/gregor-kafka/gregor/internal/objectstore"
)

// StatePrefix follows Options.Prefix in the keys of the objects that hold the backup of a cluster's state. Aiven's plugin
// and LocalTieredStorage ignore them.
const StatePrefix = "gregor-state/"

// An encrypted state object is stateMagic, a line with the JSON of its encryption, and the sealed data.
const (
	stateMagic   = "gregor-encrypted 1\n"
	stateSizeMax = 1 << 30
)

// Encrypts reports whether uploads and state objects are encrypted.
func (s *Storage) Encrypts() bool { return s.options.EncryptWith != "" }

func (s *Storage) stateKey(name string) string { return s.options.Prefix + StatePrefix + name }

// PutState stores a state object. The caller is responsible for a checksum.
func (s *Storage) PutState(ctx context.Context, name string, data []byte) error {
	if id := s.options.EncryptWith; id != "" {
		e, c, err := newEncryption(id, s.options.Keys[id])
		if err != nil {
			return err
		}
		header, err := json.Marshal(e)
		if err != nil {
			return err
		}
		data = fmt.Appendf(nil, "%s%s\n%s", stateMagic, header, c.seal(0, data))
	}
	return s.store.Put(ctx, s.stateKey(name), bytes.NewReader(data), int64(len(data)))
}

// GetState reads a state object. The error is a *CorruptError if the object is missing or fails its authentication, and
// matches ErrNoKey if its key pair is not configured.
func (s *Storage) GetState(ctx context.Context, name string) ([]byte, error) {
	key := s.stateKey(name)
	corrupt := func(reason error) error { return &CorruptError{Object: key, Position: -1, End: -1, Err: reason} }
	body, err := s.store.Get(ctx, key, 0, -1)
	if errors.Is(err, objectstore.ErrNotFound) {
		return nil, corrupt(ErrMissing)
	} else if err != nil {
		return nil, err
	}
	defer body.Close()
	data, err := io.ReadAll(io.LimitReader(body, stateSizeMax))
	rest, encrypted := bytes.CutPrefix(data, []byte(stateMagic))
	if err != nil || !encrypted {
		return data, err
	}
	var e encryption
	header, sealed, _ := bytes.Cut(rest, []byte("\n"))
	if err := json.Unmarshal(header, &e); err != nil {
		return nil, corrupt(err)
	}
	c, err := e.unwrap(s.options.Keys)
	if err != nil {
		return nil, err
	}
	if data, err = c.open(sealed); err != nil {
		return nil, corrupt(err)
	}
	return data, nil
}

// ListState returns the names of the state objects that begin with prefix, in any order.
func (s *Storage) ListState(ctx context.Context, prefix string) (names []string, _ error) {
	err := s.store.List(ctx, s.stateKey(prefix), func(o objectstore.Object) error {
		names = append(names, strings.TrimPrefix(o.Key, s.stateKey("")))
		return nil
	})
	return names, err
}

// DeleteState removes state objects.
func (s *Storage) DeleteState(ctx context.Context, names ...string) error {
	keys := make([]string, len(names))
	for i, name := range names {
		keys[i] = s.stateKey(name)
	}
	return s.store.Delete(ctx, keys...)
}
