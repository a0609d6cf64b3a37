package channels

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// users implements sasl.Users on the metadata. It has no users until the metadata log has been read, which happens
// after the controller listeners have opened.
type users struct {
	quorum atomic.Pointer[quorum.Quorum]
	local  atomic.Pointer[metadata.Image] // see Set.UseLocalUsers

	switching sync.Mutex // held while local changes, and while changes are reported to the sessions
}

func (u *users) image() *metadata.Image {
	if img := u.local.Load(); img != nil {
		return img
	}
	if q := u.quorum.Load(); q != nil {
		return q.Image()
	}
	return metadata.NewImage("")
}

func (u *users) Scram(m scram.Mechanism, user string) (scram.Credential, bool) {
	return imageUsers{u.image()}.Scram(m, user)
}

func (u *users) Token(id string) (owner security.Principal, expires time.Time, ok bool) {
	return imageUsers{u.image()}.Token(id)
}

// imageUsers implements sasl.Users on one image.
type imageUsers struct{ img *metadata.Image }

func (u imageUsers) Scram(m scram.Mechanism, user string) (scram.Credential, bool) {
	r := u.img.Scram(metadata.ScramKey{User: user, Mechanism: int8(m)})
	if r == nil {
		return scram.Credential{}, false
	}
	return scram.Credential{Salt: r.Salt, StoredKey: r.StoredKey, ServerKey: r.ServerKey, Iterations: int(r.Iterations)}, true
}

func (u imageUsers) Token(id string) (owner security.Principal, expires time.Time, ok bool) {
	r := u.img.DelegationToken(id)
	if r == nil {
		return "", time.Time{}, false
	}
	return security.Principal(r.Owner), time.UnixMilli(r.ExpirationTimestamp), true
}

// FollowUsers makes the users and tokens in the metadata of q valid for authentication, and ends their sessions with them.
func (cs *Set) FollowUsers(q *quorum.Quorum) {
	q.Subscribe(cs.followSessions) // first, so that no login precedes it
	cs.users.quorum.Store(q)
}

// UseLocalUsers takes the users from img, which the quorum has not confirmed, until it is called with nil. It ends
// the sessions of the credentials that differ afterwards.
func (cs *Set) UseLocalUsers(img *metadata.Image) {
	cs.users.switching.Lock()
	defer cs.users.switching.Unlock()
	before := cs.users.image()
	if cs.users.local.Swap(img) != img {
		reportCredentials(cs.sessions, metadata.Diff(before, cs.users.image()))
	}
}

// TokenOwner returns the owner of a delegation token, or "" if there is no such token.
func (cs *Set) TokenOwner(id string) security.Principal {
	owner, _, _ := cs.users.Token(id)
	return owner
}

// WatchUsers logs a warning whenever no client can authenticate on a listener for lack of users.
func (cs *Set) WatchUsers(q *quorum.Quorum) {
	for _, ch := range cs.list {
		if ch.SASL != nil {
			cs.watchUsersOf(q, ch)
		}
	}
}

// watchUsersOf logs a warning whenever a listener that offers only SCRAM is left without users.
func (cs *Set) watchUsersOf(q *quorum.Quorum, ch *Channel) {
	var mechanisms []scram.Mechanism
	for _, name := range ch.SASL.Mechanisms() {
		m, isSCRAM := scram.ParseMechanism(name)
		mechanisms = append(mechanisms, m)
		if !isSCRAM {
			return
		}
	}
	checked, locked := false, false
	q.Subscribe(func(img *metadata.Image, d *metadata.Delta) {
		if checked && len(d.Scram) == 0 || img.Feature(metadata.MetadataVersion) == 0 {
			return
		}
		wasLocked := locked
		checked, locked = true, !slices.ContainsFunc(mechanisms, func(m scram.Mechanism) bool { return controller.HasUsers(img, m) })
		if locked && !wasLocked {
			ch.logger.Warn("no client can authenticate on this listener, because it offers only SCRAM and the cluster has no user for its mechanisms",
				"remedy", fmt.Sprintf("restart the controllers (or the single node) with --add-scram '%s=[name=admin,password=PASSWORD]', or run gregor users add through another listener", mechanisms[0]))
		}
	})
}
