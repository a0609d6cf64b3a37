package security

import (
	"fmt"
	"io"
)

// Hidden is what a Secret prints as.
const Hidden = "[hidden]"

// A Secret is a password or a key. Neither fmt, nor JSON, nor slog shows it, not even in a field that is not exported. The zero value is empty.
type Secret struct{ text *string }

// NewSecret hides a text.
func NewSecret(text string) Secret { return Secret{&text} }

// Reveal returns it.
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
