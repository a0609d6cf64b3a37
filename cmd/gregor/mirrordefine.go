package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/profile"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

func addMirrorCreate(f *adminFamily) {
	flags := new(definitionFlags)
	cmd := f.add(&cobra.Command{
		Use: "create NAME", Short: "Start copying topics from another cluster",
		Args: cobra.MatchAll(cobra.ExactArgs(1), func(_ *cobra.Command, args []string) error { return mirroring.CheckName(args[0]) }),
		Long: `Start copying topics from another cluster, with their configs and group offsets. Topics that match later are
copied too. The brokers connect to the source, so --from must work from there. --dry-run reports missing
permissions, unreachable brokers, conflicts and sizes. A topic that would have more readers here than at the source
is not copied without --allow-wider-access.

Secrets in the file of --from-config are never sent or stored. The mirror stores references to that file, so every
broker needs it at the same absolute path, inside a directory of the broker config gregor.mirror.secrets.dirs.
The same holds for key stores and trust stores.`,
		Example: `  gregor mirror create old --from kafka.example:9092 --topics '.*' --dry-run
  gregor mirror create old --from kafka.example:9093 --from-config /etc/gregor/mirror/old.properties --topics 'orders.*'
  gregor mirror create back --from-profile standby --topics '.*' --failback`,
	}, func(c *call) error {
		d, err := flags.merge(c, mirroring.Definition{})
		if err != nil {
			return err
		}
		return defineMirror(c, mirroring.Create, d, d.Failback)
	})
	flags.register(cmd)
	cmd.MarkFlagsOneRequired("topics")
	cmd.MarkFlagsOneRequired("from", "from-config", "from-profile")
}

func addMirrorAlter(f *adminFamily) {
	flags := new(definitionFlags)
	cmd := f.add(&cobra.Command{
		Use: "alter MIRROR", Short: "Change the source's address or credentials, the selection or the limits of a mirror", Args: cobra.ExactArgs(1),
		Long: `Change the source's address or credentials, the selection or the limits of a mirror. Settings without a flag
keep their values. --from-config replaces all client properties. An empty value removes --from-config, --exclude,
--groups or --without, and 0 removes --throttle. The source must remain the same cluster.`,
		Example: "  gregor mirror alter old --throttle 50MB\n  gregor mirror alter old --topics '.*' --exclude 'test-.*' --acls=false --dry-run",
	}, func(c *call) error {
		m, err := c.client.DescribeMirror(c.ctx, c.args[0], "")
		if err != nil {
			return err
		}
		d, err := flags.merge(c, m.Definition)
		if err != nil {
			return err
		}
		return defineMirror(c, mirroring.Alter, d, d.Failback && !m.Definition.Failback || d.LocalRetention != m.Definition.LocalRetention || c.cmd.Flags().Changed("delay"))
	})
	cmd.MarkFlagsOneRequired(flags.register(cmd)...)
}

// defineMirror creates or alters a mirror and prints the plan. A risky change can make local topics read-only or delete
// records, so it needs confirmation.
func defineMirror(c *call, action mirroring.Action, d mirroring.Definition, risky bool) error {
	c.unlimited("the brokers to examine the source")
	asks := risky && !c.dryRun() && c.interactive()
	plan, err := c.client.DefineMirror(c.ctx, action, c.args[0], d, !c.dryRun() && !asks)
	if asks && err == nil && len(plan.Problems) == 0 {
		if err := c.confirm(render.MirrorPlan(plan)); err != nil {
			return err
		}
		plan, err = c.client.DefineMirror(c.ctx, action, c.args[0], d, true)
	}
	if plan == nil {
		return err
	}
	if len(plan.Problems) > 0 { // the broker's error repeats them
		err = finding("the plan has " + human.Count(len(plan.Problems), "problem") + "; nothing was changed")
	}
	err = errors.Join(err, write(c, render.MirrorPlan, plan))
	switch {
	case err != nil:
		return err
	case !plan.Executed:
		return c.say(dryRunNotice)
	case action == mirroring.Alter:
		return c.say("altered mirror " + plan.Name)
	}
	return c.say(fmt.Sprintf("created mirror %s; `gregor mirror describe %[1]s` shows its progress", plan.Name))
}

// definitionFlags are the flags that create and alter share.
type definitionFlags struct {
	given           mirroring.Definition
	config, profile string
}

