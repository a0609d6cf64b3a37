package envconfig

import (
	"net"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// confineOpenController moves the PLAINTEXT controller listener of a single container with SASL to loopback. The startup
// would otherwise reject it, and libraries such as Testcontainers choose that listener for their users.
func (t *translation) confineOpenController() {
	names, listeners := t.controllerNames(), t.endpoints(listenersKey)
	isSingleContainer := t.inImage && !t.hasOthers() && len(names) == 1
	if !isSingleContainer || t.value("gregor.accept.open.controller") != "" {
		return
	}
	at := slices.IndexFunc(listeners, func(e endpoint) bool { return e.name == names[0] })
	hasSASL := slices.ContainsFunc(listeners, func(e endpoint) bool { return t.protocolOf(e.name).SASL() })
	if at < 0 || !hasSASL || t.protocolOf(names[0]) != security.Plaintext || (config.Listener{Host: listeners[at].host}).Loopback() {
		return
	}
	items := t.list(listenersKey)
	items[at] = names[0] + "://" + net.JoinHostPort("127.0.0.1", listeners[at].port)
	source := t.settings[listenersKey].Source
	t.set(listenersKey, strings.Join(items, ","), source)
	t.report(config.SeverityInfo, source, "listener %s needs no login, although clients do, so it listens only on 127.0.0.1; "+
		"before other nodes can join, it needs SASL or client certificates", names[0])
}
