package model

import (
	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// A Submission is a schema in a request.
type Submission struct {
	store.Content
	Normalize bool

	// SkipsMapEntries is set for a client whose message indexes do not count the map entries of its Protobuf descriptor.
	SkipsMapEntries bool

	// Version is the number that the schema must have or get, Latest if it must be or become the latest version, or 0.
	Version int32

	// An import sets these. If GUID is that of the Content, its text is stored unchanged.
	ID   int32
	GUID string

	// RestoreLost confirms that an import has the schema that its ID had before a loss.
	RestoreLost bool
}

// ParseSubmission reads the body of a request.
func ParseSubmission(body *jsontree.Value) (s Submission, err error) {
	kinds := map[string]jsontree.Kind{
		"schema": jsontree.String, "schemaType": jsontree.String, "references": jsontree.Array, "id": jsontree.Number, "version": jsontree.Number,
	}
	if err := CheckKinds(body, kinds); err != nil {
		return s, err
	}
	if s.Content, err = store.ParseContent(body); err != nil {
		return s, Errorf(InvalidSchema, "Invalid schema: %v", err)
	}
	id, validID := body.Get("id").Int(32)
	version, validVersion := body.Get("version").Int(32)
	s.ID, s.Version, s.GUID = int32(max(id, 0)), int32(version), body.Get("guid").Str()
	switch {
	case body.Get("id").IsSet() && !validID, body.Get("version").IsSet() && !validVersion:
		return s, Errorf(BadRequest, "The ID and the version must be integers below 2^31.")
	case s.Version < Latest:
		return s, Errorf(InvalidVersion, "The version must be positive, or -1 for the latest one, but it is %d.", s.Version)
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

// CheckKinds returns an error if a member of a request's body is set, and has another kind than the given one.
func CheckKinds(body *jsontree.Value, kinds map[string]jsontree.Kind) error {
	for name, want := range kinds {
		if member := body.Get(name); member.IsSet() && member.Kind() != want {
			return Errorf(BadRequest, "The member %q must be %v, but it is %v.", name, want, member.Kind())
		}
	}
	return nil
}
