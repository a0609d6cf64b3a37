package sasl

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	franzsasl "github.com/twmb/franz-go/pkg/sasl"
	franzoauth "github.com/twmb/franz-go/pkg/sasl/oauth"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/security/sasl/jaas"
	"github.com/gregor-kafka/gregor/internal/security/sasl/oauth"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

const (
	bearerMessageSizeMax = 64 << 10 // ample, because tokens are designed to fit in HTTP headers
	unsecuredKey         = "gregor.sasl.oauthbearer.allow.unsecured"

	verifyingHandler = "OAuthBearerValidatorCallbackHandler"
	endpointHandler  = "OAuthBearerLoginCallbackHandler"
)

func oauthClasses() classes {
	const p = javaPackage + "oauthbearer."
	const before4, unsecured = p + "secured.", p + "internals.unsecured.OAuthBearerUnsecured"
	return classes{
		jaasKey:          {oauthLoginModule},
		serverHandlerKey: {p + verifyingHandler, before4 + verifyingHandler, unsecured + "ValidatorCallbackHandler"},
		loginHandlerKey:  {p + endpointHandler, before4 + endpointHandler, unsecured + "LoginCallbackHandler"},
		clientHandlerKey: {p + "internals.OAuthBearerSaslClientCallbackHandler"},
		loginKey:         {p + "internals.OAuthBearerRefreshingLogin"},

		"sasl.oauthbearer.jwt.validator.class": {p + "DefaultJwtValidator", p + "BrokerJwtValidator", p + "ClientJwtValidator"},
		"sasl.oauthbearer.jwt.retriever.class": {p + "DefaultJwtRetriever", p + "ClientCredentialsJwtRetriever", p + "FileJwtRetriever"},
	}
}

// oauthOptions returns the OAuth options from the static values of c. Dynamic values are ignored.
func oauthOptions(c config.Channel, w Env, entryRequired bool) (oauth.Options, error) {
	e, err := w.entryOf(c.Static(), oauthName, entryRequired)
	return oauth.Options{Config: c.Static(), Entry: e, ReadFile: w.ReadFile, Dial: w.Dial, Logger: w.log(), LastKnown: w.LastKnown}, err
}

// checkStaticOptions rejects a dynamic JAAS entry that would change which tokens or servers the broker trusts.
func (w Env) checkStaticOptions(c config.Channel) error {
	static, errStatic := w.entryOf(c.Static(), oauthName, false)
	dynamic, errDynamic := w.entryOf(c, oauthName, false)
	for _, prefix := range []string{"unsecuredValidator", "ssl."} {
		if !maps.Equal(static.WithPrefix(prefix), dynamic.WithPrefix(prefix)) {
			return fmt.Errorf("%s: the options %s* cannot be changed dynamically; keep them as in server.properties", c.FullName(jaasKey), prefix)
		}
	}
	return errors.Join(errStatic, errDynamic)
}

func newValidator(ctx context.Context, c config.Channel, w Env, loopback bool) (*oauth.Validator, error) {
	handler, want := c.String(serverHandlerKey), c.FullName(serverHandlerKey)+"="+javaPackage+"oauthbearer."+verifyingHandler
	verifies := strings.HasSuffix(handler, verifyingHandler)
	const danger = "OAUTHBEARER accepts unsigned tokens, so any client can authenticate as any user"
	remedy := "set " + want + " and " + oauth.JWKSKey
	// Unsigned tokens need no opt-in on a loopback listener, unless that listener has its own JWKS URL. In that case
	// the operator has forgotten the handler and believes that tokens are verified.
	if !verifies && !c.Bool(unsecuredKey) && (!loopback || c.Name(oauth.JWKSKey) != oauth.JWKSKey) {
		return nil, fmt.Errorf("%s: %s, or, for development only, set %s=true", danger, remedy, unsecuredKey)
	}
	o, err := oauthOptions(c, w, !verifies)
	switch {
	case err != nil:
		return nil, err
	case !verifies:
		o.Logger.Warn(danger, "remedy", remedy)
		return oauth.NewUnsecuredValidator(o)
	case strings.Contains(handler, ".secured."):
		o.Logger.Warn("the OAUTHBEARER callback handler has a class name that Kafka 4.0 removed; update the setting", "want", want)
	}
	return oauth.NewValidator(ctx, o)
}

