package main

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/client/schemas"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/support/textfile"
)

// A schemaFile is a schema that the user gives as a file and flags.
type schemaFile struct {
	path, typeName string
	references     []schema.Reference
	normalize      bool
}

func (f *schemaFile) addFlags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.typeName, "type", "", "`type` of the schema: avro, protobuf or json; needed only if the file's name and text do not imply it")
	cmd.Flags().Func("reference", "resolve an Avro type, an import or a $ref, as `NAME=SUBJECT[@VERSION]`; can be repeated", func(text string) error {
		name, target, _ := strings.Cut(text, "=")
		r, err := schemas.ParseReference(name, target)
		if err != nil {
			return fmt.Errorf("want NAME=SUBJECT[@VERSION]: %w", err)
		}
		f.references = append(f.references, r)
		return nil
	})
	cmd.Flags().BoolVar(&f.normalize, "normalize", false, "normalize the schema, so that an order without meaning makes no difference")
	completeWords(cmd, "type", "avro", "protobuf", "json")
}

func (f *schemaFile) read(c *call, registry *schemas.Client, subject string) (_ *schemas.Schema, err error) {
	var text []byte
	name := f.path
	if f.path == "-" {
		name = "standard input"
		c.deadline.suspend()
		text, err = textfile.Read(c.cmd.InOrStdin())
		c.deadline.resume()
	} else {
		text, err = textfile.ReadFile(f.path)
	}
	if err != nil {
		return nil, usageError{err}
	}
	s, err := schemas.FromText(subject, name, string(text), f.typeName)
	if err != nil {
		return nil, usageError{err}
	}
	s.References = f.references
	return s, registry.PinReferences(c.ctx, s)
}

// readLike returns the file in the layout of a registry. By default it has the type and the references of a registered schema.
func (f *schemaFile) readLike(c *call, registry *schemas.Client, like *schemas.Schema) (*schemas.Schema, error) {
	f.typeName = cmp.Or(f.typeName, string(like.Type))
	if f.references == nil {
		f.references = like.References
	}
	s, err := f.read(c, registry, like.Subject)
	if err != nil {
		return nil, err
	}
	compiled, err := registry.Compile(c.ctx, s)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f.path, err)
	}
	s.Text = compiled.Canonical(f.normalize)
	return s, nil
}

// A registration is the result of gregor schemas register.
type registration struct {
	*schemas.Schema
	Existed bool `json:"existed"`
}

func (r registration) text() string {
	if r.Existed {
		return "already registered as " + render.SchemaPlace(r.Schema)
	}
	return "registered " + render.SchemaPlace(r.Schema)
}

func (f *schemasFamily) addRegister() {
	var file schemaFile
	file.addFlags(f.add(&cobra.Command{
		Use: "register SUBJECT FILE", Short: "Add a schema as the next version of a subject", Args: cobra.ExactArgs(2),
		Long: `Add a schema as the next version of a subject, unless the subject has it already. FILE may be - for standard
input. Serializers use the subjects TOPIC-key and TOPIC-value by default.`,
		Example: "  gregor schemas register orders-value order.avsc\n  gregor schemas register orders-value order.proto --reference money.proto=money@1",
	}, show(registration.text, func(c *call) (registration, error) {
		file.path = c.args[1]
		s, err := file.read(c, f.registry, c.args[0])
		if err != nil {
			return registration{}, err
		}
		if existing, err := f.registry.Lookup(c.ctx, s, file.normalize); err == nil {
			return registration{existing, true}, nil
		}
		s, err = f.registry.Register(c.ctx, s, file.normalize)
		return registration{Schema: s}, err
	})))
}

// A schemaVerdict is the result of gregor schemas check.
type schemaVerdict struct {
	Subject    string   `json:"subject"`
	Level      string   `json:"level"`
	Compatible bool     `json:"compatible"`
	Reasons    []string `json:"reasons"`
}

func (v *schemaVerdict) text() string {
	if v.Compatible {
		return fmt.Sprintf("the schema is compatible with subject %q (%s)\n", v.Subject, v.Level)
	}
	return strings.Join(v.Reasons, "\n") + "\n"
}

func (f *schemasFamily) addCheck() {
	var file schemaFile
	cmd := f.add(&cobra.Command{
		Use: "check SUBJECT FILE", Short: "Check that a subject would accept a schema, without registering it", Args: cobra.ExactArgs(2),
		Example: "  gregor schemas check orders-value order.avsc",
	}, show((*schemaVerdict).text, func(c *call) (*schemaVerdict, error) {
		file.path = c.args[1]
		s, err := file.read(c, f.registry, c.args[0])
		if err != nil {
			return nil, err
		}
		reasons, err := f.registry.Check(c.ctx, s, file.normalize)
		if err != nil {
			return nil, err
		}
		v := &schemaVerdict{Subject: s.Subject, Compatible: len(reasons) == 0, Reasons: append([]string{}, reasons...)}
		if v.Level, _, err = f.registry.Level(c.ctx, s.Subject); err != nil {
			return nil, err
		}
		if !v.Compatible {
			return v, finding(fmt.Sprintf("subject %q (%s) would not accept %s", s.Subject, v.Level, file.path))
		}
		if _, err := f.registry.Versions(c.ctx, s.Subject, false); schemas.IsNotFound(err) {
			c.warn(fmt.Sprintf("subject %q has no versions, so it accepts any valid schema", s.Subject))
		}
		return v, nil
	}))
	file.addFlags(cmd)
	setExitPolicy(cmd, oneIfFound, "0 if the subject would accept the schema, 1 if it is invalid or incompatible, 2 if the check could not be made.")
}
