package main

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/manifest"
	"github.com/gregor-kafka/gregor/internal/metadata/applied"
	"github.com/gregor-kafka/gregor/internal/support/textfile"
)

type applyFlags struct {
	manifest.Options
	path        string
	prune       []string
	throttle    uint64
	keepRemoved bool
	file        *manifest.File
}

func applyCommand() *cobra.Command {
	var o applyFlags
	cmd := adminCommand(&cobra.Command{
		Use: "apply -f FILE", Short: "Make the topics, users, ACLs, quotas and schemas of a cluster match a YAML file", Args: cobra.NoArgs,
		Long: `Make the topics, users, ACLs, quotas and schemas of a cluster match a YAML file, and print the differences.
"gregor export" writes such a file, and docs/configuration.md#apply-a-file describes it:

  topics:
    orders: {partitions: 6, replicas: 3, configs: {retention.ms: 604800000}}
  users:
    alice: {passwordEnv: ALICE_PASSWORD}
  acls:
    - {user: alice, operations: [read, write], resource: "topic:orders"}
  quotas:
    - {user: alice, limits: {producer_byte_rate: 10MB}}
  schemas:
    orders-value: {file: order.avsc, compatibility: FULL}

The cluster validates the changes before the first one is made. A mistake is reported with its line, and
then nothing is changed. What the file does not list is kept, unless --prune names its kind.

` + forecastHelp,
		Example: "  gregor apply -f kafka.yaml --dry-run\n  gregor apply -f kafka.yaml --prune acls,quotas",
	}, o.apply)
	f := cmd.Flags()
	f.StringVarP(&o.path, "file", "f", "", "the YAML `file`, or - for standard input")
	f.StringSliceVar(&o.prune, "prune", nil, "delete these `kinds` if the file does not list them: topics, configs, users, acls, quotas or all")
	f.BoolVar(&o.KeepPasswords, "keep-passwords", false, "do not change the passwords of existing users")
	f.BoolVar(&o.keepRemoved, "keep-removed", false, "do not add a user or an Allow ACL again that was removed after a run with this flag, as with gregor serve --apply")
	f.BoolVar(&o.KeepPartitions, "keep-partitions", false, "only warn if a topic has more partitions than the file says")
	addThrottleFlag(cmd, &o.throttle, reassignmentTraffic)
	addChangeFlags(cmd)
	beforeRun(cmd, func() (err error) {
		if o.path == "" {
			return errors.New("missing flag: name the YAML file with -f")
		}
		if o.Prune, err = manifest.ParseKinds(o.prune, append(manifest.Sections(), manifest.Configs)); err != nil {
			return fmt.Errorf("--prune %w", err)
		}
		return nil
	})
	connectAndApply := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) { // the mistakes of the file alone need no cluster
		if o.file, err = readManifest(o.path, cmd.InOrStdin()); err != nil {
			return err
		}
		return connectAndApply(cmd, args)
	}
	return cmd
}

func readManifest(path string, stdin io.Reader) (_ *manifest.File, err error) {
	source := manifest.Source{Name: path, Getenv: os.Getenv, ReadFile: textfile.ReadFile, ReadPassword: func(path string) (string, error) {
		in, err := os.Open(path)
		if err != nil {
			return "", err
		}
		defer in.Close()
		return firstLine(in)
	}}
	if path == "-" {
		source.Name = "standard input"
		source.Text, err = textfile.Read(stdin)
	} else {
		source.Text, err = textfile.ReadFile(path)
	}
	if err != nil {
		return nil, err
	}
	return manifest.Parse(source)
}

func (o *applyFlags) apply(c *call) error {
	if o.keepRemoved {
		o.StartupOf = new(applied.NoNode)
	}
	return plannedChange[*manifest.Plan]{
		plan: func(c *call) (*manifest.Plan, error) { return manifest.NewPlan(c.ctx, c.client, o.file, o.Options) },
		apply: func(c *call, plan *manifest.Plan) error {
			var options admin.ReassignOptions
			if plan.MovesReplicas() {
				options = c.moving(o.throttle)
			}
			return plan.Apply(c.ctx, options)
		},
		forecast: func(plan *manifest.Plan) *admin.Forecast { return plan.Forecast },
		planText: (*manifest.Plan).Text, doneText: (*manifest.Plan).DoneText,
		empty: func(plan *manifest.Plan) bool { return len(plan.Changes) == 0 }, partial: true,
	}.run(c)
}

func exportCommand() *cobra.Command {
	var only []string
	var sections []manifest.Kind
	cmd := adminCommand(&cobra.Command{
		Use: "export", Short: "Print the topics, users, ACLs and quotas of a cluster as a file for gregor apply", Args: cobra.NoArgs,
		Long: `Print the topics, users, ACLs and quotas of a cluster as a file for "gregor apply". It has no records, no
passwords and no internal topics, and only the topics that the user may describe.`,
		Example: "  gregor export > kafka.yaml\n  gregor export --only topics",
	}, show((*manifest.Exported).Text, func(c *call) (*manifest.Exported, error) {
		exported, err := manifest.Export(c.ctx, c.client, sections)
		if err != nil {
			return nil, err
		}
		for _, omitted := range exported.Omitted {
			c.warn("the file lacks " + omitted)
		}
		return exported, nil
	}))
	cmd.Flags().StringSliceVar(&only, "only", []string{"all"}, "export only these `sections`: topics, users, acls or quotas")
	beforeRun(cmd, func() (err error) {
		if sections, err = manifest.ParseKinds(only, manifest.Sections()); err != nil {
			return fmt.Errorf("--only %w", err)
		}
		if sections == nil {
			return errors.New("--only is empty: give a value, or leave the flag out")
		}
		return nil
	})
	return cmd
}
