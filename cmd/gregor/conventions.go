package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/gregor-kafka/gregor/internal/support/human"
)

// applyConventions gives every command under root the same aliases and shorthands, and the same handling of misuse,
// environment variables, exit codes and completion.
func applyConventions(root *cobra.Command) {
	root.SetFlagErrorFunc(flagError)
	root.SetHelpCommand(helpCommand())
	root.InitDefaultHelpCmd()
	addExitCodesToHelp(root)
	groupCommands(root)
	var visit func(*cobra.Command)
	visit = func(cmd *cobra.Command) {
		addAliases(cmd)
		if cmd.HasSubCommands() {
			requireSubcommand(cmd)
		} else {
			wrapRun(cmd)
			addTopicFlag(cmd)
			addIfExistsFlag(cmd)
			addCompletion(cmd)
		}
		for _, sub := range cmd.Commands() {
			visit(sub)
		}
	}
	visit(root)
}

// wrapRun makes a command read -X, units and its environment variables, and attach an exit code to its error.
func wrapRun(cmd *cobra.Command) {
	valid := cmd.Args
	cmd.Args = func(cmd *cobra.Command, args []string) error { // cobra's first call after parsing the flags
		expandUnits(cmd)
		if err := applyFlagProperties(cmd); err != nil || valid == nil {
			return err
		}
		return argumentError(cmd, args, valid(cmd, args))
	}
	beforeRun(cmd, func() error { return applyEnvironment(cmd) })
	if run := cmd.RunE; run != nil {
		cmd.RunE = func(cmd *cobra.Command, args []string) error { return withExitCode(cmd, run(cmd, args)) }
	}
}

// beforeRun makes cmd call prepare after it has parsed its flags, and before the functions that were registered earlier.
func beforeRun(cmd *cobra.Command, prepare func() error) {
	next := cmd.PreRunE
	cmd.PreRunE = func(cmd *cobra.Command, args []string) error {
		if err := prepare(); err != nil || next == nil {
			return err
		}
		return next(cmd, args)
	}
}

// requireSubcommand makes a family of commands fail without a known subcommand. Only gregor alone prints its help.
func requireSubcommand(cmd *cobra.Command) {
	cmd.Args = cobra.ArbitraryArgs
	cmd.FParseErrWhitelist.UnknownFlags = cmd.HasParent() // the flags belong to the misspelled subcommand
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) > 0:
			return unknownCommand(cmd, args[0])
		case cmd.HasParent():
			return usagef("%s needs a command: %s", cmd.CommandPath(), strings.Join(subcommandNames(cmd), ", "))
		}
		return cmd.Help()
	}
}

func subcommandNames(cmd *cobra.Command) (names []string) {
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() {
			names = append(names, sub.Name())
		}
	}
	return names
}

// synonyms returns the groups of words that other tools use for the same action.
func synonyms() [][]string {
	return [][]string{
		{"delete", "remove", "del"}, {"create", "add", "new"}, {"describe", "get", "show", "info"}, {"alter", "set", "update"},
	}
}

func unknownCommand(parent *cobra.Command, word string) error {
	if advice := equivalent(parent, word); advice != "" {
		return usagef("unknown command %q; %s", word, advice)
	}
	for _, path := range [][]string{{parent.Name() + "s", word}, {word}} { // as in "config get" and "topic produce"
		found, rest, _ := parent.Root().Find(path)
		if len(rest) == 0 && (len(path) > 1 || found.Flag("topic") != nil) {
			return usagef("unknown command %q; did you mean %q?", word, found.CommandPath())
		}
	}
	names := subcommandNames(parent)
	near, _ := human.Nearest(word, names)
	for _, name := range names {
		sameMeaning := func(group []string) bool { return slices.Contains(group, word) && slices.Contains(group, name) }
		if slices.ContainsFunc(synonyms(), sameMeaning) || near == "" && word != "" && strings.HasPrefix(name, word) {
			near = name
		}
	}
	if near != "" {
		return usagef("unknown command %q; did you mean \"%s %s\"?", word, parent.CommandPath(), near)
	}
	return usagef("unknown command %q; %s has %s", word, parent.CommandPath(), strings.Join(names, ", "))
}

