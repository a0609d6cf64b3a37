package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/client/advertised"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/security/visibility"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A restoreTarget is what decides the readers in the cluster that gets the topics.
type restoreTarget struct {
	policy   acl.Policy
	isOrigin bool              // the backup is of this cluster
	names    map[string]string // of its topics, by ID
}

// widerAccess returns a problem for each topic that would have more readers than its original. The command checks this,
// and not a broker, because only the command has the backup.
func (r *topicRestorer) widerAccess(ctx context.Context) ([]string, error) {
	if r.AllowWiderAccess {
		return nil, nil
	}
	target, err := r.readTarget(ctx)
	if errors.Is(err, kerr.ClusterAuthorizationFailed) {
		return []string{"you need Describe on the cluster to compare its ACLs with those of the backup, or --" + acl.WiderAccessFlag}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("cannot compare the cluster's ACLs with those of the backup: %w", err)
	}
	var found []*acl.Widening
	for _, t := range r.Snapshot.Topics {
		as := t.Name + r.Suffix
		if w := acl.Widens(target.original(r.Snapshot, t, as), target.policy.Of(as)); w != nil {
			found = append(found, w)
		}
	}
	return acl.Summarize(found), nil
}

// original returns who may read the original of a topic that is restored under the name as. In the cluster of the backup,
// the ACLs may have changed since.
func (c *restoreTarget) original(s *archive.Snapshot, t *archive.Topic, as string) acl.Access {
	name, exists := c.names[t.ID]
	switch {
	case !c.isOrigin:
		return s.Access(t)
	case exists:
		return c.policy.Of(name)
	}
	return c.policy.OfRestored(s.Access(t), as)
}

func (r *topicRestorer) readTarget(ctx context.Context) (*restoreTarget, error) {
	cluster, err := r.c.adm().Metadata(ctx)
	if err != nil {
		return nil, err
	}
	if len(cluster.Brokers) == 0 {
		return nil, errors.New("the cluster lists no broker")
	}
	history, err := advertised.HistoryID(ctx, r.c.kafka)
	if err != nil {
		return nil, err
	}
	// The cluster ID is not enough, because restored clusters keep it and images have a default one.
	target := &restoreTarget{isOrigin: history != "" && history == r.Snapshot.HistoryID, names: map[string]string{}}
	for name, t := range cluster.Topics {
		target.names[uuid.UUID(t.ID).String()] = name
	}
	list, err := r.c.allBindings(ctx)
	hasAuthorizer := !errors.Is(err, kerr.SecurityDisabled)
	if err != nil && hasAuthorizer {
		return nil, err
	}
	target.policy.ACLs = acl.IndexOf(list)
	for _, b := range cluster.Brokers {
		target.policy.Settings, err = visibility.AccessSettings(ctx, r.c.kafka, b.NodeID)
		target.policy.Enforced = hasAuthorizer
		if target.isOrigin { // its listeners are the same for all topics
			target.policy.Logins = acl.LoginsUnknown
		}
		if errors.Is(err, kerr.ClusterAuthorizationFailed) {
			// The caller is no super user, and the broker requires Read on the new topics. For one without ACLs, only this
			// setting can allow that.
			target.policy.AllowEveryone = slices.ContainsFunc(r.Snapshot.Topics, func(t *archive.Topic) bool {
				return len(target.policy.ACLs.OfTopic(t.Name+r.Suffix)) == 0
			})
			return target, nil
		}
		if err == nil {
			break
		}
	}
	return target, err
}
