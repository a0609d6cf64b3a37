package envconfig

import (
	"cmp"
	"net"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// confineOpenController moves the open controller listener of a single container to loopback, if its clients have to log in.
// The startup would otherwise reject it, and libraries such as Testcontainers choose that listener for their users.
func (t *translation) confineOpenController() {
	names, listeners := t.controllerNames(), t.endpoints(listenersKey)
	isSingleContainer := t.inImage && !t.hasOthers() && len(names) == 1
	if !isSingleContainer || t.value("gregor.accept.open.controller") != "" {
		return
	}
	at := slices.IndexFunc(listeners, func(e endpoint) bool { return e.name == names[0] })
	if at < 0 || !t.isOpen(listeners[at]) || (config.Listener{Host: listeners[at].host}).Loopback() {
		return
	}
	clients := slices.Concat(listeners[:at], listeners[at+1:])
	hasSASL := slices.ContainsFunc(clients, func(e endpoint) bool { return t.protocolOf(e.name).SASL() })
	allNeedLogin := len(clients) > 0 && !slices.ContainsFunc(clients, t.isOpen)
	if !hasSASL && !allNeedLogin {
		return
	}
	items := t.list(listenersKey)
	items[at] = names[0] + "://" + net.JoinHostPort("127.0.0.1", listeners[at].port)
	source := t.settings[listenersKey].Source
	t.set(listenersKey, strings.Join(items, ","), source)
	t.report(config.SeverityInfo, source, "listener %s needs no login, although clients do, so it listens only on 127.0.0.1; "+
		"before other nodes can join, it needs SASL or client certificates", names[0])
}

// isOpen reports whether a listener accepts clients without a login.
func (t *translation) isOpen(e endpoint) bool {
	const key = "ssl.client.auth"
	needsCertificate := cmp.Or(t.value(listenerKey(e.name, key)), t.value(key)) == "required"
	protocol := t.protocolOf(e.name)
	return protocol == security.Plaintext || protocol == security.SSL && !needsCertificate
}
