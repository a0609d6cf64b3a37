package security

import (
	"fmt"
	"io"
)

// Hidden is shown in place of a secret, as Kafka's class Password does.
const Hidden = "[hidden]"

// A Secret holds a password, key or token. It prints as [hidden] with every fmt verb, in JSON and in logs. In an
// unexported field, where fmt calls no methods, it prints as an address. The zero value is the empty string.
type Secret struct {
	_    [0]func() // forbids ==, which would compare addresses
	text *string
}

// Hide wraps text in a Secret.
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
