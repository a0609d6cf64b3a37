package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/client/schemas"
	"github.com/gregor-kafka/gregor/internal/schema"
)

// A schemasFamily is the command gregor schemas. Only one of its subcommands runs, so they share these fields.
type schemasFamily struct {
	*cobra.Command
	remote   schemas.Remote
	registry *schemas.Client // set while a subcommand runs
}

func schemasCommand() *cobra.Command {
	f := &schemasFamily{Command: &cobra.Command{Use: "schemas", Short: "List, register, check, delete and copy the schemas of a schema registry"}}
	f.remote.KeepAlive = true
	f.Long = f.Short + `.

The commands use the cluster's built-in registry through the Kafka connection, so they need no URL and no
second login. With --schema-registry they use any Confluent-compatible registry, and need no broker.
SUBJECT@VERSION names one version. A subject in a context is written as :.CONTEXT:SUBJECT.`
	f.addList()
	f.addShow()
	f.addRegister()
	f.addCheck()
	f.addDiff()
	f.addCompatibility()
	f.addDelete()
	f.addCopy()
	f.addPreflight()
	f.addAcceptLoss()
	return f.Command
}

// add registers sub as a subcommand that sets f.registry and then runs do. It returns sub.
func (f *schemasFamily) add(sub *cobra.Command, do action) *cobra.Command {
	addRegistryFlags(sub, &f.remote.URL, &f.remote.ConfigFile)
	isRemote := func() bool {
		return f.remote.URL != "" && !sub.Flags().Changed("broker") && !sub.Flags().Changed("profile")
	}
	f.AddCommand(adminOrLocalCommand(sub, isRemote, func(c *call) (err error) {
		if f.remote.URL == "" {
			f.registry = c.client.Registry()
		} else if f.registry, err = f.remote.Open(); err != nil {
			return usageError{err}
		}
		c.deadline.waitFor("the schema registry")
		err = withRegistryAdvice(do(c))
		if f.registry.Stale() {
			c.warn("the registry could not confirm that it has all recent changes, so the result may be out of date")
		}
		return err
	}))
	beforeRun(sub, func() error {
		if sub.Flags().Changed("schema-registry") && f.remote.URL == "" {
			return errors.New("--schema-registry is empty: give a URL, or leave the flag out")
		}
		if sub.Flags().Changed("schema-registry") && (sub.Flags().Changed("broker") || sub.Flags().Changed("profile")) {
			return errors.New("--schema-registry names one registry, and --broker or --profile another; leave one out")
		}
		return nil
	})
	connectAndRun := sub.RunE
	sub.RunE = func(cmd *cobra.Command, args []string) error {
		if cmd.Flags().Changed("broker") || cmd.Flags().Changed("profile") {
			f.remote.URL = "" // a flag takes precedence over the environment
		}
		if err := checkRegistryFlags(cmd, f.remote.URL); err != nil {
			return err
		}
		return connectAndRun(cmd, args)
	}
	return sub
}

// version returns the schema that SUBJECT[@VERSION] names.
func (f *schemasFamily) version(c *call, name string) (*schemas.Schema, error) {
	subject, version, err := schemas.ParseVersion(name)
	if err != nil {
		return nil, usageError{err}
	}
	return f.registry.Version(c.ctx, subject, version)
}

func (f *schemasFamily) addList() {
	var deleted bool
	listSubjects := show(render.Subjects, func(c *call) ([]schemas.Summary, error) {
		subjects, err := f.registry.Subjects(c.ctx, deleted)
		if err != nil {
			return nil, err
		}
		return f.registry.Summaries(c.ctx, subjects)
	})
	listVersions := show(render.SchemaVersions, func(c *call) ([]*schemas.Schema, error) { return f.registry.StoredVersions(c.ctx, c.args[0]) })
	f.add(&cobra.Command{
		Use: "list [SUBJECT]", Short: "List the subjects, or all versions of one subject", Args: cobra.MaximumNArgs(1),
		Example: "  gregor schemas list\n  gregor schemas list orders-value",
	}, func(c *call) error {
		if len(c.args) == 0 {
			return listSubjects(c)
		}
		return listVersions(c)
	}).Flags().BoolVar(&deleted, "deleted", false, "include subjects whose versions are all soft-deleted")
}

