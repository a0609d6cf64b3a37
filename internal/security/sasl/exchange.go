package sasl

import (
	"context"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/security/sessions"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// An Exchange is the server side of one authentication. It is not safe for concurrent use.
type Exchange interface {
	// Step processes a message from the client and returns the response. It does not retain token. The exchange has
	// ended when done or err is not nil. err is always a *Failure.
	Step(ctx context.Context, token []byte, now time.Time) (response []byte, done *Identity, err error)

	// Rejection returns the failure that the next Step will return, if the previous response has already reported it to
	// the client. Otherwise it returns nil.
	Rejection() *Failure
}

// An Identity describes an authenticated client.
type Identity struct {
	Principal security.Principal
	ByToken   bool      // authenticated with a delegation token
	Expires   time.Time // when the credential expires; zero means never

	Group *sessions.Group // ends the session with its credential; nil for OAUTHBEARER and GSSAPI
}

// A Failure is a failed authentication.
type Failure struct {
	User, Reason string // for the log, free of secrets; User is untrusted input and must be quoted
	Text         string // for the client; if empty, a generic message is sent
}

func (f *Failure) Error() string { return f.Reason }

// A step handles the next message of a mechanism's state machine.
type step func(ctx context.Context, message string, now time.Time) outcome

// An outcome is the result of a step. It has one of next, done and failure, except that a failure that the client must
// acknowledge also has response and next.
type outcome struct {
	response string
	next     step
	done     *Identity
	failure  *Failure
}

type exchange struct {
	next      step
	rejection *Failure
}

func (e *exchange) Rejection() *Failure { return e.rejection }

func (e *exchange) Step(ctx context.Context, token []byte, now time.Time) ([]byte, *Identity, error) {
	if e.next == nil {
		return nil, nil, &Failure{Reason: "the authentication exchange has already ended"}
	}
	o := e.next(ctx, string(token), now)
	e.next = o.next
	if o.failure != nil && o.next == nil {
		return nil, nil, o.failure
	}
	e.rejection = o.failure
	return []byte(o.response), o.done, nil
}

func reject(user, reason, text string) outcome {
	return outcome{failure: &Failure{clip(user), clip(reason), text}}
}

func rejectAuthorizationID(user string) outcome {
	return reject(user, "authorization ID differs from the user name", "Authentication failed: Client requested an authorization id that is different from username")
}

// clip limits the length of client input that goes into the log. It copies s, so that the result does not retain the
// whole message.
func clip(s string) string { return strings.Clone(strings.ToValidUTF8(s[:min(len(s), 256)], "?")) }

// cutGS2 splits the GS2 header "n,[a=authorization id]," from the first message of SCRAM or OAUTHBEARER (RFC 5801).
// Channel binding is not supported. The flag y says that the client supports it but sees that the server does not, so
// it is accepted (RFC 5802, 6).
func cutGS2(message string) (authorizationID, rest string, ok bool) {
	parts := strings.SplitN(message, ",", 3)
	if len(parts) < 3 || parts[0] != "n" && parts[0] != "y" {
		return "", "", false
	}
	if parts[1] == "" {
		return "", parts[2], true
	}
	authorizationID, ok = saslName(parts[1], "a=")
	return authorizationID, parts[2], ok
}

// saslName parses an attribute whose value escapes a comma as =2C and an equals sign as =3D.
func saslName(attribute, prefix string) (name string, ok bool) {
	name, ok = strings.CutPrefix(attribute, prefix)
	ok = ok && name != "" && !strings.Contains(name, "\x00") && strings.Count(name, "=") == strings.Count(name, "=2C")+strings.Count(name, "=3D")
	return strings.ReplaceAll(strings.ReplaceAll(name, "=2C", ","), "=3D", "="), ok
}

// consistsOf reports whether s is not empty and all its characters satisfy fits.
func consistsOf(s string, fits func(rune) bool) bool {
	return s != "" && strings.TrimLeftFunc(s, fits) == ""
}

func isLetter(r rune) bool  { return 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' }
func isVisible(r rune) bool { return '!' <= r && r <= '~' }
