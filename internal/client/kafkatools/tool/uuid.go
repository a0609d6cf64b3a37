package tool

import (
	"encoding/base64"
	"strings"
)

// ParseUUID is Kafka's Uuid.fromString.
func ParseUUID(text string) (id [16]byte, _ error) {
	if len(text) > 24 {
		return id, IllegalArgument("Input string with prefix `%s` is too long to be decoded as a base64 UUID", text[:24])
	}
	digits := strings.TrimRight(text, "=")
	b, err := base64.RawURLEncoding.DecodeString(digits)
	if err != nil {
		for _, c := range []byte(digits) {
			if _, err := base64.RawURLEncoding.DecodeString("AAA" + string(c)); err != nil {
				return id, IllegalArgument("Illegal base64 character %x", c)
			}
		}
		if len(digits) == 1 {
			return id, IllegalArgument("Input byte[] should at least have 2 bytes for base64 bytes")
		}
		return id, IllegalArgument("Last unit does not have enough valid bits")
	}
	if len(b) != len(id) {
		return id, IllegalArgument("Input string `%s` decoded as %d bytes, which is not equal to the expected 16 bytes of a base64-encoded UUID", text, len(b))
	}
	return [16]byte(b), nil
}
