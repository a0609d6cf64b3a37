package broker

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/backoff"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/security/scram"
)

const (
	firstUsersInterval = 200 * time.Millisecond // between two checks of whether this node is the active controller
	firstUsersTimeout  = 10 * time.Second

	// lockedOutRemedy needs only access to a node's configuration, and works whichever users exist.
	lockedOutRemedy = `run gregor users add; if no administrator can authenticate, see "Regain access" in docs/security.md`
)

// firstUsers are the users of --add-scram. They are part of the first records of a new cluster. An existing cluster
// gets them from its active controller, and only for a mechanism that has no user, so that a restart does not bring back
// a user who was replaced by another.
type firstUsers struct {
	list       []scram.User
	controller *controller.Controller // this node's own
}

func (b *Broker) parseFirstUsers(list []string) error {
	for i, text := range list {
		u, err := scram.ParseUser(text)
		if err != nil {
			return fmt.Errorf("--add-scram number %d: %w", i+1, err)
		}
		b.firstUsers.list = append(b.firstUsers.list, u)
	}
	return nil
}

func (b *Broker) firstUserRecords() (records []metadata.Record) {
	for _, u := range b.firstUsers.list {
		records = append(records, controller.UserRecord(u.Name, u.Mechanism, u.Credential))
	}
	return records
}

// hasOwnController reports whether this node can become the active controller.
func (b *Broker) hasOwnController() bool { return !b.mode.Clustered() || b.mode.Controller() }

// offerFirstUsers adds the first users when this node is the active controller. It gives up for a mechanism once the
// cluster has a user for it, so a later election adds nothing. It runs concurrently with the rest of the startup, which
// can depend on those users.
func (b *Broker) offerFirstUsers(own *controller.Controller) {
	b.firstUsers.controller = own
	if len(b.firstUsers.list) == 0 || !b.mode.Clustered() || !b.mode.Controller() {
		return
	}
	b.background("first users", func(ctx context.Context) {
		for pending := slices.Clone(b.firstUsers.list); len(pending) > 0 && backoff.Sleep(ctx, firstUsersInterval) == nil; {
			b.addFirstUsers(ctx, pending)
			if img := b.quorum.Image(); b.member.registrar.isRegistered(img, b.member.node) { // an older image can have users that were removed
				pending = slices.DeleteFunc(pending, func(u scram.User) bool { return controller.HasUsers(img, u.Mechanism) })
			}
		}
	})
}

// addFirstUsers does nothing unless this node is the active controller of a cluster that supports SCRAM.
func (b *Broker) addFirstUsers(ctx context.Context, users []scram.User) {
	if len(users) == 0 || !b.quorum.Leads() || b.quorum.Image().Feature(metadata.MetadataVersion) < metadata.Level3_5IV2 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, firstUsersTimeout)
	defer cancel()
	added, err := b.firstUsers.controller.AddFirstUsers(ctx, users)
	if err != nil {
		b.logger.Info("cannot add the users of --add-scram now", "err", err)
		return
	}
	for _, u := range added {
		b.logger.Warn("added a user of --add-scram to the existing cluster, because it had no user for the mechanism", "user", u.Name, "mechanism", u.Mechanism.String())
	}
}

// checkUsers is the last step of startup. It adds the first users if it can, and logs those that are missing. Users
// that exist are not logged, so the same command line can be used for every startup.
func (b *Broker) checkUsers(ctx context.Context) {
	b.addFirstUsers(ctx, b.firstUsers.list)
	img := b.quorum.Image()
	for _, u := range b.firstUsers.list {
		warn := func(what, remedy string) {
			b.logger.Warn(what, "user", u.Name, "mechanism", u.Mechanism.String(), "remedy", remedy)
		}
		switch version := img.Feature(metadata.MetadataVersion); {
		case version == 0 || img.Scram(metadata.ScramKey{User: u.Name, Mechanism: int8(u.Mechanism)}) != nil:
		case version < metadata.Level3_5IV2:
			warn("--add-scram has no effect because the cluster's metadata.version does not support SCRAM", "upgrade metadata.version to 3.5-IV2 or higher")
		case controller.HasUsers(img, u.Mechanism):
			warn("--add-scram has no effect because the cluster already has users", lockedOutRemedy)
		case b.hasOwnController():
			warn("--add-scram takes effect when this node becomes the active controller", "restart the other controllers with --add-scram too")
		default:
			warn("--add-scram has no effect on a node that is not a controller", "restart the controllers with --add-scram")
		}
	}
	for _, ch := range b.channels.list {
		if ch.sasl != nil {
			b.watchUsersOf(ch)
		}
	}
}

// watchUsersOf logs a warning whenever a listener that offers only SCRAM is left without users.
func (b *Broker) watchUsersOf(ch *channel) {
	var mechanisms []scram.Mechanism
	for _, name := range ch.sasl.Mechanisms() {
		m, isSCRAM := scram.ParseMechanism(name)
		mechanisms = append(mechanisms, m)
		if !isSCRAM {
			return
		}
	}
	checked, locked := false, false
	b.quorum.Subscribe(func(img *metadata.Image, d *metadata.Delta) {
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
