package console

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/schemas"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// Limits on what a page shows of a schema and of a diff. Its JSON has all of both.
const (
	schemaShownBytes = 256 << 10
	diffShownLines   = 5000
)

// subjectData is the JSON form of a subject's page. The Schema is the version that the request selects.
type subjectData struct {
	*schemas.Schema
	subjectLevel
	Versions []*subjectVersion `json:"versions"` // the newest first
	Topics   []subjectUse      `json:"topics"`   // nil if they are unknown
	Compare  int32             `json:"compare,omitempty"`
	Diff     *string           `json:"diff,omitempty"` // from the version Compare; empty if there is no difference
}

// A subjectVersion is a row in the list of a subject's versions.
type subjectVersion struct {
	Version  int32       `json:"version"`
	Deleted  bool        `json:"deleted"`
	ID       int32       `json:"id,omitempty"` // like Type, zero if it is unknown
	Type     schema.Type `json:"schemaType,omitempty"`
	Previous int32       `json:"-"` // 0 for the first version
}

type subjectView struct {
	Versions *list[subjectVersion]
	Latest   int32
	Deleted  bool // all versions are soft-deleted
	Writable bool // see writableRegistry
	Text     string
	TextCut  bool
	Diff     []valuePiece // one for each line
	DiffCut  bool
	Produce  string // the URL of the form that encodes with this version, or ""
}

func subjectPage(r *request) (*page, error) {
	name, err := r.required("name")
	if err != nil {
		return nil, err
	}
	registry := r.registry()
	if err := registry.require(name); err != nil {
		return nil, err
	}
	versions, latest, err := registry.versions(name)
	if err != nil {
		return nil, err
	}
	d, v := new(subjectData), &subjectView{Latest: latest, Writable: !registry.shared()}
	v.Deleted = !slices.ContainsFunc(versions, func(row subjectVersion) bool { return !row.Deleted })
	p := &page{template: "subject", Title: name, Parents: []link{{Label: "Schemas", URL: "schemas"}}, Data: d, View: v}
	if d.Schema, err = registry.versionIn("version", name, latest); err != nil {
		return nil, err
	}
	if d.Subject != name {
		if err := registry.require(d.Subject); err != nil {
			return nil, err
		}
		p.Notes = append(p.Notes, fmt.Sprintf("This name is an alias of the subject %q.", d.Subject))
	}
	d.Deleted = slices.ContainsFunc(versions, func(row subjectVersion) bool { return row.Version == d.Version && row.Deleted })
	text := d.Indented()
	v.Text, v.TextCut = human.PrintableLines(shorten(schemaShownBytes, text)), len(text) > schemaShownBytes
	if r.param("compare") != "" {
		old, err := registry.versionIn("compare", name, 0)
		if err != nil {
			return nil, err
		}
		d.Compare = old.Version
		d.Diff = new(schemas.Diff(fmt.Sprint("version ", old.Version), old, fmt.Sprint("version ", d.Version), d.Schema))
		v.Diff, v.DiffCut = diffLines(*d.Diff)
	}
	if v.Versions, err = subjectVersionListing().apply(r, versions); err != nil {
		return nil, err
	}
	d.Versions = v.Versions.Rows
	d.subjectLevel, err = registry.level(r.ctx, d.Subject)
	p.note("The compatibility level is unknown", err)
	d.Topics, err = r.topicsOfSubject(name, d.Schema)
	p.note("The topics are unknown", err)
	if len(d.Topics) > 0 && !d.Deleted {
		field := "value-schema"
		if d.Topics[0].Part == "key" {
			field = "key-schema"
		}
		v.Produce = urlOf("produce", "topic", d.Topics[0].Topic, field, fmt.Sprint(name, "@", d.Version))
	}
	loadDetails(r, p, d.Versions, func(ctx context.Context, row *subjectVersion) error {
		s, err := registry.Version(ctx, name, row.Version)
		if err != nil {
			return fmt.Errorf("version %d: %w", row.Version, err)
		}
		row.ID, row.Type = s.ID, s.Type
		return nil
	})
	registry.noteStale(p)
	return p, nil
}

// versions returns the versions of a subject without details, the newest first. latest is soft-deleted only if all are.
func (a registryAccess) versions(subject string) (rows []subjectVersion, latest int32, _ error) {
	all, err := a.Versions(a.r.ctx, subject, true)
	if err != nil {
		return nil, 0, a.failed("the versions", err)
	}
	if len(all) == 0 {
		return nil, 0, errorf(http.StatusNotFound, "the subject %.300q has no versions", subject)
	}
	live, err := a.Versions(a.r.ctx, subject, false)
	if err != nil && !schemas.IsNotFound(err) {
		return nil, 0, a.failed("the versions", err)
	}
	var previous int32
	for _, number := range all {
		_, isLive := slices.BinarySearch(live, number)
		rows, previous = append(rows, subjectVersion{Version: number, Deleted: !isLive, Previous: previous}), number
		if isLive || len(live) == 0 {
			latest = number
		}
	}
	slices.Reverse(rows)
	return rows, latest, nil
}

// versionIn returns the version that a parameter names, or the version ifEmpty.
func (a registryAccess) versionIn(parameter, subject string, ifEmpty int32) (*schemas.Schema, error) {
	number := ifEmpty
	if a.r.param(parameter) != "" {
		n, err := a.r.integer(parameter, 1, math.MaxInt32)
		if err != nil {
			return nil, err
		}
		number = int32(n)
	}
	s, err := a.Version(a.r.ctx, subject, number)
	return s, a.failed(fmt.Sprint("version ", number), err)
}

// topicsOfSubject returns the existing topic that the name of a subject implies, if there is one.
func (r *request) topicsOfSubject(subject string, s *schemas.Schema) (_ []subjectUse, failure error) {
	for _, reading := range schema.Readings(subject) {
		if topic.ValidateName(reading.Topic) != nil || !fits(reading, s) {
			continue
		}
		switch _, err := r.client.OutlineTopic(r.ctx, reading.Topic); {
		case err == nil:
			return []subjectUse{useOf(reading)}, nil
		case !admin.NotFound(err):
			failure = err
		}
	}
	if failure != nil {
		return nil, failure
	}
	return []subjectUse{}, nil
}

// TopicsKnown reports whether Topics could be loaded.
func (d *subjectData) TopicsKnown() bool { return d.Topics != nil }

// diffLines splits a unified diff into lines with CSS classes.
func diffLines(diff string) (lines []valuePiece, cut bool) {
	const headerLines = 2
	for line := range strings.Lines(shorten(schemaShownBytes, diff)) {
		if len(lines) == diffShownLines {
			return lines, true
		}
		var class string
		switch {
		case len(lines) < headerLines || line[0] == '@':
			class = "muted"
		case line[0] == '+':
			class = "added"
		case line[0] == '-':
			class = "removed"
		}
		lines = append(lines, valuePiece{class, human.PrintableLines(line)})
	}
	return lines, len(diff) > schemaShownBytes
}

func subjectVersionListing() listing[subjectVersion] {
	type row = subjectVersion
	return listing[row]{noun: "versions", columns: []column[row]{
		plainColumn[row]("Version"), {label: "Schema ID", numeric: true}, plainColumn[row]("Type"), plainColumn[row]("Changes"),
	}}
}
