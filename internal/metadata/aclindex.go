package metadata

import (
	"hash/maphash"
	"iter"
	"slices"

	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// NumACLs returns the number of access control entries.
func (i *Image) NumACLs() int { return i.acls.size }

// ACLsLike iterates over the entries that equal r in all but the ID, without visiting the others. No controller creates
// a second one, but nothing in a log rules it out.
func (i *Image) ACLsLike(r *AccessControlEntryRecord) iter.Seq[*AccessControlEntryRecord] {
	return func(yield func(*AccessControlEntryRecord) bool) {
		if i.acls.size == 0 {
			return
		}
		for _, other := range i.aclsByHash.at(i.hashOfACL(r)) {
			if withoutID(other) == withoutID(r) && !yield(other) {
				return
			}
		}
	}
}

func withoutID(r *AccessControlEntryRecord) AccessControlEntryRecord {
	rest := *r
	rest.ID = uuid.Zero
	return rest
}

// hashOfACL needs an image that has had an ACL. Later images keep the seed of its map.
func (i *Image) hashOfACL(r *AccessControlEntryRecord) uint64 {
	return maphash.Comparable(i.acls.seed, withoutID(r))
}

// indexACLs updates aclsByHash, once the edit's image has its ACLs.
func (e *edit) indexACLs() {
	if len(e.delta.ACLs) == 0 {
		return
	}
	byHash := editOf(e.before.aclsByHash)
	for _, id := range e.delta.ACLs {
		if old := e.before.ACL(id); old != nil {
			hash := e.img.hashOfACL(old)
			rest := slices.DeleteFunc(slices.Clone(byHash.at(hash)), func(r *AccessControlEntryRecord) bool { return r == old })
			if len(rest) == 0 {
				byHash.remove(hash)
			} else {
				byHash.put(hash, rest)
			}
		}
		if now := e.img.ACL(id); now != nil {
			hash := e.img.hashOfACL(now)
			byHash.put(hash, append(slices.Clip(byHash.at(hash)), now))
		}
	}
	e.img.aclsByHash = byHash.cowMap
}
