package security

import (
	"fmt"
	"io"
)

// Hidden is shown in place of a secret, as Kafka's class Password does.
const Hidden = "[hidden]"

// A Secret is a password, a key or a token. It prints as [hidden] with every verb of fmt, in JSON and in logs; in a
// field that is not exported, where fmt calls no method, it prints as an address. The zero value is empty.
type Secret struct {
	_    [0]func() // == would compare addresses
	text *string
}

// Hide makes a Secret.
func Hide(text string) Secret { return Secret{text: &text} }

// Reveal returns the secret itself.
func (s Secret) Reveal() string {
	if s.text == nil {
		return ""
	}
	return *s.text
}

// Format implements fmt.Formatter.
func (Secret) Format(f fmt.State, _ rune) { io.WriteString(f, Hidden) }

// MarshalText implements encoding.TextMarshaler.
func (Secret) MarshalText() ([]byte, error) { return []byte(Hidden), nil }
