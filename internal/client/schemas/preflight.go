package schemas

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
	"github.com/gregor-kafka/gregor/internal/support/parallel"
)

// A Preflight compares a running registry with what gregor would serve from its topic.
type Preflight struct {
	Ready bool `json:"ready"` // the comparison is complete, and has found no problem

	// What was compared.
	Subjects int `json:"subjects"`
	Versions int `json:"versions"`

	Problems []Finding `json:"problems"`
	Notes    []Finding `json:"notes"` // they do not prevent a takeover

	mu               sync.Mutex // guards the findings
	running, preview *inventory
}

// A Finding is one result of a Preflight.
type Finding struct {
	Kind    string `json:"kind"` // topic, broker, record, setting, subject, version, id, guid, lookup or schema
	Subject string `json:"subject,omitempty"`
	Version int32  `json:"version,omitempty"`
	Cause   string `json:"cause"`
	Remedy  string `json:"remedy"`
}

const (
	remedyContent = "check that this registry uses this cluster's _schemas, that its user may read all subjects, and that nothing has changed during the check; " +
		"if the difference remains, use gregor schemas copy instead of a takeover"
	remedyGUID    = "records that name this schema by its GUID would not be decodable; take over only if producers use IDs"
	remedyLookup  = "producers would register a new version, or fail without auto.register.schemas; give them use.schema.id or use.latest.version"
	remedySchema  = "gregor would serve the text, but cannot convert it or check new versions against it; register a corrected version and delete this one"
	remedyLevel   = "set " + config.RegistryLevelKey + " on all brokers, or store the level: gregor schemas compatibility [SUBJECT] --set LEVEL --schema-registry URL"
	remedySetting = "store the setting in the running registry with PUT /config or PUT /mode, or remove it there"
)

// Add records a finding in Problems or Notes. It may be called concurrently.
func (p *Preflight) Add(list *[]Finding, f Finding) {
	p.mu.Lock()
	defer p.mu.Unlock()
	*list = append(*list, f)
}

func (p *Preflight) problemf(kind string, s *Schema, remedy, format string, args ...any) {
	p.Add(&p.Problems, Finding{kind, s.Subject, s.Version, fmt.Sprintf(format, args...), remedy})
}

// Compare adds the differences between two registries. It only reads. An error means that the comparison is incomplete.
func (p *Preflight) Compare(ctx context.Context, running, preview *Client) (err error) {
	p.running, err = running.withoutAliases().allSchemas(ctx, p.unreadable)
	if err != nil {
		return err
	}
	p.preview, err = preview.withoutAliases().allSchemas(ctx, p.unreadable)
	if err != nil {
		return err
	}
	subjects := union(p.running.subjects, p.preview.subjects)
	switch {
	case p.running.incomplete:
		return errors.New("it has subjects that this user may not read; use one with the Describe permission on all topics")
	case len(subjects) == 0:
		return errors.New("neither it nor the topic has a subject, so there is nothing to compare; check the URL and the cluster")
	}
	err = parallel.NewPool().EachUntilError(ctx, len(subjects), func(ctx context.Context, i int) error { return p.compareSubject(ctx, subjects[i]) })
	if err == nil {
		err = p.compareSettings(ctx)
	}
	if err == nil && (running.Stale() || preview.Stale()) {
		err = errors.New("a registry cannot confirm that it has all recent changes")
	}
	p.compareHighestIDs()
	for _, list := range [][]Finding{p.Problems, p.Notes} {
		slices.SortStableFunc(list, func(a, b Finding) int {
			return cmp.Or(cmp.Compare(a.Remedy, b.Remedy), cmp.Compare(a.Subject, b.Subject))
		})
	}
	p.Subjects, p.Versions, p.Ready = len(p.running.subjects), len(p.running.versions), err == nil && len(p.Problems) == 0
	return err
}

// unlessRejected returns an error unless it is a registry's verdict on the request.
func unlessRejected(err error) error {
	if StatusOf(err) != 0 && !Unanswered(err) {
		return nil
	}
	return err
}

func (p *Preflight) unreadable(subject string, err error) error {
	if errors.Is(err, errAlias) {
		p.Add(&p.Notes, Finding{"subject", subject, 0, "an alias hides its own versions, so they were not compared", "to compare them, remove the alias"})
		return nil
	}
	p.problemf("subject", &Schema{Subject: subject}, remedyContent, "it cannot be read: %v", err)
	return unlessRejected(err)
}

func (p *Preflight) compareSubject(ctx context.Context, subject string) error {
	theirs := p.running.versionsOf(subject)
	if _, listed := slices.BinarySearch(p.running.subjects, subject); listed && theirs == nil { // see unreadable
		return nil
	}
	for _, s := range p.preview.versionsOf(subject) {
		if p.running.versions[s.versionKey()] == nil {
			p.problemf("version", s, remedyContent, "the topic has it, but the registry does not show it")
		}
	}
	for _, s := range theirs {
		switch own := p.preview.versions[s.versionKey()]; {
		case own == nil:
			p.problemf("version", s, remedyContent, "the registry has it, but gregor would not")
		case own.ID != s.ID:
			p.problemf("id", s, remedyContent, "its ID is %d, but would be %d", s.ID, own.ID)
		case own.Deleted != s.Deleted:
			p.problemf("version", s, remedyContent, "soft-deleted is %t, but would be %t", s.Deleted, own.Deleted)
		case !sameSchema(ctx, p.running.client, p.preview.client, s, own):
			p.problemf("version", s, remedyContent, "it would have another text, type or references")
		case detailsOf(s) != detailsOf(own):
			p.problemf("version", s, remedyContent, "it would have other metadata or rules")
		case s.GUID != "" && s.GUID != own.GUID:
			p.problemf("guid", s, remedyGUID, "its GUID is %s, but would be %s", s.GUID, own.GUID)
		default:
			err := cmp.Or(p.compareID(ctx, s), p.compareUse(ctx, s))
			if StatusOf(err) == http.StatusInternalServerError { // one such schema must not hide the other results
				p.problemf("schema", s, "look for the cause in the running registry's log", "it cannot be compared: %v", err)
			} else if err != nil {
				return fmt.Errorf("version %d of subject %q: %w", s.Version, subject, err)
			}
		}
	}
	return nil
}

