package remote

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha3"
	"crypto/x509"
	"encoding/base64"
	"encoding/binary"
	"encoding/pem"
	"errors"
	"fmt"
	"sync"

	"github.com/klauspost/compress/zstd"
)

// zstdCoders pools encoders and decoders.
type zstdCoders struct{ encoders, decoders sync.Pool }

// compress appends one frame. The frame states its content size, which the plugin requires.
func (z *zstdCoders) compress(dst, src []byte) []byte {
	e, ok := z.encoders.Get().(*zstd.Encoder)
	if !ok {
		e, _ = zstd.NewWriter(nil, zstd.WithSingleSegment(true), zstd.WithEncoderConcurrency(1), // fails for invalid options only
			zstd.WithLowerEncoderMem(true), zstd.WithWindowSize(2<<20))
	}
	defer z.encoders.Put(e)
	return e.EncodeAll(src, dst)
}

// decompress decodes src into the capacity of dst, and fails if the result does not fit.
func (z *zstdCoders) decompress(dst, src []byte) ([]byte, error) {
	d, ok := z.decoders.Get().(*zstd.Decoder)
	if !ok {
		d, _ = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecodeAllCapLimit(true), // fails for invalid options only
			zstd.WithDecoderMaxMemory(maxChunkSize))
	}
	defer z.decoders.Put(d)
	return d.DecodeAll(src, dst[:0])
}

// A KeyPair wraps and unwraps the keys of segments. Uploads need Public, and reads need Private.
type KeyPair struct {
	Public  *rsa.PublicKey
	Private *rsa.PrivateKey
}

// ParseKeyPair reads the contents of PEM files: an X.509 public key and a PKCS #8 private key. Either may be empty.
// The error never contains key material.
func ParseKeyPair(publicPEM, privatePEM []byte) (pair KeyPair, _ error) {
	if len(publicPEM) > 0 {
		if block, _ := pem.Decode(publicPEM); block != nil {
			key, _ := x509.ParsePKIXPublicKey(block.Bytes)
			pair.Public, _ = key.(*rsa.PublicKey)
		}
		if pair.Public == nil {
			return KeyPair{}, errors.New("the public key is not an RSA key in PEM format (BEGIN PUBLIC KEY)")
		}
	}
	if len(privatePEM) > 0 {
		if block, _ := pem.Decode(privatePEM); block != nil {
			key, _ := x509.ParsePKCS8PrivateKey(block.Bytes)
			pair.Private, _ = key.(*rsa.PrivateKey)
		}
		if pair.Private == nil {
			return KeyPair{}, errors.New("the private key is not an unencrypted RSA key in PEM format (BEGIN PRIVATE KEY)")
		}
		if pair.Public != nil && !pair.Public.Equal(&pair.Private.PublicKey) {
			return KeyPair{}, errors.New("the public key does not belong to the private key")
		}
		pair.Public = &pair.Private.PublicKey
	}
	return pair, nil
}

const (
	dataKeySize  = 32
	aadSize      = 32
	nonceSize    = 12
	sealOverhead = nonceSize + 16
)

// encryption is the manifest's member for an encrypted segment.
type encryption struct {
	DataKey string `json:"dataKey"` // ID of the key pair, a colon, and the wrapped key in base64
	AAD     []byte `json:"aad"`
}

// A segmentCipher encrypts and decrypts the chunks and indexes of one segment with AES-256-GCM.
type segmentCipher struct {
	aead cipher.AEAD
	aad  []byte
}

// newEncryption draws the key of a new segment.
func newEncryption(id string, pair KeyPair) (*encryption, *segmentCipher, error) {
	if pair.Public == nil {
		return nil, nil, fmt.Errorf("key pair %q has no public key to encrypt with", id)
	}
	secret := make([]byte, dataKeySize+aadSize)
	rand.Read(secret) // never fails
	key, aad := secret[:dataKeySize], secret[dataKeySize:]
	wrapped, err := rsa.EncryptOAEP(sha3.New512(), rand.Reader, pair.Public, key, nil)
	if err != nil {
		return nil, nil, fmt.Errorf("encrypt with key pair %q, which should have at least 2048 bits: %w", id, err)
	}
	c, err := newSegmentCipher(key, aad)
	return &encryption{id + ":" + base64.StdEncoding.EncodeToString(wrapped), aad}, c, err
}

// unwrap returns the cipher of an existing segment. The error matches ErrNoKey.
func (e *encryption) unwrap(keys map[string]KeyPair) (*segmentCipher, error) {
	id, text := cutLast(e.DataKey, ':')
	private := keys[id].Private
	if private == nil {
		return nil, fmt.Errorf("%w: add key pair %.80q to rsm.config.encryption.key.pairs", ErrNoKey, id)
	}
	wrapped, _ := base64.StdEncoding.DecodeString(text) // invalid text fails in the next step
	key, err := rsa.DecryptOAEP(sha3.New512(), nil, private, wrapped, nil)
	if err != nil || len(key) != dataKeySize {
		return nil, fmt.Errorf("%w: key pair %q is not the one that encrypted it, or its manifest is corrupt", ErrNoKey, id)
	}
	return newSegmentCipher(key, e.AAD)
}

func newSegmentCipher(key, aad []byte) (*segmentCipher, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	aead, err := cipher.NewGCM(block)
	return &segmentCipher{aead, aad}, err
}

// seal returns nonce, ciphertext and tag. The nonce is the number of the item, so that an upload can produce the same
// bytes again. That is safe because the key is used for one upload only, and an item is never sealed with other content.
func (c *segmentCipher) seal(item int32, plain []byte) []byte {
	b := make([]byte, nonceSize, len(plain)+sealOverhead)
	binary.BigEndian.PutUint32(b[nonceSize-4:], uint32(item))
	return c.aead.Seal(b, b, plain, c.aad)
}

// open decrypts in place.
func (c *segmentCipher) open(sealed []byte) ([]byte, error) {
	if len(sealed) < sealOverhead {
		return nil, fmt.Errorf("%d bytes are too few for encrypted data", len(sealed))
	}
	plain, err := c.aead.Open(sealed[nonceSize:nonceSize], sealed[:nonceSize], sealed[nonceSize:], c.aad)
	if err != nil {
		return nil, errors.New("encrypted data does not match its authentication tag")
	}
	return plain, nil
}
