package applied

import (
	"maps"
	"slices"
	"strconv"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/security/scram"
)

// WithoutUsers returns the lists for a backup that has no credentials. They lack the users that exist, because a restored
// cluster would take those for removed, and its startup must create them.
func WithoutUsers(img *metadata.Image) Lists {
	exists := map[string]bool{}
	for c := range img.ScramCredentials() {
		m := scram.Mechanism(c.Mechanism)
		exists[UserItem(c.Name)] = true
		exists[CredentialItem(c.Name, m)] = true
		exists[FirstUserItem(c.Name, m)] = true
	}
	kept := Lists{}
	for owner, items := range lists(img) {
		items = slices.DeleteFunc(items, func(item string) bool { return exists[item] })
		if len(items) > 0 {
			kept[owner] = sortedSet(items)
		}
	}
	return kept
}

// Records returns the records that give the lists to a cluster that has none. It skips what no cluster can have stored.
func (l Lists) Records() (records []metadata.Record) {
	empty := metadata.NewImage("")
	for _, owner := range slices.Sorted(maps.Keys(l)) {
		_, err := strconv.ParseInt(owner, 10, 32)
		if err != nil && owner != firstUsers {
			continue
		}
		items := slices.DeleteFunc(slices.Clone(l[owner]), func(item string) bool { return !Valid(item) })
		records = append(records, store(empty, owner, items)...)
	}
	return records
}
