package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/extension/undeletion"
)

const (
	// skippingGroupsTimeout keeps a hanging coordinator from delaying an undelete for long.
	skippingGroupsTimeout = 5 * time.Second
	skippingGroupsShown   = 20
)

// warnOfSkippingGroups names the groups that will not read the records that an undelete brings back. It must run before the
// undelete, because that lowers the log start offsets.
func warnOfSkippingGroups(c *call, topics []undeletion.Records) {
	topics = slices.DeleteFunc(slices.Clone(topics), func(t undeletion.Records) bool { return t.Offsets == 0 })
	if len(topics) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(c.ctx, skippingGroupsTimeout)
	defer cancel()
	byTopic, err := c.client.GroupsPastDeletedRecords(ctx)
	for _, t := range topics {
		groups := byTopic[t.Topic]
		if len(groups) == 0 {
			continue
		}
		names := fmt.Sprintf("%q", groups[:min(len(groups), skippingGroupsShown)])
		if more := len(groups) - skippingGroupsShown; more > 0 {
			names += fmt.Sprintf(" and %d more", more)
		}
		c.warn(fmt.Sprintf("the groups %s are past the deleted records of %s, and may have skipped them; "+
			`to read those records, a group needs "gregor groups reset"`, names, t.Topic))
	}
	if err != nil {
		c.warn("cannot tell for all groups whether they are past the deleted records: " + admin.ErrorText(err))
	}
}
