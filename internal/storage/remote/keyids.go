package remote

import (
	"bytes"
	"context"
	"encoding/json"
)

// stateHeaderMax limits the line that describes the encryption of a state object.
const stateHeaderMax = 16 << 10

// ActiveKey returns the ID of the key pair that encrypts uploads, or "" without encryption.
func (s *Storage) ActiveKey() string { return s.options.EncryptWith }

// CanDecrypt reports whether a private key with the ID is configured.
func (s *Storage) CanDecrypt(id string) bool { return s.options.Keys[id].Private != nil }

// SegmentKeyID returns the ID of the key pair that has encrypted a segment, or "" for plain text. It needs no key.
func (s *Storage) SegmentKeyID(ctx context.Context, seg *Segment) (string, error) {
	if s.options.Layout == Local {
		return "", nil
	}
	m, err := s.awaitManifest(ctx, seg)
	if err != nil {
		return "", err
	}
	return m.keyID, nil
}

// StateKeyID is SegmentKeyID for a state object. It downloads only the start of the object.
func (s *Storage) StateKeyID(ctx context.Context, name string) (string, error) {
	key, none := s.stateKey(name), &Segment{End: -1}
	data, err := s.get(ctx, none, key, 0, stateHeaderMax)
	rest, encrypted := bytes.CutPrefix(data, []byte(stateMagic))
	if err != nil || !encrypted {
		return "", err
	}
	var e encryption
	header, _, _ := bytes.Cut(rest, []byte("\n"))
	if err := json.Unmarshal(header, &e); err != nil {
		return "", corrupt(none, key, -1, err)
	}
	id, _ := cutLast(e.DataKey, ':')
	return id, nil
}
