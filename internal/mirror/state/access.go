package state

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/uuid"
)

// An Access changes the ACLs and quotas that a mirror has copied, in one batch.
type Access struct {
	ACLs   []ACLChange `json:"acls,omitempty"`   // in this order
	Quotas []Quota     `json:"quotas,omitempty"` // each has all the source's limits of an entity, or none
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

// Quotas returns the stored quotas of a mirror, sorted by their keys.
func Quotas(img *metadata.Image, mirror string) (list []Quota) {
	var keys []string
	for key := range img.Configs(Resource) {
		if strings.HasPrefix(key, extension.MirrorQuotaKey) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	for _, key := range keys {
		if q := quotaTable.Get(img, key); q.Mirror == mirror {
			list = append(list, *q)
		}
	}
	return list
}

// A QuotaUpdate says how the limits of an entity follow the source's.
type QuotaUpdate struct {
	Before, After map[string]float64 // the entity's limits
	Copied        map[string]float64 // the part of After that the mirror has set
	Changes       bool               // the limits or the stored Quota
}

// FollowQuota returns the update for the source's limits of an entity. A local limit stays unless the mirror has set that value,
// or it equals the source's.
func FollowQuota(img *metadata.Image, mirror string, created int64, source Quota) QuotaUpdate {
	u := QuotaUpdate{After: map[string]float64{}, Copied: map[string]float64{}}
	if local := img.ClientQuota(metadata.QuotaKeyOf(source.Entity)); local != nil {
		u.Before = local.Limits
	}
	stored := orZero(quotaTable.Get(img, QuotaKey(mirror, created, source.Entity))).Limits
	for key, value := range u.Before {
		if copied, ok := stored[key]; !ok || copied != value {
			u.After[key] = value
		}
	}
	for key, value := range source.Limits {
		own, local := u.After[key]
		if !local || own == value {
			u.After[key], u.Copied[key] = value, value
		}
	}
	u.Changes = !maps.Equal(u.Before, u.After) || !maps.Equal(stored, u.Copied)
	return u
}
