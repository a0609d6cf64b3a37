package sasl

import (
	"context"
	"fmt"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/security/sasl/kerberos"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// withKerberos builds the server or client side of GSSAPI from the static values of c. Dynamic values are ignored.
func withKerberos[T any](c config.Channel, w Env, build func(kerberos.Options) (T, error)) (side T, err error) {
	e, err := w.entryOf(c.Static(), gssapiName, true)
	if err != nil {
		return side, fmt.Errorf("the SASL mechanism is GSSAPI (Kerberos), which is the default unless you configure %s: %w", otherMechanisms, err)
	}
	return build(kerberos.Options{Config: c.Static(), Entry: e, ConfigFile: w.java().Path("java.security.krb5.conf"), ReadFile: w.ReadFile, Dial: w.Dial})
}

// gssapi is the first step of GSSAPI. As in Kafka, the session does not end when the ticket expires.
func (s *Server) gssapi(_ context.Context, message string, now time.Time) outcome {
	l, err := s.acceptor.Accept([]byte(message), now)
	if err != nil {
		return reject("", err.Error(), "")
	}
	offer := outcome{response: string(l.Offer), next: func(_ context.Context, message string, _ time.Time) outcome {
		if err := l.Finish([]byte(message)); err != nil {
			return reject(l.User, err.Error(), "")
		}
		return outcome{done: &Identity{Principal: security.User(l.User)}}
	}}
	if l.Reply == nil {
		return offer
	}
	return outcome{response: string(l.Reply), next: func(context.Context, string, time.Time) outcome { return offer }}
}

// checkStaticKerberos rejects dynamic changes of the JAAS entry and the principal rules, because they name files and
// determine identities.
func checkStaticKerberos(c config.Channel) error {
	for _, key := range []string{jaasKey, kerberos.RulesKey} {
		dynamic, _ := c.Get(key)
		if static, _ := c.Static().Get(key); dynamic != static {
			return fmt.Errorf("%s: GSSAPI settings cannot be changed dynamically; set them in server.properties and restart the node", c.Name(key))
		}
	}
	return nil
}
