package model

import (
	"net/http"

	"github.com/gregor-kafka/gregor/internal/registry/store"
)

// InAnyContext returns what get finds in a subject. If the default context does not have the subject, it tries the same name in
// the other contexts, because a client that knows no contexts finds their IDs in that way too; see Holders.
func (r *Registry) InAnyContext(subject string, get func(subject string) (*store.Version, error)) (*store.Version, error) {
	if store.ContextOf(subject) != store.DefaultContext || len(r.State.Versions(subject)) > 0 {
		return get(subject)
	}
	for _, context := range r.State.Contexts() {
		other := store.Join(context, subject)
		if !r.MayReadAny(r.State.Versions(other)...) {
			continue
		}
		v, err := get(other)
		if code := CodeOf(err); code.Status() == http.StatusNotFound || code == InvalidSchema {
			continue
		}
		if err != nil {
			return nil, err
		}
		// A producer writes the ID into records, so consumers must get the same schema for it. Holders also sets r.Guess.
		holders, err := r.Holders(v.ID, subject)
		if err == nil && holders[0].Schema == v.Schema && r.MayReadAny(v) {
			return v, nil
		}
	}
	return nil, subjectNotFound(subject)
}
