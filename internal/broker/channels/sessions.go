package channels

import (
	"context"
	"slices"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/security/sasl"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/security/sessions"
)

// This file reports the changes of SCRAM users and delegation tokens to the node's table of sessions.

func (cs *Set) setUpSessions(c *config.Broker) {
	cs.sessions = sessions.NewTable(c.Milliseconds("gregor.sasl.password.rollout.ms"), cs.logger)
	cs.started.OnStop("sessions", func(context.Context) error {
		cs.sessions.Close()
		return nil
	})
}

// followSessions is a subscriber of the quorum.
func (cs *Set) followSessions(_ *metadata.Image, d *metadata.Delta) {
	cs.users.switching.Lock()
	defer cs.users.switching.Unlock()
	if cs.users.local.Load() == nil { // otherwise the logins have not used the quorum's image
		reportCredentials(cs.sessions, d)
	}
}

func reportCredentials(table *sessions.Table, d *metadata.Delta) {
	before, after := imageUsers{d.Before}, imageUsers{d.After}
	for _, k := range d.Scram {
		m := scram.Mechanism(k.Mechanism)
		key := sasl.ScramKey(m, k.User)
		now := sasl.ScramState(after.Scram(m, k.User))
		_, removed := slices.BinarySearchFunc(d.RemovedScram, k, metadata.ScramKey.Compare)
		if removed {
			table.Removed(key, sasl.ScramState(before.Scram(m, k.User)), now)
		} else {
			table.Changed(key, now)
		}
	}
	for _, id := range d.DelegationTokens {
		if now := sasl.TokenState(after, id); now.Exists {
			table.Changed(sasl.TokenKey(id), now)
		} else {
			table.Removed(sasl.TokenKey(id), sasl.TokenState(before, id), now)
		}
	}
}
