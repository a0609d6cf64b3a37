package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// A Credential describes one SCRAM credential of a user, without its secret.
type Credential struct {
	User       string `json:"user"`
	Mechanism  string `json:"mechanism"`
	Iterations int32  `json:"iterations"` // 0 in the result of RemoveUser

	// Only in the result of setting a password. None is set for a new credential, or if the cluster does not tell.
	Unchanged     bool   `json:"unchanged,omitempty"`     // it had the same password, so its sessions continue
	RolloutMs     *int64 `json:"rolloutMs,omitempty"`     // the sessions of the old credential end after this time
	SessionsEnded bool   `json:"sessionsEnded,omitempty"` // they have ended, and the user's delegation tokens are removed

	// Only in the result of RemoveUser: the name had delegation tokens but no credential, so Mechanism is empty.
	OnlyTokens bool `json:"onlyTokens,omitempty"`
}

// ListUsers returns the SCRAM credentials of the given users, or of all users if none is given.
func (c *Client) ListUsers(ctx context.Context, users ...string) (list []Credential, _ error) {
	c, release, err := c.reachable(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	described, err := c.adm().DescribeUserSCRAMs(ctx, users...)
	if err != nil {
		return nil, err
	}
	for _, u := range described.Sorted() {
		if u.Err != nil {
			return nil, userError(u.User, u.Err, u.ErrMessage)
		}
		for _, info := range u.CredInfos {
			list = append(list, Credential{User: u.User, Mechanism: info.Mechanism.String(), Iterations: info.Iterations})
		}
	}
	return list, nil
}

// CheckIterations returns an error unless brokers accept a SCRAM iteration count.
func CheckIterations(n int32) error {
	if n < scram.IterationsMin || n > scram.IterationsMax {
		return fmt.Errorf("invalid iteration count %d: want %d to %d", n, scram.IterationsMin, scram.IterationsMax)
	}
	return nil
}

// RemoveUser deletes a user's credentials for the given mechanisms, and returns those that it deleted. With both mechanisms,
// a name without any credential loses its delegation tokens. RemoveUser fails if there is nothing to delete.
func (c *Client) RemoveUser(ctx context.Context, user string, mechanisms []scram.Mechanism) (removed []Credential, _ error) {
	gone := map[scram.Mechanism][]byte{}
	for _, m := range c.ownMechanismLast(ctx, user, mechanisms) {
		gone[m] = nil
		err := firstUserError(c.adm().AlterUserSCRAMs(ctx, []kadm.DeleteSCRAM{{User: user, Mechanism: kadm.ScramMechanism(m)}}, nil))
		switch {
		case err == nil:
			removed = append(removed, Credential{User: user, Mechanism: m.String()})
		case !errors.Is(err, kerr.ResourceNotFound):
			return removed, err
		}
	}
	if removed == nil && len(mechanisms) < 2 { // the user may have another credential
		return nil, noCredentialError(user, mechanisms)
	}
	if removed == nil {
		return c.removeTokens(ctx, user, mechanisms)
	}
	c.awaitCredentials(ctx, user, gone)
	slices.SortFunc(removed, compareMechanisms)
	return removed, nil
}

// removeTokens removes the delegation tokens of a name without any credential. Such a user has logged in with another
// mechanism, or was removed by Apache Kafka or an earlier gregor.
func (c *Client) removeTokens(ctx context.Context, user string, mechanisms []scram.Mechanism) ([]Credential, error) {
	tokens := c.tokensOf(ctx, user)
	req := kmsg.AlterUserSCRAMCredentialsRequest{Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: user, Mechanism: int8(scram.SHA256)}}}
	req.Deletions[0].UnknownTags.Set(extension.EndSessionsTag, nil)
	resp, err := req.RequestWith(ctx, c.kafka)
	if err == nil && len(resp.Results) != 1 {
		err = errNoResult
	}
	if err == nil {
		err = responseError(resp.Results[0].ErrorCode, resp.Results[0].ErrorMessage)
	}
	if errors.Is(err, kerr.ResourceNotFound) {
		return nil, noCredentialError(user, mechanisms)
	}
	if err != nil {
		return nil, fmt.Errorf("user %q: %w", user, err)
	}
	if tokens != nil {
		c.awaitToken(ctx, kadm.DelegationToken{TokenID: tokens[0].ID}, false)
	}
	return []Credential{{User: user, OnlyTokens: true}}, nil
}

// tokensOf returns the delegation tokens that a user owns or has requested, as far as the caller can list them.
func (c *Client) tokensOf(ctx context.Context, user string) (tokens []Token) {
	all, _ := c.ListTokens(ctx, false)
	for _, t := range all {
		if principal := string(security.User(user)); t.Owner == principal || t.Requester == principal {
			tokens = append(tokens, t)
		}
	}
	return tokens
}

// LastUserWarning returns a warning if removing a user leaves a mechanism without users, and otherwise "". It also returns
// "" if the users cannot be listed, because the removal does not need that permission.
func (c *Client) LastUserWarning(ctx context.Context, user string, mechanisms []scram.Mechanism) string {
	all, _ := c.ListUsers(ctx)
	var emptied []string
	for _, m := range mechanisms {
		users := slices.DeleteFunc(slices.Clone(all), func(u Credential) bool { return u.Mechanism != m.String() })
		if len(users) == 1 && users[0].User == user {
			emptied = append(emptied, m.String())
		}
	}
	if emptied == nil {
		return ""
	}
	return fmt.Sprintf("%q is the last user of %s. If no other way to authenticate is left, restart the controllers with --add-scram.",
		user, strings.Join(emptied, " and "))
}

func noCredentialError(user string, mechanisms []scram.Mechanism) error {
	return AbsentError(fmt.Sprintf("user %q has no credential for %v", user, mechanisms))
}

func firstUserError(results kadm.AlteredUserSCRAMs, err error) error {
	for _, u := range results {
		if u.Err != nil {
			return userError(u.User, u.Err, u.ErrMessage)
		}
	}
	return err
}
