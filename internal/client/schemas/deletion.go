package schemas

import (
	"context"
	"fmt"
	"net/http"
	"slices"
)

// A Deletion is the plan to delete one version or all versions of a subject.
type Deletion struct {
	Subject   string  `json:"subject"`
	Versions  []int32 `json:"versions"`
	IDs       []int32 `json:"ids"` // of each version
	Permanent bool    `json:"permanent"`

	whole bool
}

// PlanDeletion returns what deleting SUBJECT or SUBJECT@VERSION would do. A permanent deletion applies only to what has been
// soft-deleted before, because records with a schema's ID cannot be read without it.
func (c *Client) PlanDeletion(ctx context.Context, name string, permanent bool) (*Deletion, error) {
	subject, version, err := ParseVersion(name)
	if err != nil {
		return nil, err
	}
	if subject == name {
		version = AllVersions
	}
	return c.PlanDeletionOf(ctx, subject, version, permanent)
}

// AllVersions selects a whole subject for deletion.
const AllVersions = 0

// PlanDeletionOf is PlanDeletion for a subject of any name. version is a number, Latest or AllVersions.
func (c *Client) PlanDeletionOf(ctx context.Context, subject string, version int32, permanent bool) (*Deletion, error) {
	c = c.withoutAliases()
	d := &Deletion{Subject: subject, Permanent: permanent, whole: version == AllVersions}
	versions, err := c.StoredVersions(ctx, subject)
	if err != nil {
		return nil, err
	}
	if version == Latest {
		latest, err := c.Version(ctx, subject, Latest)
		if err != nil {
			return nil, err
		}
		version = latest.Version
	}
	versions = slices.DeleteFunc(versions, func(s *Schema) bool { return !d.whole && s.Version != version })
	if len(versions) == 0 {
		return nil, absentError{fmt.Errorf("subject %q has no version %d", subject, version)}
	}
	for _, s := range versions {
		if permanent && !s.Deleted {
			return nil, fmt.Errorf("version %d of subject %q is in use; only a soft-deleted version can be deleted permanently", s.Version, subject)
		}
		if s.Deleted == permanent {
			d.Versions, d.IDs = append(d.Versions, s.Version), append(d.IDs, s.ID)
		}
	}
	if len(d.Versions) == 0 {
		if !d.whole {
			subject = fmt.Sprint(subject, "@", version)
		}
		return nil, absentError{fmt.Errorf("%q is soft-deleted already", subject)}
	}
	return d, nil
}

// CheckUnreferenced returns an error if a schema that stays refers to a version of the plan. It ignores a failed request,
// because the registry checks again when it deletes.
func (c *Client) CheckUnreferenced(ctx context.Context, d *Deletion) error {
	for _, version := range d.Versions {
		e := at("subjects", d.Subject, "versions", version, "referencedby").flag("deleted", d.Permanent)
		ids, _ := call[[]int32](ctx, c.withoutAliases(), http.MethodGet, e, nil)
		for _, id := range ids {
			if !slices.Contains(d.IDs, id) {
				return fmt.Errorf("the schema with the ID %d refers to version %d of subject %q; delete that schema first", id, version, d.Subject)
			}
		}
	}
	return nil
}

// Delete applies a plan, unless planning again gives another result. The registry's API cannot do both in one step.
func (c *Client) Delete(ctx context.Context, d *Deletion) error {
	version := d.Versions[0]
	if d.whole {
		version = AllVersions
	}
	now, err := c.PlanDeletionOf(ctx, d.Subject, version, d.Permanent)
	if err != nil {
		return err
	}
	if !slices.Equal(now.Versions, d.Versions) || !slices.Equal(now.IDs, d.IDs) {
		return fmt.Errorf("subject %q has changed since the preview, so nothing was deleted; try again", d.Subject)
	}
	if d.whole {
		return c.deleteSubject(ctx, d.Subject, d.Permanent)
	}
	return c.deleteVersion(ctx, d.Subject, version, d.Permanent)
}
