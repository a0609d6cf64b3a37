package remote

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"fmt"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
)

// Place returns the store, and the prefix of this Storage's keys in it.
func (s *Storage) Place() (store objectstore.Store, prefix string) { return s.store, s.options.Prefix }

// Fingerprints returns the ID of the key pair that encrypts uploads, and the fingerprint of each pair by ID. A
// fingerprint is the start of the SHA-256 of the public key in X.509 format.
func (s *Storage) Fingerprints() (active string, all map[string]string) {
	all = map[string]string{}
	for id, pair := range s.options.Keys {
		if pair.Public != nil {
			der, _ := x509.MarshalPKIXPublicKey(pair.Public) // cannot fail for an RSA key
			sum := sha256.Sum256(der)
			all[id] = hex.EncodeToString(sum[:16])
		}
	}
	return s.options.EncryptWith, all
}

// Confirm checks that the store has a segment's manifest, that its log and indexes have their full length, and that this
// Storage can decrypt them. It bypasses the cache, and sends at most three small requests. The errors are those of a
// read. encrypted is valid once the manifest has been read, even if there is an error.
func (s *Storage) Confirm(ctx context.Context, seg *Segment) (encrypted bool, err error) {
	if s.options.Layout == Local {
		err = s.confirmLength(ctx, seg, s.IndexObject(seg, LeaderEpochs), 0)
		if err != nil {
			return false, err
		}
		return false, s.confirmLength(ctx, seg, s.Object(seg), seg.Size)
	}
	var m *manifest
	err = s.manifestDownload(*seg).run(ctx, func(c content) { m = c.manifest })
	if err != nil {
		return false, err
	}
	var indexesSize int64
	for _, e := range m.indexes {
		indexesSize = max(indexesSize, e.Position+e.Size)
	}
	_, err = s.cipher(seg, m)
	if err == nil {
		err = s.confirmLength(ctx, seg, s.Object(seg), m.storedSize)
	}
	if err == nil {
		err = s.confirmLength(ctx, seg, s.IndexObject(seg, OffsetIndex), indexesSize)
	}
	return m.cipher != nil, err
}

// confirmLength checks that an object exists and has at least size bytes.
func (s *Storage) confirmLength(ctx context.Context, seg *Segment, object string, size int64) error {
	last, err := s.get(ctx, seg, object, max(size-1, 0), min(size, 1))
	if err == nil && len(last) == 0 && size > 0 {
		return corrupt(seg, object, -1, fmt.Errorf("object is truncated: it should have %d bytes", size))
	}
	return err
}
