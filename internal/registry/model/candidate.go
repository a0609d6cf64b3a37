package model

import (
	"slices"

	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/schema"
)

// A candidate is a Submission that has been prepared for a subject.
type candidate struct {
	store.Content // as it would be stored
	subject       string
	submitted     string
	compiled      schema.Compiled
	meanings
	invalid     error // why it may match a stored version, but may not become a new one
	anyMetadata bool  // it matches a version whatever that one's metadata and rules are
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

func (c *candidate) hasDetailsOf(v *store.Version) bool {
	return c.Type == v.Type && (c.anyMetadata || c.Metadata == v.Metadata && c.RuleSet == v.RuleSet)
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
	c.anyOrder = true
	c.anyMetadata = s.Metadata == "" && s.RuleSet == ""
	if v := r.find(c, s, versions); v != nil {
		return v, nil
	}
	if c.compiled == nil {
		return nil, c.invalid
	}
	return nil, Errorf(SchemaNotFound, "Schema not found")
}
