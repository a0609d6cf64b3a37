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

// JWKSKey names the URL of the keys.
const JWKSKey = "sasl.oauthbearer.jwks.endpoint.url"

// A Validator checks tokens. All may use it at once.
type Validator struct {
	keys *keySet // nil: unsecured

	subjectClaim, scopeClaim string
	skew                     time.Duration

	// Each is asked of a token unless it is empty.
	audiences []string // one of them
	issuer    string
	scopes    []string // all of them
}

// A ScopeError lists the scopes that a token must have.
type ScopeError []string

func (e ScopeError) Error() string { return "the scope lacks one of " + strings.Join(e, ", ") }

// NewValidator reads the JWKS, and again and again until Close. (Kafka class BrokerJwtValidator.)
func NewValidator(ctx context.Context, o Options) (v *Validator, err error) {
	const audienceKey, issuerKey = "sasl.oauthbearer.expected.audience", "sasl.oauthbearer.expected.issuer"
	c := o.Config
	v = &Validator{
		subjectClaim: c.String("sasl.oauthbearer.sub.claim.name"), scopeClaim: c.String("sasl.oauthbearer.scope.claim.name"),
		skew:      time.Duration(c.Int("sasl.oauthbearer.clock.skew.seconds")) * time.Second,
		audiences: c.List(audienceKey), issuer: c.String(issuerKey),
	}
	if len(v.audiences) == 0 {
		err = o.doWithout(audienceKey, "sasl.oauthbearer.allow.unverified.audience")
	}
	if v.issuer == "" {
		err = errors.Join(err, o.doWithout(issuerKey, "sasl.oauthbearer.allow.unverified.issuer"))
	}
	if err != nil {
		return nil, err
	}
	if v.keys, err = openKeySet(ctx, o); err != nil {
		return nil, err
	}
	return v, nil
}

func (o Options) doWithout(key, allowKey string) error {
	if !o.Config.Bool(allowKey) {
		return fmt.Errorf("%s is not set, so tokens that were made for others would log in: set it, or %s=true", o.Config.FullName(key), allowKey)
	}
	o.Logger.Warn("tokens that were made for others log in", "because", o.Config.Name(allowKey), "remedy", "set "+o.Config.FullName(key))
	return nil
}

// NewUnsecuredValidator believes what a token says. (Kafka class OAuthBearerUnsecuredValidatorCallbackHandler.)
func NewUnsecuredValidator(o Options) (*Validator, error) {
	option := func(name, otherwise string) string {
		return cmp.Or(strings.TrimSpace(o.Entry.Option("unsecuredValidator"+name)), otherwise)
	}
	skewMs, err := strconv.ParseUint(option("AllowableClockSkewMs", "0"), 10, 31)
	if err != nil {
		return nil, o.optionError("unsecuredValidatorAllowableClockSkewMs", "a whole number from 0")
	}
	return &Validator{
		subjectClaim: option("PrincipalClaimName", "sub"), scopeClaim: option("ScopeClaimName", "scope"),
		skew: time.Duration(skewMs) * time.Millisecond, scopes: strings.Fields(option("RequiredScope", "")),
	}, nil
}

func (o Options) optionError(option, want string) error {
	return fmt.Errorf("%s: option %s: want %s", o.Config.FullName("sasl.jaas.config"), option, want)
}

// Close ends the refreshes and waits for that.
func (v *Validator) Close() {
	if v.keys != nil {
		v.keys.close()
	}
}

// Validate returns whose token it is and when it ends, which the clock skew lets be before now. Beside an error the
// subject is for the log. It may wait for the JWKS.
func (v *Validator) Validate(ctx context.Context, token string, now time.Time) (subject string, expires time.Time, err error) {
	c, err := v.open(ctx, token)
	if err != nil {
		return "", expires, err
	}
	subject, _ = c[v.subjectClaim].(string)
	if subject = trim(subject); subject == "" {
		return "", expires, fmt.Errorf("no name in the claim %s", v.subjectClaim)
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

// trim is Java's: wider space is a part of a name.
func trim(s string) string { return strings.TrimFunc(s, func(r rune) bool { return r <= ' ' }) }

func (v *Validator) open(ctx context.Context, token string) (c claims, err error) {
	if v.keys == nil {
		header, c, signature := peek(token)
		if header["alg"] != "none" || signature != "" {
			return nil, errors.New("not an unsecured JWT")
		}
		return c, nil
	}
	payload, err := v.keys.verify(ctx, token)
	switch {
	case err != nil:
		return nil, err
	case json.Unmarshal(payload, &c) != nil || c["iat"] == nil:
		return nil, errors.New("no claim iat")
	}
	return c, nil
}

func (v *Validator) checkTimes(c claims, now time.Time) (expires time.Time, err error) {
	expires, _ = c.time("exp")
	issued, issuedOK := c.time("iat")
	begins, beginsOK := c.time("nbf")
	switch late := now.Add(v.skew); {
	case expires.IsZero() || !issuedOK || !beginsOK:
		err = errors.New("no claim exp, or a time that is no number")
	case !now.Add(-v.skew).Before(expires):
		err = fmt.Errorf("expired at %s", expires.UTC().Format(time.RFC3339))
	case begins.After(late), v.keys == nil && issued.After(late):
		err = errors.New("not valid yet")
	case expires.Before(issued), expires.Before(begins):
		err = errors.New("ends before it begins")
	}
	return expires, err
}

func (v *Validator) checkParties(c claims) error {
	audiences, _ := c.list("aud")
	if len(v.audiences) > 0 && !slices.ContainsFunc(audiences, func(a string) bool { return slices.Contains(v.audiences, a) }) {
		return fmt.Errorf("audience %q: want one of %q", audiences, v.audiences)
	}
	if issuer, _ := c["iss"].(string); v.issuer != "" && issuer != v.issuer {
		return fmt.Errorf("issuer %q: want %q", issuer, v.issuer)
	}
	return nil
}

// checkScopes takes a string for one scope, as Kafka does.
func (v *Validator) checkScopes(c claims) error {
	list, ok := c.list(v.scopeClaim)
	scopes := map[string]bool{}
	for _, scope := range list {
		scopes[trim(scope)] = true
	}
	switch {
	case !ok, v.keys != nil && (scopes[""] || len(scopes) < len(list)):
		return fmt.Errorf("claim %s: want strings, none blank and none twice", v.scopeClaim)
	case slices.ContainsFunc(v.scopes, func(s string) bool { return !scopes[s] }):
		return ScopeError(v.scopes)
	}
	return nil
}
