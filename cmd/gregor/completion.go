package main

import (
	"cmp"
	"context"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/profile"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// completionTimeout is how long a key press may wait for the cluster.
const completionTimeout = 300 * time.Millisecond

func completionCommand() *cobra.Command {
	var plain bool
	shells := []string{"bash", "zsh", "fish", "powershell"}
	cmd := &cobra.Command{
		Use: "completion bash|zsh|fish|powershell", Short: "Print the completion script for a shell",
		Long: `Print the completion script for a shell. It completes commands, flags, configuration keys, profiles, and
the names of topics, groups and mirrors. If the cluster does not respond within 300 ms, it offers no names.`,
		Example:   "  gregor completion bash >~/.local/share/bash-completion/completions/gregor\n  gregor completion fish >~/.config/fish/completions/gregor.fish",
		ValidArgs: shells, Args: cobra.MatchAll(cobra.ExactArgs(1), cobra.OnlyValidArgs),
		RunE: func(cmd *cobra.Command, args []string) error {
			root, out := cmd.Root(), cmd.OutOrStdout()
			switch shell := args[0]; {
			case shell == "bash":
				return root.GenBashCompletionV2(out, !plain)
			case shell == "fish":
				return root.GenFishCompletion(out, !plain)
			case shell == "zsh" && plain:
				return root.GenZshCompletionNoDesc(out)
			case shell == "zsh":
				return root.GenZshCompletion(out)
			case plain:
				return root.GenPowerShellCompletion(out)
			}
			return root.GenPowerShellCompletionWithDesc(out)
		},
	}
	cmd.Flags().BoolVar(&plain, "no-descriptions", false, "complete without descriptions")
	setExitCodes(cmd, "0 on success, 2 for misuse.")
	return cmd
}

// addCompletion completes the arguments that Use calls TOPIC, GROUP, MIRROR or PROFILE, and the flags that many commands share.
// It keeps the completion that a command has chosen itself.
func addCompletion(cmd *cobra.Command) {
	if cmd.ValidArgsFunction == nil && cmd.ValidArgs == nil {
		cmd.ValidArgsFunction = completeArgument
	}
	byFlag := map[string]cobra.CompletionFunc{"profile": completeProfiles, "output": completeFormats}
	if cmd.Flags().Lookup("profile") != nil {
		byFlag["topic"], byFlag["group"] = completeTopics, completeGroups
		if cmd.Parent().Name() == "topics" {
			byFlag["config"], byFlag["delete-config"] = completeKeys(config.ScopeTopic, "="), completeKeys(config.ScopeTopic, "")
		}
	} else if cmd.Name() == "serve" {
		byFlag["set"] = completeKeys(config.ScopeBroker, "=")
	}
	for name, complete := range byFlag {
		if cmd.Flags().Lookup(name) != nil {
			_ = cmd.RegisterFlagCompletionFunc(name, complete) // fails if the command has registered its own
		}
	}
}

func completeArgument(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
	words := strings.Fields(cmd.Use)[1:]
	if len(words) == 0 || len(args) >= len(words) && !strings.Contains(words[len(words)-1], "...") {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	switch word := strings.TrimLeft(words[min(len(args), len(words)-1)], "["); {
	case strings.Contains(word, "FILE") || strings.Contains(word, "DIR"):
		return nil, cobra.ShellCompDirectiveDefault
	case strings.HasPrefix(word, "TOPIC") && cmd.Name() != "create":
		return completeTopics(cmd, args, prefix)
	case strings.HasPrefix(word, "GROUP"):
		return completeGroups(cmd, args, prefix)
	case word == "MIRROR":
		return completeMirrors(cmd, args, prefix)
	case strings.HasPrefix(word, "PROFILE"):
		return completeProfiles(cmd, args, prefix)
	}
	return nil, cobra.ShellCompDirectiveNoFileComp
}

func completeTopics(cmd *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
	return completeFromCluster(cmd, prefix, func(ctx context.Context, c *admin.Client) ([]string, error) {
		return c.ListTopics(ctx, strings.HasPrefix(prefix, "_"))
	})
}

func completeGroups(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
	return completeGroupsOf("")(cmd, args, prefix)
}

// completeGroupsOf completes the groups of one type, or of all types if groupType is empty.
func completeGroupsOf(groupType string) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
		return completeFromCluster(cmd, prefix, func(ctx context.Context, c *admin.Client) (names []string, _ error) {
			groups, err := c.ListGroups(ctx)
			for _, g := range groups {
				if groupType == "" || g.Type == groupType {
					names = append(names, g.Group)
				}
			}
			return names, err
		})
	}
}

func completeMirrors(cmd *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
	return completeFromCluster(cmd, prefix, func(ctx context.Context, c *admin.Client) (names []string, _ error) {
		mirrors, err := c.ListMirrors(ctx)
		for _, m := range mirrors {
			names = append(names, m.Name)
		}
		return names, err
	})
}

// completeFromCluster offers the names that list returns within completionTimeout. It reports no error.
func completeFromCluster(cmd *cobra.Command, prefix string, list func(context.Context, *admin.Client) ([]string, error)) ([]string, cobra.ShellCompDirective) {
	invalid := applyFlagProperties(cmd)
	brokers, err := brokersOf(cmd)
	if cmp.Or(invalid, err, loadPassword(cmd.Context(), brokers.Properties, os.Getenv("GREGOR_PASSWORD"))) != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), completionTimeout)
	defer cancel()
	found := make(chan []string, 1)
	go func() { // authentication may block without regard to ctx, for example on a Kerberos server
		var names []string
		if client, err := admin.Connect(ctx, brokers); err == nil {
			defer client.Close()
			names, _ = list(ctx, client)
		}
		found <- names
	}()
	select {
	case names := <-found:
		return withPrefix(names, prefix), cobra.ShellCompDirectiveNoFileComp
	case <-ctx.Done():
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
}

// completeKeys completes the configuration keys of a scope, each followed by suffix.
func completeKeys(scope config.Scope, suffix string) cobra.CompletionFunc {
	return func(_ *cobra.Command, _ []string, prefix string) (names []string, _ cobra.ShellCompDirective) {
		for _, key := range config.Keys(scope) {
			names = append(names, key.Name+suffix)
		}
		if suffix != "" {
			return withPrefix(names, prefix), cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
		}
		return withPrefix(names, prefix), cobra.ShellCompDirectiveNoFileComp
	}
}

func completeProfiles(_ *cobra.Command, _ []string, prefix string) (names []string, _ cobra.ShellCompDirective) {
	list, _ := profile.List(profileDir())
	for _, p := range list {
		names = append(names, p.Name)
	}
	return withPrefix(names, prefix), cobra.ShellCompDirectiveNoFileComp
}

func completeFormats(_ *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
	return withPrefix(render.FormatNames(), prefix), cobra.ShellCompDirectiveNoFileComp
}

// withPrefix returns the names that start with prefix. Any client can choose a group's name, so it leaves out names that
// a terminal or a shell would interpret.
func withPrefix(names []string, prefix string) []string {
	return slices.DeleteFunc(names, func(name string) bool {
		return !strings.HasPrefix(name, prefix) || human.Printable(name) != name || strings.ContainsAny(name, "$`\"'\\;&|<>(){}!*?")
	})
}
