package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin/bundle"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

const (
	bundleTimeout = 30 * time.Second

	// contactShare is the part of --timeout after which a node that has not responded is left out.
	contactShare = 6
)

func supportBundleCommand() *cobra.Command {
	var o bundle.Options
	cmd := &cobra.Command{
		Use:   "support-bundle [FILE]",
		Short: "Write an archive with the cluster's health, configs, metadata, metrics and profiles",
		Long: `Write a ZIP archive for a bug report or a later analysis. It has the cluster's health, quorum, features,
topics, groups, log directories, reassignments, quotas and ACLs, and each node's configs, metrics and profiles.
It has no records and no secrets, but it names hosts, paths, topics, groups, clients and users.

The command collects what it can within --timeout, and lists the rest with the reason, here and in the
archive's manifest.json. It never overwrites a file. FILE defaults to gregor-support-TIME.zip.

Metrics and profiles need the permission Alter on the cluster. To include a node that serves no clients, run
the command on its machine with --data.`,
		Args: cobra.MaximumNArgs(1),
		Example: `  gregor support-bundle
  gregor support-bundle incident.zip --broker broker1.example:9092 --data /var/lib/gregor`,
	}
	addBrokerFlags(cmd, &o.Brokers)
	cmd.Flags().StringArrayVarP(&o.DataDirs, "data", "d", nil, "also read the running node with this data `directory` through its gregor.sock; can be repeated")
	cmd.Flags().DurationVar(&o.CPUTime, "cpu-profile", 2*time.Second, "how long to profile each node's CPU; 0 for no CPU profile")
	chosen, limit := addOutputFlags(cmd), addTimeoutFlag(cmd, bundleTimeout)
	setExitPolicy(cmd, oneIfFound, "0 if the archive is complete, 1 if it was written but lacks something, 2 if none was written.")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		path := "gregor-support-" + time.Now().UTC().Format("20060102T150405Z") + ".zip"
		if len(args) > 0 {
			path = args[0]
		}
		switch {
		case path == "" || path == "-":
			return usagef("%q: want the name of a new file", path)
		case o.CPUTime < 0 || o.CPUTime > extension.CPUProfileMax:
			return usagef("--cpu-profile %v: want at most %v", o.CPUTime, extension.CPUProfileMax)
		case cmd.Flags().Changed("cpu-profile") && limit.limit > 0 && o.CPUTime >= limit.limit:
			return usagef("--cpu-profile %v does not fit into --timeout %v", o.CPUTime, limit.limit)
		}
		o.ContactTimeout = cmp.Or(limit.limit, bundleTimeout) / contactShare
		if !cmd.Flags().Changed("cpu-profile") {
			o.CPUTime = min(o.CPUTime, o.ContactTimeout)
		}
		ctx, deadline := limit.start(cmd, "the cluster's state from "+strings.Join(o.Brokers.Addresses, ", ")+" and the nodes' profiles")
		m, err := writeBundle(ctx, path, o)
		if errors.Is(err, context.Canceled) { // before there was a connection
			return deadline.finish(err)
		}
		_ = deadline.finish(nil) // the manifest has what the timeout has cut off
		if err != nil {
			return err
		}
		c := &call{out: cmd.OutOrStdout(), output: *chosen, approval: approval{cmd, deadline}}
		if err := write(c, writtenBundle.text, writtenBundle{path, m}); err != nil || m.Complete {
			return err
		}
		return finding("the support bundle is incomplete")
	}
	return cmd
}

// writeBundle writes a new file that only its owner can read, or leaves no file.
func writeBundle(ctx context.Context, path string, o bundle.Options) (*bundle.Manifest, error) {
	if _, err := os.Lstat(path); err == nil {
		return nil, fmt.Errorf("%s already exists: choose another name", path)
	}
	collector, err := bundle.Connect(ctx, o)
	if err != nil {
		return nil, err
	}
	defer collector.Close()
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	m, err := collector.Write(ctx, file)
	if err = cmp.Or(err, file.Sync(), file.Close()); err != nil {
		return nil, errors.Join(err, os.Remove(path))
	}
	return m, nil
}

// A writtenBundle is the result of the command.
type writtenBundle struct {
	File string `json:"file"`
	*bundle.Manifest
}

// text lists the gaps, with one line for those that have the same reason.
func (b writtenBundle) text() string {
	var reasons []bundle.Gap // without their paths
	paths := map[bundle.Gap][]string{}
	for _, gap := range b.Missing {
		reason := bundle.Gap{Partial: gap.Partial, Reason: gap.Reason}
		if paths[reason] == nil {
			reasons = append(reasons, reason)
		}
		paths[reason] = append(paths[reason], gap.Path)
	}
	var text strings.Builder
	for _, r := range reasons {
		label := "missing"
		if r.Partial {
			label = "partial"
		}
		fmt.Fprintf(&text, "%s %s: %s\n", label, strings.Join(paths[r], ", "), human.Printable(r.Reason))
	}
	state := "complete"
	if !b.Complete {
		state = "incomplete"
	}
	return text.String() + fmt.Sprintf("wrote %s: %s, %s\n", b.File, human.Count(len(b.Files), "file"), state)
}
