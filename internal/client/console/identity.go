package console

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"
	"unicode"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	credentials "github.com/gregor-kafka/gregor/internal/security/sessions"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/web"
)

// An identity says as whom, and through which listener, a session connects.
type identity struct {
	user    string // "" if a link started the session
	brokers admin.Brokers

	listener  string             // "" outside a broker
	principal security.Principal // "" if only the brokers know it
	plaintext bool               // the listener has neither passwords nor encryption, so plain HTTP exposes nothing more
	group     *credentials.Group // ends the session with its credential; nil outside a broker
}

// The kinds of credentials.
const (
	byPassword        = "password"
	byDelegationToken = "delegation-token"
	byBearerToken     = "bearer-token"
)

// A method is one way to sign in with credentials.
type method struct {
	Kind      string `json:"kind"`
	Name      string `json:"method"` // the mechanism, followed by the listener if there are several
	mechanism string
	listener  web.ClientListener
}

// methodsOf returns the ways to sign in to some listeners. Kerberos is not among them, because it needs the user's ticket.
func methodsOf(listeners []web.ClientListener) (methods []method) {
	listeners = slices.DeleteFunc(slices.Clone(listeners), func(l web.ClientListener) bool { return !l.Protocol.SASL() })
	for _, l := range listeners {
		for _, mechanism := range l.Mechanisms {
			add := func(kind string) {
				m := method{Kind: kind, Name: mechanism, mechanism: mechanism, listener: l}
				if len(listeners) > 1 {
					m.Name += " on " + l.Name
				}
				methods = append(methods, m)
			}
			switch mechanism {
			case "PLAIN":
				add(byPassword)
			case "SCRAM-SHA-256", "SCRAM-SHA-512":
				add(byPassword)
				if l.DelegationTokens {
					add(byDelegationToken)
				}
			case "OAUTHBEARER":
				add(byBearerToken)
			}
		}
	}
	return methods
}

// identity returns who a user claims to be. It is true only once a broker has accepted the credentials.
func (m method) identity(node web.ConsoleNode, user, secret string) (identity, error) {
	if m.Kind == byBearerToken {
		user, secret = "", strings.TrimSpace(secret)
	}
	switch {
	case secret == "" || user == "" && m.Kind != byBearerToken:
		return identity{}, errorf(http.StatusBadRequest, "fill in all fields")
	case len(user) > 1<<10 || len(secret) > 64<<10 || strings.ContainsFunc(user+secret, unicode.IsControl): // SASL separates fields with those
		return identity{}, errorf(http.StatusBadRequest, "the credentials are too long, or contain control characters")
	}
	who := identityOn(m.listener, security.User(user))
	who.brokers.Credentials = &admin.Credentials{Mechanism: m.mechanism, User: user, Secret: security.Hide(secret), DelegationToken: m.Kind == byDelegationToken}
	who.user = user
	who.group = m.listener.GroupOf(m.mechanism, user, m.Kind == byDelegationToken) // before the login, so that no removal is missed
	switch m.Kind {
	case byDelegationToken:
		who.principal = node.TokenOwner(user)
		_, who.user = who.principal.Split()
	case byBearerToken:
		who.principal, who.user = "", subjectOf(secret, m.listener.SubjectClaim)
	}
	return who, nil
}

func identityOn(l web.ClientListener, p security.Principal) identity {
	return identity{
		brokers:  admin.Brokers{Addresses: []string{l.Address}, Dial: l.Dial},
		listener: l.Name, principal: p, plaintext: l.Protocol == security.Plaintext,
	}
}

// subjectOf returns the name in a JSON Web Token, for display and for the log. The broker validates the token.
func subjectOf(token, claim string) string {
	_, payload, _ := strings.Cut(token, ".")
	payload, _, _ = strings.Cut(payload, ".")
	text, _ := base64.RawURLEncoding.DecodeString(strings.TrimRight(payload, "="))
	var claims map[string]any
	if json.Unmarshal(text, &claims) == nil {
		if name, _ := claims[claim].(string); name != "" {
			return name
		}
	}
	return "OAUTHBEARER"
}

// linkIdentity returns the identity that a link gives to a browser.
func (c *Console) linkIdentity(from web.Browser) (identity, error) {
	if c.options.Node == nil {
		return identity{brokers: c.options.Brokers}, nil
	}
	listeners, err := c.options.Node.Listeners(from)
	if err != nil {
		return identity{}, deniedByNode(err)
	}
	i := slices.IndexFunc(listeners, func(l web.ClientListener) bool { return !l.Protocol.SASL() })
	if i < 0 {
		return identity{}, errorf(http.StatusForbidden, "a link does not work from your address, because the listeners that you can reach require authentication")
	}
	return identityOn(listeners[i], security.Anonymous), nil
}

// admit returns an error if an identity would let a browser's user do more than a Kafka client at the same address can.
func (c *Console) admit(who identity, from web.Browser) error {
	node := c.options.Node
	if node == nil {
		return nil
	}
	listeners, err := node.Listeners(from)
	if err == nil && !slices.ContainsFunc(listeners, func(l web.ClientListener) bool { return l.Name == who.listener }) {
		err = errors.New("this session uses a listener that is not available from your address")
	}
	if err == nil {
		err = node.CheckAddress(from, who.principal)
	}
	if err != nil {
		return deniedByNode(err)
	}
	return nil
}

// deniedByNode gives a status to an error of the broker's access rules. A live page tries again after a restart.
func deniedByNode(err error) error {
	if errors.Is(err, web.ErrNotServing) {
		return &statusError{err, http.StatusServiceUnavailable}
	}
	return &statusError{err, http.StatusForbidden}
}

// checkTransport rejects a request whose connection is less protected than the identity's connections to the brokers.
func (r *request) checkTransport(who identity) error {
	if who.plaintext {
		return nil
	}
	if err := web.CheckTransport(r.http, r.console.setting("", "gregor.http.tls")); err != nil {
		return &statusError{err, http.StatusForbidden}
	}
	return nil
}
