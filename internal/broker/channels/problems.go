package channels

import (
	"fmt"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/problem"
)

// Problems describes the listeners that do not use their configured stores or credentials, and those whose certificates
// are not valid now. It never waits for a reload.
func (cs *Set) Problems() (list []problem.Problem) {
	for _, ch := range cs.list {
		if err := ch.tlsFailure.Load(); err != nil {
			cause := fmt.Sprintf("listener %s keeps its previous TLS certificates, because the configured ones cannot be loaded: %s", ch.Name, human.ErrorLine(*err))
			list = append(list, problem.ReloadFailed.New(cause, "correct the keystore and truststore before this node restarts, "+
				"because it would then fail to start or to connect to the other nodes; see docs/security.md"))
		}
		list = append(list, ch.validityProblems(time.Now())...)
		list = append(list, ch.providerProblems()...)
		if err := ch.saslFailure.Load(); err != nil {
			cause := fmt.Sprintf("listener %s keeps its previous SASL configuration, because the new one cannot be applied: %s", ch.Name, human.ErrorLine(*err))
			list = append(list, problem.ReloadFailed.New(cause, "correct the configuration before this node restarts"))
		}
	}
	return list
}

func (ch *Channel) providerProblems() []problem.Problem {
	if ch.SASL == nil {
		return nil
	}
	err := ch.SASL.ProviderFailure()
	if err == nil {
		return nil
	}
	cause := fmt.Sprintf("listener %s verifies tokens with the last known signing keys, because they cannot be refreshed: %s",
		ch.Name, human.ErrorLine(err))
	return []problem.Problem{problem.SigningKeysStale.New(cause, "check the identity provider and the network")}
}

func (ch *Channel) validityProblems(now time.Time) (list []problem.Problem) {
	stores := ch.TLS.Load()
	if stores == nil {
		return nil
	}
	at := func(t time.Time) string { return t.UTC().Format(time.RFC3339) }
	if end := stores.NotAfter(); !end.IsZero() && now.After(end) {
		cause := fmt.Sprintf("the TLS certificate of listener %s expired at %s, so clients reject it", ch.Name, at(end))
		list = append(list, problem.CertificateInvalid.New(cause, "replace the keystore; no restart is needed"))
	}
	if start := stores.NotBefore(); now.Before(start) {
		cause := fmt.Sprintf("the TLS certificate of listener %s is not valid before %s, so clients reject it", ch.Name, at(start))
		list = append(list, problem.CertificateInvalid.New(cause, "check this node's clock, or put the previous keystore back; no restart is needed"))
	}
	if ca := stores.LastCA(); ca != nil && now.After(ca.NotAfter) {
		cause := fmt.Sprintf("the CA %q in the truststore of listener %s expired at %s, so this node rejects the certificates that it has signed",
			ca.Subject, ch.Name, at(ca.NotAfter))
		list = append(list, problem.CertificateInvalid.New(cause, "add a valid CA to the truststore, and replace those certificates; no restart is needed"))
	}
	return list
}

// expiry returns when the certificate in use or the CA of its peers expires, or the zero time if the channel has neither.
func (ch *Channel) expiry() time.Time {
	stores := ch.TLS.Load()
	if stores == nil {
		return time.Time{}
	}
	end := stores.NotAfter()
	if ca := stores.LastCA(); ca != nil && (end.IsZero() || ca.NotAfter.Before(end)) {
		return ca.NotAfter
	}
	return end
}
