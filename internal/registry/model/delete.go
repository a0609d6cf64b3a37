package model

import (
	"slices"

	"github.com/gregor-kafka/gregor/internal/registry/store"
)

// checkUnreferenced returns an error if another version needs v. A soft-deleted one prevents only a hard delete. Those for which
// goesToo holds are deleted together with v.
func (r *Registry) checkUnreferenced(v *store.Version, permanent bool, goesToo func(*store.Version) bool) error {
	for _, referrer := range r.State.Referrers(v) {
		if (permanent || !referrer.Deleted) && !goesToo(referrer) {
			return Errorf(Referenced, "One or more references exist to version %d of subject '%s', such as from the schema with the ID %d.", v.Number, v.Subject, referrer.ID)
		}
	}
	return nil
}

// DeleteVersion soft deletes a version, or hard deletes a soft-deleted one.
func (r *Registry) DeleteVersion(change *store.Change, subject string, number int32, permanent bool) (*store.Version, error) {
	which := All
	if number == Latest && !permanent {
		which = Live
	}
	v, err := r.Version(subject, number, which)
	switch {
	case err != nil:
		return nil, err
	case r.isReadOnly(subject):
		return nil, readOnly(subject)
	case v.Deleted && !permanent:
		return nil, Errorf(VersionSoftDeleted, "Subject '%s' Version %d was soft deleted. Set permanent=true to delete permanently", subject, v.Number)
	case !v.Deleted && permanent:
		return nil, Errorf(VersionNotSoftDeleted, "Subject '%s' Version %d was not deleted first before being permanently deleted", subject, v.Number)
	}
	if err := r.checkUnreferenced(v, permanent, func(*store.Version) bool { return false }); err != nil {
		return nil, err
	}
	if !permanent {
		change.SoftDelete(v)
		return v, nil
	}
	change.Remove(v)
	if len(r.State.Versions(subject)) == 1 {
		r.removeSettings(change, subject)
	}
	return v, nil
}

// DeleteSubject soft deletes all versions of a subject, or hard deletes them if they all are soft deleted.
func (r *Registry) DeleteSubject(change *store.Change, subject string, permanent bool) ([]*store.Version, error) {
	versions := r.State.Versions(subject)
	live := Live.of(versions)
	switch {
	case len(versions) == 0:
		return nil, subjectNotFound(subject)
	case r.isReadOnly(subject):
		return nil, readOnly(subject)
	case len(live) == 0 && !permanent:
		return nil, Errorf(SubjectSoftDeleted, "Subject '%s' was soft deleted. Set permanent=true to delete permanently", subject)
	case len(live) > 0 && permanent:
		return nil, Errorf(SubjectNotSoftDeleted, "Subject '%s' was not deleted first before being permanently deleted", subject)
	case !permanent:
		versions = live
	}
	for _, v := range versions {
		if err := r.checkUnreferenced(v, permanent, func(referrer *store.Version) bool { return referrer.Subject == subject }); err != nil {
			return nil, err
		}
	}
	if !permanent {
		change.SoftDeleteSubject(subject)
		return versions, nil
	}
	for _, v := range slices.Backward(versions) {
		change.Remove(v)
	}
	r.removeSettings(change, subject)
	return versions, nil
}

func (r *Registry) removeSettings(change *store.Change, scope string) {
	if r.State.Config(scope) != nil {
		change.SetConfig(scope, nil)
	}
	if r.State.Mode(scope) != "" {
		change.SetMode(scope, "")
	}
}

// versionsIn returns the versions of a subject, of a context or of the whole registry.
func (r *Registry) versionsIn(scope string) (versions []*store.Version) {
	for _, subject := range r.State.Subjects() {
		if store.InScope(subject, scope) {
			versions = append(versions, r.State.Versions(subject)...)
		}
	}
	return versions
}

// DeleteContext deletes a context that has no versions. Its IDs stay retired.
func (r *Registry) DeleteContext(change *store.Change, context string) error {
	scope := store.Join(context, "")
	switch {
	case len(r.versionsIn(scope)) > 0:
		return Errorf(ContextNotEmpty, "The context '%s' has subjects, which may be soft deleted.", context)
	case r.isReadOnly(scope):
		return readOnly(scope)
	case context != store.DefaultContext && slices.Contains(r.State.Contexts(), context):
		change.RemoveContext(context)
	}
	return nil
}