// bearer is the first step of OAUTHBEARER. (RFC 7628; Kafka class OAuthBearerSaslServer.)
func (s *Server) bearer(ctx context.Context, message string, now time.Time) outcome {
	authorizationID, token, ok := parseBearer(message)
	if !ok {
		return reject("", "malformed message", "")
	}
	subject, expires, err := s.validator.Validate(ctx, token, now)
	switch {
	case err != nil:
		return rejectToken(subject, err)
	case authorizationID != "" && authorizationID != subject:
		return reject(subject, "authorization ID differs from the user name", fmt.Sprintf(
			"Authentication failed: Client requested an authorization id (%s) that is different from the token's principal name (%s)", clip(authorizationID), clip(subject)))
	}
	return outcome{done: &Identity{Principal: security.User(subject), Expires: expires}}
}

// rejectToken sends the error status as a challenge, and fails regardless of the client's response.
func rejectToken(subject string, err error) outcome {
	status := `{"status":"invalid_token"}`
	if scopes, ok := errors.AsType[oauth.ScopeError](err); ok {
		status = fmt.Sprintf(`{"status":"insufficient_scope", "scope":"[%s]"}`, strings.Join(scopes, ", "))
	}
	rejection := reject(subject, err.Error(), status)
	return outcome{response: status, failure: rejection.failure, next: func(context.Context, string, time.Time) outcome { return rejection }}
}

// parseBearer parses "n,[a=user],^auth=Bearer TOKEN^key=value^^", where ^ is the byte 1. Extensions are ignored.
func parseBearer(message string) (authorizationID, token string, ok bool) {
	authorizationID, pairs, ok := cutGS2(message)
	pairs, begins := strings.CutPrefix(pairs, "\x01")
	pairs, ends := strings.CutSuffix(pairs, "\x01\x01")
	if !ok || !begins || !ends || len(message) > bearerMessageSizeMax {
		return "", "", false
	}
	var scheme string
	for pair := range strings.SplitSeq(pairs, "\x01") {
		key, value, _ := strings.Cut(pair, "=")
		if !isBearerPair(key, value) {
			return "", "", false
		}
		if key == "auth" {
			scheme, token, _ = strings.Cut(value, " ")
		}
	}
	token = strings.TrimLeft(token, " ")
	inToken := func(r rune) bool { return isLetter(r) || strings.ContainsRune("0123456789-._~+/", r) }
	return authorizationID, token, strings.EqualFold(scheme, "Bearer") && consistsOf(strings.TrimRight(token, "="), inToken)
}

func isBearerPair(key, value string) bool {
	return consistsOf(key, isLetter) && consistsOf(value, func(r rune) bool { return isVisible(r) || strings.ContainsRune(" \t\r\n", r) })
}

// newBearerClient returns the client side of OAUTHBEARER. A configured token endpoint is used even if no login handler
// is set, unless the JAAS entry has unsecured claims.
func newBearerClient(c config.Channel, login jaas.Entry, w Env) (franzsasl.Mechanism, error) {
	o, err := oauthOptions(c, w, false)
	if err != nil {
		return nil, err
	}
	newSource, extensions := oauth.NewUnsecuredSource, login.WithPrefix("unsecuredLoginExtension_")
	if strings.HasSuffix(o.Config.String(loginHandlerKey), endpointHandler) || o.Config.IsSet(oauth.TokenEndpointKey) && len(o.Entry.WithPrefix("unsecuredLogin")) == 0 {
		newSource, extensions = oauth.NewSource, login.WithPrefix("extension_")
	}
	for key, value := range extensions {
		if key == "auth" || !isBearerPair(key, value) {
			return nil, fmt.Errorf("%s: extension %q: the name must consist of letters and must not be auth, and the value must be ASCII text", login.Origin(c.FullName(jaasKey)), key)
		}
	}
	source, err := newSource(o, login)
	if err != nil {
		return nil, err
	}
	return franzoauth.Oauth(func(ctx context.Context) (franzoauth.Auth, error) {
		token, err := source(ctx)
		return franzoauth.Auth{Token: token, Extensions: extensions}, err
	}), nil
}