func (f *schemasFamily) addShow() {
	var id int32
	cmd := f.add(&cobra.Command{
		Use: "show [SUBJECT[@VERSION]]", Short: "Print a schema", Args: cobra.MaximumNArgs(1),
		Long: `Print the text of a schema, by default of the subject's latest version. Its ID and references go to standard
error. With --id, the argument is optional and selects a context, as in :.staging:.`,
		Example: "  gregor schemas show orders-value\n  gregor schemas show orders-value@2 > order.avsc\n  gregor schemas show --id 17",
	}, show((*schemas.Schema).Indented, func(c *call) (s *schemas.Schema, err error) {
		switch name := strings.Join(c.args, ""); {
		case c.cmd.Flags().Changed("id") && id < 1:
			return nil, usagef("--id %d: IDs start at 1", id)
		case id > 0:
			s, err = f.registry.Find(c.ctx, schema.Identifier{ID: id}, name)
		case name == "":
			return nil, usagef("missing argument: want SUBJECT[@VERSION] or --id")
		default:
			s, err = f.version(c, name)
		}
		if err == nil && c.format == render.Text {
			c.notice(strings.TrimSuffix(render.SchemaPlace(s), "\n"))
			for _, r := range s.References {
				c.notice(fmt.Sprintf("reference %q: version %d of subject %q", r.Name, r.Version, r.Subject))
			}
		}
		return s, err
	}))
	cmd.Flags().Int32Var(&id, "id", 0, "print the schema with this `ID`")
}

// A schemaDiff is the result of gregor schemas diff.
type schemaDiff struct {
	Old  *schemas.Schema `json:"old"`
	New  *schemas.Schema `json:"new"`
	Diff string          `json:"diff"` // in the unified format; empty if there is no difference
}

func (f *schemasFamily) addDiff() {
	var file schemaFile
	cmd := f.add(&cobra.Command{
		Use: "diff SUBJECT[@VERSION] [SUBJECT[@VERSION]]", Short: "Show the differences between two schemas", Args: cobra.RangeArgs(1, 2),
		Long: `Show the differences between two schemas. With one argument, compare that version with the one before it, or
with --file. A file is compared in the layout that the registry would store.`,
		Example: "  gregor schemas diff orders-value\n  gregor schemas diff orders-value@1 orders-value@3\n  gregor schemas diff orders-value --file order.avsc",
	}, show(func(d *schemaDiff) string { return cmp.Or(d.Diff, "no differences\n") }, func(c *call) (_ *schemaDiff, err error) {
		var d schemaDiff
		if d.Old, err = f.version(c, c.args[0]); err != nil {
			return nil, err
		}
		switch {
		case len(c.args) == 2 && file.path != "":
			return nil, usagef("--file needs exactly one subject")
		case len(c.args) == 2:
			d.New, err = f.version(c, c.args[1])
		case file.path != "":
			d.New, err = file.readLike(c, f.registry, d.Old)
		default:
			d.New = d.Old
			d.Old, err = f.previous(c, d.New)
		}
		if err != nil {
			return nil, err
		}
		name := func(s *schemas.Schema) string { return fmt.Sprintf("%s@%d", s.Subject, s.Version) }
		d.Diff = schemas.Diff(name(d.Old), d.Old, cmp.Or(file.path, name(d.New)), d.New)
		return &d, nil
	}))
	cmd.Flags().StringVarP(&file.path, "file", "f", "", "compare with the schema in this `file`; - is standard input")
	file.addFlags(cmd)
}

