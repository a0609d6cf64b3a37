package model

import (
	"fmt"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/schema"
)

// Check returns why a subject would not accept the submitted schema after one of its versions, or after all that count if number
// is 0. The result is empty for a compatible schema.
func (r *Registry) Check(subject string, number int32, s Submission) (messages []string, _ error) {
	versions := Live.of(r.State.Versions(subject))
	if number != 0 && (number != Latest || len(versions) > 0) {
		v, err := r.Version(subject, number, Live)
		if err != nil {
			return nil, Errorf(VersionNotFound, "Version %d not found.", number)
		}
		versions = []*store.Version{v}
	}
	s.ID = 0
	c, err := r.prepare(subject, s, false)
	if err != nil {
		return nil, err
	}
	if number == 0 && r.find(c, s, versions) != nil { // registering it would succeed
		return nil, nil
	}
	if number != 0 {
		r.compile(c, s, false)
	}
	if c.invalid != nil {
		return nil, c.invalid
	}
	messages, err = r.incompatibilities(c, versions)
	if number == 0 && len(messages) > 0 && r.findLoosely(c, versions) != nil { // registering it would return that version
		return nil, nil
	}
	return messages, err
}

// incompatibilities compares a valid candidate with those of the versions that the subject's config selects. It describes
// the newest one that is incompatible.
func (r *Registry) incompatibilities(c *candidate, versions []*store.Version) (messages []string, _ error) {
	config := r.Config(c.subject)
	level := config.Get(levelMember).Str()
	if level == "NONE" {
		return nil, nil
	}
	group := config.Get("compatibilityGroup").Str()
	own := r.property(&c.Content, group)
	for _, old := range slices.Backward(versions) {
		if group != "" && r.property(&old.Content, group) != own {
			continue
		}
		found, err := r.compare(c, old, level, config.Get("compatibilityPolicy").Str() == "LENIENT")
		if err != nil {
			return nil, Errorf(InvalidSchema, "The schema cannot be compared with version %d: %v", old.Number, err)
		}
		for _, i := range found {
			messages = append(messages, fmt.Sprintf("{errorType:'%s', description:'%s', additionalInfo:'To make it compatible, %s'}", i.Type, i.Description(), i.Remedy))
		}
		if len(messages) > 0 {
			return append(messages, fmt.Sprintf("{oldSchemaVersion: %d}", old.Number), fmt.Sprintf("{compatibility: '%s'}", level)), nil
		}
		if !strings.HasSuffix(level, "_TRANSITIVE") {
			break
		}
	}
	return nil, nil
}

func (r *Registry) compare(c *candidate, old *store.Version, level string, lenient bool) ([]schema.Incompatibility, error) {
	const remedy = "use another subject, or set the compatibility of this one to NONE"
	if old.Type != c.Type {
		return []schema.Incompatibility{{Type: "SCHEMA_TYPE_CHANGED", Problem: fmt.Sprintf("the new schema is %s, and the old one is %s", c.Type, old.Type), Remedy: remedy}}, nil
	}
	defer r.Compiler.Rewind(r.Compiler.Mark())
	stored, err := r.Compiler.Stored(r.State, old)
	if err != nil {
		return []schema.Incompatibility{{Type: "INVALID_OLD_SCHEMA", Problem: fmt.Sprintf("the old schema is invalid: %.500v", err), Remedy: remedy}}, nil
	}
	budget := schema.NewBudget(r.Compiler.Task, schema.StepsMax)
	backward, forward := &schema.Comparison{Budget: budget, Lenient: lenient}, &schema.Comparison{Budget: budget, Lenient: lenient, Forward: true}
	if !strings.HasPrefix(level, "FORWARD") {
		c.compiled.Compare(stored, backward)
	}
	if !strings.HasPrefix(level, "BACKWARD") {
		stored.Compare(c.compiled, forward)
	}
	return append(backward.Found, forward.Found...), budget.Err()
}

func incompatible(subject string, messages []string) error {
	return Errorf(Incompatible, `Schema being registered is incompatible with an earlier schema for subject "%s", details: [%s]`, subject, strings.Join(messages, ", "))
}
