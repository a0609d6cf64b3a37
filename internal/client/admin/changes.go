package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A Change describes what an operation would do to one resource. The Preview methods return changes without making them,
// and fail where they can tell that the operation would fail.
type Change struct {
	Resource string  `json:"resource"`
	Old      *string `json:"old"` // nil if the resource does not exist yet
	New      *string `json:"new"` // nil if the resource is deleted

	UsedBy string `json:"usedBy,omitempty"` // lines about the clients that a deletion affects
}

func deletion(resource, old string) Change { return Change{Resource: resource, Old: &old} }

func (c Change) usedBy(by UsedBy) Change {
	c.UsedBy = by.String()
	return c
}

// PreviewDeleteTopics returns what DeleteTopics would delete.
func (c *Client) PreviewDeleteTopics(ctx context.Context, names ...string) (list []Change, _ error) {
	topics, err := c.DescribeTopics(ctx, names...)
	usage := c.LoadUsage(ctx)
	for _, t := range topics {
		if rejection := checkUnprotected(&t); rejection != nil {
			err = errors.Join(err, rejection)
			continue
		}
		var records int64
		known := true
		for _, p := range t.Partitions {
			records += p.End - p.Start
			known = known && p.Start != Unknown && p.End != Unknown
		}
		old := human.Count(len(t.Partitions), "partition")
		if known {
			old += ", up to " + human.Count(records, "record")
		}
		list = append(list, deletion("topic "+t.Name, old).usedBy(usage.OfTopic(t.Name)))
	}
	return list, err
}

// PreviewDeleteGroups returns what DeleteGroups would delete.
func (c *Client) PreviewDeleteGroups(ctx context.Context, ids ...string) (list []Change, err error) {
	groups, listErr := c.ListGroups(ctx)
	for _, id := range ids {
		i, exists := slices.BinarySearchFunc(groups, id, func(g Group, id string) int { return strings.Compare(g.Group, id) })
		if !exists && listErr != nil {
			return nil, listErr
		}
		if !exists {
			err = errors.Join(err, AbsentError(fmt.Sprintf("group %q does not exist", id)))
			continue
		}
		if state := groups[i].State; state != "Empty" && state != "" { // brokers before Kafka 2.6 report no state
			err = errors.Join(err, fmt.Errorf("group %q is not empty (%s): stop its consumers first", id, state))
			continue
		}
		offsets, failure := c.groupOffsets(ctx, &groups[i])
		if failure != nil {
			return list, errors.Join(err, failure)
		}
		noun := "committed offset"
		if groups[i].Type == ShareGroup {
			noun = "start offset"
		}
		list = append(list, deletion("group "+id, human.Count(len(offsets), noun)))
	}
	return list, err
}

// PreviewDeleteOffsets returns the committed offsets that DeleteOffsets would delete.
func (c *Client) PreviewDeleteOffsets(ctx context.Context, id string, topics ...string) (list []Change, _ error) {
	in, err := c.partitionsOf(ctx, topics)
	if err != nil {
		return nil, err
	}
	g, err := c.group(ctx, id)
	if err == nil && g.Type == ShareGroup {
		err = c.checkShareDeletion(ctx, g, in)
	}
	if err != nil {
		return nil, err
	}
	offsets, err := c.groupOffsets(ctx, g)
	for _, p := range slices.SortedFunc(maps.Keys(offsets), topic.Partition.Compare) {
		if in.Lookup(p.Topic, p.Partition) {
			list = append(list, deletion("offset of "+p.String(), fmt.Sprint(offsets[p].offset)))
		}
	}
	return list, err
}

func (c *Client) committedOffsets(ctx context.Context, id string) (kadm.OffsetResponses, error) {
	offsets, err := c.adm().FetchOffsets(ctx, id)
	if err != nil {
		return nil, fmt.Errorf("group %q: %w", id, err)
	}
	return offsets, nil
}

// PreviewRemoveACLs returns what RemoveACL would delete for each of the bindings.
func (c *Client) PreviewRemoveACLs(ctx context.Context, bindings []acl.Binding) (list []Change, _ error) {
	all, err := c.allBindings(ctx)
	if err != nil {
		return nil, err
	}
	usage := c.LoadUsage(ctx)
	for _, b := range bindings {
		if slices.Contains(all, b) {
			list = append(list, deletion("ACL", b.String()).usedBy(usage.OfACL(b)))
		} else {
			err = errors.Join(err, aclError(b, errNoACL))
		}
	}
	return list, err
}

// PreviewRemoveUser returns the credentials that RemoveUser would delete.
func (c *Client) PreviewRemoveUser(ctx context.Context, user string, mechanisms []scram.Mechanism) (list []Change, _ error) {
	credentials, err := c.ListUsers(ctx, user)
	if errors.Is(err, kerr.ResourceNotFound) && len(mechanisms) > 1 {
		for _, t := range c.tokensOf(ctx, user) {
			list = append(list, deletion("user "+user, "delegation token "+t.ID))
		}
		if list != nil {
			return list, nil
		}
	}
	if err != nil {
		return nil, err
	}
	for _, credential := range credentials {
		if slices.ContainsFunc(mechanisms, func(m scram.Mechanism) bool { return m.String() == credential.Mechanism }) {
			list = append(list, deletion("user "+user, credential.Mechanism+" credential"))
		}
	}
	if list == nil {
		return nil, noCredentialError(user, mechanisms)
	}
	list[0] = list[0].usedBy(c.LoadUsage(ctx).OfUser(user))
	return list, nil
}

// PreviewExpireToken returns the expiry time that ExpireToken would set.
func (c *Client) PreviewExpireToken(ctx context.Context, id string, period time.Duration) ([]Change, error) {
	t, err := c.token(ctx, id)
	if err != nil {
		return nil, err
	}
	expiry := time.Now().Add(period)
	if expiry.After(t.MaxTimestamp) {
		expiry = t.MaxTimestamp
	}
	return []Change{{Resource: "expiry of token " + id, Old: new(t.ExpiryTimestamp.Format(time.RFC3339)), New: new(expiry.Format(time.RFC3339))}}, nil
}

// PreviewAbortTransaction returns the transaction that AbortTransaction would abort.
func (c *Client) PreviewAbortTransaction(ctx context.Context, p topic.Partition, firstOffset int64) ([]Change, error) {
	h, err := c.hangingAt(ctx, p, firstOffset)
	if err != nil {
		return nil, err
	}
	return []Change{{Resource: fmt.Sprintf("transaction of producer %d in %v at offset %d", h.ProducerID, p, firstOffset), Old: new("open"), New: new("aborted")}}, nil
}