// register adds the flags to cmd, and returns their names.
func (d *definitionFlags) register(cmd *cobra.Command) (names []string) {
	f, g := pflag.NewFlagSet("", pflag.ContinueOnError), &d.given
	f.SortFlags = false
	f.StringSliceVar(&g.Bootstrap, "from", nil, "bootstrap servers of the source, as a comma-separated list of `host:port`")
	f.StringVar(&d.config, "from-config", "", "Kafka client properties `file` with the TLS and authentication settings for the source")
	f.StringVar(&d.profile, "from-profile", "", "take the source's addresses and client properties from this `profile`")
	f.StringVar(&g.Topics, "topics", "", "copy the topics whose whole name matches this `regex`")
	f.StringVar(&g.Exclude, "exclude", "", "leave out the topics whose whole name matches this `regex`")
	f.StringVar(&g.Groups, "groups", "", "copy the offsets of the groups whose whole name matches this `regex` (default: all groups)")
	f.BoolVar(&g.ACLs, "acls", false, "also copy ACLs")
	f.BoolVar(&g.Quotas, "quotas", false, "also copy client quotas")
	addWiderAccessFlag(f, &g.AllowWiderAccess)
	f.StringSliceVar(&g.Without, "without", nil, "be ready for a failover although this cluster lacks the source's users, acls, schemas or user:NAME, as a comma-separated `list`")
	f.BoolVar(&g.Failback, "failback", false, "take over local topics that have the source's topic IDs, and copy only the difference")
	f.Int16Var(&g.ReplicationFactor, "replication-factor", 0, "`replicas` of each new copy (default: the cluster's default)")
	f.Func("retention", "`source` deletes only records that the source has deleted; local also applies each topic's retention here (default: source)", func(text string) error {
		if text != "source" && text != "local" {
			return errors.New("want source or local")
		}
		g.LocalRetention = text == "local"
		return nil
	})
	f.Func("delay", "keep what the source has deleted for this `duration`, in case that was a mistake (default: 24h)", func(text string) error {
		delay, ok := admin.ParseAge(text)
		if !ok {
			return errors.New("want a duration such as 0s, 30m, 24h or 3d")
		}
		g.DelayMs = new(delay.Milliseconds())
		return nil
	})
	f.Func("throttle", "limit each broker to this many `bytes` per second, such as 50MB (default: no limit)", func(text string) (err error) {
		g.BytesPerSecond, err = human.ParseBytes(strings.TrimSuffix(text, "/s"))
		return err
	})
	f.Func("memory", "limit the fetched data in each broker's memory to this `size` (default: "+human.Bytes(mirroring.DefaultMemoryBytes)+")", func(text string) (err error) {
		g.MemoryBytes, err = human.ParseBytes(text)
		return err
	})
	f.VisitAll(func(flag *pflag.Flag) { names = append(names, flag.Name) })
	cmd.Flags().AddFlagSet(f)
	addChangeFlags(cmd)
	excludeFlags(cmd, "from-config", "from-profile")
	completeWords(cmd, "retention", "source", "local")
	_ = cmd.RegisterFlagCompletionFunc("from-profile", completeProfiles) // the flag exists
	return names
}

// merge returns a definition with the values of the flags that were given.
func (d *definitionFlags) merge(c *call, into mirroring.Definition) (mirroring.Definition, error) {
	g := d.given
	for name, set := range map[string]func(){
		"topics":             func() { into.Topics = g.Topics },
		"exclude":            func() { into.Exclude = g.Exclude },
		"groups":             func() { into.Groups = g.Groups },
		"acls":               func() { into.ACLs = g.ACLs },
		"quotas":             func() { into.Quotas = g.Quotas },
		acl.WiderAccessFlag:  func() { into.AllowWiderAccess = g.AllowWiderAccess },
		"without":            func() { into.Without = g.Without },
		"failback":           func() { into.Failback = g.Failback },
		"replication-factor": func() { into.ReplicationFactor = g.ReplicationFactor },
		"retention":          func() { into.LocalRetention = g.LocalRetention },
		"delay":              func() { into.DelayMs = g.DelayMs },
		"throttle":           func() { into.BytesPerSecond = g.BytesPerSecond },
		"memory":             func() { into.MemoryBytes = g.MemoryBytes },
	} {
		if c.cmd.Flags().Changed(name) {
			set()
		}
	}
	err := d.mergeSource(c, &into)
	if err == nil {
		err = into.Check()
	}
	if err != nil {
		return into, usageError{err}
	}
	return into, nil
}

// mergeSource sets the addresses and client properties. --from takes precedence over the profile, and the profile over the
// stored addresses. The file's bootstrap.servers is the last choice.
func (d *definitionFlags) mergeSource(c *call, into *mirroring.Definition) (err error) {
	changed, file := c.cmd.Flags().Changed, d.config
	if changed("from-profile") {
		if d.profile == "" {
			return errors.New("--from-profile is empty: give a value, or leave the flag out")
		}
		p, err := profile.Select(profileDir(), d.profile)
		if err != nil {
			return err
		}
		if len(p.Properties) > 0 {
			return fmt.Errorf("profile %s has --user, --tls or -X, but a mirror needs a client properties file: use --from and --from-config", p.Name)
		}
		into.Bootstrap, file = p.Brokers, p.CommandConfig
	}
	if changed("from") {
		into.Bootstrap = d.given.Bootstrap
	}
	if changed("from-config") || changed("from-profile") {
		into.Properties = nil
	}
	if file != "" {
		source, err := admin.ReadMirrorSource(file)
		if err != nil {
			return fmt.Errorf("client properties of the source: %w", err)
		}
		into.Properties = source.Properties
		if len(into.Bootstrap) == 0 {
			into.Bootstrap = source.Bootstrap
		}
		if len(source.Secrets) > 0 {
			c.notice("the mirror stores references instead of these secrets: " + human.Printable(strings.Join(source.Secrets, ", ")))
		}
		if len(source.Files) > 0 {
			c.notice("every broker needs these files at the same paths, inside a directory of gregor.mirror.secrets.dirs: " + human.Printable(strings.Join(source.Files, ", ")))
		}
	}
	if len(into.Bootstrap) == 0 {
		return errors.New("the source has no address: give --from")
	}
	into.Bootstrap, err = admin.ParseAddresses(into.Bootstrap...)
	return err
}
