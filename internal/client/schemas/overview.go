package schemas

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/support/parallel"
)

// A Summary describes a subject by its last version.
type Summary struct {
	Subject       string      `json:"subject"`
	Type          schema.Type `json:"schemaType"`
	Version       int32       `json:"version"`
	ID            int32       `json:"id"`
	Compatibility string      `json:"compatibility"`
	Deleted       bool        `json:"deleted"` // all versions are soft-deleted
}

// Summaries describes subjects. It leaves out those that do not exist.
func (c *Client) Summaries(ctx context.Context, subjects []string) ([]Summary, error) {
	list, c := make([]Summary, len(subjects)), c.withoutAliases()
	err := parallel.NewPool().EachUntilError(ctx, len(subjects), func(ctx context.Context, i int) error {
		s, err := c.Last(ctx, subjects[i])
		if IsNotFound(err) {
			return nil
		} else if err != nil {
			return err
		}
		level, err := c.effectiveLevel(ctx, subjects[i])
		list[i] = Summary{subjects[i], s.Type, s.Version, s.ID, level, s.Deleted}
		return err
	})
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(list, func(s Summary) bool { return s.Subject == "" }), nil
}

// Last returns the latest version of a subject or, if all are soft-deleted, the last of those.
func (c *Client) Last(ctx context.Context, subject string) (*Schema, error) {
	s, err := c.Version(ctx, subject, Latest)
	if !IsNotFound(err) {
		return s, err
	}
	all, listErr := c.Versions(ctx, subject, true)
	if listErr != nil || len(all) == 0 {
		return nil, cmp.Or(listErr, err)
	}
	if s, err = c.Version(ctx, subject, all[len(all)-1]); err == nil {
		s.Deleted = true
	}
	return s, err
}

// storedVersion is Version with the text to which the GUID belongs, even if gregor repairs that text for other clients.
func (c *Client) storedVersion(ctx context.Context, subject string, version int32) (*Schema, error) {
	return c.versionOf(ctx, subject, http.MethodGet, atVersion(subject, version).flag("deleted", true).flag("asStored", true), nil)
}

var errAlias = errors.New("an alias")

// StoredVersions returns all versions of a subject in ascending order, including the soft-deleted ones.
func (c *Client) StoredVersions(ctx context.Context, subject string) ([]*Schema, error) {
	all, err := c.Versions(ctx, subject, true)
	if err != nil {
		return nil, err
	}
	live, err := c.Versions(ctx, subject, false)
	if err != nil && !IsNotFound(err) && !c.Stale() {
		return nil, err
	}
	listed := err == nil || IsNotFound(err) // a stale registry never says "not found", but its versions have the field Deleted
	versions := make([]*Schema, len(all))
	for i, version := range all {
		if versions[i], err = c.storedVersion(ctx, subject, version); err != nil {
			return nil, fmt.Errorf("version %d of subject %q: %w", version, subject, err)
		}
		_, asked := store.Split(subject)
		if _, got := store.Split(versions[i].Subject); got != asked {
			return nil, fmt.Errorf("subject %q is %w of %q", subject, errAlias, versions[i].Subject)
		}
		_, isLive := slices.BinarySearch(live, version)
		versions[i].Subject, versions[i].Deleted = subject, versions[i].Deleted || listed && !isLive
	}
	return versions, nil
}
