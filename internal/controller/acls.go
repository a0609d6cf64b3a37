package controller

import (
	"context"
	"iter"
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/accessstate"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// BindingOf returns the ACL that a record holds.
func BindingOf(r *metadata.AccessControlEntryRecord) acl.Binding {
	return acl.Binding{
		Type:       acl.ResourceType(r.ResourceType),
		Kind:       acl.PatternType(r.PatternType),
		Name:       r.ResourceName,
		Principal:  security.Principal(r.Principal),
		Host:       r.Host,
		Operation:  acl.Operation(r.Operation),
		Permission: acl.Permission(r.PermissionType),
	}
}

func aclRecord(id uuid.UUID, b acl.Binding) *metadata.AccessControlEntryRecord {
	return &metadata.AccessControlEntryRecord{
		ID:             id,
		ResourceType:   int8(b.Type),
		ResourceName:   b.Name,
		PatternType:    int8(b.Kind),
		Principal:      string(b.Principal),
		Host:           b.Host,
		Operation:      int8(b.Operation),
		PermissionType: int8(b.Permission),
	}
}

// findACL returns the record of an ACL, or nil.
func findACL(img *metadata.Image, b acl.Binding) *metadata.AccessControlEntryRecord {
	for r := range img.ACLsLike(aclRecord(uuid.Zero, b)) {
		return r
	}
	return nil
}

// SelectACLs iterates over the ACLs that a filter matches. It visits all ACLs, unless the filter is exact.
func SelectACLs(img *metadata.Image, f *acl.Filter) iter.Seq[*metadata.AccessControlEntryRecord] {
	if b, isExact := f.Exact(); isExact {
		return img.ACLsLike(aclRecord(uuid.Zero, b))
	}
	return func(yield func(*metadata.AccessControlEntryRecord) bool) {
		for r := range img.ACLs() {
			if b := BindingOf(r); f.Selects(&b) && !yield(r) {
				return
			}
		}
	}
}

// CreateACLs adds the ACLs that are valid and new, and returns an error or nil for each. (Kafka class AclControlManager.)
func (c *Controller) CreateACLs(ctx context.Context, list []acl.Binding) ([]error, error) {
	return c.decideWithinMemory(ctx, false, func(img *metadata.Image, g decisionContext) ([]metadata.Record, []error, error) {
		return createACLs(img, list, g)
	})
}

func createACLs(
	img *metadata.Image, list []acl.Binding, g decisionContext,
) (records []metadata.Record, results []error, _ error) {
	// A broker that cannot enforce ACLs stops when the first one appears, and a request must not cause that outage.
	if ids := accessstate.WithoutAuthorizer(img); ids != nil {
		return nil, nil, reject(SecurityDisabled, "No Authorizer is configured on the brokers %v, so they would not enforce "+
			"ACLs. Restart them with authorizer.class.name first.", ids)
	}
	missing := make(map[acl.Binding]bool, len(list))
	source := g.source()
	for _, b := range list {
		missing[b] = findACL(img, b) == nil
	}
	results = make([]error, len(list))
	for i, b := range list {
		switch err := b.Check(); {
		case err != nil:
			results[i] = reject(InvalidRequest, "%v", err)
		case b.HasBlock() && img.Feature(metadata.MetadataVersion) < metadata.Level4_4IV1:
			results[i] = reject(UnsupportedVersion,
				"CIDR-based ACL host patterns require metadata version 4.4-IV1 or higher.")
		case missing[b]:
			// The request may name the ACL again, and Kafka rejects a second record with the same ACL.
			delete(missing, b)
			records = append(records, aclRecord(uuid.From(source), b))
		}
	}
	if len(records) > recordsMax {
		return nil, nil, tooMany()
	}
	return records, results, nil
}

// DeleteACLs removes the ACLs that match any filter. It returns the matches of each filter, sorted.
func (c *Controller) DeleteACLs(ctx context.Context, filters []acl.Filter) ([][]acl.Binding, error) {
	return c.decide(ctx, false,
		func(img *metadata.Image, _ decisionContext) ([]metadata.Record, [][]acl.Binding, error) {
			return deleteACLs(img, filters)
		})
}

func deleteACLs(img *metadata.Image, filters []acl.Filter) (records []metadata.Record, _ [][]acl.Binding, _ error) {
	if len(filters) > recordsMax {
		return nil, nil, tooMany()
	}
	selected := make([][]acl.Binding, len(filters))
	count := 0
	ids := map[uuid.UUID]bool{}
	take := func(filter int, r *metadata.AccessControlEntryRecord) {
		selected[filter] = append(selected[filter], BindingOf(r))
		ids[r.ID] = true
		count++
	}
	var inexact []int // they share one visit of all ACLs
	for i := range filters {
		if _, isExact := filters[i].Exact(); !isExact {
			inexact = append(inexact, i)
			continue
		}
		for r := range SelectACLs(img, &filters[i]) {
			take(i, r)
		}
	}
	for r := range img.ACLs() {
		if len(inexact) == 0 || count > recordsMax {
			break
		}
		b := BindingOf(r)
		for _, i := range inexact {
			if filters[i].Selects(&b) {
				take(i, r)
			}
		}
	}
	if count > recordsMax {
		return nil, nil, reject(InvalidRequest, "Cannot remove more than %d acls in a single delete operation.",
			recordsMax)
	}
	for _, list := range selected {
		slices.SortFunc(list, acl.Binding.Compare)
	}
	for _, id := range slices.SortedFunc(maps.Keys(ids), uuid.Compare) {
		records = append(records, &metadata.RemoveAccessControlEntryRecord{ID: id})
	}
	return records, selected, nil
}
