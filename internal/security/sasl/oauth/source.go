package oauth

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/security/sasl/jaas"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// TokenEndpointKey is the configuration key of the URL from which clients obtain tokens.
const TokenEndpointKey = "sasl.oauthbearer.token.endpoint.url"

// A Source returns the token for an authentication. It is safe for concurrent use.
type Source func(ctx context.Context) (string, error)

// NewUnsecuredSource returns a Source of unsigned tokens that are built from the options of login. (Kafka class
// OAuthBearerUnsecuredLoginCallbackHandler.)
func NewUnsecuredSource(o Options, login jaas.Entry) (Source, error) {
	given, err := o.unsecuredClaims(login)
	if err != nil {
		return nil, err
	}
	subjectClaim := cmp.Or(login.Option("unsecuredLoginPrincipalClaimName"), "sub")
	if subject, _ := given[subjectClaim].(string); subject == "" {
		return nil, o.optionError("unsecuredLoginStringClaim_"+subjectClaim, "a user name, or configure "+TokenEndpointKey)
	}
	seconds, err := strconv.ParseInt(cmp.Or(login.Option("unsecuredLoginLifetimeSeconds"), "3600"), 10, 64)
	if err != nil {
		return nil, o.optionError("unsecuredLoginLifetimeSeconds", "an integer")
	}
	return func(context.Context) (string, error) {
		c, now := maps.Clone(given), float64(time.Now().UnixMilli())/1000
		c["iat"], c["exp"] = now, now+float64(seconds)
		return unsecuredToken(c)
	}, nil
}

func unsecuredToken(c claims) (string, error) {
	payload, err := json.Marshal(c)
	encode := base64.RawURLEncoding.EncodeToString
	return encode([]byte(`{"alg":"none"}`)) + "." + encode(payload) + ".", err
}

func (o Options) unsecuredClaims(login jaas.Entry) (c claims, err error) {
	c = claims{}
	for key := range login.Options {
		kind, name, _ := strings.Cut(key, "_")
		switch value := login.Option(key); kind {
		case "unsecuredLoginStringClaim":
			c[name] = value
		case "unsecuredLoginNumberClaim":
			if c[name], err = strconv.ParseFloat(value, 64); err != nil {
				return nil, o.optionError(key, "a number")
			}
		case "unsecuredLoginListClaim": // the first character is the delimiter
			c[name] = []string{}
			if len(value) > 1 {
				c[name] = strings.Split(value[1:], value[:1])
			}
		}
		if c["iat"] != nil || c["exp"] != nil {
			return nil, o.optionError(key, "no iat or exp claim; use unsecuredLoginLifetimeSeconds instead")
		}
	}
	return c, nil
}

// NewSource returns a Source for the token endpoint. A file is read at every authentication. An HTTP endpoint is called
// with the client credentials from the configuration or from login. (RFC 6749, 4.4; Kafka classes FileJwtRetriever,
// ClientCredentialsJwtRetriever.)
func NewSource(o Options, login jaas.Entry) (Source, error) {
	e, err := newEndpoint(o, TokenEndpointKey, "sasl.login.retry.backoff.ms", "sasl.login.retry.backoff.max.ms")
	if err != nil {
		return nil, err
	}
	if e.isFile() {
		return func(ctx context.Context) (string, error) {
			token, err := e.read(ctx, nil)
			return trim(string(token)), err
		}, nil
	}
	const idKey, secretKey = "sasl.oauthbearer.client.credentials.client.id", "sasl.oauthbearer.client.credentials.client.secret"
	setting := func(key, option string) string { return trim(cmp.Or(o.Config.String(key), login.Option(option))) }
	id, secret := setting(idKey, "clientId"), setting(secretKey, "clientSecret")
	if id == "" || secret == "" {
		return nil, fmt.Errorf("%s: client credentials are missing: set %s and %s, or the JAAS options clientId and clientSecret", e.name, idKey, secretKey)
	}
	if escape, _ := o.Config.Get("sasl.oauthbearer.header.urlencode"); strings.EqualFold(escape, "true") {
		id, secret = url.QueryEscape(id), url.QueryEscape(secret)
	}
	g := &grant{endpoint: e, post: post{url.Values{"grant_type": {"client_credentials"}}, id, security.Hide(secret)}, turn: make(chan struct{}, 1)}
	if scope := setting("sasl.oauthbearer.scope", "scope"); scope != "" {
		g.post.form.Set("scope", scope)
	}
	return g.get, nil
}

// A grant caches a token from the endpoint. It has no goroutine: the authentication that finds the token due for
// renewal fetches the next one.
type grant struct {
	*endpoint
	post post

	turn           chan struct{} // cancelable lock for the fields below; held during the request
	token          security.Secret
	renew, expires time.Time
}

func (g *grant) get(ctx context.Context) (string, error) {
	select {
	case g.turn <- struct{}{}:
		defer func() { <-g.turn }()
	case <-ctx.Done():
		return "", ctx.Err()
	}
	switch now := time.Now(); {
	case !now.Before(g.expires):
		if err := g.store(g.readWithRetry(ctx, &g.post)); err != nil {
			return "", err
		}
	case !now.Before(g.renew):
		if err := g.store(g.read(ctx, &g.post)); err != nil {
			g.Logger.Warn("cannot renew the OAUTHBEARER token; using the current token until it expires", "err", err)
			g.renew = time.Now().Add(g.backoffMax)
		}
	}
	return g.token.Reveal(), nil
}

// store records the result of a read. A token without a known expiry is used only once.
func (g *grant) store(body []byte, err error) error {
	if err != nil {
		return err
	}
	var response struct {
		Token   string      `json:"access_token"`
		Seconds json.Number `json:"expires_in"`
	}
	if json.Unmarshal(body, &response) != nil || response.Token == "" {
		return fmt.Errorf("%s: invalid response: want JSON with an access_token", g.name)
	}
	now := time.Now()
	_, c, _ := peek(response.Token)
	if g.expires, _ = c.time("exp"); g.expires.IsZero() {
		life, _ := time.ParseDuration(string(response.Seconds) + "s")
		g.expires = now.Add(life)
	}
	share := min(max(g.Config.Double("sasl.login.refresh.window.factor"), 0.5), 1)
	g.token, g.renew = security.Hide(response.Token), now.Add(time.Duration(share*float64(g.expires.Sub(now))))
	return nil
}
