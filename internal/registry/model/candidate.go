package model

import (
	"cmp"
	"slices"

	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
	"github.com/gregor-kafka/gregor/internal/schema/protobuf"
)

// A candidate is a Submission that has been prepared for a subject.
type candidate struct {
	store.Content // as it would be stored
	subject       string
	submitted     string
	compiled      schema.Compiled
	size          int // of compiled
	meanings
	invalid error // why it may match a stored version, but may not become a new one
	wanted  selection
}

// prepare resolves the references, the metadata and the text of a Submission. With mayReferToDeleted unset, its references must
// be live.
func (r *Registry) prepare(subject string, s Submission, mayReferToDeleted bool) (*candidate, error) {
	config := r.Config(subject)
	latest, _ := r.Version(subject, Latest, Live)
	if s.Text == "" && latest != nil && len(s.References) == 0 && (s.Metadata != "" || s.RuleSet != "" || s.Version != 0 && s.ID == 0) {
		s.Type, s.Text, s.References = latest.Type, latest.Text, latest.References
	}
	c := &candidate{Content: s.Content, subject: subject, submitted: s.Text}
	texts := []string{s.Metadata, s.RuleSet, config.String()}
	if latest != nil {
		texts = append(texts, latest.Metadata, latest.RuleSet)
	}
	if err := r.Compiler.chargeDetails(texts...); err != nil {
		return nil, err
	}
	c.wanted = selection{compiler: r.Compiler, own: detailsOf(&s.Content), exact: s.ID != 0}
	if s.ID == 0 {
		next, _ := r.nextNumber(subject) // Register reports the error
		c.inherit(config, latest)
		c.wanted.selectNumber(s.Version, latest, next)
		c.invalid = cmp.Or(checkRules(parsed(s.RuleSet)), r.checkReserved(c, config, latest))
	}
	c.References = slices.Clone(c.References)
	for i, reference := range c.References {
		target := store.Qualify(store.ContextOf(subject), reference.Subject)
		v, err := r.Version(target, reference.Version, Live)
		if !r.MayRead(target) && (err != nil || !r.MayReadAny(v)) {
			return nil, Errorf(Forbidden, "The reference to subject '%s' needs the Describe permission on its topic.", target)
		}
		if err == nil {
			c.References[i].Version = v.Number
		} else if !mayReferToDeleted {
			c.invalid = Errorf(InvalidSchema, "Invalid schema: the reference %.200q names version %d of subject '%.200s', which does not exist.", reference.Name, reference.Version, target)
		}
	}
	return c, nil
}

// checkReserved returns an error if a config that another registry has stored would need a check of reserved fields.
func (r *Registry) checkReserved(c *candidate, config *jsontree.Value, latest *store.Version) error {
	const reserved = "confluent:reserved"
	if config.Get("validateFields").IsTrue() && (r.property(&c.Content, reserved) != "" || latest != nil && r.property(&latest.Content, reserved) != "") {
		return Errorf(InvalidSchema, "The registry cannot check the fields in %s; set validateFields to false for subject '%s'.", reserved, c.subject)
	}
	return nil
}

// Lookup returns the version of a subject that has the submitted schema.
func (r *Registry) Lookup(subject string, s Submission, which Visibility) (*store.Version, error) {
	versions, err := r.Versions(subject, which)
	if err != nil {
		return nil, err
	}
	s.ID, s.Version = 0, 0
	c, err := r.prepare(subject, s, true)
	if err != nil {
		return nil, err
	}
	c.anyOrder = true
	c.wanted.configured, c.wanted.repeats = false, 0 // both concern only registrations
	v := r.find(c, s, versions)
	if v == nil {
		v = r.findLoosely(c, versions)
	}
	p, isProtobuf := c.compiled.(*protobuf.Schema)
	switch {
	case v != nil:
		return c.wanted.bestFit(v, versions), nil
	case c.compiled == nil:
		return nil, c.invalid
	case isProtobuf && p.DependsOnCounting():
		return nil, Errorf(SchemaNotFound, "Schema not found. If the subject has this file, that version numbers its nested messages "+
			"in another way than this client; register the .proto file and look it up with normalization, or let the client register it.")
	}
	return nil, Errorf(SchemaNotFound, "Schema not found")
}
