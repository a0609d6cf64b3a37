package channels

import (
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/accessstate"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// A guardKey decides who may log in to a listener, or under which name. Its default admits more clients, or gives them
// names that a Deny no longer matches. So a key that is absent at a startup is not taken for a request for that default.
type guardKey struct {
	name      string
	mechanism string   // of SASL, or "" for the certificates of an SSL listener
	neutral   []string // the values that guard no more than the default; the first one is the default
}

// guardKeys are announced by their position, so new ones go at the end.
var guardKeys = []guardKey{
	{"ssl.client.auth", "", []string{"none", "requested"}},
	{"ssl.principal.mapping.rules", "", []string{"DEFAULT"}},
	{"sasl.kerberos.principal.to.local.rules", "GSSAPI", []string{"DEFAULT"}},
	{"sasl.oauthbearer.sub.claim.name", "OAUTHBEARER", []string{"sub"}},
	{"sasl.oauthbearer.expected.audience", "OAUTHBEARER", []string{""}},
	{"sasl.oauthbearer.expected.issuer", "OAUTHBEARER", []string{""}},
}

// view returns the settings from which a listener reads the key, and false if the key has no effect on it.
func (k guardKey) view(c *config.Broker, l config.Listener) (view config.Channel, applies bool) {
	view = c.Channel(l.Name)
	if k.mechanism == "" {
		return view, l.Protocol == security.SSL
	}
	return view.OfMechanism(k.mechanism), l.Protocol.SASL() && slices.Contains(view.List("sasl.enabled.mechanisms"), k.mechanism)
}

// Announcements returns the features with which a broker's registration describes its protection.
func Announcements(c *config.Broker) []metadata.BrokerFeature {
	features := []metadata.BrokerFeature{protectionOf(c).Announce()}
	listeners, _ := c.Listeners() // validated at startup
	for _, l := range listeners {
		var set accessstate.GuardKeys
		for i, k := range guardKeys {
			view, applies := k.view(c, l)
			value, _ := view.Get(k.name)
			if applies && view.IsSet(k.name) && !slices.Contains(k.neutral, value) {
				set |= 1 << i
			}
		}
		if set != 0 {
			features = append(features, set.Announce(l.Name))
		}
	}
	return features
}

// checkGuardKeys returns an error if a key that guarded a listener at the broker's last startup is absent.
func checkGuardKeys(c *config.Broker, former *metadata.Broker) error {
	listeners, _ := c.Listeners() // validated at startup
	for _, l := range listeners {
		had := formerKeys(former, l, listeners)
		for i, k := range guardKeys {
			view, applies := k.view(c, l)
			if applies && had&(1<<i) != 0 && !view.IsSet(k.name) {
				return fmt.Errorf("listener %s had %s, under this or a former name, and without it other clients could read records. "+
					"Set the key again. If its default is meant, set %s=%s; see docs/security.md#restarts", l.Name, k.name, view.FullName(k.name), k.neutral[0])
			}
		}
	}
	return nil
}

// formerKeys returns the keys that guarded a listener. A new one for clients may be a former one under another name, whose
// keys with a listener prefix no longer apply. So it answers for the keys of all listeners that are gone.
func formerKeys(former *metadata.Broker, l config.Listener, current []config.Listener) (keys accessstate.GuardKeys) {
	byListener := accessstate.GuardKeysOf(former)
	if len(byListener) == 0 {
		return 0
	}
	existed := slices.ContainsFunc(former.Endpoints, func(e metadata.BrokerEndpoint) bool { return e.Name == l.Name })
	keys = byListener[l.Name]
	if existed || l.Controller {
		return keys
	}
	for name, set := range byListener {
		if !slices.ContainsFunc(current, func(other config.Listener) bool { return other.Name == name }) {
			keys |= set
		}
	}
	return keys
}
