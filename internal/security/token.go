package security

import (
	"crypto/hmac"
	"crypto/sha512"
)

// TokenHMAC is the secret of a delegation token (KIP-48), under delegation.token.secret.key. In base64 it is the password of the token's id.
func TokenHMAC(key Secret, id string) []byte {
	mac := hmac.New(sha512.New, []byte(key.Reveal()))
	mac.Write([]byte(id))
	return mac.Sum(nil)
}
