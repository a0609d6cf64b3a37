package channels

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/broker/hostenv"
	"github.com/gregor-kafka/gregor/internal/config"
)

func TestOpenControllerListener(t *testing.T) {
	const base = "node.id=1 process.roles=broker,controller controller.listener.names=C controller.quorum.voters=1@n1:9093 " +
		"inter.broker.listener.name=A listeners=A://n1:9092,C://n1:9093 sasl.enabled.mechanisms=SCRAM-SHA-512 " +
		"sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512 listener.security.protocol.map=A:SASL_PLAINTEXT,B:PLAINTEXT,C:PLAINTEXT,D:SSL "
	f := func(settings string, rejected bool) {
		t.Helper()
		c, report := config.Load(config.Input{Defaults: config.NodeDefaults(), Overrides: strings.Fields(base + settings)})
		cs := New(hostenv.Env{}, slog.New(slog.DiscardHandler), nil)
		listeners, _ := c.Listeners()
		if err := report.Err(); err != nil {
			t.Fatalf("%s: %v", settings, err)
		}
		if err := cs.MakeAuthorizer(c, func() bool { return true }); err != nil {
			t.Fatalf("%s: %v", settings, err)
		}
		if err := cs.checkControllerAccess(c, listeners); (err != nil) != rejected {
			t.Errorf("%s: got %v", settings, err)
		}
	}
	const (
		acls   = "authorizer.class.name=" + config.StandardAuthorizer + " "
		broker = "process.roles=broker node.id=2 listeners=A://n2:9092 "
	)
	f("", true)
	f("listeners=A://n1:9092,C://:9093", true)
	f("listeners=A://n1:9092,B://n1:9094,C://n1:9093", true)
	f("listener.security.protocol.map=A:SASL_SSL,C:SSL", true)
	f("listener.security.protocol.map=A:SSL,C:PLAINTEXT ssl.client.auth=required", true)
	f(acls+"super.users=User:ANONYMOUS", true)
	f(acls+"allow.everyone.if.no.acl.found=true", true)
	f(broker, true)

	f("listeners=A://n1:9092,C://127.0.0.1:9093", false)
	f("listeners=A://n1:9092 controller.quorum.voters=", false)
	f("listener.security.protocol.map=A:PLAINTEXT,C:PLAINTEXT", false)
	f("listener.security.protocol.map=A:SASL_SSL,C:SSL listener.name.c.ssl.client.auth=required", false)
	f(acls+"super.users=User:admin", false)
	f("gregor.accept.open.controller=true", false)
	f(broker+"controller.quorum.voters=1@localhost:9093", false)
	f(broker+"listener.security.protocol.map=A:SASL_SSL,C:SSL", false)

	const bothControllers = "controller.listener.names=C,D listener.name.d.ssl.client.auth=required "
	f(bothControllers+"listeners=A://n1:9092,B://n1:9094,C://n1:9093,D://n1:9095", false)
	f(bothControllers+"listeners=A://n1:9092,C://n1:9093,D://n1:9095", true)
}
