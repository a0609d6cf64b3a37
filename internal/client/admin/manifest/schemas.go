package manifest

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/client/schemas"
)

// This file parses and plans the section schemas. Schemas are only added, because records outlive them.

type schemaSpec struct {
	subject string
	line    int
	schema  *schemas.Schema // nil if the file sets only the level
	level   string          // "" keeps it
}

func (p *parser) schema(e entry) {
	before := len(p.list)
	spec, fields := schemaSpec{subject: e.key, line: e.line}, p.fields(e, "file", "schema", "type", "references", "compatibility")
	optional := func(key string) (text string) {
		if field, ok := fields[key]; ok {
			text, _ = p.text(field)
		}
		return text
	}
	path, text, typeName, level := optional("file"), optional("schema"), optional("type"), optional("compatibility")
	var err error
	if level != "" {
		spec.level, err = schemas.ParseLevel(level)
	}
	switch {
	case err != nil || len(p.list) > before:
	case e.key == "":
		err = errors.New("a subject's name is empty")
	case path != "" && text != "", path == "" && text == "" && (level == "" || len(fields) > 1):
		err = fmt.Errorf("subject %q needs either file or schema", e.key)
	case path != "":
		spec.schema, err = p.schemaFile(e.key, path, typeName)
	case text != "":
		spec.schema, err = schemas.FromText(e.key, "schema", text, typeName)
	}
	if err != nil {
		p.add(e.line, err)
	}
	if field, ok := fields["references"]; ok && spec.schema != nil {
		p.references(field, spec.schema)
	}
	p.file.schemas = append(p.file.schemas, spec)
}

func (p *parser) schemaFile(subject, path, typeName string) (*schemas.Schema, error) {
	if !filepath.IsAbs(path) {
		path = filepath.Join(filepath.Dir(p.source.Name), path)
	}
	text, err := p.source.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return schemas.FromText(subject, path, string(text), typeName)
}

func (p *parser) references(field entry, s *schemas.Schema) {
	for _, e := range p.entries(field) {
		target, ok := p.text(e)
		r, err := schemas.ParseReference(e.key, target)
		if ok && err != nil {
			p.add(e.line, err)
		}
		s.References = append(s.References, r)
	}
}

// orderSchemas puts each subject after those of the file that it refers to.
func (p *parser) orderSchemas() {
	const visiting, done = 1, 2
	state, bySubject := map[string]int{}, map[string]schemaSpec{}
	for _, spec := range p.file.schemas {
		bySubject[spec.subject] = spec
	}
	var ordered []schemaSpec
	var visit func(schemaSpec)
	visit = func(spec schemaSpec) {
		if state[spec.subject] == visiting {
			p.addf(spec.line, "subject %q refers to itself, directly or indirectly", spec.subject)
		}
		if state[spec.subject] != 0 {
			return
		}
		state[spec.subject] = visiting
		if spec.schema != nil {
			for _, r := range spec.schema.QualifiedReferences() {
				if other, listed := bySubject[r.Subject]; listed {
					visit(other)
				}
			}
		}
		state[spec.subject], ordered = done, append(ordered, spec)
	}
	for _, spec := range p.file.schemas {
		visit(spec)
	}
	p.file.schemas = ordered
}

// A schemaPlanner plans the section schemas.
type schemaPlanner struct {
	*planner
	registry *schemas.Client
	versions map[string]int32 // that the file's schemas have; a step sets that of a new one
	pending  map[string]bool  // subjects that get a new version
}

func (p *planner) schemas(ctx context.Context) error {
	s := &schemaPlanner{p, p.client.Registry(), map[string]int32{}, map[string]bool{}}
	for _, spec := range p.manifest.schemas {
		if err := s.subject(ctx, spec); err != nil {
			if err := p.rejected(spec.line, fmt.Errorf("subject %q: %w", spec.subject, err)); err != nil {
				return err
			}
		}
	}
	return nil
}

func (p *schemaPlanner) subject(ctx context.Context, spec schemaSpec) error {
	level, own, err := p.registry.Level(ctx, spec.subject)
	if err != nil {
		return err
	}
	if spec.level != "" && (spec.level != level || !own) {
		change := &Change{Action: Alter, Kind: Schemas, Name: spec.subject, Detail: "compatibility " + spec.level}
		p.do(func(ctx context.Context) error { return p.registry.SetLevel(ctx, spec.subject, spec.level) }, change)
	}
	if spec.schema == nil {
		return nil
	}
	versions, err := p.registry.Versions(ctx, spec.subject, false)
	if err != nil && !schemas.IsNotFound(err) {
		return err
	}
	if p.refersToPending(spec.schema) {
		p.warnUnchecked(spec, "it refers to a new version")
	} else if exists, err := p.check(ctx, spec, versions, spec.level != "" && spec.level != level); exists || err != nil {
		return err
	}
	p.pending[spec.subject] = true
	p.do(func(ctx context.Context) error { return p.register(ctx, spec.schema) },
		&Change{Action: Create, Kind: Schemas, Name: spec.subject, Detail: fmt.Sprintf("a new %s version", spec.schema.Type)})
	return nil
}

func (p *schemaPlanner) refersToPending(s *schemas.Schema) bool {
	for _, r := range s.QualifiedReferences() {
		if p.pending[r.Subject] {
			return true
		}
	}
	return false
}

func (p *schemaPlanner) warnUnchecked(spec schemaSpec, reason string) {
	p.plan.Warnings = append(p.plan.Warnings, fmt.Sprintf("the schema of subject %q is checked only when it is registered, because %s", spec.subject, reason))
}

// check reports whether the subject has the schema, and otherwise returns an error unless it would accept it.
func (p *schemaPlanner) check(ctx context.Context, spec schemaSpec, versions []int32, newLevel bool) (exists bool, _ error) {
	s, err := p.pinned(ctx, spec.schema)
	if err != nil {
		return false, err
	}
	if found, err := p.registry.Lookup(ctx, s, false); err == nil {
		p.versions[spec.subject] = found.Version
		if len(versions) > 0 && found.Version < slices.Max(versions) {
			p.plan.Warnings = append(p.plan.Warnings, fmt.Sprintf("the file has version %d of subject %q, which is not the latest", found.Version, spec.subject))
		}
		return true, nil
	}
	if newLevel && len(versions) > 0 {
		p.warnUnchecked(spec, "its compatibility level changes")
		_, err := p.registry.Compile(ctx, s)
		return false, err
	}
	reasons, err := p.registry.Check(ctx, s, false)
	if len(reasons) > 0 {
		return false, fmt.Errorf("the registry would not accept the schema: %s", reasons[0])
	}
	return false, err
}

// pinned returns s with a version in each reference. A subject of the file means the version that the file has.
func (p *schemaPlanner) pinned(ctx context.Context, s *schemas.Schema) (*schemas.Schema, error) {
	pinned := *s
	pinned.References = slices.Clone(s.References)
	for i, r := range s.QualifiedReferences() {
		if version, listed := p.versions[r.Subject]; listed && r.Version == schemas.Latest {
			pinned.References[i].Version = version
		}
	}
	return &pinned, p.registry.PinReferences(ctx, &pinned)
}

func (p *schemaPlanner) register(ctx context.Context, s *schemas.Schema) error {
	registered, err := p.pinned(ctx, s)
	if err == nil {
		registered, err = p.registry.Register(ctx, registered, false)
	}
	if err != nil {
		return fmt.Errorf("subject %q: %w", s.Subject, err)
	}
	p.versions[s.Subject] = registered.Version
	return nil
}
