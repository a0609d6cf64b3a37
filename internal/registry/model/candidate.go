package model

import (
	"slices"

	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/avro"
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// A Submission is a schema in a request.
type Submission struct {
	store.Content
	Normalize bool

	// An import sets these. If GUID is that of the Content, its text is stored unchanged.
	ID, Version int32
	GUID        string

	// RestoreLost confirms that an import has the schema that its ID had before a loss.
	RestoreLost bool
}

// ParseSubmission reads the body of a request.
func ParseSubmission(body *jsontree.Value) (s Submission, err error) {
	for name, want := range map[string]jsontree.Kind{
		"schema": jsontree.String, "schemaType": jsontree.String, "references": jsontree.Array, "id": jsontree.Number, "version": jsontree.Number,
	} {
		if member := body.Get(name); member.IsSet() && member.Kind() != want {
			return s, Errorf(BadRequest, "The member %q must be %v, but it is %v.", name, want, member.Kind())
		}
	}
	if s.Content, err = store.ParseContent(body); err != nil {
		return s, Errorf(InvalidSchema, "Invalid schema: %v", err)
	}
	id, validID := body.Get("id").Int(32)
	version, validVersion := body.Get("version").Int(32)
	s.ID, s.Version, s.GUID = int32(max(id, 0)), int32(max(version, 0)), body.Get("guid").Str()
	switch {
	case body.Get("id").IsSet() && !validID, body.Get("version").IsSet() && !validVersion:
		return s, Errorf(BadRequest, "The ID and the version must be integers below 2^31.")
	case len(s.Text) > schema.TextMax:
		return s, Errorf(TooLarge, "The schema has %d bytes; the limit is %d.", len(s.Text), schema.TextMax)
	case len(s.References) > schema.ReferencesMax:
		return s, Errorf(InvalidSchema, "Invalid schema: it has more than %d references.", schema.ReferencesMax)
	}
	if err := checkMetadata(body.Get("metadata")); err != nil {
		return s, err
	}
	return s, checkRuleSet(body.Get("ruleSet"))
}

// A candidate is a Submission that has been prepared for a subject.
type candidate struct {
	store.Content // as it would be stored
	subject       string
	submitted     string
	compiled      schema.Compiled
	normalized    string
	invalid       error // why it may match a stored version, but may not become a new one
	anyMetadata   bool  // it matches a version whatever that one's metadata and rules are
}

// prepare resolves the references, the metadata and the text of a Submission. With mayReferToDeleted unset, its references must
// be live.
func (r *Registry) prepare(subject string, s Submission, mayReferToDeleted bool) (*candidate, error) {
	config := r.Config(subject)
	latest, _ := r.Version(subject, Latest, Live)
	if s.Text == "" && latest != nil && (s.Metadata != "" || s.RuleSet != "") {
		s.Type, s.Text, s.References = latest.Type, latest.Text, latest.References
	}
	c := &candidate{Content: s.Content, subject: subject, submitted: s.Text}
	if s.ID == 0 {
		c.inherit(config, latest)
	}
	c.References = slices.Clone(c.References)
	for i, reference := range c.References {
		target := store.Qualify(store.ContextOf(subject), reference.Subject)
		if !r.MayRead(target) {
			return nil, Errorf(Forbidden, "The reference to subject '%s' needs the Describe permission on its topic.", target)
		}
		v, err := r.Version(target, reference.Version, Live)
		if err == nil {
			c.References[i].Version = v.Number
		} else if !mayReferToDeleted {
			c.invalid = Errorf(InvalidSchema, "Invalid schema: the reference %.200q names version %d of subject '%.200s', which does not exist.", reference.Name, reference.Version, target)
		}
	}
	return c, nil
}

// compile sets the canonical text, or else the reason why the candidate is invalid.
func (r *Registry) compile(c *candidate, normalize, lenient bool) {
	config := r.Config(c.subject)
	source, err := sourceOf(r.State, store.ContextOf(c.subject), &c.Content)
	if err == nil {
		source.Lenient = lenient || config.Get("validateNewSchemas").IsFalse()
		c.compiled, err = r.Compiler.compile(c.Type, source)
	}
	if err != nil && c.Type == schema.Avro && !source.Lenient {
		source.Lenient = true
		c.compiled, _ = r.Compiler.compile(c.Type, source)
	}
	if err != nil {
		c.invalid = Errorf(InvalidSchema, "Invalid schema of type %.40s: %.2000v", c.Type, err)
	}
	if c.compiled == nil {
		return
	}
	c.normalized = c.compiled.Canonical(true)
	c.Text = c.normalized
	if !normalize && !config.Get("normalize").IsTrue() {
		c.Text = c.compiled.Canonical(false)
	}
}

func (c *candidate) hasDetailsOf(v *store.Version) bool {
	return c.Type == v.Type && (c.anyMetadata || c.Metadata == v.Metadata && c.RuleSet == v.RuleSet)
}

func (c *candidate) hasTextOf(v *store.Version) bool {
	return c.hasDetailsOf(v) && (v.Text == c.Text || v.Text == c.submitted) && slices.Equal(v.References, c.References)
}

// means reports whether a version has the same schema in another spelling, as another registry may have stored it.
func (r *Registry) means(c *candidate, v *store.Version) bool {
	sameReferences := slices.Equal(v.References, c.References)
	if c.compiled == nil || !c.hasDetailsOf(v) || !sameReferences && (c.Type != schema.Avro || len(c.References) > 0) {
		return false
	}
	stored, err := r.Compiler.Stored(r.State, v)
	switch {
	case err != nil:
		return false
	case !sameReferences: // serializers send the types of references written out
		return stored.(*avro.Schema).Resolved() == c.compiled.Canonical(false)
	}
	printed := stored.Canonical(false)
	return printed == c.Text || printed == c.normalized && c.Type != schema.Protobuf // normalizing can change message indexes
}

// find returns the newest of the versions that has the submitted schema, or nil. It compiles the candidate only if necessary.
func (r *Registry) find(c *candidate, s Submission, versions []*store.Version) *store.Version {
	newest := func(matches func(*store.Version) bool) *store.Version {
		for _, v := range slices.Backward(versions) {
			if matches(v) {
				return v
			}
		}
		return nil
	}
	if v := newest(c.hasTextOf); v != nil {
		return v
	}
	r.compile(c, s.Normalize, s.ID > 0)
	if v := newest(c.hasTextOf); v != nil {
		return v
	}
	return newest(func(v *store.Version) bool { return r.means(c, v) })
}

// Lookup returns the version of a subject that has the submitted schema.
func (r *Registry) Lookup(subject string, s Submission, which Visibility) (*store.Version, error) {
	versions, err := r.Versions(subject, which)
	if err != nil {
		return nil, err
	}
	s.ID = 0
	c, err := r.prepare(subject, s, true)
	if err != nil {
		return nil, err
	}
	c.anyMetadata = s.Metadata == "" && s.RuleSet == ""
	if v := r.find(c, s, versions); v != nil {
		return v, nil
	}
	if c.compiled == nil {
		return nil, c.invalid
	}
	return nil, Errorf(SchemaNotFound, "Schema not found")
}
