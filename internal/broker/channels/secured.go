package channels

import (
	"slices"

	"github.com/gregor-kafka/gregor/internal/config"
)

// authenticates reports whether a node's HTTP clients must say who they are. They must if any Kafka listener requires that,
// because an open listener is often meant only for the brokers. Controller listeners count only on a node without others.
func authenticates(c *config.Broker) bool {
	listeners, _ := c.Listeners() // validated at startup
	return slices.ContainsFunc(listeners, func(l config.Listener) bool {
		counts := !l.Controller || !c.IsBroker()
		return counts && !AllowsAnonymous(c, l)
	})
}

// isSecured reports whether a node keeps the names of its topics and groups from some clients. An authorizer does that even
// if all clients are anonymous.
func isSecured(c *config.Broker) bool {
	return authenticates(c) || c.String("authorizer.class.name") != ""
}

// HTTPUpgradeRisks names the clients of the HTTP listeners that a configuration rejects, although earlier releases served them.
func HTTPUpgradeRisks(c *config.Broker) (risks []string) {
	l, enabled, _ := webListener(c) // an invalid address is an error of its own
	if enabled && !l.Loopback() && isSecured(c) && c.String("gregor.http.token") == "" {
		risks = append(risks, "this node has authentication or ACLs, so other machines get status 401 for /metrics and the reports of gregor.http.listener; "+
			"set gregor.http.token, and give it to Prometheus (docs/monitoring.md#tls-and-authentication)")
	}
	listeners, _ := c.Listeners()
	passwords := slices.ContainsFunc(listeners, func(l config.Listener) bool { return !l.Controller && usesSASL(l) })
	l, enabled, err := registryListener(c)
	if enabled && err == nil && !l.Loopback() && passwords && !l.Protocol.TLS() {
		risks = append(risks, "the schema registry rejects passwords and tokens over plain HTTP from other machines; "+
			"set gregor.registry.tls=true, or use a proxy with HTTPS that sends X-Forwarded-Proto (docs/schema-registry.md#security)")
	}
	return risks
}
