package model

import (
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/schema"
)

// Register returns the live version of a subject that has the submitted schema, or adds one. If change is nil, it only looks for
// one, and returns nil if the request would need a write.
func (r *Registry) Register(change *store.Change, subject string, s Submission) (*store.Version, error) {
	if err := CheckSubject(subject); err != nil {
		return nil, err
	}
	mode := r.Mode(subject)
	if mode == Import && s.ID > 0 {
		return r.importVersion(change, subject, s)
	}
	id := s.ID
	s.ID = 0
	c, err := r.prepare(subject, s, false)
	if err != nil {
		return nil, err
	}
	all := r.State.Versions(subject)
	live := Live.of(all)
	eligible := live
	if id > 0 {
		eligible = slices.DeleteFunc(slices.Clone(live), func(v *store.Version) bool { return v.ID != id })
	}
	existing := c.wanted.bestFit(r.find(c, s, eligible), eligible)
	checkpoint, _ := r.State.Checkpoint()
	switch {
	case existing != nil:
		return existing, nil
	case change == nil:
		return nil, nil
	case checkpoint.ImportsOnly:
		return nil, Errorf(StoreFailed, "The registry accepts only imports while an operator restores lost schemas; try again later.")
	case id > 0:
		return nil, Errorf(NotPermitted, "Subject %s is not in import mode, so a request cannot choose the ID.", subject)
	case mode == Import:
		return r.unlessFoundLoosely(c, live, Errorf(NotPermitted, "Subject %s is in import mode, so a request needs an ID.", subject))
	case mode != ReadWrite:
		return r.unlessFoundLoosely(c, live, readOnly(subject))
	case c.invalid != nil:
		return nil, c.invalid
	}
	v := &store.Version{Subject: subject}
	if v.Number, err = r.nextNumber(subject); err != nil {
		return nil, err
	}
	if s.Version > 0 && s.Version != v.Number {
		return nil, Errorf(InvalidSchema, "The request names version %d, but the next version of subject '%s' is %d.", s.Version, subject, v.Number)
	}
	c.setNumber(v.Number)
	messages, err := r.incompatibilities(c, live)
	if err != nil {
		return nil, err
	}
	if len(messages) > 0 {
		return r.unlessFoundLoosely(c, live, incompatible(subject, messages))
	}
	if v.Schema, err = r.schemaFor(store.ContextOf(subject), c.Content); err != nil {
		return nil, err
	}
	change.Add(v)
	for _, old := range all {
		if old.Deleted && old.Schema == v.Schema && len(r.State.Referrers(old)) == 0 {
			change.Remove(old)
		}
	}
	return v, nil
}

// unlessFoundLoosely returns the reason why a candidate cannot become a new version, unless the subject has it with other message
// indexes. A producer that registers its schema at startup must keep working with a file that is already registered.
func (r *Registry) unlessFoundLoosely(c *candidate, live []*store.Version, rejection error) (*store.Version, error) {
	if v := c.wanted.bestFit(r.findLoosely(c, live), live); v != nil {
		return v, nil
	}
	return nil, rejection
}

// nextNumber skips the numbers of missing versions that are still referenced, because the referrers would get another meaning.
func (r *Registry) nextNumber(subject string) (int32, error) {
	last := int32(0)
	if versions := r.State.Versions(subject); len(versions) > 0 {
		last = versions[len(versions)-1].Number
	}
	for ; last < math.MaxInt32; last++ {
		if !r.State.IsReferenced(subject, last+1) {
			return last + 1, nil
		}
	}
	return 0, Errorf(InvalidVersion, "Subject '%s' has reached the highest version number.", subject)
}

// schemaFor returns the schema of a context that has a content, or a new one.
func (r *Registry) schemaFor(context string, c store.Content) (*store.Schema, error) {
	highest := r.HighestID(context)
	created := store.NewSchema(highest+1, c)
	known := r.State.WithGUID(context, created.GUID)
	if i := slices.IndexFunc(known, func(s *store.Schema) bool { return s.Equal(&c) }); i >= 0 {
		return known[i], nil
	}
	switch {
	case len(c.Text) > schema.TextMax:
		return nil, Errorf(TooLarge, "The canonical text of the schema has %d bytes; the limit is %d.", len(c.Text), schema.TextMax)
	case highest == math.MaxInt32:
		return nil, Errorf(NotPermitted, "The context '%s' has used its highest ID; use another context.", context)
	}
	return created, nil
}

const confirmRestore = "If this is that schema, add restoreLost=true, or --restore-lost to gregor schemas copy."

// importVersion adds a version with the ID and the number that the request names.
func (r *Registry) importVersion(change *store.Change, subject string, s Submission) (*store.Version, error) {
	if change == nil {
		return nil, nil
	}
	c, err := r.prepare(subject, s, true)
	if err != nil {
		return nil, err
	}
	if guid, ok := schema.ParseGUID(s.GUID); !ok || guid != c.Hash() || !slices.Contains([]schema.Type{schema.Avro, schema.Protobuf, schema.JSON}, c.Type) || c.Text == "" {
		r.compile(c, s, true)
		if c.invalid != nil {
			return nil, c.invalid
		}
	}
	context, all := store.ContextOf(subject), r.State.Versions(subject)
	v := &store.Version{Subject: subject, Number: max(s.Version, 0), Schema: store.NewSchema(s.ID, c.Content)}
	if holders := r.State.Holders(context, s.ID); len(holders) > 0 {
		if !c.hasTextOf(holders[0]) && !r.means(c, holders[0]) {
			return nil, Errorf(NotPermitted, "Overwrite new schema with id %d is not permitted: the ID belongs to another schema.", s.ID)
		}
		v.Schema = holders[0].Schema
	} else if err := r.checkUnusedID(context, v.Schema, s.RestoreLost); err != nil {
		return nil, err
	}
	checkpoint, _ := r.State.Checkpoint()
	i := slices.IndexFunc(all, func(old *store.Version) bool {
		return old.Number == v.Number || old.Schema == v.Schema && (s.Version == 0 || s.Version == Latest && old == all[len(all)-1])
	})
	switch {
	case i >= 0 && all[i].Schema != v.Schema:
		return nil, Errorf(NotPermitted, "Version %d of subject '%s' exists with the ID %d.", v.Number, subject, all[i].ID)
	case i >= 0 && all[i].Deleted:
		change.Undelete(all[i])
		return all[i], nil
	case i >= 0:
		return all[i], nil
	case checkpoint.Floor > 0 && !s.RestoreLost && r.State.IsReferenced(subject, v.Number):
		return nil, Errorf(NotPermitted, "Version %d of subject '%s' was lost, and other schemas refer to it. "+confirmRestore, v.Number, subject)
	case v.Number == 0:
		if v.Number, err = r.nextNumber(subject); err != nil {
			return nil, err
		}
	}
	change.Add(v)
	return v, nil
}

// checkUnusedID returns an error if the ID of an imported schema, which no version has, may have meant another schema.
func (r *Registry) checkUnusedID(context string, s *store.Schema, restoreLost bool) error {
	guid, retired := r.State.Retired(context, s.ID)
	checkpoint, _ := r.State.Checkpoint()
	placeholder := store.Placeholder(s.ID)
	switch {
	case retired && guid == s.GUID, !retired && s.ID > checkpoint.Floor:
	case retired && guid != placeholder.Hash():
		return Errorf(NotPermitted, "The ID %d belonged to another schema, which records may still name; import into another context.", s.ID)
	case !restoreLost:
		return Errorf(NotPermitted, "The ID %d may have belonged to a lost schema, which records may still name. "+confirmRestore, s.ID)
	}
	return nil
}
