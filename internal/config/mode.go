package config

import (
	"slices"

	"github.com/gregor-kafka/gregor/internal/config/mode"
)

// Mode returns the part that the configuration gives this node in the metadata quorum: Standalone, Voter or Observer.
// A node is standalone if it names no controllers, or is a controller without a controller listener. If the
// configuration of a standalone node names other nodes, package ownership rejects the startup.
func (b *Broker) Mode() mode.Mode {
	takesOver := b.Bool("gregor.take.over.as.only.voter")
	switch {
	case b.namedControllers() == 0:
		return mode.Standalone
	case !b.isVoter() && !slices.Contains(b.List("process.roles"), "controller") && !takesOver:
		return mode.Observer
	case b.checkReachable() != nil:
		return mode.Standalone
	}
	return mode.Voter
}
