package schemas

import (
	"context"
	"fmt"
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
	c = c.withoutAliases()
	d := &Deletion{Subject: subject, Permanent: permanent, whole: subject == name}
	history, err := c.History(ctx, subject)
	if err != nil {
		return nil, err
	}
	if !d.whole && version == Latest {
		latest, err := c.Version(ctx, subject, Latest)
		if err != nil {
			return nil, err
		}
		version = latest.Version
	}
	history = slices.DeleteFunc(history, func(s *Schema) bool { return !d.whole && s.Version != version })
	if len(history) == 0 {
		return nil, fmt.Errorf("subject %q has no version %d", subject, version)
	}
	for _, s := range history {
		if permanent && !s.Deleted {
			return nil, fmt.Errorf("version %d of subject %q is in use; only a soft-deleted version can be deleted permanently", s.Version, subject)
		}
		if s.Deleted == permanent {
			d.Versions, d.IDs = append(d.Versions, s.Version), append(d.IDs, s.ID)
		}
	}
	if len(d.Versions) == 0 {
		return nil, fmt.Errorf("%q is soft-deleted already", name)
	}
	return d, nil
}

// Delete applies a plan.
func (c *Client) Delete(ctx context.Context, d *Deletion) error {
	if d.whole {
		return c.deleteSubject(ctx, d.Subject, d.Permanent)
	}
	return c.deleteVersion(ctx, d.Subject, d.Versions[0], d.Permanent)
}
