package admin

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/security"
)

// A Token is a delegation token.
type Token struct {
	ID        string    `json:"id"`
	Owner     string    `json:"owner"`
	Requester string    `json:"requester"`
	Renewers  []string  `json:"renewers"`
	Issued    time.Time `json:"issued"`
	Expires   time.Time `json:"expires"`
	Latest    time.Time `json:"latest"` // the token cannot be renewed past this time
	HMAC      string    `json:"hmac"`   // the password in base64, or security.Hidden
}

func newToken(t kadm.DelegationToken, withSecret bool) Token {
	text := func(p kadm.Principal) string { return p.Type + ":" + p.Name }
	token := Token{t.TokenID, text(t.Owner), text(t.TokenRequesterPrincipal), []string{}, t.IssueTimestamp, t.ExpiryTimestamp, t.MaxTimestamp, security.Hidden}
	for _, p := range t.Renewers {
		token.Renewers = append(token.Renewers, text(p))
	}
	if withSecret {
		token.HMAC = base64.StdEncoding.EncodeToString(t.HMAC)
	}
	return token
}

func principals(users ...string) (list []kadm.Principal) {
	for _, user := range users {
		kind, name := principalOf(user).Split()
		list = append(list, kadm.Principal{Type: kind, Name: name})
	}
	return list
}

func tokenError(err error) error {
	if errors.Is(err, kerr.DelegationTokenAuthDisabled) {
		return fmt.Errorf("%w Set delegation.token.secret.key to the same value on all nodes", err)
	}
	return err
}

// TokenOptions describe a new delegation token.
type TokenOptions struct {
	Owner    string // "" for the authenticated user
	Renewers []string
	Lifetime time.Duration // 0 for the longest that the cluster allows
}

// CreateToken creates a delegation token and returns it with its HMAC.
func (c *Client) CreateToken(ctx context.Context, o TokenOptions) (*Token, error) {
	req := kadm.CreateDelegationToken{Renewers: principals(o.Renewers...), MaxLifetime: o.Lifetime}
	if o.Owner != "" {
		req.Owner = &principals(o.Owner)[0]
	}
	t, err := c.adm().CreateDelegationToken(ctx, req)
	if err != nil {
		return nil, tokenError(err)
	}
	c.awaitToken(ctx, t, true)
	return new(newToken(t, true)), nil
}

// ListTokens returns the delegation tokens that the authenticated user may describe. If users are given, it returns only
// the tokens that they own or may renew. The HMACs are hidden unless withSecrets is set.
func (c *Client) ListTokens(ctx context.Context, withSecrets bool, users ...string) (list []Token, _ error) {
	c, release, err := c.reachable(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	described, err := c.adm().DescribeDelegationTokens(ctx, principals(users...)...)
	if err != nil {
		return nil, tokenError(err)
	}
	for _, t := range described {
		list = append(list, newToken(t, withSecrets))
	}
	return list, nil
}

// RenewToken makes a token expire after the given period. Period 0 selects the cluster's default.
func (c *Client) RenewToken(ctx context.Context, id string, period time.Duration) (*Token, error) {
	return c.changeExpiry(ctx, id, period, c.adm().RenewDelegationToken)
}

// ExpireToken makes a token expire after the given period. Period 0 expires it immediately.
func (c *Client) ExpireToken(ctx context.Context, id string, period time.Duration) (*Token, error) {
	return c.changeExpiry(ctx, id, cmp.Or(period, -time.Millisecond), c.adm().ExpireDelegationToken)
}

// changeExpiry looks up the HMAC by which the protocol identifies a token, and calls change with it. Callers pass the ID
// instead, because the HMAC is a password and should not appear on a command line.
func (c *Client) changeExpiry(ctx context.Context, id string, period time.Duration,
	change func(context.Context, []byte, time.Duration) (time.Time, error)) (*Token, error) {
	t, err := c.token(ctx, id)
	if err != nil {
		return nil, err
	}
	if t.ExpiryTimestamp, err = change(ctx, t.HMAC, period); err != nil {
		return nil, tokenError(err)
	}
	c.awaitToken(ctx, *t, period >= 0)
	return new(newToken(*t, false)), nil
}

// awaitToken waits briefly until all brokers have a token with its new expiry time, or have removed it.
func (c *Client) awaitToken(ctx context.Context, t kadm.DelegationToken, exists bool) {
	c.awaitPropagation(ctx, func(ctx context.Context, broker kmsg.Requestor) (bool, error) {
		resp, err := new(kmsg.DescribeDelegationTokenRequest).RequestWith(ctx, broker)
		if err != nil {
			return false, err
		}
		for _, described := range resp.TokenDetails {
			if described.TokenID == t.TokenID {
				return described.ExpiryTimestamp == t.ExpiryTimestamp.UnixMilli(), nil
			}
		}
		return !exists, responseError(resp.ErrorCode, nil)
	})
}

func (c *Client) token(ctx context.Context, id string) (*kadm.DelegationToken, error) {
	list, err := c.adm().DescribeDelegationTokens(ctx)
	if err != nil {
		return nil, tokenError(err)
	}
	i := slices.IndexFunc(list, func(t kadm.DelegationToken) bool { return t.TokenID == id })
	if i < 0 {
		return nil, errors.New("no token has that ID, or you are not authorized to describe it")
	}
	return &list[i], nil
}
