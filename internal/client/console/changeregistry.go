package console

import (
	"net/http"

	"github.com/gregor-kafka/gregor/internal/client/schemas"
)

// This file has what all changes to the schema registry have in common.

// writableRegistry returns the registry, if it can check the user's own permissions for a change.
func (r *request) writableRegistry() (registryAccess, error) {
	registry := r.registry()
	if registry.shared() {
		return registry, errorf(http.StatusForbidden, "a broker's console does not change an external schema registry, because all users "+
			`share the broker's credentials for it: use "gregor console --allow-changes" or "gregor schemas", with --schema-registry URL`)
	}
	return registry, nil
}

// inRegistry makes a changeAction's plan from a function that plans a change to the registry.
func inRegistry(planWith func(*request, registryAccess, changeInput) (*changePlan, error)) func(*request, changeInput, any) (*changePlan, error) {
	return func(r *request, in changeInput, _ any) (*changePlan, error) {
		registry, err := r.writableRegistry()
		if err != nil {
			return nil, err
		}
		plan, err := planWith(r, registry, in)
		if err != nil {
			return nil, err
		}
		if registry.Stale() {
			plan.Warnings = append(plan.Warnings, "This preview may be out of date: "+staleReason)
		}
		if registry.external { // its URL may contain a password
			plan.Command = ""
		}
		return plan, nil
	}
}

// target returns the existing subject that the URL names, and its latest version, which is soft-deleted only if all are.
func (a registryAccess) target() (subject string, last *schemas.Schema, err error) {
	subject, err = changeTarget(a.r, "name")
	if err != nil {
		return "", nil, err
	}
	last, err = a.Last(a.r.ctx, subject)
	return subject, last, a.failed("the subject", err)
}

func parentsOfSubject(r *request) []link {
	parents := []link{{Label: "Schemas", URL: "schemas"}}
	if name := r.query.Get("name"); name != "" {
		parents = append(parents, link{Label: name, URL: urlOf("subject", "name", name)})
	}
	return parents
}

// subjectResult returns a result that leads to a subject, or to all subjects if it is empty.
func subjectResult(message, subject string) changeResult {
	if subject == "" {
		return changeResult{message, "schemas", "Open the schemas"}
	}
	return changeResult{message, urlOf("subject", "name", subject), "Open the subject"}
}
