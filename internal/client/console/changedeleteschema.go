package console

import (
	"cmp"
	"context"
	"fmt"
	"math"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/schemas"
)

// deletesPermanently reads only the URL, so that the form always describes the kind of deletion that it posts.
func deletesPermanently(r *request) bool { return r.query.Get("permanent") == "true" }

// deletionEffect says what a deletion means for records and clients.
func deletionEffect(permanent bool) string {
	if permanent {
		return "Existing records stay in their topics, but can no longer be decoded unless another version has the same schema ID. " +
			"Consumers fail on them, at the latest after a restart. This cannot be undone."
	}
	return "Existing records stay readable, because a soft-deleted schema keeps its ID. New schemas are no longer checked against it. " +
		"Producers that use it register it again, or fail if they do not register schemas."
}

func deleteSchemaForm(r *request, _ changeInput) (*changeForm, error) {
	registry, err := r.writableRegistry()
	if err != nil {
		return nil, err
	}
	subject, _, err := registry.target()
	if err != nil {
		return nil, err
	}
	form := &changeForm{Intro: deletionEffect(deletesPermanently(r))}
	form.row(&changeField{Name: "version", Label: "Version", Numeric: true, Placeholder: "All", Hint: "Leave it empty to delete the whole subject."})
	if !deletesPermanently(r) {
		return form, nil
	}
	confirm, err := typedNameField(r, "subject", subject)
	return form.row(confirm), err
}

func planDeleteSchema(r *request, registry registryAccess, in changeInput) (*changePlan, error) {
	subject, _, badSubject := registry.target()
	version, badVersion := in.number("version", 1, math.MaxInt32, schemas.AllVersions)
	if err := cmp.Or(badSubject, badVersion); err != nil {
		return nil, err
	}
	d, err := registry.PlanDeletionOf(r.ctx, subject, int32(version), deletesPermanently(r))
	if err == nil {
		err = registry.CheckUnreferenced(r.ctx, d)
	}
	if err != nil {
		return nil, blameField("version", err)
	}
	what, argument := "subject "+subject, subject
	if version != schemas.AllVersions {
		what, argument = fmt.Sprintf("version %d of %s", version, what), fmt.Sprint(subject, "@", version)
	}
	state, result, flags := new("soft-deleted"), subjectResult("Soft-deleted "+what+".", subject), []string(nil)
	if d.Permanent {
		if err := checkTypedName(r, in, "subject", subject); err != nil {
			return nil, err
		}
		state, result, flags = nil, subjectResult("Permanently deleted "+what+".", ""), []string{"--permanent"}
	}
	plan := &changePlan{
		Resource: "subject " + subject, Warnings: []string{deletionEffect(d.Permanent)},
		apply: func(ctx context.Context) (changeResult, error) { return result, registry.Delete(ctx, d) },
	}
	for i, number := range d.Versions {
		plan.Changes = append(plan.Changes, admin.Change{Resource: fmt.Sprint("version ", number), Old: new(fmt.Sprint("schema ID ", d.IDs[i])), New: state})
	}
	if parsed, _, _ := schemas.ParseVersion(argument); parsed != subject { // the command would take the subject a@1 for a version of a
		flags = append(flags, "--all-versions")
	}
	plan.Command = r.changeCommand("gregor schemas delete", []string{argument}, flags...)
	return plan, nil
}
