package oauth

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// JWKSKey is the configuration key of the JWKS URL.
const JWKSKey = "sasl.oauthbearer.jwks.endpoint.url"

// A Validator checks tokens. It is safe for concurrent use.
type Validator struct {
	keys *keySet // nil if tokens are unsigned

	subjectClaim, scopeClaim string
	skew                     time.Duration

	// Requirements for a token. An empty field is not checked.
	audiences []string // the token needs one of these
	issuer    string
	scopes    []string // the token needs all of these
}

// A ScopeError reports that a token lacks a required scope. It lists all required scopes.
type ScopeError []string

func (e ScopeError) Error() string {
	return "the token lacks one of the required scopes " + strings.Join(e, ", ")
}

// NewValidator returns a Validator of signed tokens. It loads the JWKS and refreshes it until Close. (Kafka class
// BrokerJwtValidator.)
func NewValidator(ctx context.Context, o Options) (v *Validator, err error) {
	const audienceKey, issuerKey = "sasl.oauthbearer.expected.audience", "sasl.oauthbearer.expected.issuer"
	c := o.Config
	v = &Validator{
		subjectClaim: c.String("sasl.oauthbearer.sub.claim.name"),
		skew:         time.Duration(c.Int("sasl.oauthbearer.clock.skew.seconds")) * time.Second,
		audiences:    c.List(audienceKey), issuer: c.String(issuerKey),
	}
	if len(v.audiences) == 0 {
		err = o.allowUnverified(audienceKey, "sasl.oauthbearer.allow.unverified.audience")
	}
	if v.issuer == "" {
		err = errors.Join(err, o.allowUnverified(issuerKey, "sasl.oauthbearer.allow.unverified.issuer"))
	}
	if err != nil {
		return nil, err
	}
	if v.keys, err = openKeySet(ctx, o); err != nil {
		return nil, err
	}
	return v, nil
}

func (o Options) allowUnverified(key, allowKey string) error {
	if !o.Config.Bool(allowKey) {
		return fmt.Errorf("%s is not set, so tokens issued for other services or by other issuers could authenticate: set it, or accept that risk with %s=true", o.Config.FullName(key), allowKey)
	}
	o.Logger.Warn("tokens issued for other services or by other issuers can authenticate", "because", o.Config.Name(allowKey), "remedy", "set "+o.Config.FullName(key))
	return nil
}

// NewUnsecuredValidator returns a Validator of unsigned tokens, which trusts their claims. (Kafka class
// OAuthBearerUnsecuredValidatorCallbackHandler.)
func NewUnsecuredValidator(o Options) (*Validator, error) {
	option := func(name, otherwise string) string {
		return cmp.Or(strings.TrimSpace(o.Entry.Option("unsecuredValidator"+name)), otherwise)
	}
	skewMs, err := strconv.ParseUint(option("AllowableClockSkewMs", "0"), 10, 31)
	if err != nil {
		return nil, o.optionError("unsecuredValidatorAllowableClockSkewMs", "a non-negative integer")
	}
	return &Validator{
		subjectClaim: option("PrincipalClaimName", "sub"), scopeClaim: option("ScopeClaimName", "scope"),
		skew: time.Duration(skewMs) * time.Millisecond, scopes: strings.Fields(option("RequiredScope", "")),
	}, nil
}

func (o Options) optionError(option, want string) error {
	return fmt.Errorf("%s: option %s: want %s", o.Entry.Origin(o.Config.FullName("sasl.jaas.config")), option, want)
}

// Close stops refreshing the JWKS and waits for the goroutine to exit.
func (v *Validator) Close() {
	if v.keys != nil {
		v.keys.close()
	}
}

// ProviderFailure returns why the signing keys may be out of date, or nil.
func (v *Validator) ProviderFailure() error {
	if v.keys == nil {
		return nil
	}
	return v.keys.failure()
}

// Validate checks a token and returns its subject and expiry. The expiry can be before now by up to the allowed clock
// skew. With an error, the subject is only for logging. Validate may block while the JWKS is refreshed.
func (v *Validator) Validate(ctx context.Context, token string, now time.Time) (subject string, expires time.Time, err error) {
	c, err := v.open(ctx, token)
	if err != nil {
		return "", expires, err
	}
	subject, _ = c[v.subjectClaim].(string)
	if subject = trim(subject); subject == "" {
		return "", expires, fmt.Errorf("the token has no user name in its %s claim", v.subjectClaim)
	}
	expires, err = v.checkTimes(c, now)
	if err == nil {
		err = v.checkParties(c)
	}
	if err == nil {
		err = v.checkScopes(c)
	}
	return subject, expires, err
}

// trim works like Java's String.trim, which does not remove Unicode white space.
func trim(s string) string { return strings.TrimFunc(s, func(r rune) bool { return r <= ' ' }) }

func (v *Validator) open(ctx context.Context, token string) (c claims, err error) {
	if v.keys == nil {
		header, c, signature := peek(token)
		if header["alg"] != "none" || signature != "" {
			return nil, errors.New("the token is not an unsecured JWT, and this listener does not verify signed tokens")
		}
		return c, nil
	}
	payload, err := v.keys.verify(ctx, token)
	switch {
	case err != nil:
		return nil, err
	case json.Unmarshal(payload, &c) != nil || c["iat"] == nil:
		return nil, errors.New("the token has no iat claim")
	}
	return c, nil
}

func (v *Validator) checkTimes(c claims, now time.Time) (expires time.Time, err error) {
	expires, _ = c.time("exp")
	issued, issuedOK := c.time("iat")
	begins, beginsOK := c.time("nbf")
	switch late := now.Add(v.skew); {
	case expires.IsZero() || !issuedOK || !beginsOK:
		err = errors.New("the token has no exp claim, or its exp, iat or nbf claim is not a number")
	case !now.Add(-v.skew).Before(expires):
		err = fmt.Errorf("the token expired at %s", expires.UTC().Format(time.RFC3339))
	case begins.After(late), v.keys == nil && issued.After(late):
		err = errors.New("the token is not valid yet; check the clocks of the broker and the issuer")
	case expires.Before(issued), expires.Before(begins):
		err = errors.New("the token's exp claim is earlier than its iat or nbf claim")
	}
	return expires, err
}

func (v *Validator) checkParties(c claims) error {
	audiences, _ := c.list("aud")
	if len(v.audiences) > 0 && !slices.ContainsFunc(audiences, func(a string) bool { return slices.Contains(v.audiences, a) }) {
		return fmt.Errorf("the token's audience %q matches none of %q (sasl.oauthbearer.expected.audience)", audiences, v.audiences)
	}
	if issuer, _ := c["iss"].(string); v.issuer != "" && issuer != v.issuer {
		return fmt.Errorf("the token's issuer is %q, not %q (sasl.oauthbearer.expected.issuer)", issuer, v.issuer)
	}
	return nil
}

// checkScopes checks that the token has the required scopes. As in Kafka, a string is a single scope and is not split at
// spaces. The form of the claim does not matter otherwise: Keycloak, for example, writes an empty string for no scopes.
func (v *Validator) checkScopes(c claims) error {
	list, _ := c.list(v.scopeClaim)
	for _, required := range v.scopes {
		if !slices.ContainsFunc(list, func(scope string) bool { return trim(scope) == required }) {
			return ScopeError(v.scopes)
		}
	}
	return nil
}
