package controller

import (
	"context"
	"crypto/hmac"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/security"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/uuid"
)

// TokenRules are the keys delegation.token.*. (Kafka class DelegationTokenControlManager, KIP-48.)
type TokenRules struct {
	Key           security.Secret // empty: there are no tokens
	LifetimeMaxMs int64
	ExpiryMs      int64 // how long a token lasts that is not renewed
	SweepInterval time.Duration
}

func (r *TokenRules) enabled() bool { return r.Key.Reveal() != "" }

func (r *TokenRules) check(img *metadata.Image) error {
	switch {
	case !r.enabled():
		return refuse(TokensDisabled, "delegation.token.secret.key is not set")
	case img.Feature(metadata.MetadataVersion) < metadata.Level3_6IV2:
		return refuse(UnsupportedVersion, "delegation tokens need metadata.version 3.6-IV2 or higher")
	}
	return nil
}

// A Token is a delegation token without its HMAC, which is stored nowhere.
type Token = metadata.DelegationTokenRecord

// CreateToken gives an id and times to a token that has owner, requester and renewers. A lifetime below 1 is the longest.
func (c *Controller) CreateToken(ctx context.Context, t Token, lifetimeMs int64) (*Token, error) {
	return decide(ctx, c, false, func(img *metadata.Image, g given) ([]metadata.Record, *Token, error) {
		return createToken(img, t, lifetimeMs, g)
	})
}

func createToken(img *metadata.Image, t Token, lifetimeMs int64, g given) ([]metadata.Record, *Token, error) {
	if err := g.Tokens.check(img); err != nil {
		return nil, nil, err
	}
	if len(t.Owner)+len(t.Requester)+len(strings.Join(t.Renewers, "")) > textMax { // whoever can log in may ask
		return nil, nil, refuse(InvalidRequest, "the principals of a token have more than %d bytes", textMax)
	}
	now := g.now.UnixMilli()
	t.TokenID, t.IssueTimestamp, t.MaxTimestamp = uuid.From(g.source()).String(), now, later(now, granted(lifetimeMs, g.Tokens.LifetimeMaxMs))
	return lastUntil(t, later(now, g.Tokens.ExpiryMs))
}

// lastUntil sets the expiry of a token, within its lifetime.
func lastUntil(t Token, expiry int64) ([]metadata.Record, *Token, error) {
	t.ExpirationTimestamp = min(t.MaxTimestamp, expiry)
	return []metadata.Record{&t}, &t, nil
}

func later(now, ms int64) int64 { return now + min(ms, math.MaxInt64-now) }

func granted(askedMs, maxMs int64) int64 {
	if askedMs > 0 {
		return min(askedMs, maxMs)
	}
	return maxMs
}

func expired(t *Token, now time.Time) bool {
	return min(t.MaxTimestamp, t.ExpirationTimestamp) < now.UnixMilli()
}

// A TokenChange has a token expire in PeriodMs. A renewal is for TokenRules.ExpiryMs at most, which is also what a period below 1
// means; otherwise a negative period removes the token.
type TokenChange struct {
	HMAC     []byte
	By       security.Principal
	Renew    bool
	PeriodMs int64
}

// ChangeToken renews or expires a token for its owner or one of its renewers.
func (c *Controller) ChangeToken(ctx context.Context, change TokenChange) (*Token, error) {
	var id string
	for t := range c.opts.Quorum.Tail().Image.DelegationTokens() { // here, so that no other decision waits for it
		if hmac.Equal(scram.TokenHMAC(c.opts.Rules.Tokens.Key, t.TokenID), change.HMAC) {
			id = t.TokenID
			break
		}
	}
	return decide(ctx, c, false, func(img *metadata.Image, g given) ([]metadata.Record, *Token, error) {
		return changeToken(img, id, change, g)
	})
}

func changeToken(img *metadata.Image, id string, c TokenChange, g given) ([]metadata.Record, *Token, error) {
	if err := g.Tokens.check(img); err != nil {
		return nil, nil, err
	}
	t, now := img.DelegationToken(id), g.now.UnixMilli()
	if t == nil {
		return nil, nil, refuse(TokenNotFound, "no token has that HMAC")
	}
	switch allowed := t.Owner == string(c.By) || slices.Contains(t.Renewers, string(c.By)); {
	case expired(t, g.now) && (c.Renew || allowed && c.PeriodMs >= 0):
		return nil, nil, refuse(TokenExpired, "token %s has expired", id)
	case !allowed:
		return nil, nil, refuse(TokenOwnerMismatch, "%s is neither owner nor renewer of token %s", c.By, id)
	case c.Renew:
		return lastUntil(*t, later(now, granted(c.PeriodMs, g.Tokens.ExpiryMs)))
	case c.PeriodMs >= 0:
		return lastUntil(*t, later(now, c.PeriodMs))
	}
	gone := *t
	gone.ExpirationTimestamp = now
	return []metadata.Record{&metadata.RemoveDelegationTokenRecord{TokenID: id}}, &gone, nil
}

// sweptMax bounds the tokens that one batch removes.
const sweptMax = 1000

// sweepTokens removes the tokens that have expired. Nobody waits for the commit.
func (c *Controller) sweepTokens() {
	for more := c.opts.Leads(); more; {
		v := take(context.Background(), c, false, sweepTokens)
		more = v.answer && v.err == nil
	}
}

func sweepTokens(img *metadata.Image, g given) (records []metadata.Record, more bool, _ error) {
	var ids []string
	for t := range img.DelegationTokens() {
		if expired(t, g.now) {
			ids = append(ids, t.TokenID)
		}
	}
	slices.Sort(ids)
	for _, id := range ids[:min(len(ids), sweptMax)] {
		records = append(records, &metadata.RemoveDelegationTokenRecord{TokenID: id})
	}
	return records, len(ids) > sweptMax, nil
}
