package controller

import (
	"fmt"
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// changeAccess changes the ACLs, quotas and group entries of a mirror. It rejects single quotas and configs, by their
// indexes, but only all ACLs together, because an Allow must not be added without a Deny.
func (d *mirrorDecision) changeAccess(a *mirrorstate.Access) error {
	switch {
	case d.mirror.Paused || d.mirror.Closed:
		return fmt.Errorf("mirror %s is paused or promoted", d.name)
	case len(a.ACLs) > 0 && !d.mirror.ACLs, len(a.Quotas) > 0 && !d.mirror.Quotas:
		// The mirror was altered after the request was made.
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
	for i, c := range a.GroupConfigs {
		if err := d.followGroupConfigs(c); err != nil {
			d.rejected[i] = err.Error()
		}
	}
	for _, u := range a.GroupUses {
		u.Mirror = d.name
		stored, _ := mirrorEntry(u, u.Use != mirrorstate.Use{}) // the broker still has in memory what is too long
		d.store(u.Key(), stored)
	}
	if len(d.records) > recordsMax {
		return tooMany()
	}
	_, err := admitMetadata(d.img, d.records, &d.g.Rules)
	return err
}

func (d *mirrorDecision) changeACLs(changes []mirrorstate.ACLChange) error {
	if len(changes) == 0 {
		return nil
	}
	seen := map[acl.Binding]bool{}
	for _, c := range changes {
		b := c.Binding
		id := d.mirror.ACLID(b)
		local := findACL(d.img, b)
		exists := local != nil
		switch {
		case seen[b]:
			// A second record for the same ACL could not be applied.
		case c.Remove && d.img.ACL(id) != nil:
			d.records = append(d.records, &metadata.RemoveAccessControlEntryRecord{ID: id})
		case c.Remove:
			// No ACL has the mirror's ID, so the mirror has not added this one and must not remove it.
		case exists && local.ID == id:
			// It is already copied.
		case exists && !d.mirror.Failback:
			// It stays a local ACL. Only a failback takes those over, so that they follow the source.
		case !mirrorstate.CopyableACL(b):
			// Such rights would let the source's administrators control this cluster.
			return fmt.Errorf("a mirror cannot copy the ACL %.500s", b)
		case b.HasBlock() && d.img.Feature(metadata.MetadataVersion) < metadata.Level4_4IV1:
			return fmt.Errorf("the ACL %.500s has a CIDR block, which needs metadata version 4.4-IV1 or higher on this cluster",
				b)
		case exists: // Kafka rejects a second record with the same ACL, so the removal comes first
			d.records = append(d.records, &metadata.RemoveAccessControlEntryRecord{ID: local.ID}, aclRecord(id, b))
		default:
			d.records = append(d.records, aclRecord(id, b))
		}
		seen[b] = true
	}
	return nil
}

// followQuota adds the records that make an entity's limits follow the source's.
func (d *mirrorDecision) followQuota(q mirrorstate.Quota) error {
	u := mirrorstate.FollowQuota(d.img, d.name, d.mirror.Created, q)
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
	q = mirrorstate.QuotaOf(d.img, d.name, d.mirror.Created, q.Entity)
	q.Limits = u.Copied
	stored, err := mirrorEntry(q, len(q.Limits)+len(q.Local) > 0)
	if err != nil {
		return err
	}
	d.records = append(d.records, change.records(&metadata.ClientQuota{Limits: u.Before})...)
	d.store(mirrorstate.QuotaKey(d.name, d.mirror.Created, q.Entity), stored)
	return nil
}

// mirrorEntry returns the value to store for an entry. It is nil if the entry is not needed, or too long.
func mirrorEntry(entry any, needed bool) (stored any, _ error) {
	if size := len(*mirrorstate.Record("", entry).Value); needed && size > mirrorstate.ValueMax {
		return nil, fmt.Errorf("the name and the values are too long to be stored (%d bytes)", size)
	}
	if needed {
		stored = entry
	}
	return stored, nil
}

// followGroupConfigs adds the records that make a group's configs follow the source's. If this cluster rejects some
// values, it still applies the others, and returns the reason.
func (d *mirrorDecision) followGroupConfigs(c mirrorstate.GroupConfigs) error {
	c.Mirror = d.name
	if err := checkResource(d.img, c.Resource(), &d.g.Rules); err != nil {
		return err
	}
	entry := mirrorstate.GroupConfigsOf(d.img, d.name, c.Group)
	u := mirrorstate.FollowGroupConfigs(d.img, c)
	rejection := d.g.Rules.validate(c.Resource(), u.After)
	if rejection != nil {
		u = d.validGroupConfigs(entry, c.Configs)
	}
	entry.Configs = u.Copied
	stored, err := mirrorEntry(entry, len(entry.Configs)+len(entry.Local) > 0)
	if err != nil {
		return err
	}
	touched := map[string]bool{}
	for _, key := range slices.AppendSeq(slices.Collect(maps.Keys(u.Before)), maps.Keys(u.After)) {
		touched[key] = true
	}
	if u.Changes {
		d.records = append(d.records, configRecords(c.Resource(), u.Before, u.After, touched)...)
	}
	d.store(entry.Key(), stored)
	return rejection
}

// validGroupConfigs returns the update for those of the source's configs that this cluster accepts.
func (d *mirrorDecision) validGroupConfigs(
	c mirrorstate.GroupConfigs, source map[string]string,
) mirrorstate.Update[string] {
	c.Configs = map[string]string{}
	for _, key := range slices.Repeat(slices.Sorted(maps.Keys(source)), 2) { // a value can depend on a later key
		c.Configs[key] = source[key]
		if d.g.Rules.validate(c.Resource(), mirrorstate.FollowGroupConfigs(d.img, c).After) != nil {
			delete(c.Configs, key)
		}
	}
	return mirrorstate.FollowGroupConfigs(d.img, c)
}

// withLocalKeys returns the sorted keys that are set locally after a client's change.
func withLocalKeys(local, set, removed []string) []string {
	local = slices.DeleteFunc(slices.Concat(local, set), func(key string) bool { return slices.Contains(removed, key) })
	slices.Sort(local)
	return slices.Compact(local)
}

// localGroupConfigs returns the records that make the keys that a client has set overrides, and let the removed ones
// follow the source again. It returns nil unless the resource is a group that a mirror selects.
func localGroupConfigs(
	img *metadata.Image, r metadata.ConfigResource, changed []metadata.Record,
) (records []metadata.Record) {
	if r.Type != metadata.ResourceGroup || len(changed) == 0 {
		return nil
	}
	var set, removed []string
	for _, record := range changed {
		if c := record.(*metadata.ConfigRecord); c.Value != nil {
			set = append(set, c.Name)
		} else {
			removed = append(removed, c.Name)
		}
	}
	for _, name := range mirrorstate.Names(img) {
		if selection, err := mirrorstate.MirrorOf(img, name).Selection(); err != nil || !selection.Group(r.Name) {
			continue
		}
		c := mirrorstate.GroupConfigsOf(img, name, r.Name)
		c.Local = withLocalKeys(c.Local, set, removed)
		stored, _ := mirrorEntry(c, len(c.Configs)+len(c.Local) > 0) // without an entry, all values are local
		records = appendMirrorRecord(records, img, c.Key(), stored)
	}
	return records
}

// localQuotas is like localGroupConfigs for a client's change of quotas. mirrors are the names of all mirrors.
func localQuotas(img *metadata.Image, mirrors []string, c QuotaChange) (records []metadata.Record) {
	var set, removed []string
	for _, op := range c.Ops {
		if op.Remove {
			removed = append(removed, op.Key)
		} else {
			set = append(set, op.Key)
		}
	}
	for _, name := range mirrors {
		if m := mirrorstate.MirrorOf(img, name); m.Quotas {
			q := mirrorstate.QuotaOf(img, name, m.Created, c.Entity)
			q.Local = withLocalKeys(q.Local, set, removed)
			stored, _ := mirrorEntry(q, len(q.Limits)+len(q.Local) > 0)
			records = appendMirrorRecord(records, img, mirrorstate.QuotaKey(name, m.Created, c.Entity), stored)
		}
	}
	return records
}

// forgetQuotas removes the entries of a deleted mirror. The quotas and group configs that it has copied become local
// ones.
func (d *mirrorDecision) forgetQuotas() {
	for _, q := range mirrorstate.Quotas(d.img, d.name) {
		d.store(mirrorstate.QuotaKey(d.name, d.mirror.Created, q.Entity), nil)
	}
	for _, c := range mirrorstate.AllGroupConfigs(d.img, d.name) {
		d.store(c.Key(), nil)
	}
	for _, u := range mirrorstate.GroupUses(d.img, d.name) {
		d.store(u.Key(), nil)
	}
}
