package console

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/decode"
	"github.com/gregor-kafka/gregor/internal/client/schemas"
	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/topic"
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

// A registryAccess reads the schema registry for one request. It caches nothing.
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

// permitted removes the subjects that the user must not see. In a broker, all users would otherwise share the credentials of
// an external registry, so the console applies the rule of the built-in one: reading a subject needs Describe on its topic.
func (a registryAccess) permitted(subjects []string) ([]string, error) {
	if !a.external || a.r.console.options.Node == nil || len(subjects) == 0 {
		return subjects, nil
	}
	names := make([]string, len(subjects))
	for i, subject := range subjects {
		names[i] = schema.TopicOf(subject)
	}
	slices.Sort(names)
	allowed, err := a.r.describable(slices.Compact(names))
	if err != nil {
		return nil, fmt.Errorf("cannot check the permissions for subjects: %w", err)
	}
	return slices.DeleteFunc(subjects, func(subject string) bool { return !allowed[schema.TopicOf(subject)] }), nil
}

// describable reports for each name whether the user has the permission Describe on it, whether or not it is a topic.
func (r *request) describable(names []string) (map[string]bool, error) {
	allowed := map[string]bool{}
	if len(names) > 1 { // one request covers the names that are topics
		topics, err := r.client.OutlineAllTopics(r.ctx)
		if err != nil {
			return nil, err
		}
		for _, t := range topics {
			allowed[t.Name] = true
		}
	}
	names = slices.DeleteFunc(names, func(name string) bool { return allowed[name] || len(name) > changeNameBytes })
	errs := make([]error, len(names))
	concurrently(len(names), func(i int) { _, errs[i] = r.client.OutlineTopic(r.ctx, names[i]) })
	for i, err := range errs {
		if err != nil && !admin.Denied(err) && !admin.NotFound(err) {
			return nil, err
		}
		allowed[names[i]] = !admin.Denied(err) // brokers check the permission before they look for the topic
	}
	return allowed, nil
}

// require returns an error if permitted would remove a subject.
func (a registryAccess) require(subject string) error {
	left, err := a.permitted([]string{subject})
	if err == nil && len(left) == 0 {
		return errorf(http.StatusForbidden, "reading the subject needs the permission Describe on the topic %.300q", schema.TopicOf(subject))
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
	concurrently(len(rows), func(i int) {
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

// concurrently calls f for each number below n, with at most detailsConcurrency calls at a time, and waits for all.
func concurrently(n int, f func(int)) {
	var workers sync.WaitGroup
	for first := range min(detailsConcurrency, n) {
		workers.Go(func() {
			for i := first; i < n; i += detailsConcurrency {
				f(i)
			}
		})
	}
	workers.Wait()
}

// A subjectUse is the topic that the name of a subject implies.
type subjectUse struct {
	Topic    string `json:"topic"`
	Part     string `json:"part,omitempty"` // "key" or "value"; empty if the name does not tell
	Strategy string `json:"strategy"`
}

// useOf recognizes TOPIC-key, TOPIC-value and TOPIC-RECORD in any context. A record name has no hyphen. To tell it from an
// ordinary word, it must have a namespace or start with a capital letter.
func useOf(subject string) (_ subjectUse, ok bool) {
	_, name := store.Split(subject)
	i := strings.LastIndexByte(name, '-')
	if i < 0 || topic.ValidateName(name[:i]) != nil {
		return subjectUse{}, false
	}
	switch suffix := name[i+1:]; {
	case suffix == "key" || suffix == "value":
		return subjectUse{name[:i], suffix, "TopicNameStrategy"}, true
	case strings.Contains(suffix, ".") || strings.IndexFunc(suffix, unicode.IsUpper) == 0:
		return subjectUse{name[:i], "", "TopicRecordNameStrategy"}, true
	}
	return subjectUse{}, false
}
