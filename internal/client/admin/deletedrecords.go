package admin

import (
	"context"
	"fmt"

	"github.com/gregor-kafka/gregor/internal/extension/undeletion"
)

// DeletedRecords lists the topics whose former settings the brokers still apply, so that a change can be undone.
type DeletedRecords struct {
	Topics   []undeletion.Records
	Silent   []int32 // brokers that have not responded, and may know of further changes
	Disabled string  // why the records that are deleted now have no grace period
}

// ListDeletedRecords returns the topics that the user may describe.
func (c *Client) ListDeletedRecords(ctx context.Context) (DeletedRecords, error) {
	response, err := c.callDeleted(ctx, undeletion.Request{Action: undeletion.ListRecords})
	return DeletedRecords{Topics: response.Records, Silent: response.Silent, Disabled: response.Disabled}, err
}

// UndeleteRecords undoes the change of a topic's settings, and brings back the records that it has deleted. It returns
// what it has done.
func (c *Client) UndeleteRecords(ctx context.Context, t undeletion.Records) (undeletion.Records, error) {
	return c.changeRecords(ctx, undeletion.UndeleteRecords, "undelete", t)
}

// PurgeRecords confirms the change of a topic's settings, and ends the grace period of the records that it deletes. It
// returns what it has done.
func (c *Client) PurgeRecords(ctx context.Context, t undeletion.Records) (undeletion.Records, error) {
	return c.changeRecords(ctx, undeletion.PurgeRecords, "purge", t)
}

func (c *Client) changeRecords(ctx context.Context, action undeletion.Action, verb string, t undeletion.Records) (undeletion.Records, error) {
	response, err := c.callDeleted(ctx, undeletion.Request{Action: action, Topic: t.Topic, ID: t.ID})
	if err == nil && len(response.Records) != 1 {
		err = errNoDeletedResult
	}
	if err != nil {
		return t, fmt.Errorf("cannot %s the records of topic %s: %w", verb, t.Topic, err)
	}
	return response.Records[0], nil
}
