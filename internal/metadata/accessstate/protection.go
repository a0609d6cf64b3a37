// Package accessstate reads and writes what the metadata log says about the protection of records, and decides whether a
// node may serve them (docs/security.md#restarts).
//
// Protection comes from lines of a file, which can get lost. So each broker announces it in its registration, where the
// next startup and the other nodes find it.
package accessstate

import (
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// A Protection is a set of facts about a node. The values are stored.
type Protection int16

const (
	// Announced means that the other facts are complete. Kafka's brokers, and those up to release 0.6, announce nothing.
	Announced Protection = 1 << iota
	// Authorizer means that the node enforces ACLs.
	Authorizer
	// Login means that no listener for clients or brokers accepts User:ANONYMOUS.
	Login
	// AcceptsOpen means that the operator has asked for no more than that.
	AcceptsOpen
	// SomeLogins means acl.SomeLogins or more.
	SomeLogins
	// AllLogins means acl.AllLogins. Unlike Login, it ignores the listener between the brokers.
	AllLogins
	// OnlyLogins means acl.OnlyLogins.
	OnlyLogins
)

// For returns the facts that a restored cluster inherits from a cluster with the given settings.
func For(s acl.Settings) (p Protection) {
	if s.Enforced {
		p |= Authorizer
	}
	if s.Logins >= acl.SomeLogins {
		p |= SomeLogins
	}
	if s.Logins >= acl.AllLogins {
		p |= AllLogins
	}
	if s.Logins >= acl.OnlyLogins {
		p |= OnlyLogins
	}
	return p
}

// Logins returns on which listeners a client must log in.
func (p Protection) Logins() acl.Logins {
	switch {
	case p.Has(Login | OnlyLogins):
		return acl.OnlyLogins
	case p.Has(AllLogins):
		return acl.AllLogins
	case p.Has(SomeLogins):
		return acl.SomeLogins
	}
	return acl.NoLogins
}

// Has reports whether p includes a fact.
func (p Protection) Has(fact Protection) bool { return p&fact != 0 }

// Announce returns the feature for a broker's registration.
func (p Protection) Announce() metadata.BrokerFeature {
	return metadata.BrokerFeature{Name: extension.ProtectionFeature, MaxSupportedVersion: int16(p | Announced)}
}

// RestoredFeatures returns the features for a broker that a restore registers. They keep it from starting with less
// protection than p. They lack Announced, because the broker has not run yet.
func (p Protection) RestoredFeatures() []metadata.BrokerFeature {
	inherited := p & (Authorizer | SomeLogins | AllLogins | OnlyLogins)
	if inherited == 0 {
		return metadata.BrokerFeatures()
	}
	feature := metadata.BrokerFeature{Name: extension.ProtectionFeature, MaxSupportedVersion: int16(inherited)}
	return append(slices.Clip(metadata.BrokerFeatures()), feature)
}

// OfAll returns the facts that hold for all brokers.
func OfAll(img *metadata.Image) (p Protection) {
	for i, b := range img.Brokers() {
		if i == 0 {
			p = Of(b)
		}
		p &= Of(b)
	}
	return p
}

// Inherited returns the protection of the cluster whose backup a node starts on, until the node has registered.
func Inherited(img *metadata.Image, node int32) Protection {
	p := OfAll(img)
	if b := img.Broker(node); b != nil {
		p = Of(b)
	}
	if p.Has(Announced | Login) { // only a broker that has run has one of these
		return 0
	}
	return p
}

// Of returns what a registration, which may be nil, shows of a broker's protection.
func Of(b *metadata.Broker) Protection {
	if b == nil {
		return 0
	}
	if level := b.FeatureLevel(extension.ProtectionFeature); level != 0 {
		return Protection(level)
	}
	if allEndpoints(b, security.Protocol.SASL) {
		return Login | SomeLogins | AllLogins | OnlyLogins
	}
	return 0
}

// GuardKeys has a bit for each key that restricts or names the clients of one listener. The broker defines the bits.
type GuardKeys int16

// Announce returns the feature for a broker's registration.
func (k GuardKeys) Announce(listener string) metadata.BrokerFeature {
	return metadata.BrokerFeature{Name: extension.GuardKeysFeaturePrefix + listener, MaxSupportedVersion: int16(k)}
}

// GuardKeysOf returns what a registration, which may be nil, has announced for each listener that has such keys.
func GuardKeysOf(b *metadata.Broker) map[string]GuardKeys {
	if b == nil {
		return nil
	}
	byListener := map[string]GuardKeys{}
	for _, f := range b.Features {
		if listener, found := strings.CutPrefix(f.Name, extension.GuardKeysFeaturePrefix); found {
			byListener[listener] = GuardKeys(f.MaxSupportedVersion)
		}
	}
	return byListener
}

// allEndpoints reports whether a broker has endpoints, and all of their protocols are of one kind. A broker that a restore
// has registered has none.
func allEndpoints(b *metadata.Broker, isOfKind func(security.Protocol) bool) bool {
	isOther := func(e metadata.BrokerEndpoint) bool { return !isOfKind(security.Protocol(e.SecurityProtocol)) }
	return len(b.Endpoints) > 0 && !slices.ContainsFunc(b.Endpoints, isOther)
}

// HasEarlierBroker reports whether a broker last ran Kafka or a release up to 0.6, or was registered by a restore.
func HasEarlierBroker(img *metadata.Image) bool {
	return slices.ContainsFunc(img.Brokers(), func(b *metadata.Broker) bool { return !Of(b).Has(Announced) })
}

// WithoutAuthorizer returns the running brokers that would have to stop if the cluster had ACLs.
func WithoutAuthorizer(img *metadata.Image) (ids []int32) {
	for _, b := range img.Brokers() {
		p := Of(b)
		if !b.Fenced && p.Has(Announced) && !p.Has(Authorizer|AcceptsOpen) {
			ids = append(ids, b.ID)
		}
	}
	return ids
}
