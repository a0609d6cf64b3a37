package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/extension/undeletion"
)

// deletedRecords prints the topic ID as the other commands do.
type deletedRecords struct {
	undeletion.Records
	ID string `json:"id"`
}

// A recordsChange is what undelete-records and purge-records differ in.
type recordsChange struct {
	applies      func(undeletion.Records) bool     // nil stands for all topics
	warn         func(*call, []undeletion.Records) // runs before the plan is shown; may be nil
	plan, result func(undeletion.Records) string
	apply        func(*admin.Client, context.Context, undeletion.Records) (undeletion.Records, error)
}

func addTopicsUndeleteRecords(f *adminFamily) {
	cmd := f.add(&cobra.Command{
		Use: "undelete-records TOPIC...", Short: "Undo a change of retention, and bring back the records that it deleted", Args: cobra.MinimumNArgs(1),
		Long: `Bring back the records that only a changed retention.ms, retention.bytes or cleanup.policy has deleted, at their
offsets. The brokers keep them for the grace period of deleted topics, by default one hour. If the change is still in
effect, the command sets the former values as configs of the topic.

Groups that have skipped the records stay where they are; see "gregor groups reset". Records that
"gregor topics delete-records" has deleted do not come back.`,
		Example: "  gregor topics undelete-records orders\n  gregor topics undelete-records --regex '.*' --dry-run",
	}, recordsChange{
		applies: undeletion.Records.CanUndo,
		warn:    warnOfSkippingGroups,
		plan:    render.UndeleteRecordsPlan,
		result:  render.UndeletedRecords,
		apply:   (*admin.Client).UndeleteRecords,
	}.run)
	addChangeFlags(cmd)
	addRegexFlag(cmd)
}

func addTopicsPurgeRecords(f *adminFamily) {
	cmd := f.add(&cobra.Command{
		Use: "purge-records TOPIC...", Short: "Confirm a change of retention, and end the grace period of its records", Args: cobra.MinimumNArgs(1),
		Long: `End the grace period of the records that a changed setting deletes. The topic's current settings then apply at
once, to compaction too, and "gregor topics undelete-records" cannot bring the records back. Their files go after
file.delete.delay.ms, by default a minute.`,
		Example: "  gregor topics purge-records orders",
	}, recordsChange{plan: render.PurgeRecordsPlan, result: render.PurgedRecords, apply: (*admin.Client).PurgeRecords}.run)
	addChangeFlags(cmd)
	addRegexFlag(cmd)
}

// run changes the topics of the arguments. It reports those that fail, and continues with the others.
func (change recordsChange) run(c *call) error {
	topics, failures := change.selectTopics(c)
	if len(topics) == 0 {
		return failures
	}
	if change.warn != nil {
		change.warn(c, topics)
	}
	var plan []deletedRecords
	for _, t := range topics {
		plan = append(plan, deletedRecords{t, t.ID.String()})
	}
	ok, err := approve(c, eachRecords(change.plan), func(*call) ([]deletedRecords, error) { return plan, nil })
	if !ok {
		return errors.Join(failures, err)
	}
	c.unlimited("the brokers")
	var done []deletedRecords
	for _, t := range topics {
		result, err := change.apply(c.client, c.ctx, t)
		if err == nil {
			done = append(done, deletedRecords{result, result.ID.String()})
		}
		failures = errors.Join(failures, err)
	}
	return errors.Join(failures, write(c, eachRecords(change.result), done))
}

// selectTopics returns the topics of the arguments, and an error for each argument that has none.
func (change recordsChange) selectTopics(c *call) (selected []undeletion.Records, failures error) {
	l, err := c.client.ListDeletedRecords(c.ctx)
	if err != nil {
		return nil, err
	}
	switch {
	case l.Disabled != "":
		c.warn("records that are deleted now have no grace period: " + l.Disabled)
	case len(l.Silent) > 0:
		c.warn(fmt.Sprintf("the brokers %v do not respond, and may know of further changes", l.Silent))
	}
	all := slices.Clone(l.Topics)
	if change.applies != nil {
		l.Topics = slices.DeleteFunc(l.Topics, func(t undeletion.Records) bool { return !change.applies(t) })
	}
	if isSet(c.cmd, "regex") {
		return matching(c, "topic with deleted records", l.Topics, func(t undeletion.Records) string { return t.Topic })
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(c.args))) {
		i := slices.IndexFunc(l.Topics, func(t undeletion.Records) bool { return t.Topic == name })
		if i >= 0 {
			selected = append(selected, l.Topics[i])
			continue
		}
		why := "see gregor topics list --deleted"
		if slices.ContainsFunc(all, func(t undeletion.Records) bool { return t.Topic == name && !t.Compaction.IsZero() }) {
			why = "its compaction is still waiting, and gregor cluster health shows how to set the former configs"
		}
		failures = errors.Join(failures, admin.AbsentError(fmt.Sprintf("topic %s has no deleted records in a grace period; %s", name, why)))
	}
	return selected, c.skipAbsent(failures)
}

func eachRecords(text func(undeletion.Records) string) func([]deletedRecords) string {
	return func(list []deletedRecords) string {
		var b strings.Builder
		for _, t := range list {
			b.WriteString(text(t.Records))
		}
		return b.String()
	}
}

// mentionDeletedRecords adds the topics with deleted records to the list of deleted topics. That is only a hint, so it
// ignores errors.
func mentionDeletedRecords(c *call) {
	ctx, cancel := context.WithTimeout(c.ctx, hintTimeout)
	defer cancel()
	l, err := c.client.ListDeletedRecords(ctx)
	if err != nil {
		return
	}
	for _, t := range l.Topics {
		c.notice(render.KeptRecords(t))
	}
	if slices.ContainsFunc(l.Topics, undeletion.Records.CanUndo) {
		c.notice(`"gregor topics undelete-records TOPIC" undoes a change`)
	}
}
