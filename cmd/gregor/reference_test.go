package main

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/offline/check"
)

var update = flag.Bool("update", false, "rewrite docs/cli.md")

// allCommands returns cmd's descendants in the order of the help text.
func allCommands(cmd *cobra.Command) (list []*cobra.Command) {
	for _, sub := range cmd.Commands() {
		list = append(append(list, sub), allCommands(sub)...)
	}
	return list
}

func TestReferenceIsCurrent(t *testing.T) {
	t.Setenv("GREGOR_BROKER", "") // these two change the defaults of flags
	t.Setenv("GREGOR_COMMAND_CONFIG", "")
	const path = "../../docs/cli.md"
	want := referencePage(t)
	if *update {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if diff := gocmp.Diff(want, string(got)); diff != "" {
		t.Errorf("%s is stale; run make generate (-want +got):\n%s", path, diff)
	}
}

// Every runnable command has an example, and every example names a real command with valid flags and arguments.
func TestExamplesParse(t *testing.T) {
	invocation := regexp.MustCompile(`(?m)\bgregor ([^|<>\n]*)`)
	word := regexp.MustCompile(`'[^']*'|\S+`)
	for _, cmd := range allCommands(rootCommand()) {
		if !cmd.HasSubCommands() && !strings.Contains(cmd.Example, cmd.CommandPath()) {
			t.Errorf("%s has no example", cmd.CommandPath())
		}
		for _, m := range invocation.FindAllStringSubmatch(cmd.Example, -1) {
			words := word.FindAllString(m[1], -1)
			for i := range words {
				words[i] = strings.Trim(words[i], "'") // as the shell does
			}
			found, args, err := rootCommand().Find(words)
			if err == nil {
				err = found.ParseFlags(args)
			}
			if err = cmp.Or(err, found.ValidateArgs(found.Flags().Args()), found.ValidateRequiredFlags(), found.ValidateFlagGroups()); err != nil || found.HasSubCommands() {
				t.Errorf("invalid example %q: %v", m[0], err)
			}
		}
	}
}

// An operator who searches gregor help for a symptom finds the command for it on the same line.
func TestHelpLeadsFromSymptomToCommand(t *testing.T) {
	help, err := runOffline(t, "help")
	if err != nil {
		t.Fatal(err)
	}
	for symptom, command := range map[string]string{
		"under-replicated": "cluster health", "offline": "cluster health", "corrupt": "check", "rebuild": "check",
		"startup": "help serve", "authentication": "help users",
	} {
		if !regexp.MustCompile("gregor " + command + " .*" + symptom).MatchString(help) {
			t.Errorf("gregor help does not lead from %q to gregor %s", symptom, command)
		}
	}
	if help, err := runOffline(t, "cluster", "health", "--help"); err != nil || !strings.Contains(help, "Exit codes:\n  0 if the cluster is healthy") {
		t.Errorf("got %v and help without exit codes:\n%s", err, help)
	}
}

func TestStraysFlagHasTwoNames(t *testing.T) {
	flags := serveCommand().Flags()
	if err := flags.Set("rename-strays", "true"); err != nil || flags.Lookup("put-aside-strays").Value.String() != "true" {
		t.Errorf("--rename-strays does not set the option of --put-aside-strays (error: %v)", err)
	}
}

// jsonForms describes what --json does for each command that has the flag.
func jsonForms() map[string]string {
	const record = "´topic´, ´partition´, ´offset´, ´timestamp´ (milliseconds), ´timestampType´, ´leaderEpoch´, ´key´, ´value´ and " +
		"´headers´. Keys and values are base64 or null, and each header is an array of its name and its value, unless the name is not UTF-8"
	tokens := "an array of objects with " + jsonFields[admin.Token]()
	return map[string]string{
		"acls explain":    "one object per operation, with " + jsonFields[admin.ACLDecision](),
		"acls list":       "an array of objects with ´host´, ´name´, ´operation´, ´pattern´, ´permission´, ´principal´, ´type´",
		"certs":           "one object with " + jsonFields[createdCerts](),
		"check":           "one line per finding, with " + jsonFields[check.Finding]() + ". A position or an offset that does not apply is -1",
		"consume":         "one line per record, with " + record + ". ´-o json´ prints a [readable form](records.md#json) instead",
		"dump":            "one line per record, with its topic, partition, offset, timestamp, key, value and headers. Keys and values are base64 or null",
		"explain":         "one object with the same facts as the text. For a topic, ´partitions´ holds one object per partition; with ´--broker´, each has its ´leader´, and ´brokers´ holds the state of each log cleaner. For a record, ´earliest´ and ´latest´ enclose its removal, and each of ´reasons´ has a ´code´",
		"groups describe": "one object with " + jsonFields[admin.Group](),
		"groups list":     "an array of objects with ´group´, ´type´, ´state´, ´coordinator´",
		"groups reset":    "an array of objects with " + jsonFields[admin.OffsetChange](),
		"produce":         "each input line is a record as ´gregor consume´ prints it with ´--json´ or ´-o json´. It must have ´value´. Only ´key´, ´value´, ´headers´ and ´timestamp´ are used",
		"quotas list":     "an array of objects with " + jsonFields[admin.Quota]() + ". ´entity´ maps each type to a name, or to null for the default",
		"tokens create":   tokens, "tokens expire": tokens, "tokens list": tokens, "tokens renew": tokens,
		"topics clean": "one object per partition, with the same facts as the text",
		"users list":   "an array of objects with " + jsonFields[admin.Credential](),
	}
}

func jsonFields[T any]() string { return fieldsOf(reflect.TypeFor[T]()) }

// fieldsOf lists the JSON fields of a struct. The fields of the objects in an array follow it in parentheses.
func fieldsOf(t reflect.Type) string {
	var list []string
	for _, f := range reflect.VisibleFields(t) {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if name == "" || name == "-" {
			continue
		}
		text, item := "´"+name+"´", f.Type
		for item.Kind() == reflect.Slice || item.Kind() == reflect.Pointer {
			item = item.Elem()
		}
		if f.Type.Kind() == reflect.Slice && item.Kind() == reflect.Struct {
			text += " (each with " + fieldsOf(item) + ")"
		}
		list = append(list, text)
	}
	return strings.Join(list, ", ")
}

const referenceIntro = `# Command line reference

<!-- Generated from the help texts in cmd/gregor by "make generate". Do not edit. -->

´gregor help COMMAND´ prints the same information. [Using the command line](command-line.md) explains what all commands
share: output formats, exit codes, profiles, confirmation and completion.
`

// commonFlags are described once, unless a command gives them another meaning.
func commonFlags() *pflag.FlagSet {
	cmd := adminCommand(&cobra.Command{}, nil)
	addChangeFlags(cmd)
	return cmd.Flags()
}

func referencePage(t *testing.T) string {
	var b strings.Builder
	root := rootCommand()
	_, troubleshooting, _ := strings.Cut(root.Long, "Troubleshooting:\n\n")
	b.WriteString(referenceIntro + "\n## Commands\n\n| Command | Purpose |\n|---|---|\n")
	for _, cmd := range root.Commands() {
		fmt.Fprintf(&b, "| [´%s´](#gregor-%[1]s) | %s |\n", cmd.Name(), cmd.Short)
	}
	b.WriteString("\n## Troubleshooting\n" + fenced("text", troubleshooting))
	b.WriteString("\n## Common flags\n\nEach command below lists which of these flags it takes.\n")
	b.WriteString(flagTable(t, commonFlags()))
	fmt.Fprintf(&b, "\nUnless a command says otherwise, its exit code is %s\n", defaultExitCodes)
	forms := jsonForms()
	for _, cmd := range allCommands(root) {
		if !cmd.Hidden {
			writeCommand(t, &b, cmd, forms[nameOf(cmd)])
		}
	}
	return strings.ReplaceAll(b.String(), "´", "`") // a raw string literal cannot contain a backtick
}

func writeCommand(t *testing.T, b *strings.Builder, cmd *cobra.Command, jsonForm string) {
	level := strings.Repeat("#", len(strings.Fields(cmd.CommandPath())))
	fmt.Fprintf(b, "\n%s %s\n\n%s\n", level, cmd.CommandPath(), markdownText(cmp.Or(cmd.Long, cmd.Short+".")))
	if cmd.HasSubCommands() {
		return
	}
	b.WriteString(fenced("text", cmd.UseLine()))
	for _, alias := range cmd.Aliases {
		fmt.Fprintf(b, "\nAlias: ´%s %s´\n", cmd.Parent().CommandPath(), alias)
	}
	own, common := pflag.NewFlagSet("", pflag.ContinueOnError), commonFlags()
	var shared []string
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if c := common.Lookup(f.Name); c != nil && c.Usage == f.Usage && c.DefValue == f.DefValue {
			shared = append(shared, "´--"+f.Name+"´")
		} else {
			own.AddFlag(f)
		}
	})
	b.WriteString(flagTable(t, own))
	if shared != nil {
		fmt.Fprintf(b, "\nCommon flags: %s\n", strings.Join(shared, ", "))
	}
	b.WriteString("\nExamples:\n" + fenced("sh", cmd.Example))
	if jsonForm != "" {
		fmt.Fprintf(b, "\nWith ´--json´: %s.\n", jsonForm)
	}
	if codes := exitCodesOf(cmd); codes != defaultExitCodes {
		fmt.Fprintf(b, "\nExit codes: %s\n", markdownText(codes))
	}
}

