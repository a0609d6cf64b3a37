package console

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/decode"
	"github.com/gregor-kafka/gregor/internal/client/schemas"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/support/parallel"
)

// Limits on loading the details of a list's rows, each of which needs its own requests to the registry.
const (
	detailsConcurrency = 8
	detailsTimeout     = 10 * time.Second
)

// sessionCatalog holds the schemas that decode a session's records.
type sessionCatalog struct {
	once    sync.Once
	catalog *decode.Catalog
}

// catalog returns the console's schemas. Unless a registry is configured, it adds those that the session's user may read in
// the built-in registry.
func (r *request) catalog() *decode.Catalog {
	c := stateOf[sessionCatalog](r.session)
	c.once.Do(func() { c.catalog = r.console.options.Schemas.WithBuiltIn(r.session.client.Registry()) })
	return c.catalog
}

// A registryAccess calls the schema registry for one request. It caches nothing.
type registryAccess struct {
	*schemas.Client
	r        *request
	external bool
}

// registry returns the configured registry, or else the built-in one, which is reached through the user's connections.
func (r *request) registry() registryAccess {
	if remote := r.console.options.Schemas.Remote(); remote != nil {
		return registryAccess{remote.Fresh(), r, true}
	}
	return registryAccess{r.client.Registry(), r, false}
}

// failed describes an error of the registry, and gives it a status. It returns nil if err is nil.
func (a registryAccess) failed(what string, err error) error {
	switch status := schemas.StatusOf(err); {
	case err == nil:
		return nil
	case errors.Is(err, schemas.ErrNoRegistry):
		return errorf(http.StatusNotFound, "%w. %s", err, a.advice())
	case status == http.StatusForbidden || status == http.StatusNotFound:
		return errorf(status, "cannot read %s from the schema registry: %w", what, err)
	}
	return errorf(statusOf(err), "cannot read %s from the schema registry: %w", what, err)
}

// advice says how to get a registry.
func (a registryAccess) advice() string {
	return "To use gregor's registry, start the brokers with --registry ADDRESS. To use another one, " +
		a.r.console.setting("start the console with --schema-registry URL.", "set gregor.console.schema.registry.url.")
}

// noteStale warns if any response so far may lack recent changes.
func (a registryAccess) noteStale(p *page) {
	if a.Stale() {
		p.Notes = append(p.Notes, "This page may be out of date: "+staleReason)
	}
}

const staleReason = `the schema registry could not confirm that it has all changes. "gregor cluster health" shows why.`

// shared reports whether the registry sees the broker's credentials instead of the user's.
func (a registryAccess) shared() bool { return a.external && a.r.console.options.Node != nil }

// permitted removes the subjects that the user must not see. In a broker, all users would otherwise share the credentials of
// an external registry, so the broker applies the rule of the built-in one: reading a subject needs Describe on its topic.
func (a registryAccess) permitted(subjects []string) ([]string, error) {
	if !a.shared() || len(subjects) == 0 {
		return subjects, nil
	}
	readable, err := a.r.client.ReadableSubjects(a.r.ctx, subjects)
	if err != nil {
		return nil, fmt.Errorf("cannot check the permissions for subjects: %w", err)
	}
	return readable, nil
}

// require returns an error if permitted would remove a subject.
func (a registryAccess) require(subject string) error {
	left, err := a.permitted([]string{subject})
	if err == nil && len(left) == 0 {
		return errorf(http.StatusForbidden, "reading the subject %.300q needs the permission Describe on its topic", subject)
	}
	return err
}

// loadDetails calls load for the rows of one page of a list. A failure becomes a note, and an outage skips the remaining rows.
// It loads nothing for more rows than a page has, because a large registry would need minutes.
func loadDetails[T any](r *request, p *page, rows []*T, load func(context.Context, *T) error) {
	if len(rows) > pageRows {
		p.Notes = append(p.Notes, fmt.Sprintf("A list of more than %d rows has no details. Add page=1, page=2 and so on to get them.", pageRows))
		return
	}
	ctx, cancel := context.WithTimeout(r.ctx, detailsTimeout)
	defer cancel()
	var failure atomic.Pointer[error] // the first
	parallel.NewPoolOf(detailsConcurrency).Each(len(rows), func(i int) {
		err := ctx.Err()
		if err == nil {
			err = load(ctx, rows[i])
		}
		if err != nil {
			failure.CompareAndSwap(nil, &err)
		}
		if errors.As(err, new(schemas.UnavailableError)) {
			cancel()
		}
	})
	if err := failure.Load(); err != nil {
		p.note("The values shown as "+unknown+" are unknown", *err)
	}
}

// A subjectUse is the topic that the name of a subject implies.
type subjectUse struct {
	Topic    string `json:"topic"`
	Part     string `json:"part,omitempty"` // "key" or "value"; empty if the name does not tell
	Strategy string `json:"strategy"`
}

// useOf describes a reading of a subject's name.
func useOf(r schema.Reading) subjectUse {
	if r.IsKeyOrValue() {
		return subjectUse{r.Topic, r.Part, "TopicNameStrategy"}
	}
	return subjectUse{r.Topic, "", "TopicRecordNameStrategy"}
}

// fits reports whether a topic's serializers would register a schema under a reading of its subject.
func fits(r schema.Reading, s *schemas.Schema) bool {
	if !r.NeedsTitle() {
		return r.Part != ""
	}
	title, _ := schema.TitleOf(s.Type, s.Text)
	return title == r.Part
}
