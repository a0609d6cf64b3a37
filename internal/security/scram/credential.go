// Package scram has what a broker keeps of a password (RFC 5802; Kafka classes ScramCredential, ScramFormatter), and how
// a delegation token becomes one. The exchange is package sasl's.
package scram

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/sha512"
	"hash"
	"math/big"

	"github.com/gregor-kafka/gregor/internal/security"
)

// A Mechanism has the number that requests and records know it by.
type Mechanism int8

// The mechanisms.
const (
	SHA256 Mechanism = 1
	SHA512 Mechanism = 2
)

// Bounds of the iterations of a credential.
const (
	IterationsMin = 4096
	IterationsMax = 16384
)

// ParseMechanism reads the name that SASL knows a mechanism by.
func ParseMechanism(name string) (Mechanism, bool) {
	for _, m := range []Mechanism{SHA256, SHA512} {
		if m.String() == name {
			return m, true
		}
	}
	return 0, false
}

// Valid reports whether there is such a mechanism.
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

// Hash is H of the RFC.
func (m Mechanism) Hash(message []byte) []byte {
	h := m.newHash()
	h.Write(message)
	return h.Sum(nil)
}

// HMAC is that of the RFC.
func (m Mechanism) HMAC(key, message []byte) []byte {
	h := hmac.New(m.newHash, key)
	h.Write(message)
	return h.Sum(nil)
}

// Salt returns the SaltedPassword. As in Kafka the password is not normalised.
func (m Mechanism) Salt(password security.Secret, salt []byte, iterations int) ([]byte, error) {
	return pbkdf2.Key(m.newHash, password.Reveal(), salt, iterations, m.newHash().Size())
}

// SaltOf makes of a seed a salt in the form of Kafka's tools, 130 bits in base 36. Real salts and those that are made up
// for unknown users must look alike.
func SaltOf(seed []byte) []byte {
	n := new(big.Int).SetBytes(SHA256.Hash(seed))
	return n.Rsh(n, 256-130).Append(nil, 36)
}

// A Credential is enough to check a login, and not enough to log in.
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

// TokenHMAC returns the HMAC of a delegation token (KIP-48). In standard base64 it is the token's password.
func TokenHMAC(key security.Secret, id string) []byte {
	return SHA512.HMAC([]byte(key.Reveal()), []byte(id))
}
