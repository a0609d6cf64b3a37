package security

import "slices"

// A Protocol is the security protocol of a listener. The values are those in Kafka's metadata records. (Kafka class
// SecurityProtocol.)
type Protocol int16

// The four protocols.
const (
	Plaintext Protocol = iota
	SSL
	SASLPlaintext
	SASLSSL
)

var protocolNames = []string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}

// ParseProtocol parses an upper-case protocol name.
func ParseProtocol(name string) (p Protocol, ok bool) {
	i := slices.Index(protocolNames, name)
	return Protocol(max(i, 0)), i >= 0
}

func (p Protocol) String() string { return protocolNames[p] }

// TLS reports whether connections are encrypted.
func (p Protocol) TLS() bool { return p == SSL || p == SASLSSL }

// SASL reports whether clients authenticate with SASL.
func (p Protocol) SASL() bool { return p == SASLPlaintext || p == SASLSSL }
