// Package scram derives the credentials that a broker stores for a password or a delegation token (RFC 5802; Kafka
// classes ScramCredential, ScramFormatter). Package sasl implements the SCRAM exchange.
package scram

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/sha512"
	"fmt"
	"hash"
	"math/big"

	"github.com/gregor-kafka/gregor/internal/support/security"
)

// A Mechanism is a SCRAM mechanism. The values are those in Kafka's requests and metadata records.
type Mechanism int8

// The supported mechanisms.
const (
	SHA256 Mechanism = 1
	SHA512 Mechanism = 2
)

// The allowed range of a credential's iteration count.
const (
	IterationsMin = 4096
	IterationsMax = 16384
)

// ParseMechanism parses a SASL mechanism name.
func ParseMechanism(name string) (Mechanism, bool) {
	for _, m := range []Mechanism{SHA256, SHA512} {
		if m.String() == name {
			return m, true
		}
	}
	return 0, false
}

// Valid reports whether m is a supported mechanism.
func (m Mechanism) Valid() bool { return m == SHA256 || m == SHA512 }

func (m Mechanism) String() string {
	switch m {
	case SHA256:
		return "SCRAM-SHA-256"
	case SHA512:
		return "SCRAM-SHA-512"
	}
	return "UNKNOWN"
}

func (m Mechanism) newHash() hash.Hash {
	if m == SHA256 {
		return sha256.New()
	}
	return sha512.New()
}

// Hash is the function H of RFC 5802.
func (m Mechanism) Hash(message []byte) []byte {
	h := m.newHash()
	h.Write(message)
	return h.Sum(nil)
}

// HMAC is the function HMAC of RFC 5802.
func (m Mechanism) HMAC(key, message []byte) []byte {
	h := hmac.New(m.newHash, key)
	h.Write(message)
	return h.Sum(nil)
}

// Salt returns the SaltedPassword of RFC 5802. As in Kafka, the password is not normalized.
func (m Mechanism) Salt(password security.Secret, salt []byte, iterations int) ([]byte, error) {
	return pbkdf2.Key(m.newHash, password.Reveal(), salt, iterations, m.newHash().Size())
}

// saltSizeMax is Kafka's limit. A broker sends the salt to clients that have not authenticated.
const saltSizeMax = 1024

// CheckSalted returns an error if a salt and a SaltedPassword cannot become a credential. No password would match a
// SaltedPassword of another size than the hash, so it would only lock its user out.
func (m Mechanism) CheckSalted(salted, salt []byte) error {
	switch size := m.newHash().Size(); {
	case len(salted) != size:
		return fmt.Errorf("the salted password has %d bytes: want %d for %v", len(salted), size, m)
	case len(salt) > saltSizeMax:
		return fmt.Errorf("the salt has %d bytes: want at most %d", len(salt), saltSizeMax)
	}
	return nil
}

// SaltOf derives a salt from a seed, in the format of Kafka's tools: 130 bits in base 36. Real salts and the decoy
// salts of unknown users both use it, because they must be indistinguishable.
func SaltOf(seed []byte) []byte {
	n := new(big.Int).SetBytes(SHA256.Hash(seed))
	return n.Rsh(n, 256-130).Append(nil, 36)
}

// A Credential is sufficient to verify a password, but not to authenticate with.
type Credential struct {
	Salt, StoredKey, ServerKey []byte
	Iterations                 int
}

// Credential derives the keys from a SaltedPassword.
func (m Mechanism) Credential(salted, salt []byte, iterations int) Credential {
	return Credential{
		Salt: salt, Iterations: iterations,
		StoredKey: m.Hash(m.HMAC(salted, []byte("Client Key"))), ServerKey: m.HMAC(salted, []byte("Server Key")),
	}
}

// TokenHMAC returns the HMAC of a delegation token (KIP-48). Its standard base64 encoding is the token's password.
func TokenHMAC(key security.Secret, id string) []byte {
	return SHA512.HMAC([]byte(key.Reveal()), []byte(id))
}
