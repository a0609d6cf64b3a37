package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/extension/undeletion"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// deletedTopic and undeletedTopic print the ID as --id takes it. Between nodes, it is an array of numbers.
type (
	deletedTopic struct {
		undeletion.Topic
		ID string `json:"id"`
	}
	undeletedTopic struct {
		*undeletion.Undeleted
		ID string `json:"id"`
	}
)

func writeUndeleted(c *call, text func(*undeletion.Undeleted) string, u *undeletion.Undeleted) error {
	return write(c, func(undeletedTopic) string { return text(u) }, undeletedTopic{u, u.ID.String()})
}

// addTopicIDFlag adds --id, which chooses among the deleted topics with one name.
func addTopicIDFlag(cmd *cobra.Command, id *uuid.UUID, help string) {
	cmd.Flags().Func("id", help, func(text string) (err error) {
		*id, err = uuid.Parse(text)
		if err != nil || id.IsZero() {
			return errors.New("want a topic ID from gregor topics list --deleted")
		}
		return nil
	})
}

func addTopicsDelete(f *adminFamily) {
	var purge bool
	var id uuid.UUID
	cmd := f.add(&cobra.Command{
		Use: "delete TOPIC...", Short: "Delete topics and their data", Args: cobra.MinimumNArgs(1),
		Long: `Delete topics. Clients see that at once, but gregor keeps the data for a grace period, by default one hour, in
which "gregor topics undelete" brings a topic back. --purge skips the grace period. With --id, it ends the grace
period of a topic that is already deleted.

A topic with the config gregor.deletion.protection=true cannot be deleted.`,
		Example: "  gregor topics delete orders\n  gregor topics delete leaked-passwords --purge\n  gregor topics delete --regex 'test-.*' --if-exists",
		PreRunE: func(cmd *cobra.Command, args []string) error {
			for _, name := range args {
				if isSet(cmd, "if-exists") && !isSet(cmd, "regex") && isPattern(name) {
					return fmt.Errorf("%q is not a topic name; a pattern needs --regex", name)
				}
			}
			if !id.IsZero() && (!purge || len(args) > 1) {
				return errors.New("--id needs --purge and the name of one deleted topic")
			}
			return nil
		},
	}, func(c *call) error {
		if !id.IsZero() {
			return purgeDeletedTopic(c, id)
		}
		return deleteTopics(c, purge)
	})
	cmd.Flags().BoolVar(&purge, "purge", false, "delete the data at once, so that the topic cannot be undeleted")
	addTopicIDFlag(cmd, &id, "with --purge, the topic `ID` of a topic that is already deleted")
	addChangeFlags(cmd)
	addRegexFlag(cmd)
	excludeFlags(cmd, "regex", "id")
}

func isPattern(name string) bool { return strings.ContainsAny(name, "*?+|[(^$") }

func deleteTopics(c *call, purge bool) error {
	if isSet(c.cmd, "regex") {
		names, err := c.client.ListTopics(c.ctx, false)
		if err == nil {
			c.args, err = matching(c, "topic", names, func(name string) string { return name })
		}
		if err != nil {
			return err
		}
	} else if slices.ContainsFunc(c.args, isPattern) {
		c.notice("a pattern needs --regex, as in --regex 'test-.*'")
	}
	plan, err := c.client.PlanTopicDeletion(c.ctx, purge, c.args...)
	if err != nil {
		return err
	}
	topics, missing := plan.Topics()
	if len(topics) == 0 {
		return show(render.DeletedTopics, func(*call) ([]string, error) { return nil, missing })(c)
	}
	preview := func(c *call) ([]admin.Change, error) {
		var names []string
		for _, t := range topics {
			names = append(names, t.Name)
		}
		list, err := c.client.PreviewDeleteTopics(c.ctx, names...)
		return list, errors.Join(missing, err)
	}
	if ok, err := approve(c, render.Changes, preview); !ok {
		return err
	}
	var deleted []string
	err = show(render.DeletedTopics, func(c *call) (_ []string, err error) {
		deleted, err = c.client.ApplyTopicDeletion(c.ctx, plan)
		return deleted, err
	})(c)
	switch {
	case len(deleted) == 0:
	case purge:
		c.warn(c.client.PurgeDelay(c.ctx))
	case c.format == render.Text:
		mentionUndelete(c, topics)
	}
	return err
}

// mentionUndelete tells the user if the cluster keeps these topics, rather than earlier ones with their names. That is only a hint,
// so it ignores errors.
func mentionUndelete(c *call, topics []admin.TopicOutline) {
	ctx, cancel := context.WithTimeout(c.ctx, hintTimeout)
	defer cancel()
	l, err := c.client.ListDeletedTopics(ctx)
	if err != nil || l.Disabled != "" {
		return
	}
	ids := map[uuid.UUID]bool{}
	for _, t := range topics {
		ids[t.ID] = true
	}
	kept := slices.DeleteFunc(slices.Clone(l.Topics), func(t undeletion.Topic) bool { return !ids[t.ID] })
	switch {
	case len(kept) == 1:
		args := kept[0].Name
		if slices.ContainsFunc(l.Topics, func(t undeletion.Topic) bool { return t.Name == kept[0].Name && !ids[t.ID] }) {
			args += " --id=" + kept[0].ID.String()
		}
		c.notice(fmt.Sprintf("%q brings it back until %s", "gregor topics undelete "+args, kept[0].Expires.Local().Format(time.DateTime)))
	case len(kept) > 1:
		c.notice(fmt.Sprintf(`"gregor topics undelete" can bring back %d topics; "gregor topics list --deleted" shows until when`, len(kept)))
	}
}

