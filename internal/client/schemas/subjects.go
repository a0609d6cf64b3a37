package schemas

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/schema"
)

// A Schema is a text with its references, and its place in a registry as far as that is known.
type Schema struct {
	Subject    string             `json:"subject,omitempty"`
	Version    int32              `json:"version,omitempty"`
	ID         int32              `json:"id,omitempty"`
	GUID       string             `json:"guid,omitempty"`
	Type       schema.Type        `json:"schemaType,omitempty"` // never empty in a result
	References []schema.Reference `json:"references,omitempty"`
	Metadata   json.RawMessage    `json:"metadata,omitempty"`
	RuleSet    json.RawMessage    `json:"ruleSet,omitempty"`
	Text       string             `json:"schema"`
	Deleted    bool               `json:"deleted,omitempty"` // soft-deleted; not every registry tells
}

// Latest stands for the last version of a subject that is not soft-deleted.
const Latest = -1

// ParseVersion splits SUBJECT[@VERSION]. A subject that itself ends in @NUMBER needs a version, such as @latest.
func ParseVersion(text string) (subject string, version int32, _ error) {
	name, suffix, _ := strings.CutLast(text, "@")
	subject, version = text, Latest
	if n, err := strconv.ParseInt(suffix, 10, 32); err == nil {
		if n < 1 {
			return "", 0, fmt.Errorf("%q: versions start at 1", text)
		}
		subject, version = name, int32(n)
	} else if suffix == "latest" {
		subject = name
	}
	if subject == "" {
		return "", 0, fmt.Errorf("%q: want SUBJECT or SUBJECT@VERSION", text)
	}
	return subject, version, nil
}

func atVersion(subject string, version int32) endpoint {
	if version == Latest {
		return at("subjects", subject, "versions", "latest")
	}
	return at("subjects", subject, "versions", version)
}

func (c *Client) schema(ctx context.Context, method string, e endpoint, body any) (*Schema, error) {
	s, err := call[Schema](ctx, c, method, e, body)
	if err != nil {
		return nil, err
	}
	if s.Text == "" {
		return nil, errNotARegistry
	}
	s.Type = cmp.Or(s.Type, schema.Avro)
	return &s, nil
}

// Subjects returns the sorted subjects of all contexts. With deleted, it includes those that have only soft-deleted versions.
func (c *Client) Subjects(ctx context.Context, deleted bool) ([]string, error) {
	e := at("subjects").flag("deleted", deleted)
	subjects, err := call[[]string](ctx, c, http.MethodGet, e.with("subjectPrefix", ":*:"), nil)
	if err == nil && len(subjects) == 0 { // a registry without contexts takes the prefix literally
		e.query.Del("subjectPrefix")
		subjects, err = call[[]string](ctx, c, http.MethodGet, e, nil)
	}
	slices.Sort(subjects)
	return subjects, err
}

// Versions returns the version numbers of a subject in ascending order. With deleted, it includes the soft-deleted ones.
func (c *Client) Versions(ctx context.Context, subject string, deleted bool) ([]int32, error) {
	versions, err := call[[]int32](ctx, c, http.MethodGet, at("subjects", subject, "versions").flag("deleted", deleted), nil)
	slices.Sort(versions)
	return versions, err
}

// Version returns a version of a subject. One that is named by its number may be soft-deleted, because records outlive their
// schemas.
func (c *Client) Version(ctx context.Context, subject string, version int32) (*Schema, error) {
	return c.versionOf(ctx, subject, http.MethodGet, atVersion(subject, version).flag("deleted", version != Latest), nil)
}

// versionOf is schema for a request that must return a version of subject. A registry that has none may return one of the same name
// in another context, which counts only if an alias or the registry URL leads there.
func (c *Client) versionOf(ctx context.Context, subject, method string, e endpoint, body any) (*Schema, error) {
	s, err := c.schema(ctx, method, e, body)
	if err != nil {
		return nil, err
	}
	s.Subject = cmp.Or(s.Subject, subject)
	if store.ContextOf(s.Subject) == store.ContextOf(subject) {
		return s, nil
	}
	// Registries do not search other contexts for a list of versions.
	versions, err := c.Versions(ctx, subject, e.query.Has("deleted"))
	if err != nil {
		return nil, err
	}
	if !slices.Contains(versions, s.Version) {
		return nil, &Error{Status: http.StatusNotFound, Message: fmt.Sprintf("Subject %q does not have that version.", subject)}
	}
	return s, nil
}

