package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// positionHelp lists the forms that admin.ParsePosition accepts.
const positionHelp = "beginning, end, earliest-local (the first offset that is not only in tiered storage), an offset (42), a number of records before the end (-10), a duration before now (90m) or a time (2026-11-30T08:00:00Z, or @1795000000000 in milliseconds)"

// noteZones shows on standard error how the times without a zone were read. A position may be nil.
func noteZones(cmd *cobra.Command, positions ...*admin.Position) {
	for _, p := range positions {
		if p != nil && p.ZoneNote() != "" {
			fmt.Fprintln(cmd.ErrOrStderr(), p.ZoneNote())
		}
	}
}

func groupsCommand() *cobra.Command {
	f := newAdminFamily("groups", "List groups, show their lag, and reset or delete their offsets")
	f.Long = f.Short + `. The commands work with classic,
consumer, share and streams groups. To show or change the configs of a group, use "gregor configs" with group:ID.`
	addGroupsList(f)
	addGroupsDescribe(f)
	addGroupsReset(f)
	deleteGroups := f.add(&cobra.Command{
		Use: "delete GROUP...", Short: "Delete empty groups and their offsets", Args: cobra.MinimumNArgs(1),
		Example: "  gregor groups delete old-billing\n  gregor groups delete --regex 'test-.*'",
	}, deleteNamedGroups)
	addRegexFlag(deleteGroups)
	deleteOffsets := f.add(&cobra.Command{
		Use: "delete-offsets GROUP TOPIC[:0,1,2]...", Short: "Delete a group's offsets for topics that no member subscribes to",
		Long: `Delete a group's offsets for topics that no member subscribes to. A share group must be empty, and its
offsets can be deleted only for whole topics.`,
		Args:    cobra.MatchAll(cobra.MinimumNArgs(2), selections(1, new([]admin.Selection))),
		Example: "  gregor groups delete-offsets billing refunds orders:0,1",
	}, func(c *call) error { return changeGroups(c, c.args[:1], nil, deleteGroupOffsets) })
	addChangeFlags(deleteGroups, deleteOffsets)
	return f.Command
}

func deleteNamedGroups(c *call) error {
	if !isSet(c.cmd, "regex") {
		return deleteGroupsByID(c)
	}
	ids, listErr := groupIDs(c.ctx, c.client)
	// A broker that cannot load all groups into its memory loads the others once some have been deleted.
	if listErr != nil && !admin.IsLoading(listErr) {
		return listErr
	}
	var err error
	c.args, err = matching(c, "group", ids, func(id string) string { return id })
	switch {
	case err != nil:
		return cmp.Or(listErr, err)
	case len(c.args) == 0 && listErr != nil:
		return listErr
	case len(c.args) == 0:
		return write(c, render.DeletedGroups, nil)
	}
	if listErr != nil {
		listErr = fmt.Errorf("further groups may match, so run the command again: %w", listErr)
	}
	return errors.Join(deleteGroupsByID(c), listErr)
}

func deleteGroupsByID(c *call) error {
	return changeGroups(c, c.args, nil, destructive(render.Changes,
		func(c *call) ([]admin.Change, error) {
			list, err := c.client.PreviewDeleteGroups(c.ctx, c.args...)
			shown := make(map[string]bool, len(list))
			for _, change := range list {
				shown[change.Resource] = true
			}
			// Only the groups in the preview are deleted, because the others may be created during the prompt.
			c.args = slices.DeleteFunc(slices.Clone(c.args), func(id string) bool { return !shown["group "+id] })
			return list, err
		},
		show(render.DeletedGroups, func(c *call) ([]string, error) { return c.client.DeleteGroups(c.ctx, c.args...) })))
}

func groupIDs(ctx context.Context, client *admin.Client) (ids []string, _ error) {
	groups, err := client.ListGroups(ctx)
	for _, g := range groups {
		ids = append(ids, g.Group)
	}
	return ids, incompleteList(err)
}

func deleteGroupOffsets(c *call) error {
	c.args = slices.Concat(c.args[:1], c.existing(c.args[1:], func(arg string) error {
		name, _, _ := strings.Cut(arg, ":")
		_, err := c.client.PinTopics(c.ctx, name)
		return err
	}))
	if len(c.args) == 1 {
		return write(c, render.DeletedOffsets, nil)
	}
	var confirmed []admin.TopicOutline
	preview := func(c *call) (_ []admin.Change, err error) {
		var names []string
		for _, arg := range c.args[1:] {
			name, _, _ := strings.Cut(arg, ":")
			names = append(names, name)
		}
		confirmed, err = c.client.PinTopics(c.ctx, names...)
		if err != nil {
			return nil, err
		}
		return c.client.PreviewDeleteOffsets(c.ctx, c.args[0], c.args[1:]...)
	}
	return destructive(render.Changes, preview, show(render.DeletedOffsets, func(c *call) ([]topic.Partition, error) {
		return c.client.WithPinnedTopics(confirmed).DeleteOffsets(c.ctx, c.args[0], c.args[1:]...)
	}))(c)
}

