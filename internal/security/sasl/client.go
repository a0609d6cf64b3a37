package sasl

import (
	"fmt"
	"strings"

	franzsasl "github.com/twmb/franz-go/pkg/sasl"
	franzplain "github.com/twmb/franz-go/pkg/sasl/plain"
	franzscram "github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/security/sasl/kerberos"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// NewClient returns the client side of a mechanism, which any number of connections may share. c holds a client's
// properties, or the settings of the listener on which a broker authenticates to other nodes. It may read the JAAS
// file, krb5.conf and a ticket cache, but no keytab, token file or network before the first authentication.
func NewClient(c config.Channel, mechanism string, w Env) (franzsasl.Mechanism, error) {
	c = c.OfMechanism(mechanism)
	if mechanism == gssapiName {
		return withKerberos(c, w, kerberos.NewClient)
	}
	e, err := w.entryOf(c, mechanism, mechanism != oauthName)
	if err != nil {
		return nil, err
	}
	if mechanism == oauthName {
		return newBearerClient(c, e, w)
	}
	user, password := e.Option("username"), e.Option("password")
	if user == "" || password == "" {
		return nil, fmt.Errorf("%s: %s authentication requires the options username and password", e.Origin(c.FullName(jaasKey)), mechanism)
	}
	auth := franzscram.Auth{User: user, Pass: password, IsToken: strings.EqualFold(e.Option("tokenauth"), "true")}
	switch m, _ := scram.ParseMechanism(mechanism); m {
	case scram.SHA256:
		return auth.AsSha256Mechanism(), nil
	case scram.SHA512:
		return auth.AsSha512Mechanism(), nil
	}
	return franzplain.Auth{User: user, Pass: password}.AsMechanism(), nil
}

// ClientPrincipal returns the principal that NewClient authenticates as. It returns "" if the server derives the
// principal from a token or ticket.
func ClientPrincipal(c config.Channel, mechanism string, w Env) security.Principal {
	user, _ := ClientLogin(c, mechanism, w)
	if user == "" {
		return ""
	}
	return security.User(user)
}

// ClientLogin returns the user and the password that NewClient authenticates with. The user is "" with a token or ticket.
func ClientLogin(c config.Channel, mechanism string, w Env) (user string, password security.Secret) {
	if mechanism == gssapiName || mechanism == oauthName {
		return "", password
	}
	e, err := w.entryOf(c.OfMechanism(mechanism), mechanism, true)
	if err != nil || strings.EqualFold(e.Option("tokenauth"), "true") {
		return "", password
	}
	return e.Option("username"), security.Hide(e.Option("password"))
}
