package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/gregor-kafka/gregor/internal/client/schemas"
	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/support/parallel"
)

func schemaRoutes() []route {
	return []route{
		{path: "schemas", section: "schemas", get: schemasPage},
		{path: "subject", section: "schemas", get: subjectPage},
		{path: "topic-schemas", section: "topics", get: topicSchemasPage},
	}
}

// A subjectRow is a subject in a list.
type subjectRow struct {
	Subject string `json:"subject"`
	Context string `json:"context"`
	Deleted bool   `json:"deleted"` // all versions are soft-deleted

	// These are zero if they are unknown. The first three describe the latest version.
	Version int32       `json:"version,omitempty"`
	ID      int32       `json:"id,omitempty"`
	Type    schema.Type `json:"schemaType,omitempty"`
	subjectLevel
}

// A subjectLevel is the compatibility level of a subject.
type subjectLevel struct {
	Level     string `json:"compatibility,omitempty"` // empty if it is unknown
	Inherited bool   `json:"inherited,omitempty"`
}

// subjectsView is the argument of the template "subjects".
type subjectsView struct {
	List     *list[subjectRow] // nil if there is no registry
	Advice   string            // how to get one
	External bool
	Writable bool // there is a registry, and writableRegistry permits changes
	Stale    bool
	Topic    string // "" for the list of all subjects
}

func schemasPage(r *request) (*page, error) {
	return listSubjects(r, &page{template: "schemas", Title: "Schemas"}, "")
}

func topicSchemasPage(r *request) (*page, error) {
	name, err := r.required("name")
	if err != nil {
		return nil, err
	}
	if _, err := r.client.OutlineTopic(r.ctx, name); err != nil {
		return nil, err
	}
	return listSubjects(r, topicFrame("topic-schemas", name), name)
}

// listSubjects fills a page with the subjects of a topic, or with all subjects if topic is empty.
func listSubjects(r *request, p *page, topic string) (*page, error) {
	registry := r.registry()
	v := &subjectsView{External: registry.external, Topic: topic}
	p.View = v
	rows, err := registry.subjects(topic)
	if errors.Is(err, schemas.ErrNoRegistry) && r.format != formatJSON {
		v.Advice = registry.advice()
		return p, nil
	} else if err != nil {
		return nil, err
	}
	if v.List, err = subjectListing().apply(r, rows); err != nil {
		return nil, err
	}
	loadDetails(r, p, v.List.Rows, registry.describe)
	registry.noteStale(p)
	p.Data, v.Stale, v.Writable = v.List.Rows, registry.Stale(), !registry.shared()
	return p, nil
}

// subjects returns rows without details, sorted by context and name.
func (a registryAccess) subjects(topic string) ([]subjectRow, error) {
	all, err := a.Subjects(a.r.ctx, true)
	if err != nil {
		return nil, a.failed("the subjects", err)
	}
	live, err := a.Subjects(a.r.ctx, false) // second, so that a subject that is registered meanwhile does not look deleted
	if err != nil {
		return nil, a.failed("the subjects", err)
	}
	if all, err = a.permitted(all); err != nil {
		return nil, err
	}
	rows := make([]subjectRow, len(all))
	for i, subject := range all {
		_, isLive := slices.BinarySearch(live, subject)
		rows[i] = subjectRow{Subject: subject, Context: store.ContextOf(subject), Deleted: !isLive}
	}
	slices.SortFunc(rows, func(a, b subjectRow) int {
		return cmp.Or(cmp.Compare(a.Context, b.Context), cmp.Compare(a.Subject, b.Subject))
	})
	if topic != "" {
		return a.ofTopic(topic, rows)
	}
	return rows, nil
}

// ofTopic returns the rows of a topic's subjects. It loads a schema only if its title decides that.
func (a registryAccess) ofTopic(topic string, rows []subjectRow) ([]subjectRow, error) {
	own, errs := make([]subjectRow, len(rows)), make([]error, len(rows))
	parallel.NewPoolOf(detailsConcurrency).Each(len(rows), func(i int) {
		for _, r := range schema.Readings(rows[i].Subject) {
			var latest *schemas.Schema
			if r.Topic == topic && r.NeedsTitle() {
				latest, errs[i] = a.latest(a.r.ctx, &rows[i])
			}
			if r.Topic == topic && errs[i] == nil && fits(r, latest) {
				own[i] = rows[i]
			}
		}
	})
	errs = slices.DeleteFunc(errs, func(err error) bool { // deleted meanwhile, or an alias of a hidden subject
		return schemas.StatusOf(err) == http.StatusNotFound || schemas.StatusOf(err) == http.StatusForbidden
	})
	return slices.DeleteFunc(own, func(row subjectRow) bool { return row.Subject == "" }), a.failed("the subjects", cmp.Or(errs...))
}

// describe sets the details of a row.
func (a registryAccess) describe(ctx context.Context, row *subjectRow) error {
	latest, versionErr := a.latest(ctx, row)
	if versionErr == nil {
		row.Version, row.ID, row.Type = latest.Version, latest.ID, latest.Type
	}
	var levelErr error
	row.subjectLevel, levelErr = a.level(ctx, row.Subject)
	if err := cmp.Or(versionErr, levelErr); err != nil {
		return fmt.Errorf("subject %.200q: %w", row.Subject, err)
	}
	return nil
}

// latest returns the latest version, which is soft-deleted only if all are.
func (a registryAccess) latest(ctx context.Context, row *subjectRow) (*schemas.Schema, error) {
	number := int32(schemas.Latest)
	if row.Deleted {
		numbers, err := a.Versions(ctx, row.Subject, true)
		if err != nil {
			return nil, err
		}
		if len(numbers) > 0 {
			number = numbers[len(numbers)-1]
		}
	}
	return a.Version(ctx, row.Subject, number)
}

func (a registryAccess) level(ctx context.Context, subject string) (subjectLevel, error) {
	level, own, err := a.Level(ctx, subject)
	if err != nil {
		return subjectLevel{}, err
	}
	return subjectLevel{level, !own}, nil
}

// subjectListing can sort only by what the list of names has, because the details are loaded for one page.
func subjectListing() listing[subjectRow] {
	type row = subjectRow
	name := func(s *row) string { return s.Subject }
	return listing[row]{noun: "subjects", text: name,
		columns: []column[row]{
			textColumn("subject", "Subject", name),
			textColumn("context", "Context", func(s *row) string { return s.Context }),
			plainColumn[row]("Type"),
			{label: "Latest version", numeric: true},
			{label: "Schema ID", numeric: true},
			plainColumn[row]("Compatibility"),
		},
		subsets: []subset[row]{
			{"all", "All", nil},
			{"active", "Active", func(s *row) bool { return !s.Deleted }},
			{"deleted", "Soft-deleted", func(s *row) bool { return s.Deleted }},
		},
	}
}
