package controller

import (
	"fmt"
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/mirror/state"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/uuid"
)

// changeAccess changes the ACLs and quotas that a mirror copies. It rejects single quotas, by their indexes, but only all ACLs
// together, because an Allow must not be added without a Deny.
func (d *mirrorDecision) changeAccess(a *state.Access) error {
	switch {
	case d.mirror.Paused || d.mirror.Closed:
		return fmt.Errorf("mirror %s is paused or promoted", d.name)
	case len(a.ACLs) > 0 && !d.mirror.ACLs, len(a.Quotas) > 0 && !d.mirror.Quotas:
		return fmt.Errorf("mirror %s no longer copies ACLs or quotas", d.name)
	}
	if err := d.changeACLs(a.ACLs); err != nil {
		return err
	}
	seen := map[metadata.QuotaKey]bool{}
	for i, q := range a.Quotas {
		if key := metadata.QuotaKeyOf(q.Entity); !seen[key] {
			seen[key] = true
			if err := d.followQuota(q); err != nil {
				d.rejected[i] = err.Error()
			}
		}
	}
	if len(d.records) > recordsMax {
		return tooMany()
	}
	return nil
}

func (d *mirrorDecision) changeACLs(changes []state.ACLChange) error {
	if len(changes) == 0 {
		return nil
	}
	existing, seen := map[acl.Binding]uuid.UUID{}, map[acl.Binding]bool{}
	for r := range d.img.ACLs() {
		existing[BindingOf(r)] = r.ID
	}
	for _, c := range changes {
		b := c.Binding
		id := d.mirror.ACLID(b)
		local, exists := existing[b]
		switch {
		case seen[b]:
		case c.Remove && d.img.ACL(id) != nil:
			d.records = append(d.records, &metadata.RemoveAccessControlEntryRecord{ID: id})
		case c.Remove, exists && (local == id || !d.mirror.Failback):
		case !state.CopyableACL(b):
			return fmt.Errorf("a mirror cannot copy the ACL %.500s", b)
		case b.HasBlock() && d.img.Feature(metadata.MetadataVersion) < metadata.Level4_4IV1:
			return fmt.Errorf("the ACL %.500s has a CIDR block, which needs metadata version 4.4-IV1 or higher on this cluster", b)
		case exists: // Kafka rejects a second record with the same ACL, so the removal comes first
			d.records = append(d.records, &metadata.RemoveAccessControlEntryRecord{ID: local}, aclRecord(id, b))
		default:
			d.records = append(d.records, aclRecord(id, b))
		}
		seen[b] = true
	}
	return nil
}

// followQuota adds the records that make an entity's limits follow the source's.
func (d *mirrorDecision) followQuota(q state.Quota) error {
	u := state.FollowQuota(d.img, d.name, d.mirror.Created, q)
	change := QuotaChange{Entity: q.Entity}
	for _, key := range slices.Sorted(maps.Keys(u.Before)) {
		if _, stays := u.After[key]; !stays {
			change.Ops = append(change.Ops, QuotaOp{Key: key, Remove: true})
		}
	}
	for _, key := range slices.Sorted(maps.Keys(u.Copied)) {
		change.Ops = append(change.Ops, QuotaOp{Key: key, Value: u.Copied[key]})
	}
	if err := change.check(); err != nil {
		return err
	}
	var stored any
	if len(u.Copied) > 0 {
		stored = state.Quota{Mirror: d.name, Entity: q.Entity, Limits: u.Copied}
		if size := len(*state.Record("", stored).Value); size > state.ValueMax {
			return fmt.Errorf("the entity's name is too long to be stored (%d bytes)", size)
		}
	}
	d.records = append(d.records, change.records(&metadata.ClientQuota{Limits: u.Before})...)
	d.store(state.QuotaKey(d.name, d.mirror.Created, q.Entity), stored)
	return nil
}

// forgetQuotas makes the quotas that a deleted mirror has copied local ones.
func (d *mirrorDecision) forgetQuotas() {
	for _, q := range state.Quotas(d.img, d.name) {
		d.store(state.QuotaKey(d.name, d.mirror.Created, q.Entity), nil)
	}
}