// Find returns the schema that a record names. subject may be empty. It selects a context: its own, or else the one in which
// a subject of that name has the ID.
func (c *Client) Find(ctx context.Context, id schema.Identifier, subject string) (*Schema, error) {
	if id.ID == 0 {
		return c.schema(ctx, http.MethodGet, at("schemas", "guids", id.GUID), nil)
	}
	s, err := c.schema(ctx, http.MethodGet, at("schemas", "ids", id.ID).with("subject", subject), nil)
	if scope := store.Join(store.ContextOf(subject), ""); IsNotFound(err) && subject != scope { // some registries insist on the subject
		s, err = c.schema(ctx, http.MethodGet, at("schemas", "ids", id.ID).with("subject", scope), nil)
	}
	if err == nil {
		s.ID, s.Subject = id.ID, cmp.Or(s.Subject, store.Join(store.ContextOf(subject), ""))
	}
	return s, err
}

// content returns what a request to register, look up or check s sends.
func (s *Schema) content() Schema {
	content := Schema{Type: s.Type, References: s.References, Metadata: s.Metadata, RuleSet: s.RuleSet, Text: s.Text}
	if content.Type == schema.Avro { // the oldest registries do not know the field
		content.Type = ""
	}
	return content
}

// Lookup returns the version of s.Subject that has the content of s.
func (c *Client) Lookup(ctx context.Context, s *Schema, normalize bool) (*Schema, error) {
	return c.versionOf(ctx, s.Subject, http.MethodPost, at("subjects", s.Subject).flag("normalize", normalize), s.content())
}

// Register adds s to s.Subject, unless it is there already, and returns that version.
func (c *Client) Register(ctx context.Context, s *Schema, normalize bool) (*Schema, error) {
	registered, err := call[Schema](ctx, c, http.MethodPost, at("subjects", s.Subject, "versions").flag("normalize", normalize), s.content())
	if err != nil {
		return nil, err
	}
	if registered.Version == 0 || registered.Text == "" { // older registries return only the ID
		return c.Lookup(ctx, s, normalize)
	}
	registered.Subject, registered.Type = s.Subject, cmp.Or(registered.Type, schema.Avro)
	return &registered, nil
}

// A verdict is the response to a compatibility check.
type verdict struct {
	Compatible *bool    `json:"is_compatible"`
	Messages   []string `json:"messages"`
}

// Check returns the reasons why s.Subject would not accept s as its next version. There are none if it would.
func (c *Client) Check(ctx context.Context, s *Schema, normalize bool) ([]string, error) {
	e := at("compatibility", "subjects", s.Subject, "versions").flag("verbose", true).flag("normalize", normalize)
	v, err := call[verdict](ctx, c, http.MethodPost, e, s.content())
	switch {
	case codeOf(err) == invalidSchema:
		return []string{err.Error()}, nil
	case err != nil:
		return nil, err
	case v.Compatible == nil:
		return nil, errNotARegistry
	case *v.Compatible:
		return nil, nil
	case len(v.Messages) == 0:
		return []string{"the registry gives no reason"}, nil
	}
	return v.Messages, nil
}

// deleteVersion soft-deletes a version, or with permanent removes one that is soft-deleted.
func (c *Client) deleteVersion(ctx context.Context, subject string, version int32, permanent bool) error {
	_, err := call[int32](ctx, c, http.MethodDelete, atVersion(subject, version).flag("permanent", permanent), nil)
	return err
}

// deleteSubject soft-deletes all versions of a subject, or with permanent removes a subject that is soft-deleted.
func (c *Client) deleteSubject(ctx context.Context, subject string, permanent bool) error {
	_, err := call[[]int32](ctx, c, http.MethodDelete, at("subjects", subject).flag("permanent", permanent), nil)
	return err
}
