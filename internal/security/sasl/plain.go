package sasl

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// passwords maps PLAIN users to password hashes. Comparing hashes does not reveal the length of a password.
type passwords map[string][sha256.Size]byte

// passwordsOf reads the user_NAME options of the JAAS entry. (Kafka class PlainServerCallbackHandler.)
func (w Env) passwordsOf(c config.Channel) (passwords, error) {
	e, err := w.entryOf(c, plainName, true)
	if err != nil {
		return nil, err
	}
	if e.Module != plainLoginModule {
		return nil, fmt.Errorf("%s: this section of the JAAS file has no %s to list the users of PLAIN", e.Position, plainLoginModule)
	}
	p := passwords{}
	for user, password := range e.WithPrefix("user_") {
		p[user] = sha256.Sum256([]byte(password))
	}
	return p, nil
}

// plain is the only step of PLAIN. (RFC 4616; Kafka class PlainSaslServer.)
func (s *Server) plain(_ context.Context, message string, _ time.Time) outcome {
	parts := strings.SplitN(message, "\x00", 4)
	if len(parts) != 3 {
		return reject("", "malformed message", fmt.Sprintf("Invalid SASL/PLAIN response: expected 3 tokens, got %d", len(parts)))
	}
	authorizationID, user, password := parts[0], parts[1], parts[2]
	current, group := s.openPlain(user)
	want, known := current[user]
	got := sha256.Sum256([]byte(password))
	equal := subtle.ConstantTimeCompare(got[:], want[:]) == 1
	const invalid = "Authentication failed: Invalid username or password"
	switch {
	case user == "":
		return reject(user, "empty user name", "Authentication failed: username not specified")
	case password == "":
		return reject(user, "empty password", "Authentication failed: password not specified")
	case !known:
		return reject(user, "unknown user", invalid)
	case !equal:
		return reject(user, "wrong password", invalid)
	case authorizationID != "" && authorizationID != user:
		return rejectAuthorizationID(user)
	}
	return outcome{done: &Identity{Principal: security.User(user), Group: group}}
}