func purgeDeletedTopic(c *call, id uuid.UUID) error {
	t, err := c.client.FindDeletedTopic(c.ctx, c.args[0], id)
	if err != nil {
		return err
	}
	plan := []admin.Change{{Resource: "deleted topic " + t.Name, Old: new(human.Count(t.Partitions, "partition"))}}
	return destructive(render.Changes, func(*call) ([]admin.Change, error) { return plan, nil }, func(c *call) error {
		if err := c.client.PurgeDeletedTopic(c.ctx, t.Name, t.ID); err != nil {
			return err
		}
		return write(c, func(deletedTopic) string { return render.PurgedTopic(t) }, deletedTopic{t, t.ID.String()})
	})(c)
}

func addTopicsUndelete(f *adminFamily) {
	var o admin.UndeleteOptions
	var id uuid.UUID
	cmd := f.add(&cobra.Command{
		Use: "undelete TOPIC", Short: "Bring back a deleted topic with its records, configs and group offsets", Args: cobra.ExactArgs(1),
		Long: `Bring back a topic that is in its grace period, with the same topic ID, offsets, configs, remote segments and
group offsets. "gregor topics list --deleted" lists those topics.

If a partition has no complete copy on a running broker, the command fails and changes nothing. If another topic
has the name by now, choose a new one with --as, or delete the other topic first. It also fails if the ACLs
would give the topic more readers than it had.`,
		Example: "  gregor topics undelete orders\n  gregor topics undelete orders --as orders-old\n  gregor topics undelete --regex 'orders-.*'",
	}, func(c *call) error {
		if isSet(c.cmd, "regex") {
			return undeleteMatching(c, o)
		}
		t, err := c.client.FindDeletedTopic(c.ctx, c.args[0], id)
		if err != nil {
			return err
		}
		o.ValidateOnly = c.dryRun()
		u, err := c.client.UndeleteTopic(c.ctx, t, o)
		switch {
		case err != nil:
			return err
		case c.dryRun():
			return errors.Join(writeUndeleted(c, render.UndeletePlan, u), c.say(dryRunNotice))
		}
		return writeUndeleted(c, render.Undeleted, u)
	})
	cmd.Flags().StringVar(&o.As, "as", "", "the `name` that the topic gets, instead of its own")
	addWiderAccessFlag(cmd.Flags(), &o.AllowWiderAccess)
	addTopicIDFlag(cmd, &id, "the topic `ID`, if several deleted topics have the name")
	addChangeFlags(cmd)
	addRegexFlag(cmd)
	excludeFlags(cmd, "regex", "id", "as")
}

// undeleteMatching undeletes the topics that match the argument. It reports those that cannot be undeleted, and continues with the others.
func undeleteMatching(c *call, o admin.UndeleteOptions) error {
	l, err := c.client.ListDeletedTopics(c.ctx)
	if err != nil {
		return err
	}
	if l.Stale != "" {
		return fmt.Errorf("the list of deleted topics is not current: %s", l.Stale)
	}
	topics, err := matching(c, "deleted topic", l.Topics, func(t undeletion.Topic) string { return t.Name })
	if err != nil {
		return err
	}
	copies := map[string]int{}
	for _, t := range topics {
		copies[t.Name]++
	}
	c.unlimited("the topics to be undeleted")
	var failures error
	undelete := func(validateOnly bool) (done []undeletedTopic) {
		topics = slices.DeleteFunc(topics, func(t undeletion.Topic) bool {
			if copies[t.Name] > 1 {
				failures = errors.Join(failures, fmt.Errorf("%d deleted topics have the name %s; undelete one by its name and --id", copies[t.Name], t.Name))
				return true
			}
			o.ValidateOnly = validateOnly
			u, err := c.client.UndeleteTopic(c.ctx, t, o)
			failures = errors.Join(failures, err)
			if err == nil {
				done = append(done, undeletedTopic{u, u.ID.String()})
			}
			return err != nil
		})
		return done
	}
	plan := undelete(true)
	if plan == nil {
		return failures
	}
	ok, err := approve(c, eachUndeleted(render.UndeletePlan), func(*call) ([]undeletedTopic, error) { return plan, nil })
	if ok {
		err = write(c, eachUndeleted(render.Undeleted), undelete(false))
	}
	return errors.Join(failures, err)
}

func eachUndeleted(text func(*undeletion.Undeleted) string) func([]undeletedTopic) string {
	return func(list []undeletedTopic) string {
		var b strings.Builder
		for _, t := range list {
			b.WriteString(text(t.Undeleted))
		}
		return b.String()
	}
}

// listDeletedTopics is `topics list --deleted`.
func listDeletedTopics(c *call, onlyNames bool) error {
	l, err := c.client.ListDeletedTopics(c.ctx)
	if err != nil {
		return err
	}
	if l.Stale != "" {
		fmt.Fprintln(c.cmd.ErrOrStderr(), "warning: the list may be stale:", human.Printable(l.Stale))
	}
	if l.Disabled != "" {
		fmt.Fprintln(c.cmd.ErrOrStderr(), "warning: a topic that is deleted now cannot be undeleted:", human.Printable(l.Disabled))
	}
	if !onlyNames && c.format == render.Text {
		defer mentionDeletedRecords(c)
	}
	if !onlyNames {
		var list []deletedTopic
		for _, t := range l.Topics {
			list = append(list, deletedTopic{t, t.ID.String()})
		}
		return write(c, func([]deletedTopic) string { return render.KeptTopics(l.Topics) }, list)
	}
	var names []string
	for _, t := range l.Topics {
		names = append(names, t.Name)
	}
	return write(c, render.TopicNames, slices.Compact(names))
}