// detailsOf returns the metadata and the rules of a schema, in the form of essence.
func detailsOf(s *Schema) string {
	return essence(map[string]any{"metadata": s.Metadata, "ruleSet": s.RuleSet})
}

// essence returns a value as JSON without the members that some registries omit: null, false and empty ones.
func essence(value any) string {
	text, _ := json.Marshal(value) // it was decoded from JSON
	tree, _ := jsontree.Parse(string(text))
	return tree.Transform(func(v *jsontree.Value) *jsontree.Value {
		if !v.IsSet() || v.IsFalse() || v.Kind() >= jsontree.Array && v.Len() == 0 {
			return nil
		}
		return v
	}).Identity()
}

// compareID fetches a schema by its ID, as a consumer does.
func (p *Preflight) compareID(ctx context.Context, s *Schema) error {
	theirs, err := p.running.client.Find(ctx, schema.Identifier{ID: s.ID}, s.Subject)
	if err != nil {
		return unlessRejected(err) // no consumer can depend on it
	}
	own, err := p.preview.client.Find(ctx, schema.Identifier{ID: s.ID}, s.Subject)
	if err != nil || !sameSchema(ctx, p.running.client, p.preview.client, theirs, own) {
		p.problemf("id", s, remedyContent, "its ID %d would not return the same schema", s.ID)
	}
	return unlessRejected(err)
}

// compareUse checks that gregor can do with a schema what the running registry can.
func (p *Preflight) compareUse(ctx context.Context, s *Schema) error {
	respelled := *s
	respelled.Text += "\n" // a client's text is rarely the stored one, so a registry must parse it
	_, err := p.preview.client.Compile(ctx, s)
	if s.Deleted {
		if err != nil {
			p.Add(&p.Notes, Finding{"schema", s.Subject, s.Version, fmt.Sprintf("it is soft-deleted, and gregor cannot parse it: %.500v", err), "check that its consumers need only the text"})
		}
		return nil
	}
	cause := "gregor cannot parse it"
	if err == nil {
		cause, err = "gregor would reject a next version with the same content", p.preview.client.checkSuccessor(ctx, &respelled)
	}
	if err == nil {
		return p.compareLookups(ctx, &respelled)
	}
	list, errRunning := &p.Problems, p.running.client.checkSuccessor(ctx, &respelled)
	if codeOf(errRunning) == invalidSchema {
		list, cause = &p.Notes, "the registry rejects this schema, and "+cause
	}
	p.Add(list, Finding{"schema", s.Subject, s.Version, fmt.Sprintf("%s: %.500v", cause, err), remedySchema})
	return nil
}

// checkSuccessor returns an error unless the content of s could follow the version of s.
func (c *Client) checkSuccessor(ctx context.Context, s *Schema) error {
	v, err := call[verdict](ctx, c, http.MethodPost, at("compatibility", "subjects", s.Subject, "versions", s.Version).flag("verbose", true), s.content())
	if err == nil && (v.Compatible == nil || !*v.Compatible) {
		return errors.New(strings.Join(v.Messages, ", "))
	}
	return err
}

// compareLookups looks a schema up in the forms that producers send. It asks the running registry only if gregor does not
// return the schema's own ID.
func (p *Preflight) compareLookups(ctx context.Context, s *Schema) error {
	forms := []*Schema{s}
	if s.Type == schema.Protobuf {
		descriptor, err := p.running.client.schema(ctx, http.MethodGet, atVersion(s.Subject, s.Version).with("format", "serialized"), nil)
		if unlessRejected(err) != nil {
			return err
		}
		if err == nil {
			descriptor.Subject, forms = s.Subject, append(forms, descriptor)
		}
	}
	for i, form := range forms {
		for _, normalize := range []bool{false, true} {
			own, errOwn := p.preview.client.Lookup(ctx, form, normalize)
			if errOwn == nil && own.ID == s.ID {
				continue
			}
			theirs, err := p.running.client.Lookup(ctx, form, normalize)
			if unlessRejected(err) != nil {
				return err
			}
			if err != nil || errOwn == nil && own.ID == theirs.ID {
				continue
			}
			outcome := fmt.Sprintf("fail: %.500v", errOwn)
			if errOwn == nil {
				outcome = fmt.Sprint("return ", own.ID)
			}
			p.problemf("lookup", s, remedyLookup, "a lookup of its %s with normalize=%t returns the ID %d, but would %s", [...]string{"text", "descriptor"}[i], normalize, theirs.ID, outcome)
			return nil
		}
	}
	return nil
}

// compareHighestIDs finds permanently deleted IDs of which compaction has left no trace.
func (p *Preflight) compareHighestIDs() {
	for name, highest := range p.running.highest {
		if own := p.preview.highest[name]; own < highest && p.running.ids[idKey{name, highest}] == nil {
			p.problemf("id", &Schema{Subject: store.Join(name, "")}, "register any new schema in that context of the running registry, before it restarts",
				"IDs up to %d were given out, but gregor would continue with %d", highest, own+1)
		}
	}
}
