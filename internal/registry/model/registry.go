// Package model has the rules of the schema registry: what a request finds in the state, and which records it writes. It does
// no I/O. The behavior and the error codes are those of Confluent's registry, except as docs/schema-registry.md lists.
package model

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/schema"
)

const (
	// Latest stands for the highest version.
	Latest int32 = -1

	subjectMax = 1000
)

// A Registry answers one request. The methods that take a *store.Change add to it what the request writes.
type Registry struct {
	State    *store.State
	Compiler Compiler
	Progress extension.RegistryProgress

	// MayRead reports whether the client may see a subject. IsDenied reports whether an ACL forbids that, even for an import.
	MayRead, IsDenied func(subject string) bool

	// Guess is set by Holders.
	Guess Guess
}

// A Guess says whether the context of an ID was chosen by a search, whose result a newer state may change.
type Guess int8

// The guesses.
const (
	NoGuess        Guess = iota
	GuessedDefault       // no context has the ID under the subject's name
	GuessedOther         // the default context does not have it, but another one does
)

// CheckSubject returns an error unless a subject may be created.
func CheckSubject(subject string) error {
	context, name := store.Split(subject)
	switch {
	case len(subject) > subjectMax:
		return Errorf(InvalidSubject, "The subject has %d bytes; the limit is %d.", len(subject), subjectMax)
	case name == "" || name == "__GLOBAL" || name == "__EMPTY" || context == ".__GLOBAL" || strings.HasPrefix(name, ":.") || strings.HasPrefix(subject, ":*:"):
		return Errorf(InvalidSubject, "The specified subject '%s' is not a valid subject.", subject)
	case !utf8.ValidString(subject) || strings.ContainsFunc(subject, unicode.IsControl):
		return Errorf(InvalidSubject, "The subject %q has a control character or is not UTF-8.", subject)
	}
	return nil
}

// A Visibility selects versions by whether they are soft deleted.
type Visibility int8

// The visibilities.
const (
	Live Visibility = iota
	All
	DeletedOnly
)

func (s Visibility) of(versions []*store.Version) []*store.Version {
	return slices.DeleteFunc(slices.Clone(versions), func(v *store.Version) bool { return s != All && v.Deleted != (s == DeletedOnly) })
}

// Versions returns the versions of a subject, which must have one.
func (r *Registry) Versions(subject string, which Visibility) ([]*store.Version, error) {
	all := r.State.Versions(subject)
	versions := which.of(all)
	if len(versions) == 0 && (which != DeletedOnly || len(all) == 0) {
		return nil, subjectNotFound(subject)
	}
	return versions, nil
}

// Version returns a version by its number, which may be Latest.
func (r *Registry) Version(subject string, number int32, which Visibility) (*store.Version, error) {
	found := false
	for _, v := range slices.Backward(r.State.Versions(subject)) {
		if v.Deleted && which == Live {
			continue
		}
		found = true
		if v.Number == number || number == Latest {
			return v, nil
		}
	}
	if !found {
		return nil, subjectNotFound(subject)
	}
	return nil, Errorf(VersionNotFound, "Version %d not found.", number)
}

// Subjects returns the subjects that start with a prefix and that the client may see. The prefix ":*:" matches every context.
func (r *Registry) Subjects(prefix string, which Visibility) []string {
	namePrefix, everywhere := strings.CutPrefix(prefix, ":*:")
	wanted := ""
	if !everywhere {
		wanted, namePrefix = store.Split(prefix)
	}
	return slices.DeleteFunc(r.State.Subjects(), func(subject string) bool {
		context, name := store.Split(subject)
		if !everywhere && context != wanted || !strings.HasPrefix(name, namePrefix) || !r.MayRead(subject) {
			return true
		}
		live := slices.ContainsFunc(r.State.Versions(subject), func(v *store.Version) bool { return !v.Deleted })
		return which != All && live != (which == Live)
	})
}

