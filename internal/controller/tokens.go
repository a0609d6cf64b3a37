package controller

import (
	"context"
	"crypto/sha256"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// TokenRules hold the delegation.token.* settings. (Kafka class DelegationTokenControlManager, KIP-48.)
type TokenRules struct {
	Key           security.Secret // if empty, tokens are disabled
	LifetimeMaxMs int64
	ExpiryMs      int64 // how long a token is valid unless it is renewed
	SweepInterval time.Duration
}

func (r *TokenRules) enabled() bool { return r.Key.Reveal() != "" }

func (r *TokenRules) check(img *metadata.Image) error {
	switch {
	case !r.enabled():
		return reject(TokensDisabled, "delegation.token.secret.key is not set")
	case img.Feature(metadata.MetadataVersion) < metadata.Level3_6IV2:
		return reject(UnsupportedVersion, "delegation tokens need metadata.version 3.6-IV2 or higher")
	}
	return nil
}

// A Token is a delegation token without its HMAC, which is never stored.
type Token = metadata.DelegationTokenRecord

// CreateToken creates a token with the owner, requester and renewers of t, and assigns its ID and timestamps. A
// lifetime below 1 selects the maximum.
func (c *Controller) CreateToken(ctx context.Context, t Token, lifetimeMs int64) (*Token, error) {
	return c.decideWithinMemory(ctx, false, func(img *metadata.Image, g decisionContext) ([]metadata.Record, *Token, error) {
		return createToken(img, t, lifetimeMs, g)
	})
}

func createToken(img *metadata.Image, t Token, lifetimeMs int64, g decisionContext) ([]metadata.Record, *Token, error) {
	if err := g.Tokens.check(img); err != nil {
		return nil, nil, err
	}
	if principalBytes(&t) > textMax { // any authenticated client may request a token
		return nil, nil, reject(InvalidRequest, "the principals of a token have more than %d bytes", textMax)
	}
	if requestedBytes(img, t.Requester)+tokenSize(&t) > requestedBytesMax {
		return nil, nil, reject(PolicyViolation,
			"%.200s has requested too many delegation tokens; expire some of them first", t.Requester)
	}
	now := g.now.UnixMilli()
	t.TokenID = uuid.From(g.source()).String()
	t.IssueTimestamp = now
	t.MaxTimestamp = later(now, granted(lifetimeMs, g.Tokens.LifetimeMaxMs))
	return withExpiry(t, later(now, g.Tokens.ExpiryMs))
}

// requestedBytesMax limits the memory of the tokens that one principal has requested, to about 14,000 typical tokens.
// Expired tokens count until they are swept, because every node holds them until then.
const requestedBytesMax = 4 << 20

func requestedBytes(img *metadata.Image, requester string) (size int) {
	for t := range img.DelegationTokens() {
		if t.Requester == requester {
			size += tokenSize(t)
		}
	}
	return size
}

// tokenSize estimates the memory of a token.
func tokenSize(t *Token) int { return 256 + 16*len(t.Renewers) + principalBytes(t) }

func principalBytes(t *Token) int {
	size := len(t.Owner) + len(t.Requester)
	for _, renewer := range t.Renewers {
		size += len(renewer)
	}
	return size
}

// withExpiry sets the expiry time of a token, capped at its maximum lifetime.
func withExpiry(t Token, expiry int64) ([]metadata.Record, *Token, error) {
	t.ExpirationTimestamp = min(t.MaxTimestamp, expiry)
	return []metadata.Record{&t}, &t, nil
}

func later(now, ms int64) int64 { return now + min(ms, math.MaxInt64-now) }

func granted(requestedMs, maxMs int64) int64 {
	if requestedMs > 0 {
		return min(requestedMs, maxMs)
	}
	return maxMs
}

func expired(t *Token, now time.Time) bool {
	return min(t.MaxTimestamp, t.ExpirationTimestamp) < now.UnixMilli()
}

// A TokenChange makes a token expire in PeriodMs. A renewal is capped at TokenRules.ExpiryMs, which is also used if the
// period is below 1. Without Renew, a negative period removes the token.
type TokenChange struct {
	HMAC     []byte
	By       security.Principal
	Renew    bool
	PeriodMs int64
}

// ChangeToken renews or expires a token for its owner or one of its renewers.
func (c *Controller) ChangeToken(ctx context.Context, change TokenChange) (*Token, error) {
	// The lookup is outside the decision, so that it delays no other one.
	id := c.tokens.find(c.opts.Quorum.Tail(), c.opts.Rules.Tokens.Key, change.HMAC)
	return c.decide(ctx, false, func(img *metadata.Image, g decisionContext) ([]metadata.Record, *Token, error) {
		return changeToken(img, id, change, g)
	})
}

// A tokenIndex finds tokens by HMAC, and computes each HMAC only once. Its keys are hashes of the HMACs, so that the
// timing of a lookup reveals nothing about them.
type tokenIndex struct {
	mu     sync.Mutex
	ids    map[[sha256.Size]byte]string
	known  map[string]bool // the values of ids
	offset int64           // NextOffset and Epoch of the Tail that was last indexed
	epoch  int32
}

// find returns the ID of the token with the given HMAC, or "". The token may have been removed since it was indexed.
func (x *tokenIndex) find(t quorum.Tail, key security.Secret, hmac []byte) string {
	hash := sha256.Sum256(hmac)
	x.mu.Lock()
	defer x.mu.Unlock()
	// The index is updated at most once for each state of the metadata, so that wrong HMACs cause no repeated scans.
	if x.ids[hash] == "" && (x.offset != t.NextOffset || x.epoch != t.Epoch) {
		x.updateLocked(t.Image, key)
		x.offset = t.NextOffset
		x.epoch = t.Epoch
	}
	return x.ids[hash]
}

func (x *tokenIndex) updateLocked(img *metadata.Image, key security.Secret) {
	if x.ids == nil {
		x.ids = map[[sha256.Size]byte]string{}
		x.known = map[string]bool{}
	}
	count := 0
	for t := range img.DelegationTokens() {
		count++
		if !x.known[t.TokenID] {
			x.ids[sha256.Sum256(scram.TokenHMAC(key, t.TokenID))] = t.TokenID
			x.known[t.TokenID] = true
		}
	}
	// Removed tokens are dropped in bulk, once they are the majority.
	if len(x.ids) > 2*count {
		maps.DeleteFunc(x.known, func(id string, _ bool) bool { return img.DelegationToken(id) == nil })
		maps.DeleteFunc(x.ids, func(_ [sha256.Size]byte, id string) bool { return !x.known[id] })
	}
}

func changeToken(img *metadata.Image, id string, c TokenChange, g decisionContext) ([]metadata.Record, *Token, error) {
	if err := g.Tokens.check(img); err != nil {
		return nil, nil, err
	}
	t := img.DelegationToken(id)
	now := g.now.UnixMilli()
	if t == nil {
		return nil, nil, reject(TokenNotFound, "no token has that HMAC")
	}
	allowed := t.Owner == string(c.By) || slices.Contains(t.Renewers, string(c.By))
	// A new expiry time would bring an expired token back. Its removal is still allowed.
	setsExpiry := c.Renew || allowed && c.PeriodMs >= 0
	switch {
	case expired(t, g.now) && setsExpiry:
		return nil, nil, reject(TokenExpired, "token %s has expired", id)
	case !allowed:
		return nil, nil, reject(TokenOwnerMismatch, "%s is neither owner nor renewer of token %s", c.By, id)
	case c.Renew:
		return withExpiry(*t, later(now, granted(c.PeriodMs, g.Tokens.ExpiryMs)))
	case c.PeriodMs >= 0:
		return withExpiry(*t, later(now, c.PeriodMs))
	}
	gone := *t
	gone.ExpirationTimestamp = now
	return []metadata.Record{&metadata.RemoveDelegationTokenRecord{TokenID: id}}, &gone, nil
}

// removeTokensOf removes the tokens that some principals own. It also removes those that they have requested for other
// owners, because a requester has received the HMAC.
func removeTokensOf(img *metadata.Image, principals map[string]bool) []metadata.Record {
	if len(principals) == 0 {
		return nil
	}
	var ids []string
	for t := range img.DelegationTokens() {
		if principals[t.Owner] || principals[t.Requester] {
			ids = append(ids, t.TokenID)
		}
	}
	slices.Sort(ids)
	return tokenRemovals(ids)
}

func tokenRemovals(ids []string) (records []metadata.Record) {
	for _, id := range ids {
		records = append(records, &metadata.RemoveDelegationTokenRecord{TokenID: id})
	}
	return records
}

// sweptMax limits the tokens that one batch removes.
const sweptMax = 1000

// sweepTokens removes expired tokens. It does not wait for the commit.
func (c *Controller) sweepTokens() {
	for more := c.opts.Leads(); more; {
		v := propose(context.Background(), c, false, sweepTokens)
		more = v.response && v.err == nil
	}
}

func sweepTokens(img *metadata.Image, g decisionContext) (records []metadata.Record, more bool, _ error) {
	var ids []string
	for t := range img.DelegationTokens() {
		if expired(t, g.now) && g.trustsClock() {
			ids = append(ids, t.TokenID)
		}
	}
	slices.Sort(ids)
	return tokenRemovals(ids[:min(len(ids), sweptMax)]), len(ids) > sweptMax, nil
}
