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

	"github.com/gregor-kafka/gregor/internal/security"
	"github.com/gregor-kafka/gregor/internal/security/sasl/jaas"
)

// TokenEndpointKey names the URL that clients get tokens from.
const TokenEndpointKey = "sasl.oauthbearer.token.endpoint.url"

// A Source returns the token for a login. All may call it at once.
type Source func(ctx context.Context) (string, error)

// NewUnsecuredSource makes tokens of the options of login. (Kafka class OAuthBearerUnsecuredLoginCallbackHandler.)
func NewUnsecuredSource(o Options, login jaas.Entry) (Source, error) {
	given, err := o.unsecuredClaims(login)
	if err != nil {
		return nil, err
	}
	subjectClaim := cmp.Or(login.Option("unsecuredLoginPrincipalClaimName"), "sub")
	if subject, _ := given[subjectClaim].(string); subject == "" {
		return nil, o.optionError("unsecuredLoginStringClaim_"+subjectClaim, "a name, unless tokens come from "+TokenEndpointKey)
	}
	seconds, err := strconv.ParseInt(cmp.Or(login.Option("unsecuredLoginLifetimeSeconds"), "3600"), 10, 64)
	if err != nil {
		return nil, o.optionError("unsecuredLoginLifetimeSeconds", "a whole number")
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
			if c[name] = []string{}; len(value) > 1 {
				c[name] = strings.Split(value[1:], value[:1])
			}
		}
		if c["iat"] != nil || c["exp"] != nil {
			return nil, o.optionError(key, "unsecuredLoginLifetimeSeconds in its place")
		}
	}
	return c, nil
}

// NewSource reads a file at each login, or asks the token endpoint with the credentials of the configuration or of login.
// (RFC 6749, 4.4; Kafka classes FileJwtRetriever, ClientCredentialsJwtRetriever.)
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
		return nil, fmt.Errorf("%s: want %s and %s with it, or the JAAS options clientId and clientSecret", e.name, idKey, secretKey)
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

// A grant keeps a token of the endpoint's. The login that finds it old gets the next; there is no goroutine.
type grant struct {
	*endpoint
	post post

	turn           chan struct{} // a lock for the rest, which is held across the request and waited for with a context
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
		if err := g.store(g.insist(ctx, &g.post)); err != nil {
			return "", err
		}
	case !now.Before(g.renew):
		if err := g.store(g.read(ctx, &g.post)); err != nil {
			g.Logger.Warn("no new token, the old one serves until it expires", "err", err)
			g.renew = time.Now().Add(g.backoffMax)
		}
	}
	return g.token.Reveal(), nil
}

// store takes the result of a read. A token whose end is not known serves once.
func (g *grant) store(body []byte, err error) error {
	if err != nil {
		return err
	}
	var answer struct {
		Token   string      `json:"access_token"`
		Seconds json.Number `json:"expires_in"`
	}
	if json.Unmarshal(body, &answer) != nil || answer.Token == "" {
		return fmt.Errorf("%s: want JSON with an access_token for an answer", g.name)
	}
	now := time.Now()
	_, c, _ := peek(answer.Token)
	if g.expires, _ = c.time("exp"); g.expires.IsZero() {
		life, _ := time.ParseDuration(string(answer.Seconds) + "s")
		g.expires = now.Add(life)
	}
	share := min(max(g.Config.Double("sasl.login.refresh.window.factor"), 0.5), 1)
	g.token, g.renew = security.Hide(answer.Token), now.Add(time.Duration(share*float64(g.expires.Sub(now))))
	return nil
}