// outageBackoff is the time between two attempts to plan a change to groups.
const outageBackoff = 500 * time.Millisecond

// changeGroups runs plan, unless that is nil, and then change, without waiting for unrelated brokers that hang. Until --timeout,
// it waits for the coordinators and for the leaders that plan needs. It never repeats change, which may have taken effect.
func changeGroups(c *call, groups []string, plan, change action) error {
	if plan == nil {
		plan = func(c *call) error { return c.client.PingCoordinators(c.ctx, groups...) }
	}
	connected := c.client
	attempt := func() (planned bool, _ error) {
		client, release, err := connected.AvoidHanging(c.ctx, groups...)
		if err != nil {
			return false, err
		}
		defer release()
		c.client = client
		if err := plan(c); err != nil {
			return false, err
		}
		return true, change(c)
	}
	for first := true; ; first = false {
		planned, err := attempt()
		if planned || !admin.Recoverable(err) || c.ctx.Err() != nil {
			return err
		}
		if first {
			c.deadline.quiet()
			c.notice("waiting for the cluster to recover: " + human.Printable(err.Error()))
		}
		if err := backoff.Sleep(c.ctx, outageBackoff); err != nil {
			return err
		}
	}
}

func addGroupsDescribe(f *adminFamily) {
	var wait bool
	cmd := f.add(&cobra.Command{
		Use: "describe GROUP", Short: "Show the members, assignments and lag of a group", Args: cobra.ExactArgs(1),
		Long: `Show the members, assignments and lag of a group. LAG counts the unread offsets that the log still has, and
SECONDS is the age of the first of them. A warning names the offsets that were deleted unread. An unknown value
appears as - in text and as -1 in JSON.

The table has every partition of the topics that the group subscribes to or has committed offsets for.
A partition without a committed offset has no lag, so the totals report it separately. In JSON,
totals.lagAccuracy is exact, lowerBound or unknown. If a leader does not respond, the command prints what
it knows and fails; with --wait it waits for the leader instead.

A share group has a start offset instead of a committed one, and its LAG leaves out the records after that
offset that are already acknowledged. For a streams group, the command also shows each member's tasks, the
topology, and its source and internal topics.`,
		Example: "  gregor groups describe billing\n  gregor groups describe billing --json | jq .totals.lag",
	}, show(render.Group, func(c *call) (*admin.Group, error) {
		if wait {
			return c.client.DescribeGroup(c.ctx, c.args[0])
		}
		g, incomplete, err := c.client.InspectGroup(c.ctx, c.args[0])
		if err == nil && (g.Totals.Unavailable > 0 || g.Totals.OffsetsMissing) && admin.Unanswered(incomplete) { // a script must not act on the total
			err = incompleteError{errors.New("the lag is incomplete, because a broker did not respond; --wait waits for it")}
		}
		return g, err
	}))
	cmd.Flags().BoolVar(&wait, "wait", false, "wait until --timeout for brokers that do not respond")
}

func addGroupsList(f *adminFamily) {
	var types []string
	var withLag bool
	unwanted := func(g admin.Group) bool { // brokers before Kafka 3.8 report no type
		return len(types) > 0 && !slices.Contains(types, cmp.Or(g.Type, admin.ClassicGroup))
	}
	list := show(render.Groups, func(c *call) ([]admin.Group, error) {
		list, err := c.client.ListGroups(c.ctx)
		return slices.DeleteFunc(list, unwanted), incompleteList(err)
	})
	listWithLag := show(render.GroupLags, func(c *call) ([]admin.GroupSummary, error) {
		list, incomplete, err := c.client.SummarizeGroups(c.ctx, admin.LagOptions{Seconds: true})
		for i := range list {
			list[i].Partitions = nil
		}
		if errors.As(incomplete, new(admin.MissingGroupsError)) {
			err = cmp.Or(err, incomplete)
		} else if incomplete != nil {
			c.warn("some values are unknown: " + incomplete.Error())
		}
		return slices.DeleteFunc(list, func(g admin.GroupSummary) bool { return unwanted(g.Group) }), incompleteList(err)
	})
	cmd := f.add(&cobra.Command{
		Use: "list", Short: "List all groups with their type, state and coordinator",
		Long: `List all groups with their type, state and coordinator. If the groups of a broker are missing, the command
prints the others, says so and fails.

--lag adds the number of members, the total lag and the age of the oldest record that is next to be read.
>= marks a lower bound and - an unknown value, and the last column says what the lag leaves out.`,
		Args: cobra.MatchAll(cobra.NoArgs, func(*cobra.Command, []string) error {
			for i, name := range types {
				if types[i] = strings.ToLower(name); !slices.Contains(admin.GroupTypes(), types[i]) {
					return fmt.Errorf("--type %q: want one of %s", name, strings.Join(admin.GroupTypes(), ", "))
				}
			}
			return nil
		}),
		Example: "  gregor groups list\n  gregor groups list --lag\n  gregor groups list --type share",
	}, func(c *call) error {
		if withLag {
			return listWithLag(c)
		}
		return list(c)
	})
	cmd.Flags().StringSliceVar(&types, "type", nil, "list only groups of these `types`: "+strings.Join(admin.GroupTypes(), ", "))
	cmd.Flags().BoolVar(&withLag, "lag", false, "also show the members and the total lag of each group")
	completeWords(cmd, "type", admin.GroupTypes()...)
}

