package main

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/api/inspect"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/vfs"
)

// setAsideOptions are the flags of gregor set-aside.
type setAsideOptions struct {
	nodes []int32
	data  string
	all   bool
}

func setAsideCommand() *cobra.Command {
	family := &cobra.Command{Use: "set-aside", Short: "List and remove the data that nodes have set aside instead of deleting it"}
	var o setAsideOptions
	list := &cobra.Command{
		Use: "list", Short: "Show the directories that are set aside, and why", Args: cobra.NoArgs,
		Long: `Show the directories that are set aside, and why.

A node sets records aside when they have to leave a log but may have been committed, as after an unclean
election. Print them with gregor dump DIRECTORY --print-data-log on the node's machine.`,
		Example: "  gregor set-aside list\n  gregor set-aside list --data /var/lib/gregor",
	}
	remove := &cobra.Command{
		Use: "remove {DIRECTORY... | --all}", Short: "Permanently delete directories that are set aside",
		Long: `Permanently delete directories that are set aside. They may hold the last copy of committed records.

DIRECTORY is a path that gregor set-aside list shows, or its last element.`,
		Example: "  gregor set-aside remove --all --dry-run",
		Args: func(_ *cobra.Command, args []string) error {
			if o.all == (len(args) > 0) {
				return errors.New("name the directories to remove, or give --all")
			}
			return nil
		},
	}
	remove.Flags().BoolVar(&o.all, "all", false, "remove everything that is set aside")
	addChangeFlags(remove)
	for cmd, do := range map[*cobra.Command]action{list: show(render.SetAside, o.list), remove: o.remove} {
		family.AddCommand(adminOrLocalCommand(cmd, func() bool { return o.data != "" }, do))
		cmd.Flags().Int32SliceVar(&o.nodes, "node", nil, "only on the brokers with these `ids`")
		cmd.Flags().StringVar(&o.data, "data", "", "use this log `directory` instead of a cluster, for a stopped node or a dedicated controller")
		cmd.MarkFlagsMutuallyExclusive("node", "data")
	}
	return family
}

func (o *setAsideOptions) list(c *call) ([]admin.SetAside, error) {
	if o.data == "" {
		return c.client.ListSetAside(c.ctx, o.nodes...)
	}
	meta, err := checkpoint.ReadMetaProperties(vfs.OS, filepath.Join(o.data, checkpoint.MetaPropertyFile))
	if err != nil {
		return nil, fmt.Errorf("--data must name a log directory: %w", err)
	}
	entries, err := logdir.ReadSetAside(vfs.OS, o.data)
	if err != nil && len(entries) == 0 {
		return nil, err
	}
	if inside, _ := filepath.Glob(filepath.Join(o.data, "*", "*.aside")); len(inside) > 0 { // a bad pattern matches nothing
		c.notice(human.PrintableLines("these files are set aside within partitions; inspect and delete them yourself:\n  " + strings.Join(inside, "\n  ")))
	}
	list := []admin.SetAside{}
	for _, d := range inspect.SetAside(entries) {
		list = append(list, admin.SetAside{Node: meta.NodeID, SetAsideDir: d})
	}
	return list, err
}

func (o *setAsideOptions) remove(c *call) error {
	return plannedChange[[]admin.SetAside]{
		plan: o.selected, apply: o.destroy,
		planText: render.SetAsideUnder("these directories will be deleted permanently:"), doneText: render.SetAsideUnder("deleted:"),
		empty: func(list []admin.SetAside) bool { return len(list) == 0 },
	}.run(c)
}

// selected returns the directories to remove. Nodes that cannot be asked do not matter if all named directories are found.
func (o *setAsideOptions) selected(c *call) ([]admin.SetAside, error) {
	list, listErr := o.list(c)
	if o.all || list == nil {
		return list, listErr
	}
	names := c.existing(c.args, func(name string) error {
		_, err := admin.SelectSetAside(list, []string{name})
		return cmp.Or(listErr, err)
	})
	list, err := admin.SelectSetAside(list, names)
	if err != nil {
		return nil, errors.Join(err, listErr)
	}
	return list, nil
}

func (o *setAsideOptions) destroy(c *call, list []admin.SetAside) error {
	c.unlimited("the directories to be deleted")
	for i, s := range list {
		var err error
		if o.data == "" {
			err = c.client.RemoveSetAside(c.ctx, s)
		} else {
			err = logdir.RemoveStray(vfs.OS, s.Path)
		}
		if err != nil {
			return fmt.Errorf("deleted %d of %d directories: %w", i, len(list), err)
		}
	}
	return nil
}
