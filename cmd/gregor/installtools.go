package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

func installToolsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "install-tools DIR",
		Short: "Create links with the names of Kafka's scripts, such as kafka-topics.sh",
		Long: `Under the name of one of Kafka's scripts, gregor takes the options of Kafka ` + tool.KafkaVersion + ` and prints Kafka's
output. This command creates those names in DIR, with and without .sh, as symbolic links to this
binary. On a file system without symbolic links it writes small scripts. Files that gregor did not
install are replaced only with --force.

The tools also run without links, as in "gregor kafka-topics --list --bootstrap-server localhost:9092":

` + toolNames(),
		Args: cobra.ExactArgs(1),
		Example: `  gregor install-tools bin
  gregor install-tools /opt/kafka/bin --force --dry-run`,
	}
	force := cmd.Flags().Bool("force", false, "replace files of the same names, such as Kafka's own scripts")
	addChangeFlags(cmd)
	out := addOutputFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if args[0] == "" {
			return usagef("DIR is empty")
		}
		binary, err := ownPath()
		if err != nil {
			return err
		}
		plan, err := kafkatools.PlanInstallation(args[0], binary, runtime.GOOS)
		if err != nil {
			return err
		}
		foreign, approval := plan.Names(kafkatools.Replace), approval{cmd: cmd}
		switch {
		case len(foreign) > 0 && !*force:
			return fmt.Errorf("%s has %s that gregor did not install: %s\nnothing was changed; choose another directory, or add --force to replace them",
				args[0], human.Count(len(foreign), "file"), strings.Join(foreign, ", "))
		case approval.dryRun():
			return render.Write(cmd.OutOrStdout(), out.format, plan, func(plan *kafkatools.Installation) string {
				return installationText(plan, true) + dryRunNotice + "\n"
			})
		case len(foreign) > 0:
			if err := approval.confirm(installationText(plan, true)); err != nil {
				return err
			}
		}
		if err := plan.Apply(); err != nil {
			return err
		}
		return render.Write(cmd.OutOrStdout(), out.format, plan, func(plan *kafkatools.Installation) string { return installationText(plan, false) })
	}
	return cmd
}

func toolNames() string {
	var b strings.Builder
	for row := range slices.Chunk(kafkatools.All(), 3) {
		var line strings.Builder
		line.WriteString("  ")
		for _, t := range row {
			fmt.Fprintf(&line, "%-30s", t.Name)
		}
		b.WriteString(strings.TrimRight(line.String(), " ") + "\n")
	}
	return strings.TrimSuffix(b.String(), "\n")
}

// ownPath returns the path by which this binary was started. os.Executable resolves symbolic links, and with a package
// manager the resolved path changes with every upgrade.
func ownPath() (string, error) {
	resolved, err := os.Executable()
	if err != nil {
		return "", err
	}
	if path, err := exec.LookPath(os.Args[0]); err == nil {
		if target, _ := filepath.EvalSymlinks(path); target != "" {
			if target, _ = filepath.Abs(target); target == resolved {
				return path, nil
			}
		}
	}
	return resolved, nil
}

// installationText has one line for each kind of action.
func installationText(in *kafkatools.Installation, planned bool) string {
	var text strings.Builder
	fmt.Fprintf(&text, "%s: Kafka's tool names for %s\n", in.Directory, in.Binary)
	for _, verb := range []struct {
		action kafkatools.Action
		past   string
	}{{kafkatools.Create, "created"}, {kafkatools.Update, "updated"}, {kafkatools.Keep, "kept"}, {kafkatools.Replace, "replaced"}} {
		names := in.Names(verb.action)
		if len(names) == 0 {
			continue
		}
		if planned {
			verb.past = "would " + string(verb.action)
		}
		text.WriteString(verb.past + " " + human.Count(len(names), "file"))
		if verb.action == kafkatools.Replace {
			text.WriteString(": " + strings.Join(names, ", "))
		}
		text.WriteString("\n")
	}
	return text.String()
}