// incompleteList words an error that means that groups are missing. It returns any other error unchanged.
func incompleteList(err error) error {
	if errors.As(err, new(admin.MissingGroupsError)) {
		return fmt.Errorf("the list is incomplete: %w", err)
	}
	return err
}

func addGroupsReset(f *adminFamily) {
	var o admin.ResetOptions
	var file string
	cmd := f.add(&cobra.Command{
		Use: "reset GROUP [TOPIC[:0,1,2]...]", Short: "Reset the committed offsets of a group",
		Args: cobra.MatchAll(cobra.MinimumNArgs(1), selections(1, new([]admin.Selection))),
		Long: `Reset the committed offsets of a group, for the given topics or else for all of the group's partitions.
Give exactly one of --to, --shift and --file. A new offset outside the log is clamped, and the plan says so.
A number that is past the log end and looks like a time is rejected; a time in milliseconds needs @.

A partition that is assigned to a member cannot be reset. On gregor, other partitions can be reset
while the group has members. Apache Kafka requires an empty group.

A group that does not exist is created as a classic group, or with --share as a share group. A share group
must be empty. Its reset sets the start offset, and forgets all acknowledgements and delivery counts. The
repartition topics of a streams group are reset only if they are named.`,
		Example: "  gregor groups reset billing --to 90m\n  gregor groups reset billing orders:3 --shift 1 --execute\n" +
			"  gregor groups reset workers jobs --share --to beginning --execute",
	}, func(c *call) error { return resetOffsets(c, o, file) })
	cmd.Flags().Func("to", "new `position`: "+positionHelp, func(text string) error {
		to, err := admin.ParsePosition(text, time.Now())
		o.To = &to
		return err
	})
	cmd.Flags().Func("file", "read the new offsets from this `path`, as lines of [group,]topic,partition,offset", func(path string) error {
		file = path
		_, err := os.Stat(path)
		return err
	})
	cmd.Flags().Int64Var(&o.Shift, "shift", 0, "add this number to each offset: positive skips records, negative reads them again")
	cmd.Flags().BoolVar(&o.Share, "share", false, "create the group as a share group if it does not exist")
	addExecuteFlags("commit the new offsets instead of only printing them", cmd)
	cmd.MarkFlagsOneRequired("to", "shift", "file")
	cmd.MarkFlagsMutuallyExclusive("to", "shift", "file")
}

// readGroupOffsets returns the offsets that a file has for a group.
func readGroupOffsets(path, group string) (kadm.Offsets, error) {
	in, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	file, err := admin.ReadGroupOffsets(in, group)
	if err != nil {
		return nil, err
	}
	if file.For(group) == nil {
		return nil, fmt.Errorf("the file has a group column, but no line for group %q", group)
	}
	return file.For(group), nil
}

func resetOffsets(c *call, o admin.ResetOptions, file string) (err error) {
	if o.Topics = c.args[1:]; file != "" && len(o.Topics) > 0 {
		return usagef("topic arguments cannot be combined with --file, which already names the partitions")
	}
	if file != "" {
		if o.Offsets, err = readGroupOffsets(file, c.args[0]); err != nil {
			return usagef("--file %s: %w", file, err)
		}
	}
	noteZones(c.cmd, o.To)
	var plan *admin.ResetPlan
	return changeGroups(c, c.args[:1], func(c *call) (err error) {
		plan, err = c.client.PlanReset(c.ctx, c.args[0], o)
		return err
	}, func(c *call) error { return applyReset(c, plan) })
}

// warnOfNewGroup questions the name of a group that a reset creates.
func warnOfNewGroup(c *call, id string) {
	ctx, cancel := context.WithTimeout(c.ctx, hintTimeout)
	defer cancel()
	ids, _ := groupIDs(ctx, c.client) // only for the suggestion
	question := "is the name correct?"
	if near, ok := human.Nearest(id, ids); ok {
		question = fmt.Sprintf("did you mean %q?", near)
	}
	c.warn(fmt.Sprintf("group %q does not exist, so this reset creates it; %s", id, question))
}

func applyReset(c *call, plan *admin.ResetPlan) error {
	if plan.NewGroup {
		warnOfNewGroup(c, plan.Group)
	}
	c.warn(admin.ClampWarning(plan.Changes))
	if ok, err := approvePlan(c, render.OffsetChanges, plan.Changes); !ok {
		return err
	}
	if err := c.client.ResetOffsets(c.ctx, plan); err != nil {
		return err
	}
	err := write(c, render.OffsetChanges, plan.Changes)
	if plan.ChangesNothing() {
		c.notice("nothing was changed: the group was already at these offsets")
	}
	return err
}
