package operator

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/problem"
)

func isSchemaLoss(p admin.Problem) bool {
	return strings.Contains(p.Message, "cannot guarantee that IDs are unique")
}

// auditRegistry checks the registry of a cluster that works again. The operator accepts a loss that the health check reports.
// Then each broker must accept a schema, and serve all schemas that are not given up.
func (r *run) auditRegistry() {
	if !r.plan.registry {
		return
	}
	l := r.schemas
	var missing []registration
	r.await("auditing the registry", 2*patience, func() (err error) {
		if err := r.acceptSchemaLoss(); err != nil {
			return err
		}
		if err := r.registerEverywhere(); err != nil {
			return err
		}
		if err := r.readSkipNotice(); err != nil {
			return err
		}
		missing, err = r.missingSchemas()
		return err
	})
	found := r.checkDisks()
	for _, g := range missing {
		held := found[g.name]
		switch {
		case !l.acceptedAt.IsZero() && r.mayBeLost(g):
			r.result.Counts["schemas whose loss was reported and accepted"]++
		case r.mayBeUnaware() && len(held.inLog)+len(held.setAside) == 0:
			r.result.Counts["schemas lost together with the metadata and all copies"]++
		default:
			r.violate("%v is lost silently or needlessly: it is in the logs of %v, and set aside on %v; loss accepted: %v", g, held.inLog, held.setAside, !l.acceptedAt.IsZero())
		}
	}
	r.checkFindings()
	for _, g := range missing {
		l.givenUp[g.name] = true
	}
	for _, g := range l.registrations() {
		if r.mayBeUnaware() && g.sent.Before(r.allowed.wentBack) && (slices.Contains(missing, g) || l.isPurged(g)) {
			l.ambiguous[g.id] = true // the registry may reach this ID only after the audit
		}
	}
	l.acceptedAt, l.damaged = time.Time{}, false
	r.result.Counts["schemas registered"] = len(l.registrations())
}

// mayBeLost reports whether the operator has made the cluster continue without the record of a schema.
func (r *run) mayBeLost(g registration) bool {
	return r.schemas.damaged || r.ledger.waived[g.name] || r.ledger.destroyed[g.name] || r.mayBeUnaware()
}

// mayBeUnaware reports whether the cluster may have run on stale metadata without knowing it. If _schemas is stale too, the
// registry has no way to notice a loss.
func (r *run) mayBeUnaware() bool { return !r.allowed.wentBack.IsZero() }

// checkFindings checks the responses that have contradicted a registration since the last audit.
func (r *run) checkFindings() {
	l := r.schemas
	for _, f := range l.takeFindings() {
		accepted := !l.acceptedAt.IsZero() && !f.at.Before(l.acceptedAt) && r.mayBeLost(f.registration)
		switch {
		case f.reused && l.ambiguous[f.id]:
		case f.reused && r.mayBeUnaware():
			l.ambiguous[f.id] = true
			r.result.Counts["IDs reused while both the metadata and _schemas were stale"]++
		case f.reused:
			r.violate("an ID was reused: at %s, %v %s", f.at.Format("04:05.000"), f.registration, f.detail)
		case !l.givenUp[f.name] && !accepted && !r.mayBeUnaware():
			r.violate("a schema is unreadable: at %s, %v %s", f.at.Format("04:05.000"), f.registration, f.detail)
		}
	}
}

// acceptSchemaLoss runs `gregor schemas accept-loss` if the health check names it. Until then, no broker may accept a schema.
func (r *run) acceptSchemaLoss() error {
	h, err := r.requestHealth()
	if err != nil || !slices.ContainsFunc(h.Problems, isSchemaLoss) {
		return err
	}
	var report struct {
		Loss              string
		HighestID, NextID int32
		Certain, Accepted bool
	}
	n, request := pick(r.rng, r.brokers), map[string]any{}
	err = r.callRegistry(n, http.MethodPost, "/gregor/accept-loss", request, &report)
	if err != nil || report.Loss == "" {
		return errors.Join(err, fmt.Errorf("the health check reports %v", h.Problems))
	}
	all := r.schemas.registrations()
	if !r.schemas.damaged && !r.allowed.recovery && !slices.ContainsFunc(all, r.mayBeLost) {
		return fmt.Errorf("the registry reports a loss without a cause: %s", report.Loss)
	}
	for _, b := range r.brokers {
		g := r.schemas.draft("shared0")
		if r.register(b, &g) != nil {
			continue
		}
		if !report.Certain && g.id >= report.NextID { // the replicas have caught up, and the registry has skipped the IDs by itself
			return nil
		}
		r.violate("%v has accepted a schema, although the registry reports a loss: %s", b, report.Loss)
	}
	request["execute"] = true
	if !report.Certain { // the operator looks for the highest ID in the records of all topics
		for _, g := range all {
			report.HighestID = max(report.HighestID, g.id)
		}
		request["nextId"] = report.HighestID + 1
	}
	if r.schemas.acceptedAt.IsZero() {
		r.schemas.acceptedAt = time.Now()
	}
	r.record("schemas accept-loss", "report", report)
	return r.callRegistry(n, http.MethodPost, "/gregor/accept-loss", request, &report)
}

// readSkipNotice counts a loss as reported if health says that the registry has continued by itself since the last audit.
func (r *run) readSkipNotice() error {
	h, err := r.requestHealth()
	if err != nil || !slices.ContainsFunc(h.Notices, func(p admin.Problem) bool { return p.Code == problem.SchemasLost }) {
		return err
	}
	var report struct{ SkippedAt time.Time }
	l := r.schemas
	err = r.callRegistry(r.brokers[0], http.MethodPost, "/gregor/accept-loss", map[string]any{}, &report)
	if err != nil || !report.SkippedAt.After(l.skippedAt) {
		return err
	}
	r.record("read the notice of skipped schema IDs")
	l.skippedAt = report.SkippedAt
	if l.acceptedAt.IsZero() || l.skippedAt.Before(l.acceptedAt) {
		l.acceptedAt = l.skippedAt
	}
	return nil
}

// registerEverywhere registers a schema on each broker. All brokers must serve it at the first attempt.
func (r *run) registerEverywhere() error {
	for _, n := range r.brokers {
		g := r.schemas.draft("shared0")
		if err := r.register(n, &g); err != nil {
			return err
		}
		for _, b := range r.brokers {
			if err := r.lookUp(b, g); err != nil {
				r.violate("%v is unreadable right after its registration: %v", g, err)
			}
		}
	}
	return nil
}

// missingSchemas returns the schemas that a broker does not serve, except for those that are hard deleted or given up.
func (r *run) missingSchemas() (missing []registration, _ error) {
	for _, g := range r.schemas.registrations() {
		for _, n := range r.brokers {
			err := r.lookUp(n, g)
			if err != nil && !errors.Is(err, errNotFound) {
				return nil, err
			}
			if err != nil && !r.schemas.isPurged(g) && !r.schemas.givenUp[g.name] {
				missing = append(missing, g)
				break
			}
		}
	}
	return missing, nil
}
