package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// ErrNodeUser is the reason why a change would cut off the nodes from each other.
var ErrNodeUser = errors.New(`first move the nodes to another user, as in "Change the password of the nodes" in docs/security.md`)

// CheckRemoveUser returns ErrNodeUser if a broker logs in to other nodes with one of the credentials. It asks all online
// brokers, because they differ while they move to another user. Apache Kafka does not tell.
func (c *Client) CheckRemoveUser(ctx context.Context, user string, mechanisms []scram.Mechanism) error {
	ctx, cancel := context.WithTimeout(ctx, propagationTimeout) // a broker that hangs must not delay a revocation
	defer cancel()
	ids, _ := c.onlineBrokers(ctx) // the change itself reports an unreachable cluster
	uses := make([]bool, len(ids))
	c.eachBroker(ids, func(i int, broker kmsg.Requestor) {
		stored, _ := describePassword(ctx, broker, user, nil)
		uses[i] = slices.ContainsFunc(mechanisms, func(m scram.Mechanism) bool { return stored[m].UsedByNode })
	})
	if i := slices.Index(uses, true); i >= 0 {
		return fmt.Errorf("broker %d logs in to the other nodes as %q, so this change would stop replication and writes; %w", ids[i], user, ErrNodeUser)
	}
	return nil
}

// CheckSetPassword returns ErrNodeUser if SetPassword would change a password with which a broker logs in to other nodes.
func (c *Client) CheckSetPassword(ctx context.Context, user string, password security.Secret, mechanisms []scram.Mechanism, endSessions bool) error {
	stored, err := c.ComparePassword(ctx, user, password)
	if Denied(err) { // the change itself reports a missing permission
		return nil
	}
	if err != nil {
		return err
	}
	changed := slices.DeleteFunc(AffectedMechanisms(stored, mechanisms, endSessions), func(m scram.Mechanism) bool {
		return !stored[m].Compared || stored[m].Matches
	})
	if len(changed) == 0 {
		return nil
	}
	return c.CheckRemoveUser(ctx, user, changed)
}