// Holders returns the versions with an ID that the client may see. subject, which may be empty, selects the context. If it names
// none, and only another context has the ID under that name, that one is meant.
func (r *Registry) Holders(id int32, subject string) ([]*store.Version, error) {
	context, name := store.Split(subject)
	named := func(v *store.Version) bool {
		_, own := store.Split(v.Subject)
		return own == name
	}
	holders := r.State.Holders(context, id)
	if name != "" && name == subject && !slices.ContainsFunc(holders, named) {
		r.Guess = GuessedDefault
		for _, other := range r.State.Contexts() {
			if found := r.State.Holders(other, id); slices.ContainsFunc(found, named) {
				holders, r.Guess = found, GuessedOther
				break
			}
		}
	}
	if len(holders) == 0 {
		return nil, Errorf(SchemaNotFound, "Schema %d not found", id)
	}
	return r.visible(holders)
}

func (r *Registry) visible(holders []*store.Version) ([]*store.Version, error) {
	hidden := func(v *store.Version) bool { return !r.MayRead(v.Subject) }
	if slices.ContainsFunc(holders, hidden) {
		own := slices.DeleteFunc(slices.Clone(holders), hidden)
		if len(own) > 0 {
			return own, nil
		}
		holders = slices.DeleteFunc(slices.Clone(holders), func(v *store.Version) bool { return !r.MayReadAny(v) })
	}
	if len(holders) == 0 {
		return nil, Errorf(Forbidden, "Reading this schema needs the Describe permission on the topic of one of its subjects.")
	}
	return holders, nil
}

// MayReadAny reports whether the client may see one of some versions. A client that may see a version may also see those that it
// imports, unless their subject is denied.
func (r *Registry) MayReadAny(versions ...*store.Version) bool {
	seen := map[*store.Version]bool{}
	for pending := [][]*store.Version{versions}; len(pending) > 0; pending = pending[1:] {
		for _, v := range pending[0] {
			switch {
			case seen[v]:
			case r.MayRead(v.Subject):
				return true
			case !r.IsDenied(v.Subject):
				seen[v], pending = true, append(pending, r.State.Referrers(v))
			}
		}
	}
	return false
}

// MayReadReferences reports whether a client that may see v may see all versions to which it refers, directly or indirectly.
func (r *Registry) MayReadReferences(v *store.Version) bool {
	seen := map[*store.Version]bool{nil: true}
	for pending := []*store.Version{v}; len(pending) > 0; pending = pending[1:] {
		for _, reference := range pending[0].References {
			subject := store.Qualify(store.ContextOf(pending[0].Subject), reference.Subject)
			if r.IsDenied(subject) {
				return false
			}
			if target := r.State.Version(subject, reference.Version); !seen[target] {
				seen[target], pending = true, append(pending, target)
			}
		}
	}
	return true
}

// Best returns the holder that describes a schema: that of the given subject, or else a live one.
func Best(holders []*store.Version, subject string) *store.Version {
	best, rank := holders[0], -1
	for _, v := range holders {
		own := 0
		if v.Subject == subject {
			own = 2
		}
		if !v.Deleted {
			own++
		}
		if own > rank {
			best, rank = v, own
		}
	}
	return best
}

// HoldersOfGUID is Holders for a GUID, in all contexts.
func (r *Registry) HoldersOfGUID(text string) ([]*store.Version, error) {
	var holders []*store.Version
	if guid, ok := schema.ParseGUID(text); ok {
		for _, context := range r.State.Contexts() {
			for _, found := range r.State.WithGUID(context, guid) {
				holders = append(holders, r.State.Holders(context, found.ID)...)
			}
		}
	}
	if len(holders) == 0 {
		return nil, Errorf(SchemaNotFound, "Schema %.100s not found", text)
	}
	return r.visible(holders)
}

// HighestID returns the highest ID that a context may have given out.
func (r *Registry) HighestID(context string) int32 {
	if context == store.DefaultContext { // another registry may have deleted it, and compaction may have removed all traces
		return max(r.State.HighestID(context), r.Progress.HighestID)
	}
	return r.State.HighestID(context)
}
