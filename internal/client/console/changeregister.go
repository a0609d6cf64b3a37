package console

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/schemas"
	"github.com/gregor-kafka/gregor/internal/registry/model"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

func schemaTypes() []changeOption {
	return changeOptions("avro", "Avro", "protobuf", "Protobuf", "json", "JSON Schema")
}

// registerForm starts with the latest version of the subject that the URL names, or else asks for a subject.
func registerForm(r *request, in changeInput) (*changeForm, error) {
	registry, err := r.writableRegistry()
	if err != nil {
		return nil, err
	}
	form := &changeForm{Intro: "Adds a schema as the next version of a subject. The preview checks its compatibility."}
	kind := &changeField{Name: "type", Label: "Type", Options: schemaTypes()}
	text := &changeField{Name: "schema", Label: "Schema", Lines: 16}
	references := &changeField{Name: "references", Label: "References", Lines: 2,
		Hint: "One NAME=SUBJECT or NAME=SUBJECT@VERSION per line. NAME is an Avro type, a Protobuf import or a $ref."}
	if !r.query.Has("name") {
		form.row(&changeField{Name: "subject", Label: "Subject", Required: true, Hint: "Serializers use TOPIC-value and TOPIC-key by default."})
	} else if !in.has("schema") {
		_, last, err := registry.target()
		if err != nil {
			return nil, err
		}
		kind.Value, text.Value, references.Value = strings.ToLower(string(last.Type)), last.Indented(), strings.Join(referenceLines(last), "\n")
		if len(text.Value) > schemaShownBytes { // the indentation could exceed the limits of the form and the registry
			text.Value = last.Text
		}
	}
	return form.row(kind).row(text).row(references), nil
}

func referenceLines(s *schemas.Schema) (lines []string) {
	for _, r := range s.References {
		version := fmt.Sprint(r.Version)
		if r.Version == schemas.Latest {
			version = "latest"
		}
		lines = append(lines, r.Name+"="+r.Subject+"@"+version)
	}
	return lines
}

// enteredSchema returns the schema of the form.
func enteredSchema(r *request, in changeInput) (*schemas.Schema, error) {
	subject := cmp.Or(r.query.Get("name"), in.text("subject"))
	kind, badKind := in.choice("type", schemaTypes())
	lines, badLines := in.lines("references")
	if err := cmp.Or(badKind, badLines, blameField("subject", model.CheckSubject(subject))); err != nil {
		return nil, err
	}
	s, err := schemas.FromText(subject, "the schema", in.exact("schema"), kind)
	if err != nil {
		return nil, blameField("schema", err)
	}
	for _, line := range lines {
		name, target, _ := strings.Cut(line, "=")
		reference, err := schemas.ParseReference(strings.TrimSpace(name), strings.TrimSpace(target))
		if err != nil {
			return nil, fieldErrorf("references", "invalid reference %.200q: want NAME=SUBJECT or NAME=SUBJECT@VERSION", line)
		}
		s.References = append(s.References, reference)
	}
	return s, nil
}

