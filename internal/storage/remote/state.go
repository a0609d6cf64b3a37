package remote

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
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
		var err error
		if data, err = Seal(nil, data, id, s.options.Keys[id]); err != nil {
			return err
		}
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
	if err != nil || !IsSealed(data) {
		return data, err
	}
	data, err = Unseal(data, s.options.Keys)
	if err != nil && !errors.Is(err, ErrNoKey) {
		return nil, corrupt(err)
	}
	return data, err
}

// Seal encrypts data with a new key, which the key pair with the given ID wraps, and appends the result to dst.
func Seal(dst, data []byte, id string, pair KeyPair) ([]byte, error) {
	e, c, err := newEncryption(id, pair)
	if err != nil {
		return nil, err
	}
	header, err := json.Marshal(e)
	if err != nil {
		return nil, err
	}
	nonce := make([]byte, nonceSize) // the key encrypts nothing else
	return c.aead.Seal(fmt.Appendf(dst, "%s%s\n%s", stateMagic, header, nonce), nonce, data, c.aad), nil
}

// IsSealed reports whether data starts like a result of Seal.
func IsSealed(data []byte) bool { return bytes.HasPrefix(data, []byte(stateMagic)) }

// Unseal decrypts a result of Seal in place. The error matches ErrNoKey if keys lacks its key pair. Any other error
// means that data is corrupt.
func Unseal(data []byte, keys map[string]KeyPair) ([]byte, error) {
	var e encryption
	header, sealed, _ := bytes.Cut(bytes.TrimPrefix(data, []byte(stateMagic)), []byte("\n"))
	if err := json.Unmarshal(header, &e); err != nil {
		return nil, err
	}
	c, err := e.unwrap(keys)
	if err != nil {
		return nil, err
	}
	return c.open(sealed)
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
