package security

import "slices"

// A Protocol is what a listener asks of connections, with the numbers of Kafka's records. (Kafka class SecurityProtocol.)
type Protocol int16

// The four protocols.
const (
	Plaintext Protocol = iota
	SSL
	SASLPlaintext
	SASLSSL
)

var protocolNames = []string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}

// ParseProtocol reads a name in upper case.
func ParseProtocol(name string) (p Protocol, ok bool) {
	i := slices.Index(protocolNames, name)
	return Protocol(max(i, 0)), i >= 0
}

func (p Protocol) String() string { return protocolNames[p] }

// TLS reports whether connections are encrypted.
func (p Protocol) TLS() bool { return p == SSL || p == SASLSSL }

// SASL reports whether clients log in.
func (p Protocol) SASL() bool { return p == SASLPlaintext || p == SASLSSL }
