package firstusers

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker/component"
	"github.com/gregor-kafka/gregor/internal/broker/member"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/config/mode"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

const (
	firstUsersInterval = 200 * time.Millisecond // between two checks of whether this node is the active controller
	firstUsersTimeout  = 10 * time.Second

	// lockedOutRemedy needs only access to a node's configuration, and works whichever users exist.
	lockedOutRemedy = `run gregor users add; if no administrator can authenticate, see "Regain access" in docs/security.md`
)

// Users are the users of --add-scram. They are part of the first records of a new cluster. An existing cluster
// gets them from its active controller, and only for a mechanism that has no user. A user who was removed returns only
// if no client can log in. See controller.FirstUsers.
type Users struct {
	list []scram.User
	opts Options // set by Offer
}

// Options are the parts of a node that adding users needs.
type Options struct {
	Mode       mode.Mode
	Quorum     *quorum.Quorum
	Controller *controller.Controller // this node's own
	Member     *member.Member         // nil on a standalone node
	Logger     *slog.Logger

	// See controller.FirstUsers.
	SuperUsers []string
	OnlyLogins []scram.Mechanism
}

// Parse reads users in the syntax of kafka-storage format --add-scram.
func Parse(list []string, c *config.Broker) (*Users, error) {
	f := new(Users)
	for i, text := range list {
		u, err := scram.ParseUser(text)
		if err != nil {
			return nil, fmt.Errorf("--add-scram number %d: %w", i+1, err)
		}
		f.list = append(f.list, u)
	}
	const key = "gregor.add.scram"
	if text := c.String(key); text != "" {
		u, err := scram.ParseUser(text)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", key, err)
		}
		f.list = append(f.list, u)
	}
	return f, nil
}

// Records returns the users as the first records of a new cluster.
func (f *Users) Records() (records []metadata.Record) {
	for _, u := range f.list {
		records = append(records, controller.UserRecord(u.Name, u.Mechanism, u.Credential))
	}
	return records
}

// hasOwnController reports whether this node can become the active controller.
func (f *Users) hasOwnController() bool { return !f.opts.Mode.Clustered() || f.opts.Mode.Controller() }

// Offer adds the first users when this node is the active controller. It gives up once the
// cluster knows them and lacks none, so a later election adds nothing. It runs concurrently with the rest of the startup, which
// can depend on those users.
func (f *Users) Offer(o Options, started *component.Stack) {
	f.opts = o
	if len(f.list) == 0 || !f.opts.Mode.Clustered() || !f.opts.Mode.Controller() {
		return
	}
	started.Background("first users", func(ctx context.Context) {
		for backoff.Sleep(ctx, firstUsersInterval) == nil {
			f.add(ctx)
			img := f.opts.Quorum.Image()
			isCurrent := f.opts.Member.IsRegistered(img) // an older image can have users that were removed
			if isCurrent && f.settled(img) {
				return
			}
		}
	})
}

func (f *Users) offer() controller.FirstUsers {
	return controller.FirstUsers{Users: f.list, SuperUsers: f.opts.SuperUsers, OnlyLogins: f.opts.OnlyLogins}
}

// settled reports whether the offer would change nothing.
func (f *Users) settled(img *metadata.Image) bool {
	offer := f.offer()
	hasNew := slices.ContainsFunc(f.list, func(u scram.User) bool { return !offer.Known(img, u) })
	return !hasNew && offer.Missing(img) == nil
}

// add does nothing unless this node is the active controller of a cluster that supports SCRAM.
func (f *Users) add(ctx context.Context) {
	if len(f.list) == 0 || !f.opts.Quorum.Leads() || f.opts.Quorum.Image().Feature(metadata.MetadataVersion) < metadata.Level3_5IV2 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, firstUsersTimeout)
	defer cancel()
	added, err := f.opts.Controller.AddFirstUsers(ctx, f.offer())
	if err != nil {
		f.opts.Logger.Info("cannot add the users of --add-scram now", "err", err)
		return
	}
	for _, u := range added {
		f.opts.Logger.Warn("added a user of --add-scram to the existing cluster, because it had no user for the mechanism", "user", u.Name, "mechanism", u.Mechanism.String())
	}
}

// Check runs once the node has joined its cluster. It adds the first users if it can, and logs those that are missing. Users
// that exist are not logged, so the same command line can be used for every startup.
func (f *Users) Check(ctx context.Context) {
	f.add(ctx)
	img := f.opts.Quorum.Image()
	for _, u := range f.list {
		warn := func(what, remedy string) {
			f.opts.Logger.Warn(what, "user", u.Name, "mechanism", u.Mechanism.String(), "remedy", remedy)
		}
		switch version := img.Feature(metadata.MetadataVersion); {
		case version == 0 || img.Scram(metadata.ScramKey{User: u.Name, Mechanism: int8(u.Mechanism)}) != nil:
		case version < metadata.Level3_5IV2:
			warn("--add-scram has no effect because the cluster's metadata.version does not support SCRAM", "upgrade metadata.version to 3.5-IV2 or higher")
		case controller.HasUsers(img, u.Mechanism):
			warn("--add-scram has no effect because the cluster already has users", lockedOutRemedy)
		case f.offer().Known(img, u) && !slices.ContainsFunc(f.offer().Missing(img), func(m scram.User) bool { return m.Name == u.Name }):
			warn("--add-scram has no effect because the user was removed", lockedOutRemedy)
		case f.hasOwnController():
			warn("--add-scram takes effect when this node becomes the active controller", "restart the other controllers with --add-scram too")
		default:
			warn("--add-scram has no effect on a node that is not a controller", "restart the controllers with --add-scram")
		}
	}
}
