package controller

import (
	"context"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/applied"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// FirstUsers are the users of --add-scram, with what their node knows about the ways to log in.
type FirstUsers struct {
	Users      []scram.User
	SuperUsers []string // principals

	// OnlyLogins are the mechanisms of the clients if those can log in only with SCRAM, and otherwise nil.
	OnlyLogins []scram.Mechanism
}

func firstUserItem(u scram.User) string { return applied.FirstUserItem(u.Name, u.Mechanism) }

// Known reports whether the cluster has been offered a user before.
func (FirstUsers) Known(img *metadata.Image, u scram.User) bool {
	return slices.Contains(applied.FirstUsers(img), firstUserItem(u))
}

// Missing returns the users that a cluster is to get. Their mechanism has no credential, and they are either new to the
// cluster or needed to regain access.
func (f FirstUsers) Missing(img *metadata.Image) (missing []scram.User) {
	for _, u := range f.Users {
		if !HasUsers(img, u.Mechanism) && (!f.Known(img, u) || f.regainsAccess(img, u)) {
			missing = append(missing, u)
		}
	}
	return missing
}

// regainsAccess reports whether a removed user returns because no client can log in. A super user is enough for that.
func (f FirstUsers) regainsAccess(img *metadata.Image, u scram.User) bool {
	hasUsers := func(m scram.Mechanism) bool { return HasUsers(img, m) }
	isSuper := func(u scram.User) bool { return slices.Contains(f.SuperUsers, string(security.User(u.Name))) }
	isEnough := func(u scram.User) bool { return isSuper(u) || !slices.ContainsFunc(f.Users, isSuper) }
	lockedOut := f.OnlyLogins != nil && !slices.ContainsFunc(f.OnlyLogins, hasUsers)
	// A restored cluster has no users, but those that had not been removed are new to it.
	newUserIsEnough := slices.ContainsFunc(f.Users, func(other scram.User) bool {
		return !f.Known(img, other) && isEnough(other) && slices.Contains(f.OnlyLogins, other.Mechanism)
	})
	return lockedOut && isEnough(u) && !newUserIsEnough
}

// AddFirstUsers adds the missing users and returns them. It never replaces a credential. Afterwards all users are Known.
func (c *Controller) AddFirstUsers(ctx context.Context, f FirstUsers) ([]scram.User, error) {
	return c.decide(ctx, false,
		func(img *metadata.Image, _ decisionContext) (records []metadata.Record, added []scram.User, _ error) {
			if img.Feature(metadata.MetadataVersion) < metadata.Level3_5IV2 {
				return nil, nil, reject(UnsupportedVersion, "The current metadata.version does not support SCRAM")
			}
			added = f.Missing(img)
			for _, u := range added {
				records = append(records, UserRecord(u.Name, u.Mechanism, u.Credential))
			}
			var items []string
			for _, u := range f.Users {
				items = append(items, firstUserItem(u))
			}
			return append(records, applied.AddFirstUsers(img, items)...), added, nil
		})
}
