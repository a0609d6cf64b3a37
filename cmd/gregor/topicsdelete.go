package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/extension/undeletion"
	"github.com/gregor-kafka/gregor/internal/human"
	"github.com/gregor-kafka/gregor/internal/uuid"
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
		Example: "  gregor topics delete orders\n  gregor topics delete leaked-passwords --purge",
		PreRunE: func(_ *cobra.Command, args []string) error {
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
}

func deleteTopics(c *call, purge bool) error {
	plan, err := c.client.PlanTopicDeletion(c.ctx, purge, c.args...)
	if err != nil {
		return err
	}
	preview := func(c *call) ([]admin.Change, error) { return c.client.PreviewDeleteTopics(c.ctx, c.args...) }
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
	case c.format == render.Text && isTerminal(c.out):
		mentionUndelete(c, deleted)
	}
	return err
}

// mentionUndelete tells the user if the cluster keeps the deleted topics. That is only a hint, so it ignores errors.
func mentionUndelete(c *call, deleted []string) {
	ctx, cancel := context.WithTimeout(c.ctx, time.Second)
	defer cancel()
	l, err := c.client.ListDeletedTopics(ctx)
	if err == nil && slices.ContainsFunc(l.Topics, func(t undeletion.Topic) bool { return slices.Contains(deleted, t.Name) }) {
		c.notice("gregor topics list --deleted shows until when gregor topics undelete can undo this")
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
	var name string
	var id uuid.UUID
	cmd := f.add(&cobra.Command{
		Use: "undelete TOPIC", Short: "Bring back a deleted topic with its records, configs and group offsets", Args: cobra.ExactArgs(1),
		Long: `Bring back a topic that is in its grace period, with the same topic ID, offsets, configs, remote segments and
group offsets. "gregor topics list --deleted" lists those topics.

If a partition has no complete copy on a running broker, the command fails and changes nothing. If another topic
has the name by now, choose a new one with --as, or delete the other topic first.`,
		Example: "  gregor topics undelete orders\n  gregor topics undelete orders --as orders-old",
	}, func(c *call) error {
		t, err := c.client.FindDeletedTopic(c.ctx, c.args[0], id)
		if err != nil {
			return err
		}
		u, err := c.client.UndeleteTopic(c.ctx, t, name, c.dryRun())
		switch {
		case err != nil:
			return err
		case c.dryRun():
			return errors.Join(writeUndeleted(c, render.UndeletePlan, u), c.say(dryRunNotice))
		}
		return writeUndeleted(c, render.Undeleted, u)
	})
	cmd.Flags().StringVar(&name, "as", "", "the `name` that the topic gets, instead of its own")
	cmd.Flags().Bool("dry-run", false, "check that the topic can be undeleted, and change nothing")
	addTopicIDFlag(cmd, &id, "the topic `ID`, if several deleted topics have the name")
}

// listDeletedTopics is `topics list --deleted`.
func listDeletedTopics(c *call, onlyNames bool) error {
	l, err := c.client.ListDeletedTopics(c.ctx)
	if err != nil {
		return err
	}
	if l.Stale != "" {
		fmt.Fprintln(c.cmd.ErrOrStderr(), "warning: the list may be outdated:", human.Printable(l.Stale))
	}
	if l.Disabled != "" {
		fmt.Fprintln(c.cmd.ErrOrStderr(), "warning: a topic that is deleted now cannot be undeleted:", human.Printable(l.Disabled))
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
