package main

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// topicRestoreFlags are the flags with which gregor backup restore writes to a running cluster.
type topicRestoreFlags struct {
	admin.TopicRestore
	patterns []string
	brokers  admin.Brokers
}

func addTopicRestoreFlags(cmd *cobra.Command) *topicRestoreFlags {
	t, f := new(topicRestoreFlags), cmd.Flags()
	f.StringSliceVar(&t.patterns, "topics", nil, "restore the topics that match these `patterns` into the running cluster; * matches any text")
	f.StringVar(&t.Suffix, "suffix", "", "with --topics, append this `text` to the name of each topic")
	f.Int16Var(&t.ReplicationFactor, "replication-factor", 0, "with --topics, the `number` of replicas (default: as in the backup, and at least the cluster's default)")
	addOptionalBrokerFlags(cmd, &t.brokers, func() bool { return !f.Changed("topics") })
	return t
}

// check rejects the flags that belong to the other target.
func (t *topicRestoreFlags) check(cmd *cobra.Command) error {
	ofCluster := []string{"suffix", "replication-factor", "broker", "profile", "command-config", "tunnel"}
	ofDirectory := []string{"data", "nodes", "only-node", "controllers", "cluster-id"}
	for _, name := range slices.Concat(ofCluster, ofDirectory) {
		switch {
		case !cmd.Flag(name).Changed:
		case !cmd.Flag("topics").Changed && slices.Contains(ofCluster, name):
			return usagef("--%s applies to a restore into a running cluster; choose its topics with --topics", name)
		case t.patterns != nil && slices.Contains(ofDirectory, name):
			return usagef("--topics restores into a running cluster, and --%s applies to a new one; to leave topics out of that, use --exclude", name)
		}
	}
	for _, pattern := range t.patterns {
		_, err := path.Match(pattern, "")
		if err != nil {
			return usagef("--topics %q: %w", pattern, err)
		}
	}
	if t.ReplicationFactor < 0 {
		return usagef("--replication-factor %d: want at least 1", t.ReplicationFactor)
	}
	return rejectEmptyFlags(cmd, "topics", "suffix")
}

// toCluster restores the chosen topics into the running cluster.
func (r *backupRestoreFlags) toCluster(cmd *cobra.Command, t *topicRestoreFlags) error {
	ctx, deadline := r.limit.start(cmd, "a response from "+strings.Join(t.brokers.Addresses, ", "))
	client, err := admin.Connect(ctx, t.brokers)
	if err != nil {
		return deadline.finish(err)
	}
	defer client.Close()
	err = client.CheckRestores(ctx)
	if err != nil {
		return deadline.finish(err)
	}
	deadline.waitFor("the restore to complete")
	result, err := r.restoreTopics(ctx, client, t)
	err = deadline.finish(err)
	if result == nil {
		return err
	}
	errWrite := render.Write(cmd.OutOrStdout(), r.output.format, result, restoredTopicsText)
	return cmp.Or(err, errWrite, checkWhole(result.Partial, result.Backup))
}

func (r *backupRestoreFlags) restoreTopics(ctx context.Context, client *admin.Client, t *topicRestoreFlags) (_ *admin.RestoredTopics, err error) {
	matched := map[string]bool{}
	found := func(name, id string) {
		matched[name], matched[id] = true, true
		for _, pattern := range t.patterns {
			matched[pattern] = matched[pattern] || matchesTopic(pattern, name)
		}
	}
	selects := func(name, id string) bool {
		selected := slices.ContainsFunc(t.patterns, func(pattern string) bool { return matchesTopic(pattern, name) })
		return selected && !slices.Contains(r.Exclude, name) && (id == "" || !slices.Contains(r.Exclude, id))
	}
	t.Repository, t.Consent = r.Archive, archive.Consent{KeepAll: r.KeepAll, AllowExpiry: r.AllowExpiry}
	t.AllowWiderAccess = r.AllowWiderAccess
	t.Snapshot, err = r.Archive.Choose(ctx, archive.Selection{Backup: r.Backup, Time: r.Time, Topics: selects, Found: found, WithoutAccess: true})
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Concat(t.patterns, r.Exclude) {
		if !matched[name] {
			return nil, fmt.Errorf("backup %s has no topic %q; if it was deleted before that backup, choose an earlier one with --backup", t.Snapshot.ID, name)
		}
	}
	return client.RestoreTopics(ctx, t.TopicRestore, !r.DryRun)
}

// matchesTopic reports whether a valid pattern of --topics selects a topic. An internal topic needs its exact name.
func matchesTopic(pattern, name string) bool {
	matches, _ := path.Match(pattern, name)
	return matches && (topic.IsRegular(name) || pattern == name)
}

func restoredTopicsText(r *admin.RestoredTopics) string {
	var b strings.Builder
	var expiring, topics []string
	for _, e := range r.Expiring {
		expiring = append(expiring, fmt.Sprintf("%s-%d offsets %d-%d: %s can delete them within a day, unless you restore with --keep-all",
			e.Topic, e.Partition, e.FirstOffset, e.LastOffset, e.Setting))
	}
	hasMarkers := false
	for _, t := range r.Topics {
		line := fmt.Sprintf("%s: %s, %s, %s", t.Name, human.Count(t.Partitions, "partition"), human.Count(t.Offsets, "offset"), human.Bytes(t.Bytes))
		if t.Replicas > 0 {
			line += ", " + human.Count(t.Replicas, "replica")
		}
		if t.Markers > 0 {
			line, hasMarkers = line+", "+human.Count(t.Markers, "transaction marker")+" added", true
		}
		topics = append(topics, line)
	}
	if hasMarkers {
		topics = append(topics, "consumers do not see transaction markers, but a group's lag includes them until the group has read a new record")
	}
	writeLines(&b, "warning: ", r.Warnings)
	writeLines(&b, "expiring: ", expiring)
	writeLines(&b, "problem: ", r.Problems)
	if len(r.Problems) > 0 {
		return b.String()
	}
	writeLines(&b, "", topics)
	verb := "would restore"
	if r.Executed {
		verb = "restored"
	}
	fmt.Fprintf(&b, "%s %s and the offsets of %s from backup %s\n", verb, human.Count(len(r.Topics), "topic"), human.Count(len(r.Groups), "group"), r.Backup)
	return b.String()
}
