package channels

import (
	"fmt"
	"time"

	"github.com/gregor-kafka/gregor/internal/human"
	"github.com/gregor-kafka/gregor/internal/problem"
)

// Problems describes the listeners that do not use their configured stores or credentials, and those whose certificate has
// expired. It never waits for a reload.
func (cs *Set) Problems() (list []problem.Problem) {
	for _, ch := range cs.list {
		if err := ch.tlsFailure.Load(); err != nil {
			cause := fmt.Sprintf("listener %s keeps its previous TLS certificates, because the configured ones cannot be loaded: %s", ch.Name, human.ErrorLine(*err))
			list = append(list, problem.New(cause, "correct the keystore and truststore before this node restarts, "+
				"because it would then fail to start or to connect to the other nodes; see docs/security.md"))
		}
		if end := ch.expiry(); !end.IsZero() && time.Now().After(end) {
			cause := fmt.Sprintf("the TLS certificate of listener %s expired at %s, so clients reject it", ch.Name, end.UTC().Format(time.RFC3339))
			list = append(list, problem.New(cause, "replace the keystore; no restart is needed"))
		}
		if err := ch.saslFailure.Load(); err != nil {
			cause := fmt.Sprintf("listener %s keeps its previous SASL configuration, because the new one cannot be applied: %s", ch.Name, human.ErrorLine(*err))
			list = append(list, problem.New(cause, "correct the configuration before this node restarts"))
		}
	}
	return list
}

// expiry returns when the certificate in use expires, or the zero time if the channel has none.
func (ch *Channel) expiry() time.Time {
	if now := ch.TLS.Load(); now != nil {
		return now.NotAfter()
	}
	return time.Time{}
}
