package mirrorstate

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// An Access changes the ACLs, quotas or group entries of a mirror, in one batch.
type Access struct {
	ACLs   []ACLChange `json:"acls,omitempty"`   // in this order
	Quotas []Quota     `json:"quotas,omitempty"` // each has all the source's limits of an entity, or none

	GroupConfigs []GroupConfigs `json:"groupConfigs,omitempty"` // each has all the source's configs of a group; not together with Quotas
	GroupUses    []GroupUse     `json:"groupUses,omitempty"`    // one with a zero Use is removed
}

// An ACLChange adds an ACL unless the cluster has it, or removes it if a mirror of the same source has added it. A failback takes
// over an ACL that the cluster has.
type ACLChange struct {
	acl.Binding
	Remove bool `json:"remove,omitempty"`
}

// A Quota has limits of one entity. The stored one has those that a mirror has set.
type Quota struct {
	Mirror string                `json:"mirror,omitempty"` // only in the stored one
	Entity []metadata.EntityData `json:"entity"`
	Limits map[string]float64    `json:"limits,omitempty"`
	Local  []string              `json:"local,omitempty"` // only in the stored one: the keys that were set on this cluster
}

// derivedID returns an ID that only one mirror uses for a text.
func derivedID(mirror string, created int64, text string) (id uuid.UUID) {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %d %s", mirror, created, text))
	copy(id[:], sum[:])
	return id
}

// ACLID returns the ID of the record with which a mirror adds an ACL. Other ACLs have random IDs, so the ID shows that the mirror
// may remove it. A later mirror of the same source may do so too.
func (m *Mirror) ACLID(b acl.Binding) uuid.UUID {
	return derivedID(m.SourceClusterID, 0, fmt.Sprintf("%d %d %q %q %q %d %d", b.Type, b.Kind, b.Name, b.Principal, b.Host, b.Operation, b.Permission))
}

// CopyableACL reports whether a mirror may copy an ACL. Rights on the cluster, on users and on their delegation tokens would let
// the source's administrators control this cluster, or lock out its brokers.
func CopyableACL(b acl.Binding) bool {
	return (b.Type == acl.Topic || b.Type == acl.Group || b.Type == acl.TransactionalID) && b.Check() == nil
}

// QuotaKey returns the key of a stored Quota.
func QuotaKey(mirror string, created int64, entity []metadata.EntityData) string {
	return extension.MirrorQuotaKey + derivedID(mirror, created, string(metadata.QuotaKeyOf(entity))).String()
}

// entries returns the selected entries of a table, sorted by their keys.
func entries[T any](img *metadata.Image, table metadata.Table[T], selected func(*T) bool) (list []T) {
	var keys []string
	for key := range img.Configs(Resource) {
		if strings.HasPrefix(key, table.Prefix) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	for _, key := range keys {
		if e := table.Get(img, key); e != nil && selected(e) {
			list = append(list, *e)
		}
	}
	return list
}

// Quotas returns the stored quotas of a mirror.
func Quotas(img *metadata.Image, mirror string) []Quota {
	return entries(img, quotaTable, func(q *Quota) bool { return q.Mirror == mirror })
}

// QuotaOf returns the stored Quota of an entity, which may be empty.
func QuotaOf(img *metadata.Image, mirror string, created int64, entity []metadata.EntityData) Quota {
	q := orZero(quotaTable.Get(img, QuotaKey(mirror, created, entity)))
	q.Mirror, q.Entity = mirror, entity
	return q
}

// An Update says how the limits of an entity, or the configs of a group, follow the source's.
type Update[V comparable] struct {
	Before, After map[string]V // the settings on this cluster
	Copied        map[string]V // the part of After that the mirror has set
	Changes       bool         // the settings or the stored entry
}

// follow returns the update for the source's settings. The keys in local never follow. Neither does a value that is older than
// the mirror, unless it equals the source's, because an earlier mirror in either direction has then probably copied it.
func follow[V comparable](before, copied, source map[string]V, local []string) Update[V] {
	u := Update[V]{Before: before, After: map[string]V{}, Copied: map[string]V{}}
	for key, value := range before {
		if last, ok := copied[key]; !ok || last != value || slices.Contains(local, key) {
			u.After[key] = value
		}
	}
	for key, value := range source {
		if own, set := u.After[key]; !set || own == value && !slices.Contains(local, key) {
			u.After[key], u.Copied[key] = value, value
		}
	}
	u.Changes = !maps.Equal(before, u.After) || !maps.Equal(copied, u.Copied)
	return u
}

// FollowQuota returns the update for the source's limits of an entity.
func FollowQuota(img *metadata.Image, mirror string, created int64, source Quota) Update[float64] {
	stored := QuotaOf(img, mirror, created, source.Entity)
	return follow(orZero(img.ClientQuota(metadata.QuotaKeyOf(source.Entity))).Limits, stored.Limits, source.Limits, stored.Local)
}