func (f *schemasFamily) previous(c *call, s *schemas.Schema) (*schemas.Schema, error) {
	versions, err := f.registry.Versions(c.ctx, s.Subject, true)
	i, _ := slices.BinarySearch(versions, s.Version)
	if err != nil || i == 0 {
		return nil, cmp.Or(err, fmt.Errorf("subject %q has no version before %d", s.Subject, s.Version))
	}
	return f.registry.Version(c.ctx, s.Subject, versions[i-1])
}

// A compatibility is the result of gregor schemas compatibility.
type compatibility struct {
	Subject   string `json:"subject,omitempty"`
	Level     string `json:"level"`
	Inherited bool   `json:"inherited"`
}

func (c compatibility) text() string {
	if c.Inherited {
		return c.Level + " (inherited)\n"
	}
	return c.Level + "\n"
}

func (f *schemasFamily) addCompatibility() {
	var level string
	cmd := f.add(&cobra.Command{
		Use: "compatibility [SUBJECT]", Short: "Show or set the compatibility level of a subject, or the default level", Args: cobra.MaximumNArgs(1),
		Example: "  gregor schemas compatibility\n  gregor schemas compatibility orders-value --set FULL_TRANSITIVE",
	}, show(compatibility.text, func(c *call) (compatibility, error) {
		subject := strings.Join(c.args, "")
		if subject == "" && len(c.args) > 0 {
			return compatibility{}, usagef("the subject is empty; for the default level, leave it out")
		}
		if level != "" {
			if err := f.registry.SetLevel(c.ctx, subject, level); err != nil {
				return compatibility{}, err
			}
		}
		current, own, err := f.registry.Level(c.ctx, subject)
		if err != nil {
			return compatibility{}, err
		}
		if _, err := f.registry.Versions(c.ctx, subject, true); subject != "" && !strings.HasSuffix(subject, ":") && schemas.IsNotFound(err) {
			c.warn(fmt.Sprintf("subject %q has no versions", subject))
		}
		return compatibility{subject, current, !own}, nil
	}))
	cmd.Flags().Func("set", "set this `level`: "+strings.Join(schemas.Levels, ", "), func(text string) (err error) {
		level, err = schemas.ParseLevel(text)
		return err
	})
	completeWords(cmd, "set", schemas.Levels...)
}

func (f *schemasFamily) addDelete() {
	var permanent, allVersions bool
	cmd := f.add(&cobra.Command{
		Use: "delete SUBJECT[@VERSION]", Short: "Delete a subject, or one of its versions", Args: cobra.ExactArgs(1),
		Long: `Delete a subject, or one of its versions. The deletion is soft: records with the schema's ID can still be
decoded. A second deletion with --permanent removes the schema for good.`,
		Example: "  gregor schemas delete orders-value@3\n  gregor schemas delete orders-value --dry-run",
	}, plannedChange[*schemas.Deletion]{
		plan: func(c *call) (d *schemas.Deletion, err error) {
			if allVersions && c.args[0] != "" { // PlanDeletion rejects an empty name
				d, err = f.registry.PlanDeletionOf(c.ctx, c.args[0], schemas.AllVersions, permanent)
			} else {
				d, err = f.registry.PlanDeletion(c.ctx, c.args[0], permanent)
			}
			if err == nil {
				err = f.registry.CheckUnreferenced(c.ctx, d)
			}
			if err != nil {
				return nil, err
			}
			return d, nil
		},
		apply:    func(c *call, d *schemas.Deletion) error { return f.registry.Delete(c.ctx, d) },
		planText: render.SchemaDeletion("delete"), doneText: render.SchemaDeletion("deleted"),
	}.run)
	cmd.Flags().BoolVar(&allVersions, "all-versions", false, "take the whole argument as a subject, even if it ends like a version, as a@1 does")
	cmd.Flags().BoolVar(&permanent, "permanent", false, "remove soft-deleted versions for good")
	addChangeFlags(cmd)
}
