package main

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// A usageError means that a command was used incorrectly. It exits with 2 and is followed by the usage line.
type usageError struct{ error }

func (e usageError) Unwrap() error { return e.error }

func usagef(format string, args ...any) error { return usageError{fmt.Errorf(format, args...)} }

// An incompleteError means that a command got no answer. It exits with 2, so that a script can tell it from the answer
// "no", which exits with 1.
type incompleteError struct{ error }

func (e incompleteError) Unwrap() error { return e.error }

// A finding is the error of a check that ran to completion and found a problem. It always exits with 1.
type finding string

func (f finding) Error() string { return string(f) }

// A reportedError is an error that the command has already shown in its result or its log. It only sets the exit code.
type reportedError struct{ error }

func (e reportedError) Unwrap() error { return e.error }

// A runError is an error of a command's RunE, with its exit code. Every other error comes from parsing the command line.
type runError struct {
	error
	code int
}

func (e runError) Unwrap() error { return e.error }

// An exitPolicy says which failures of a command exit with 1. Misuse always exits with 2.
type exitPolicy string

const (
	oneIfRejected exitPolicy = ""        // the default: 1 if the answer is no, 2 if there was no answer
	oneIfFound    exitPolicy = "finding" // for checks, where 1 must mean that the problem exists: every other failure is 2
	oneIfFailed   exitPolicy = "failure" // for serve and consume, whose documented code for every failure is 1
)

// The keys in cobra.Command.Annotations.
const (
	exitCodesKey  = "exitCodes"
	exitPolicyKey = "exitPolicy"
)

const defaultExitCodes = "0 on success, 1 if the request was rejected or failed, 2 for misuse, a missing permission, or no response in time."

func withExitCode(cmd *cobra.Command, err error) error {
	policy := exitPolicy(cmd.Annotations[exitPolicyKey])
	switch {
	case err == nil, errors.As(err, new(runError)): // the command has chosen a code itself
		return err
	case errors.As(err, new(usageError)), errors.As(err, new(incompleteError)):
		return runError{err, 2}
	case errors.As(err, new(finding)), policy == oneIfFailed:
		return runError{err, 1}
	case policy == oneIfFound, admin.Unanswered(err), errors.Is(err, objectstore.ErrUnavailable):
		return runError{err, 2}
	}
	return runError{err, 1}
}

// exitCode returns 0 for success, 1 if the answer is no, and 2 for misuse or if there is no answer.
func exitCode(err error) int {
	if err == nil {
		return 0
	}
	if e, ok := errors.AsType[runError](err); ok {
		return e.code
	}
	return 2
}

// reportError prints an error once, followed by what to do about it.
func reportError(cmd *cobra.Command, err error) {
	if errors.Is(err, context.Canceled) || errors.As(err, new(reportedError)) {
		return
	}
	lines := slices.Compact(strings.Split(rewordFlagGroup(admin.ErrorText(err)), "\n"))
	text := "gregor: " + strings.Join(lines, "\n") + "\n"
	if errors.As(err, new(usageError)) || !errors.As(err, new(runError)) {
		usage := cmd.UseLine()
		if cmd.HasSubCommands() {
			usage = cmd.CommandPath() + " COMMAND"
		}
		text += fmt.Sprintf("Usage: %s\nRun \"%s --help\" for details.\n", usage, cmd.CommandPath())
	} else if advice := admin.Advice(err); advice != "" {
		text += advice + "\n"
	}
	fmt.Fprint(cmd.ErrOrStderr(), human.PrintableLines(text))
}

// rewordFlagGroup rewords cobra's errors about groups of flags.
func rewordFlagGroup(message string) string {
	flags := func(list, conjunction string) string {
		return "--" + strings.Join(strings.Fields(list), " "+conjunction+" --")
	}
	if m := regexp.MustCompile(`^at least one of the flags in the group \[(.*)\] is required$`).FindStringSubmatch(message); m != nil {
		return "missing flag: want " + flags(m[1], "or")
	}
	if m := regexp.MustCompile(`^if any flags in the group .*; \[(.*)\] were all set$`).FindStringSubmatch(message); m != nil {
		return flags(m[1], "and") + " cannot be combined"
	}
	return message
}

func annotate(cmd *cobra.Command, key, value string) {
	if cmd.Annotations == nil {
		cmd.Annotations = map[string]string{}
	}
	cmd.Annotations[key] = value
}

// setExitCodes documents the exit codes of a command, for the help text and docs/cli.md.
func setExitCodes(cmd *cobra.Command, text string) { annotate(cmd, exitCodesKey, text) }

// setExitPolicy selects and documents the exit codes of a command.
func setExitPolicy(cmd *cobra.Command, policy exitPolicy, text string) {
	annotate(cmd, exitPolicyKey, string(policy))
	setExitCodes(cmd, text)
}

// exitCodesOf returns the sentence that documents the exit codes of a command.
func exitCodesOf(cmd *cobra.Command) string {
	if text, ok := cmd.Annotations[exitCodesKey]; ok {
		return text
	}
	return defaultExitCodes
}

// addExitCodesToHelp appends the exit codes to the help text of every command under root that does something.
func addExitCodesToHelp(root *cobra.Command) {
	help := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		help(cmd, args)
		if !cmd.HasSubCommands() {
			fmt.Fprintf(cmd.OutOrStdout(), "\nExit codes:\n  %s\n", exitCodesOf(cmd))
		}
	})
	// A command with subcommands runs only to report misuse, so its usage must not offer to run it.
	usage := root.UsageFunc()
	root.SetUsageFunc(func(cmd *cobra.Command) error {
		if cmd.HasAvailableSubCommands() {
			run, runE := cmd.Run, cmd.RunE
			cmd.Run, cmd.RunE = nil, nil
			defer func() { cmd.Run, cmd.RunE = run, runE }()
		}
		showSwitchesPlainly(cmd.Flags())
		return usage(cmd)
	})
}
