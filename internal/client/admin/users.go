package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/security/scram"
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

// RemoveUser deletes a user's credentials for the given mechanisms, and returns those that it deleted. It fails if the
// user has none of them.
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
	if removed == nil {
		return nil, noCredentialError(user, mechanisms)
	}
	c.awaitCredentials(ctx, user, gone)
	slices.SortFunc(removed, compareMechanisms)
	return removed, nil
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
