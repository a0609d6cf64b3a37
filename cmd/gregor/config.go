package main

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/internal/broker/envconfig"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/memlimit"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/vfs"
)

func configCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "config",
		Short: "Check a server.properties file, or describe a configuration key",
		Long: `Check a server.properties file, or describe a configuration key. Neither needs a broker. To show or change
the configs of a running cluster, use "gregor configs".`,
	}
	cmd.AddCommand(configCheckCommand(), configExplainCommand())
	return cmd
}

func configCheckCommand() *cobra.Command {
	in := config.Input{Defaults: config.NodeDefaults()}
	var strict, readEnv bool
	cmd := &cobra.Command{
		Use: "check [FILE]", Short: "Report every problem of a server.properties file or of KAFKA_* variables",
		Args: func(cmd *cobra.Command, args []string) error {
			if readEnv && len(args) == 0 {
				return nil
			}
			return cobra.ExactArgs(1)(cmd, args)
		},
		Long: `Report every problem of a server.properties file, with its line. The command runs the same checks as
"gregor serve", and reads the key stores, JAAS entries and config providers that the file names. It opens no
port, connects to no host and creates no directory, so it does not detect a port that is in use or a data
directory of another cluster. It does report data directories that still depend on ZooKeeper. "-" stands for
standard input.

With --env, FILE is optional. The command then checks the configuration of "gregor serve --env", and also
shows each key with its value and the variable that set it. It hides secrets.

An error prevents the startup. A warning marks a setting that is unsafe or probably does not have the
intended effect. An info line does not affect the exit status. If the file names three or more controllers,
info lines point out the topic defaults with which one failure loses records. Info lines that begin with
"upgrade risk" point out what can lose data or stop service after an upgrade.`,
		Example: `  gregor config check server.properties
  gregor config check server.properties --set node.id=2 --strict
  gregor config check --env`,
	}
	chosen := addOutputFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		c, err := loadConfig(cmd, in, args, environment(readEnv))
		if err != nil {
			return err
		}
		broker.Check(c.Broker, c.Report)
		broker.CheckDirs(vfs.OS, c.Broker, c.Report)
		broker.CheckUpgrade(vfs.OS, c.Broker, memlimit.Heap(), c.Report)
		checkDurability(c.Broker, c.Report)
		result := newConfigCheck(append(args, "environment")[0], c.Report)
		if readEnv {
			result.Settings, result.ClusterID = c.Report.Origins(), c.ClusterID
		}
		switch err := render.Write(cmd.OutOrStdout(), chosen.format, result, configCheck.text); {
		case err != nil:
			return err
		case result.Errors > 0:
			return finding("a node would not start with this configuration")
		case strict && result.Warnings > 0:
			return finding("the configuration has warnings, which --strict rejects")
		}
		return nil
	}
	cmd.Flags().StringArrayVarP(&in.Overrides, "set", "s", nil, "broker config, as `key=value`; overrides the file and can be repeated")
	cmd.Flags().BoolVar(&readEnv, "env", false, "read the KAFKA_* variables as gregor serve --env does, and show the resulting keys")
	cmd.Flags().BoolVar(&strict, "strict", false, "exit with 1 for warnings too")
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc("set", completeKeys(config.ScopeBroker, "=")))
	setExitPolicy(cmd, oneIfFound, "0 if the file has no error, 1 if it has one (with --strict, also a warning), 2 for misuse or if the file cannot be read.")
	return cmd
}

func loadConfig(cmd *cobra.Command, in config.Input, args, environment []string) (*envconfig.Result, error) {
	for i, o := range in.Overrides {
		if key, _, ok := strings.Cut(o, "="); !ok || strings.TrimSpace(key) == "" {
			return nil, usagef("--set number %d: want key=value", i+1) // the text may be a password
		}
	}
	if len(args) > 0 {
		in.Source = args[0]
		switch in.Source {
		case "":
			return nil, usageError{errors.New("the file name is empty")}
		case "-":
			in.Text = cmd.InOrStdin()
		}
	}
	return envconfig.Load(in, environment, "")
}

// A configCheck is the output of gregor config check.
type configCheck struct {
	File     string          `json:"file"`
	Errors   int             `json:"errors"`
	Warnings int             `json:"warnings"`
	Problems []configProblem `json:"problems"`

	// The rest is set only with --env.
	Settings  []config.Origin `json:"settings,omitempty"`
	ClusterID string          `json:"clusterId,omitempty"`
}

type configProblem struct {
	Severity config.Severity `json:"severity"`
	Line     int             `json:"line,omitempty"`
	Key      string          `json:"key,omitempty"`
	Message  string          `json:"message"`
	where    string
}

func newConfigCheck(file string, report *config.Report) configCheck {
	result := configCheck{File: file, Problems: []configProblem{}}
	for _, p := range report.Problems() {
		result.Problems = append(result.Problems, configProblem{p.Severity, p.Line, p.Key, p.Err.Error(), cmp.Or(p.Where(), file)})
		switch p.Severity {
		case config.SeverityError:
			result.Errors++
		case config.SeverityWarning:
			result.Warnings++
		}
	}
	return result
}

// text returns one line per problem, in the form that editors know from compilers, and a line of totals.
func (r configCheck) text() string {
	var b strings.Builder
	for _, s := range r.Settings {
		if s.Secret {
			s.Value = security.Hidden
		}
		fmt.Fprintln(&b, human.Printable(fmt.Sprintf("%s=%s  (%s)", s.Key, s.Value, s.Source)))
	}
	if r.ClusterID != "" {
		fmt.Fprintf(&b, "ID of a new cluster: %s\n", human.Printable(r.ClusterID))
	}
	for _, p := range r.Problems {
		fmt.Fprintf(&b, "%s: %s: %s\n", human.Printable(p.where), p.Severity, human.Printable(p.Message))
	}
	fmt.Fprintf(&b, "%s: %s, %s\n", r.File, human.Count(r.Errors, "error"), human.Count(r.Warnings, "warning"))
	return b.String()
}

func configExplainCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "explain KEY", Short: "Describe a configuration key: its type, default, range and effect", Args: cobra.ExactArgs(1),
		Long: `Describe a configuration key of a broker, topic, group or client metrics subscription: its type, default and
allowed values, whether it can be changed without a restart, and whether gregor uses it. A name that exists
in several scopes is described for each.`,
		Example: "  gregor config explain retention.ms\n  gregor config explain num.io.threads -o json",
		ValidArgsFunction: func(_ *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
			if len(args) > 0 {
				return nil, cobra.ShellCompDirectiveNoFileComp
			}
			return withPrefix(config.KeyNames(), prefix), cobra.ShellCompDirectiveNoFileComp
		},
	}
	chosen := addOutputFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		list, err := config.Explain(args[0])
		if err != nil {
			return err
		}
		return render.Write(cmd.OutOrStdout(), chosen.format, list, render.KeyExplanations)
	}
	setExitCodes(cmd, "0 on success, 1 if there is no such key, 2 for misuse.")
	return cmd
}
