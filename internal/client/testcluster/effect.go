package testcluster

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config"
)

// This file rejects combinations in which something that a test has asked for would not apply. A test of security would
// otherwise pass against a cluster that has none.

func (l *Layout) checkEffects() error {
	if err := l.checkSecurityOptions(); err != nil {
		return err
	}
	for _, key := range slices.Sorted(maps.Keys(l.spec.Settings)) {
		if why := l.withoutEffect(key); why != "" {
			return fmt.Errorf("%s would have no effect, because %s", key, why)
		}
	}
	if err := l.checkAdvertised(); err != nil {
		return err
	}
	return l.checkPrincipals()
}

func (l *Layout) usesTLS() bool  { return slices.ContainsFunc(l.clients, listener.usesTLS) }
func (l *Layout) usesSASL() bool { return slices.ContainsFunc(l.clients, listener.usesSASL) }

func (l *Layout) hasAuthorizer() bool {
	return l.spec.ACLs != nil || l.spec.Settings[authorizerKey] != ""
}

// client returns the listener with a name, or the zero value.
func (l *Layout) client(name string) listener {
	for _, each := range l.clients {
		if strings.EqualFold(each.name, name) {
			return each
		}
	}
	return listener{}
}

func (l *Layout) checkSecurityOptions() error {
	s := l.spec
	authorizer, setsAuthorizer := s.Settings[authorizerKey]
	switch {
	case s.ACLs != nil && setsAuthorizer && authorizer == "":
		return errors.New("the ACLs would have no effect, because " + authorizerKey + " is empty")
	case s.TLS && !l.usesTLS():
		return errors.New("TLS would have no effect, because no listener has the protocol SSL or SASL_SSL")
	case len(s.Users) > 0 && !l.usesSASL():
		return errors.New("the users would have no effect, because no listener has the protocol SASL_PLAINTEXT or SASL_SSL")
	case len(s.Users) > 0 && s.setsKeyWith(".plain.sasl.jaas.config"):
		return errors.New("the users would have no effect for PLAIN, because a setting replaces its sasl.jaas.config; use only one of the two")
	case len(s.Users) == 0 && l.usesSASL() && !s.setsKeyWith("sasl."):
		return errors.New("a listener with SASL needs users")
	}
	return nil
}

// withoutEffect returns why a setting would not apply to this cluster, or "".
func (l *Layout) withoutEffect(key string) string {
	s := l.spec
	// The HTTP listener and the schema registry can use the keys for TLS too, and the controllers can have any protocol.
	othersMayUseIt := s.setsKeyWith(".tls") || pairs(s.Settings[protocolsKey])[controllerListener] != ""
	name, _ := config.ListenerOf(key)
	switch {
	case key == "allow.everyone.if.no.acl.found" && !l.hasAuthorizer() && s.Settings[key] == "false":
		return "there are no ACLs and no authorizer"
	case key == interBrokerMechanismKey && !s.namesInterBrokerListener() && l.client("PLAINTEXT").name == "":
		return "the brokers use a listener of their own; also set inter.broker.listener.name"
	case othersMayUseIt:
		return ""
	case name != "" && l.client(name).name == "":
		return "there is no listener " + strings.ToUpper(name)
	case (key == "ssl.client.auth" || key == "ssl.keystore.location") && !l.usesTLS():
		return "no listener uses TLS"
	}
	return ""
}

// checkAdvertised rejects an advertised address that would lead to no listener.
func (l *Layout) checkAdvertised() error {
	for name := range pairs(l.spec.Settings[advertisedKey]) {
		switch each := l.client(name); {
		case each.name == "":
			return fmt.Errorf("%s names %s, which is not one of the listeners", advertisedKey, name)
		case slices.Contains(each.ports, 0):
			return fmt.Errorf("%s would not lead to listener %s, which gets a free port; choose its port too", advertisedKey, name)
		}
	}
	return nil
}

// checkPrincipals rejects an ACL for a user who cannot log in.
func (l *Layout) checkPrincipals() error {
	if l.spec.setsKeyWith("sasl.") || l.spec.setsKeyWith("principal") {
		return nil // the settings can add any user
	}
	for _, b := range l.bindings {
		_, name := b.Principal.Split()
		_, declared := l.spec.Users[name]
		hasCertificate := l.usesTLS() && strings.Contains(name, "=")
		needsNoLogin := name == "*" || name == "ANONYMOUS"
		if !declared && !hasCertificate && !needsNoLogin {
			return fmt.Errorf("the ACL for %q would have no effect, because there is no such user", name)
		}
	}
	return nil
}
