package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Scripts depend on every line of commands.txt. -update adds lines, and never removes one.
func TestCommandsArePinned(t *testing.T) {
	const path = "commands.txt"
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	pinned := strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' || r == '\r' })
	current := commandLines(rootCommand(), flagAliases(t))
	for _, line := range pinned {
		if !slices.Contains(current, line) {
			t.Errorf("%q is gone, which breaks scripts; keep it as a hidden or deprecated name", line)
		}
	}
	added := slices.DeleteFunc(current, func(line string) bool { return slices.Contains(pinned, line) })
	switch {
	case len(added) == 0:
	case *update:
		all := slices.Compact(slices.Sorted(slices.Values(append(pinned, added...))))
		if err := os.WriteFile(path, []byte(strings.Join(all, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	default:
		t.Errorf("%s lacks these lines; run make generate:\n%s", path, strings.Join(added, "\n"))
	}
}

// flagAliases returns the names in the calls of addFlagAliases, because a flag set cannot list its other spellings.
func flagAliases(t *testing.T) (names []string) {
	calls, literals := regexp.MustCompile(`addFlagAliases\([^)]*\)`), regexp.MustCompile(`"([^"]+)"`)
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, call := range calls.FindAllString(string(source), -1) {
			for _, literal := range literals.FindAllStringSubmatch(call, -1) {
				names = append(names, literal[1])
			}
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// commandLines returns a line for each name that cmd and its descendants accept, including the hidden and deprecated ones.
func commandLines(cmd *cobra.Command, aliases []string) []string {
	lines := []string{cmd.CommandPath()}
	add := func(format string, args ...any) {
		lines = append(lines, cmd.CommandPath()+": "+fmt.Sprintf(format, args...))
	}
	for _, alias := range cmd.Aliases {
		add("alias %s", alias)
	}
	cmd.InitDefaultVersionFlag()
	cmd.Flags().AddFlagSet(cmd.PersistentFlags())
	cmd.Flags().AddFlagSet(cmd.InheritedFlags())
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		add("--%s %s", f.Name, f.Value.Type())
		if f.Shorthand != "" {
			add("-%s is --%s", f.Shorthand, f.Name)
		}
	})
	for _, alias := range aliases {
		if f := cmd.Flags().Lookup(alias); f != nil && f.Name != alias {
			add("--%s is --%s", alias, f.Name)
		}
	}
	for _, sub := range cmd.Commands() {
		lines = append(lines, commandLines(sub, aliases)...)
	}
	return lines
}
