package config

import (
	"cmp"
	"strings"
)

// WithoutEffect returns the reason why a dynamic value of a key changes nothing on a running node. It returns "" if the
// value takes effect or is rejected. For a key with a listener prefix, it assumes that the listener exists; see
// ListenerOf.
func (b *Broker) WithoutEffect(scope Scope, name string) string {
	k, known := Lookup(scope, name)
	switch {
	case scope == ScopeBroker && (name == providersKey || strings.HasPrefix(name, providersKey+".")):
		return "config providers are read from server.properties only"
	case !known:
		return "the key is unknown"
	case k.Old():
		return "the key belongs to an older Kafka release"
	case k.Ignored != nil:
		return "gregor ignores the key because " + k.Ignored.Because
	case k.Name == "sasl.kerberos.service.name" || k.Name == "sasl.login.refresh.window.factor":
		return "the key is read from server.properties only"
	case k.Name == "num.recovery.threads.per.data.dir":
		return "the key is read at the next startup"
	case (k.Name == "flush.ms" || k.Name == "log.flush.interval.ms") && b.IsBroker() && b.flusherIsOff():
		return "log.flush.scheduler.interval.ms in server.properties switches the flusher off"
	}
	return ""
}

func (b *Broker) flusherIsOff() bool {
	const key = "log.flush.scheduler.interval.ms"
	return b.IsSet(key) && b.Milliseconds(key) == Never
}

// ListenerOf splits a broker key of the form listener.name.NAME.KEY into the listener and the key, without a SASL mechanism. For any
// other key the listener is "".
func ListenerOf(name string) (listener, key string) {
	key, scoped := listenerBase(name)
	if !scoped {
		return "", name
	}
	listener, _, _ = strings.Cut(strings.TrimPrefix(name, "listener.name."), ".")
	return listener, key
}

// CheckPrincipalBuilders rejects a principal.builder.class other than Kafka's default for any listener.
func (b *Broker) CheckPrincipalBuilders() error {
	listeners, err := b.WithOwn(nil).Listeners()
	for _, l := range listeners {
		err = cmp.Or(err, b.checkChannel(l.Name))
	}
	return err
}