// fenced returns a code block, without the two spaces by which help texts indent their lines.
func fenced(language, text string) string {
	return "\n´´´" + language + strings.ReplaceAll("\n"+text, "\n  ", "\n") + "\n´´´\n"
}

var (
	flagInText = regexp.MustCompile(`\B--[a-z][a-z-]*[a-z]`)
	quotedCall = regexp.MustCompile(`["'](gregor [^"']*)["']`)
	escapeText = strings.NewReplacer("*", `\*`, "__", `\_\_`, "|", `\|`, `\`, `\\`).Replace
)

// markdownText escapes help text, and formats flags and quoted commands as code.
func markdownText(text string) string {
	parts := strings.Split(quotedCall.ReplaceAllString(text, "´$1´"), "´")
	for i := 0; i < len(parts); i += 2 { // the odd parts are code already
		parts[i] = flagInText.ReplaceAllString(escapeText(parts[i]), "´$0´")
	}
	return strings.Join(parts, "´")
}

var (
	flagLine      = regexp.MustCompile(`^ +((?:-\w, )?--\S+(?: \S+)?)  +(.*)$`)
	quotedDefault = regexp.MustCompile(`"[^"]*"\)$`)
	continuation  = regexp.MustCompile(`\n {10,}`)
)

// defaultAsCode turns the quoted end of `(default "x")` into Markdown code.
func defaultAsCode(text string) string {
	value, _ := strconv.Unquote(strings.TrimSuffix(text, ")"))
	return "´" + value + "´)"
}

