package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

// propertyKey annotates a flag that is short for a key of admin.Properties.
const propertyKey = "property"

// securityFlags returns the names of the flags of addSecurityFlags.
func securityFlags() []string { return []string{"user", "password-file", "tls", "command-property"} }

// addSecurityFlags gives a command -X, and the flags for the most common properties. The command may have its own --password-file.
func addSecurityFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	shortFor := func(flag, key string) { f.Lookup(flag).Annotations = map[string][]string{propertyKey: {key}} }
	f.StringArrayP("command-property", "X", nil, "client property as `key=value`, named as in Java, kcat or rpk; can be repeated; -X help lists the keys")
	f.String("user", "", "authenticate as this `user`, with the password from a file, GREGOR_PASSWORD or a prompt")
	shortFor("user", admin.UserKey)
	f.Bool("tls", false, "connect with TLS; -X tls.ca=FILE names a private certificate authority")
	shortFor("tls", admin.TLSKey)
	if f.Lookup("password-file") == nil {
		f.String("password-file", "", "read the password of --user from the first line of this `file`")
		shortFor("password-file", admin.PasswordFileKey)
	}
}

// A flagProperty is a key of -X that sets a flag.
type flagProperty struct {
	names    []string
	flag     string
	commands []string          // nil for all that have the flag
	values   map[string]string // those that the flag spells differently
	unit     string
}

func flagProperties(cmd *cobra.Command) []flagProperty {
	producers, consumers := []string{"produce", "bench"}, []string{"consume"}
	return slices.DeleteFunc([]flagProperty{
		{names: []string{"bootstrap.servers", "metadata.broker.list", "brokers"}, flag: "broker"},
		{names: []string{"schema.registry.url"}, flag: "schema-registry"},
		{names: []string{"default.api.timeout.ms"}, flag: "timeout", unit: "ms"},
		{names: []string{"delivery.timeout.ms", "message.timeout.ms"}, flag: "timeout", commands: producers, unit: "ms"},
		{names: []string{"acks", "request.required.acks"}, flag: "acks", commands: producers, values: map[string]string{"-1": "all"}},
		{names: []string{"compression.type", "compression.codec"}, flag: "compression", commands: producers},
		{names: []string{"enable.idempotence"}, flag: "idempotent", commands: producers},
		{names: []string{"batch.size"}, flag: "batch-size", commands: producers},
		{names: []string{"linger.ms", "queue.buffering.max.ms"}, flag: "linger", commands: producers, unit: "ms"},
		{names: []string{"group.id"}, flag: "group", commands: consumers},
		{names: []string{"auto.offset.reset"}, flag: "from", commands: consumers, values: map[string]string{"smallest": "beginning", "largest": "end"}},
		{names: []string{"isolation.level"}, flag: "read-committed", commands: consumers, values: map[string]string{"read_committed": "true", "read_uncommitted": "false"}},
	}, func(p flagProperty) bool {
		return cmd.Flag(p.flag) == nil || p.commands != nil && !slices.Contains(p.commands, cmd.Name())
	})
}

// applyFlagProperties moves the arguments of -X that stand for a flag to that flag.
func applyFlagProperties(cmd *cobra.Command) error {
	x := cmd.Flag("command-property")
	if x == nil {
		return nil
	}
	list, known := x.Value.(pflag.SliceValue), flagProperties(cmd)
	var rest []string
	hasStart := startIsGiven(cmd)
	for n, arg := range list.GetSlice() {
		name, value, ok := strings.Cut(arg, "=")
		i := slices.IndexFunc(known, func(p flagProperty) bool { return slices.Contains(p.names, strings.TrimPrefix(name, "topic.")) })
		switch {
		case arg == "help" || arg == "list":
			cmd.SetHelpFunc(printPropertyNames)
			return pflag.ErrHelp
		case !ok || strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789._-") != "":
			return fmt.Errorf("-X number %d: want key=value, with a key in lower case", n+1) // the text may be a password
		case slices.Index(list.GetSlice(), arg) < n: // completion parses the flags twice
		case i < 0:
			rest = append(rest, arg)
		case known[i].flag == "from" && hasStart: // as in Kafka, auto.offset.reset is only a fallback
		case cmd.Flag(known[i].flag).Changed:
			return fmt.Errorf("-X %s sets --%s, which is already given", name, known[i].flag)
		default:
			if err := cmd.Flags().Set(known[i].flag, cmp.Or(known[i].values[value], value)+known[i].unit); err != nil {
				return fmt.Errorf("-X %s: %w", name, err)
			}
		}
	}
	x.Changed = rest != nil
	return list.Replace(rest)
}

func printPropertyNames(cmd *cobra.Command, _ []string) {
	for _, p := range flagProperties(cmd) {
		fmt.Fprintf(cmd.OutOrStdout(), "%s (like --%s)\n", strings.Join(p.names, ", "), p.flag)
	}
	for _, names := range admin.PropertyNames() {
		fmt.Fprintln(cmd.OutOrStdout(), strings.Join(names, ", "))
	}
}

// propertiesOf returns what the flags of addSecurityFlags set. applyFlagProperties must have run.
func propertiesOf(cmd *cobra.Command) (p admin.Properties, err error) {
	p = admin.Properties{}
	cmd.Flags().Visit(func(f *pflag.Flag) {
		for _, key := range f.Annotations[propertyKey] {
			if invalid := p.Set(key, f.Value.String()); invalid != nil {
				err = errors.Join(err, fmt.Errorf("--%s: %w", f.Name, invalid))
			}
		}
		if f.Name == "command-property" {
			for _, arg := range f.Value.(pflag.SliceValue).GetSlice() {
				name, value, _ := strings.Cut(arg, "=")
				err = errors.Join(err, p.Set(name, value))
			}
		}
	})
	if p[admin.PasswordKey] != "" && p[admin.PasswordFileKey] != "" {
		return p, errors.New("a password and a password file cannot be combined")
	}
	return p, err
}

// rejectSecurityFlags is for a command line that does not connect to a cluster.
func rejectSecurityFlags(cmd *cobra.Command) error {
	i := slices.IndexFunc(securityFlags(), cmd.Flags().Changed)
	if i < 0 {
		return nil
	}
	advice := ""
	if cmd.Parent().Name() == "schemas" {
		advice = "; the settings for --schema-registry go in --schema-registry-config"
	}
	return usagef("--%s would have no effect, because this command line does not use the Kafka protocol%s", securityFlags()[i], advice)
}
