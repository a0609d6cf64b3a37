package owner

import (
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/lineage"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// This file has the pure decisions about a cluster's metadata and the presences in its tier.

// Announce returns the registration feature of a broker that writes a presence.
func Announce() metadata.BrokerFeature {
	return metadata.BrokerFeature{Name: extension.TierOwnerFeature, MaxSupportedVersion: 1}
}

// Facts are what a broker knows of its cluster at one moment.
type Facts struct {
	Image    *metadata.Image
	LogEnd   metalog.OffsetAndEpoch // of the metadata log; loaded after Image
	Ancestry metalog.Ancestry       // loaded after LogEnd
	Member   bool                   // the broker is registered, unfenced and in contact with the controller
	Claim    string                 // the value of ClaimKey

	// confirmed means that the broker has all metadata that the active controller had committed when the tier was read.
	confirmed bool
}

// identity has the zero Generation until a topic is tiered.
func (f *Facts) identity() Identity {
	t := f.Image.Topic(topic.RemoteLogMetadata)
	if t == nil {
		return Identity{}
	}
	return Identity{lineage.Of(f.Image).ID, t.ID}
}

func (f *Facts) point() metalog.Point {
	return f.Ancestry.Point(metalog.OffsetAndEpoch{Offset: f.Image.Offset + 1, Epoch: f.Image.Epoch})
}

// A peer is the presence of another process of the cluster, or of a copy of the cluster.
type peer struct {
	session
	presence
	listed  objectstore.Object // when the presence was read
	removed bool               // this broker has tried to delete it

	// If the process must be seen to have stopped, silentSince is when its presence was last found changed.
	silentSince time.Time
	changes     int

	lackedSince time.Time // since when this broker has lacked its metadata; see nextScan
}

func (p *peer) watched() bool { return !p.silentSince.IsZero() }

// running reports whether a watched process has outlived its registration. One change may be a delayed request of a
// process that has crashed.
func (p *peer) running() bool { return p.changes > 1 || p.changes == 1 && p.Stopped && !p.Detached }

// lacksPoint compares with the log and not with the Image, whose offset can differ between nodes that are up to date.
func (f *Facts) lacksPoint(p metalog.Point) bool {
	return p.Offset > f.LogEnd.Offset || p.Epoch > f.LogEnd.Epoch || f.Ancestry.Excludes(p)
}

// lacks reports whether a peer has seen metadata that this broker has not.
func (f *Facts) lacks(p *peer) bool {
	b := f.Image.Broker(p.node)
	if b == nil {
		return f.lacksPoint(p.Metadata) || f.mayLag(p.Metadata)
	}
	unknownRegistration := b.Epoch < p.epoch || b.Epoch == p.epoch && b.IncarnationID != p.incarnation
	return f.lacksPoint(p.Metadata) || unknownRegistration
}

// mayLag reports whether a point can be in a part of this broker's metadata log that it has not applied yet.
func (f *Facts) mayLag(p metalog.Point) bool {
	return p.Offset > f.Image.Offset+1 && p.Epoch >= f.Image.Epoch
}

// lacking returns the freeze for a point of the metadata log that this broker lacks. A broker that is cut off from the controller
// can still read the newer points that the others record, so only a confirmed view shows a rollback.
func (f *Facts) lacking(p metalog.Point, rollback error) error {
	if f.mayLag(p) && !f.confirmed {
		return errLagging
	}
	return rollback
}

var errLagging = frozen(lagging, "it was used with metadata that this broker has not received, and no active controller confirms whether that metadata exists")

// registered reports whether a peer is the latest process of its node.
func (f *Facts) registered(p *peer) bool {
	b := f.Image.Broker(p.node)
	return b != nil && b.IncarnationID == p.incarnation
}

// mayBeOriginal reports whether this cluster could have started from a copy of a peer's directories while that peer
// continues. A copy elects its own controller, so a peer that has seen the current epoch is in this cluster.
func (f *Facts) mayBeOriginal(p *peer) bool {
	return !p.Stopped && !f.registered(p) && !f.lacks(p) && p.Metadata.Epoch != f.Image.Epoch
}

const divergedRemedy = "so this cluster was rolled back to a snapshot or is a copy of another cluster; stop it if it is a copy"

func errWentBack(url string) error {
	return frozen(diverged, "%s has a backup of metadata that this cluster lacks, %s", url, divergedRemedy)
}

// check returns the freeze that a role records for the cluster of its process, or nil.
func (r role) check(url string) error {
	switch r {
	case roleCopy:
		return &freeze{cause: diverged, isCopy: true,
			text: fmt.Sprintf("this cluster was started from a copy of the data directories of a running cluster, which owns %s; stop this cluster", url)}
	case roleDiverged:
		return frozen(diverged, "%s was used by another cluster that started from the same data directories, as a copy or before a rollback; "+
			"stop the copy, and claim the tier on the cluster that stays", url)
	case roleWentBack:
		return errWentBack(url)
	}
	return nil
}

func errReplaced(url string, by uuid.UUID) error {
	return frozen(replaced, "this cluster was replaced: %s was taken over by the cluster with generation %v; stop this cluster", url, by)
}

// checkHistory rejects a cluster that was rolled back or copied. A peer that has not become an owner stops no other
// cluster, which is what lets an original continue beside its copy.
func checkHistory(f *Facts, peers []*peer, url string) error {
	for _, p := range peers {
		lacks := f.lacks(p)
		if lacks && p.Role == roleOwner {
			return f.lacking(p.Metadata, frozen(diverged, "broker %d has used %s with metadata that this cluster lacks (broker epoch %d, metadata offset %d), %s",
				p.node, url, p.epoch, p.Metadata.Offset, divergedRemedy))
		}
		err := p.Role.check(url)
		if !lacks && err != nil {
			return err
		}
	}
	return nil
}

func hasOwner(peers []*peer) bool {
	return slices.ContainsFunc(peers, func(p *peer) bool { return p.Role == roleOwner })
}

// checkShared rejects a place until most running brokers have reached it. Half are enough for an owner, so that it
// continues beside one misconfigured broker. Kafka and earlier releases do not count.
func checkShared(f *Facts, self int32, peers []*peer, url string, isOwner bool) error {
	var absent []int32
	present := 1
	for _, b := range f.Image.Brokers() {
		switch {
		case b.ID == self || !b.Active():
		case slices.ContainsFunc(peers, func(p *peer) bool { return p.node == b.ID && f.registered(p) }):
			present++
		case slices.ContainsFunc(b.Features, func(feature metadata.BrokerFeature) bool { return feature.Name == extension.TierOwnerFeature }):
			absent = append(absent, b.ID)
		}
	}
	if present > len(absent) || isOwner && present == len(absent) {
		return nil
	}
	return frozen(alone, "%s is not shared with the brokers %v; give all brokers the same bucket and prefix, or mount the same folder", url, absent)
}

func errPlainText(url string) error {
	return frozen(misconfigured, "%s is encrypted, but this broker would write plain text; restart it with the cluster's rsm.config.encryption.* settings", url)
}

// checkKeys rejects a broker that cannot read what the running brokers write, or whose uploads they could not read. used
// lists the key pairs that the tier records. The broker that introduces a key pair waits, so that its mistake stops no other.
func checkKeys(f *Facts, own *presence, used []Key, peers []*peer, url string) error {
	if !own.encrypts() && len(used) > 0 {
		return errPlainText(url)
	}
	isNew := !slices.Contains(used, own.Active)
	for _, p := range peers {
		switch {
		case !p.intact() || !f.registered(p) || f.Image.Broker(p.node).Fenced:
		case !own.encrypts() && p.encrypts() && own.Role != roleOwner:
			return errPlainText(url)
		case !own.reads(p.Active) && slices.Contains(used, p.Active):
			return frozen(misconfigured, "broker %d encrypts with %v, which this broker lacks; restart it with that pair in rsm.config.encryption.key.pairs", p.node, p.Active)
		case isNew && !p.reads(own.Active):
			return frozen(misconfigured, "this broker would encrypt with %v, which broker %d lacks; give all brokers the same rsm.config.encryption.key.pairs", own.Active, p.node)
		}
	}
	for _, k := range used {
		if isNew && k.ID == own.Active.ID {
			return frozen(wrongKey, "%s is encrypted with %v, but this broker has %v; restore the key files, and give a new pair a new ID", url, k, own.Active)
		}
	}
	return nil
}