// flagTable converts the flag section of a help text to a table.
func flagTable(t *testing.T, flags *pflag.FlagSet) (table string) {
	showSwitchesPlainly(flags)
	for line := range strings.Lines(continuation.ReplaceAllString(flags.FlagUsages(), " ")) {
		m := flagLine.FindStringSubmatch(strings.TrimSuffix(line, "\n"))
		if m == nil {
			t.Fatalf("cannot parse the flag help %q", line)
		}
		table += fmt.Sprintf("| ´%s´ | %s |\n", m[1], markdownText(quotedDefault.ReplaceAllStringFunc(m[2], defaultAsCode)))
	}
	if table == "" {
		return ""
	}
	return "\n| Flag | Description |\n|---|---|\n" + table
}

func TestHelpShowsSwitchesPlainly(t *testing.T) {
	for _, cmd := range allCommands(rootCommand()) {
		if usage := cmd.UsageString(); strings.Contains(usage, "[=true") {
			t.Errorf("%s shows the values of a switch:\n%s", cmd.CommandPath(), usage)
		}
	}
}

func TestFlagHelpStatesOneDefault(t *testing.T) {
	ownDefault, addedDefault := regexp.MustCompile(`\(default|[;,] default\b`), regexp.MustCompile(`\(default [^\n]*\)\n$`)
	for _, cmd := range allCommands(rootCommand()) {
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			bare, alone := *f, pflag.NewFlagSet("", pflag.ContinueOnError)
			bare.Usage = ""
			alone.AddFlag(&bare)
			added := addedDefault.FindString(alone.FlagUsages()) // by pflag
			required := f.Annotations[cobra.BashCompOneRequiredFlag] != nil || strings.Contains(f.Usage, "(required)")
			switch {
			case added != "" && ownDefault.MatchString(f.Usage):
				t.Errorf("%s --%s shows two defaults: %s %s", cmd.CommandPath(), f.Name, f.Usage, added)
			case required && (added != "" || ownDefault.MatchString(f.Usage)):
				t.Errorf("%s --%s is required, but shows a default: %s %s", cmd.CommandPath(), f.Name, f.Usage, added)
			}
		})
	}
}