func planRegister(r *request, registry registryAccess, in changeInput) (*changePlan, error) {
	s, err := enteredSchema(r, in)
	if err != nil {
		return nil, err
	}
	latest, err := registry.Version(r.ctx, s.Subject, schemas.Latest)
	if err != nil && !schemas.IsNotFound(err) {
		return nil, registry.failed("the subject", err)
	}
	resolved := cmp.Or(latest, s).Subject // differs for an alias
	level, err := registry.level(r.ctx, resolved)
	if err != nil {
		return nil, registry.failed("the compatibility level", err)
	}
	if err := registry.PinReferences(r.ctx, s); err != nil {
		return nil, blameField("references", err)
	}
	if err := registry.checkNew(s); err != nil {
		return nil, blameField("schema", err)
	}
	plan := &changePlan{
		Resource: "subject " + resolved, Command: registerCommand(r, s), identity: []any{level.Level, s.References},
		Changes: []admin.Change{{Resource: "latest version", New: new(fmt.Sprintf("new %s schema", s.Type))}},
		apply: func(ctx context.Context) (changeResult, error) {
			added, err := registry.Register(ctx, s, false)
			if err != nil {
				return changeResult{}, err
			}
			return subjectResult(fmt.Sprintf("Registered version %d of subject %s with the ID %d.", added.Version, resolved, added.ID), s.Subject), nil
		},
	}
	result := "Compatible at the level " + level.Level + "."
	switch {
	case latest == nil:
		result = "The schema is valid. The subject has no active version to compare it with."
	case level.Level == "NONE":
		result = "Not checked, because the level is NONE."
		plan.Warnings = []string{"Consumers with one version may be unable to read the records of another."}
	}
	plan.Facts = append([]changeFact{{Name: "Compatibility", Value: result}}, registry.schemaFacts(latest, *s)...)
	if latest != nil {
		plan.Changes[0].Old = new(fmt.Sprintf("version %d (%s, ID %d)", latest.Version, latest.Type, latest.ID))
	}
	return plan, nil
}

// checkNew returns an error unless registering a schema would add a version.
func (a registryAccess) checkNew(s *schemas.Schema) error {
	if existing, err := a.Lookup(a.r.ctx, s, false); err == nil {
		return fmt.Errorf("the subject has this schema already, as version %d", existing.Version)
	}
	reasons, err := a.Check(a.r.ctx, s, false)
	if len(reasons) == 0 {
		return err
	}
	for i, reason := range reasons {
		reasons[i] = readableReason(reason)
	}
	return fmt.Errorf("the subject does not accept this schema:\n%s", strings.Join(reasons, "\n"))
}

// readableReason removes the notation of Confluent's API from a result of a compatibility check.
func readableReason(reason string) string {
	for prefix, label := range map[string]string{"{errorType:'": "", "{oldSchemaVersion: ": "Incompatible with version ", "{compatibility: '": "Level: "} {
		if rest, ok := strings.CutPrefix(reason, prefix); ok {
			rest = strings.TrimSuffix(strings.TrimSuffix(rest, "}"), "'")
			return label + strings.NewReplacer("', description:'", ": ", "', additionalInfo:'", ". ").Replace(rest)
		}
	}
	return reason
}

// schemaFacts shows how a schema differs from the latest version, or the schema itself if latest is nil.
func (a registryAccess) schemaFacts(latest *schemas.Schema, s schemas.Schema) (facts []changeFact) {
	if compiled, err := a.Compile(a.r.ctx, &s); err == nil { // in the registry's layout, only real changes differ
		s.Text = compiled.Canonical(false)
	}
	if s.References != nil {
		facts = append(facts, previewData("References", []byte(strings.Join(referenceLines(&s), "\n")), previewBytes))
	}
	name, text := "Schema", s.Indented()
	if latest != nil {
		name, text = "Changes", schemas.Diff(fmt.Sprint("version ", latest.Version), latest, "new version", &s)
	}
	return append(facts, changeFact{Name: name, Value: human.PrintableLines(shorten(schemaShownBytes, text)), Code: true})
}

// registerCommand returns a command that contains the schema if it fits on one line, and otherwise reads it from a file.
func registerCommand(r *request, s *schemas.Schema) string {
	flags := []string{"--type", strings.ToLower(string(s.Type))}
	for _, line := range referenceLines(s) {
		flags = append(flags, "--reference", line)
	}
	var compact bytes.Buffer
	_ = json.Compact(&compact, []byte(s.Text)) // it writes nothing for Protobuf
	pipe := "printf %s " + human.ShellWord(cmp.Or(compact.String(), s.Text)) + " | "
	return cmp.Or(r.changeCommand(pipe+"gregor schemas register", []string{s.Subject, "-"}, flags...),
		r.changeCommand("gregor schemas register", []string{s.Subject, "SCHEMA_FILE"}, flags...))
}
