package broker

import (
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/security"
	"github.com/gregor-kafka/gregor/internal/security/scram"
)

func tokenRules(c *config.Broker) controller.TokenRules {
	return controller.TokenRules{
		Key: security.Hide(c.TokenKey()), LifetimeMaxMs: c.Long("delegation.token.max.lifetime.ms"), ExpiryMs: c.Long("delegation.token.expiry.time.ms"),
		SweepInterval: c.Milliseconds("delegation.token.expiry.check.interval.ms"),
	}
}

// users implements sasl.Users on the metadata. It has no users until the metadata log has been read, which happens
// after the controller listeners have opened.
type users struct {
	quorum atomic.Pointer[quorum.Quorum]
	local  atomic.Pointer[metadata.Image] // see recovery.useLocalUsers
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
	r := u.image().Scram(metadata.ScramKey{User: user, Mechanism: int8(m)})
	if r == nil {
		return scram.Credential{}, false
	}
	return scram.Credential{Salt: r.Salt, StoredKey: r.StoredKey, ServerKey: r.ServerKey, Iterations: int(r.Iterations)}, true
}

func (u *users) Token(id string) (owner security.Principal, expires time.Time, ok bool) {
	r := u.image().DelegationToken(id)
	if r == nil {
		return "", time.Time{}, false
	}
	return security.Principal(r.Owner), time.UnixMilli(r.ExpirationTimestamp), true
}
