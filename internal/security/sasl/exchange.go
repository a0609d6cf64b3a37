package sasl

import (
	"context"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/security"
)

// An Exchange is the server's side of one login. It is for one goroutine.
type Exchange interface {
	// Step answers a token of the client's, which it does not keep. The login is over when done or err is not nil;
	// err is a *Failure.
	Step(ctx context.Context, token []byte, now time.Time) (answer []byte, done *Identity, err error)

	// Refusal is the failure that the next step will end with, if the last answer has told the client of it already.
	Refusal() *Failure
}

// An Identity is who has logged in.
type Identity struct {
	Principal security.Principal
	ByToken   bool      // with a delegation token
	Expires   time.Time // the end of the credential; zero is never
}

// A Failure is a refused login.
type Failure struct {
	User, Reason string // for the log, without secrets; User is what the client claims and needs quotes
	Text         string // for the client; empty stands for the neutral text
}

func (f *Failure) Error() string { return f.Reason }

// A step is a state of a mechanism.
type step func(ctx context.Context, message string, now time.Time) outcome

// An outcome has one of next, done and failure; a failure that the client is to acknowledge has answer and next too.
type outcome struct {
	answer  string
	next    step
	done    *Identity
	failure *Failure
}

type exchange struct {
	next    step
	refusal *Failure
}

func (e *exchange) Refusal() *Failure { return e.refusal }

func (e *exchange) Step(ctx context.Context, token []byte, now time.Time) ([]byte, *Identity, error) {
	if e.next == nil {
		return nil, nil, &Failure{Reason: "the login is over"}
	}
	o := e.next(ctx, string(token), now)
	if e.next = o.next; o.failure != nil && o.next == nil {
		return nil, nil, o.failure
	}
	e.refusal = o.failure
	return []byte(o.answer), o.done, nil
}

func refuse(user, reason, text string) outcome {
	return outcome{failure: &Failure{clip(user), clip(reason), text}}
}

func refuseAuthorizationID(user string) outcome {
	return refuse(user, "authorization id is not the user", "Authentication failed: Client requested an authorization id that is different from username")
}

// clip bounds what a client can put into a log, and lets go of the message that it is a part of.
func clip(s string) string { return strings.Clone(strings.ToValidUTF8(s[:min(len(s), 256)], "?")) }

// cutGS2 cuts "n,[a=authorization id]," off the first message of SCRAM or OAUTHBEARER. (RFC 5801, without channel binding.)
func cutGS2(message string) (authorizationID, rest string, ok bool) {
	parts := strings.SplitN(message, ",", 3)
	if len(parts) < 3 || parts[0] != "n" {
		return "", "", false
	}
	if parts[1] == "" {
		return "", parts[2], true
	}
	authorizationID, ok = saslName(parts[1], "a=")
	return authorizationID, parts[2], ok
}

// saslName reads an attribute in whose value =2C is a comma and =3D an equals sign.
func saslName(attribute, prefix string) (name string, ok bool) {
	name, ok = strings.CutPrefix(attribute, prefix)
	ok = ok && name != "" && !strings.Contains(name, "\x00") && strings.Count(name, "=") == strings.Count(name, "=2C")+strings.Count(name, "=3D")
	return strings.ReplaceAll(strings.ReplaceAll(name, "=2C", ","), "=3D", "="), ok
}

// consistsOf reports whether s is one or more characters that fit.
func consistsOf(s string, fits func(rune) bool) bool {
	return s != "" && strings.TrimLeftFunc(s, fits) == ""
}

func isLetter(r rune) bool  { return 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' }
func isVisible(r rune) bool { return '!' <= r && r <= '~' }