// flagError adds a suggestion to the error for an unknown flag.
func flagError(cmd *cobra.Command, err error) error {
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return err
	}
	if args := cmd.Flags().Args(); cmd.HasSubCommands() && len(args) > 0 {
		return unknownCommand(cmd, args[0])
	}
	if advice := equivalent(cmd, "-"+unknown.GetSpecifiedName()); advice != "" {
		return fmt.Errorf("%w; %s", err, advice)
	}
	var names []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
	name := cmp.Or(unknown.GetSpecifiedShortnames(), unknown.GetSpecifiedName())
	near, ok := human.Nearest(name, names)
	if i := slices.IndexFunc(names, func(n string) bool { return len(name) > 1 && strings.HasPrefix(n, name) }); !ok && i >= 0 {
		near = names[i]
	}
	if near == "" {
		return err
	}
	return fmt.Errorf("%w; did you mean --%s?", err, near)
}

// argumentError rewords cobra's errors about the number of arguments.
func argumentError(cmd *cobra.Command, args []string, err error) error {
	if err == nil || !strings.Contains(err.Error(), "arg(s)") && !strings.HasPrefix(err.Error(), "unknown command") {
		return err
	}
	_, want, _ := strings.Cut(cmd.Use, " ")
	switch {
	case want == "":
		return usagef("unexpected argument %q: %s takes none", args[0], cmd.CommandPath())
	case len(args) == 0:
		return usagef("missing argument: want %s", want)
	}
	return usagef("wrong number of arguments: want %s, got %d", want, len(args)) // one of them may be a password
}

// helpCommand replaces cobra's, which succeeds for an unknown command.
func helpCommand() *cobra.Command {
	return &cobra.Command{
		Use: "help [COMMAND...]", Short: "Show the help of a command", Example: "  gregor help topics create",
		ValidArgsFunction: func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
			found, _, _ := cmd.Root().Find(args)
			return withPrefix(subcommandNames(found), prefix), cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			found, rest, err := cmd.Root().Find(args)
			if err != nil {
				return usageError{err}
			}
			if len(rest) > 0 && found.HasSubCommands() {
				return unknownCommand(found, rest[0])
			}
			found.SetContext(cmd.Context())
			found.InitDefaultHelpFlag()
			found.InitDefaultVersionFlag()
			return found.Help()
		},
	}
}

const environmentKey = "environment" // in pflag.Flag.Annotations

// bindEnvironment makes an environment variable the default of a flag.
func bindEnvironment(cmd *cobra.Command, flag, variable string) {
	f := cmd.Flag(flag)
	f.Usage += " (environment: " + variable + ")"
	f.Annotations = map[string][]string{environmentKey: {variable}}
}

// applyEnvironment sets each flag that the command line left out from its environment variable. The flag still does not
// count as changed.
func applyEnvironment(cmd *cobra.Command) (err error) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		for _, variable := range f.Annotations[environmentKey] {
			if value := os.Getenv(variable); value != "" && !f.Changed {
				if invalid := f.Value.Set(value); invalid != nil {
					err = fmt.Errorf("%s=%s: %w", variable, value, invalid)
				}
			}
		}
	})
	return err
}

// addFlagAliases makes a command accept other spellings of a flag. They do not appear in the help.
func addFlagAliases(cmd *cobra.Command, flag string, aliases ...string) {
	earlier := cmd.Flags().GetNormalizeFunc()
	cmd.Flags().SetNormalizeFunc(func(flags *pflag.FlagSet, name string) pflag.NormalizedName {
		if slices.Contains(aliases, name) {
			name = flag
		}
		return earlier(flags, name)
	})
}

// showSwitchesPlainly makes the help show --json instead of --json[=true|false]. pflag adds that for values with the method IsBoolFlag.
func showSwitchesPlainly(flags *pflag.FlagSet) {
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Value.Type() == "bool" {
			f.Value = struct{ pflag.Value }{f.Value}
		}
	})
}
