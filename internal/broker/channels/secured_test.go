package channels

import (
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/config"
)

func TestIsSecured(t *testing.T) {
	f := func(settings string, want bool) {
		t.Helper()
		c, _ := config.Load(config.Input{Defaults: config.NodeDefaults(), Overrides: strings.Fields(settings)})
		if _, err := c.Listeners(); err != nil {
			t.Fatal(err)
		}
		if got := isSecured(c); got != want {
			t.Errorf("%s: got %v, want %v", settings, got, want)
		}
	}
	f("listeners=PLAINTEXT://:9092", false)
	f("listeners=PLAINTEXT://:9092 authorizer.class.name="+config.StandardAuthorizer, true)
	f("listeners=PLAINTEXT://:9092,SASL_PLAINTEXT://:9094", true)
	f("listeners=SSL://:9092 ssl.client.auth=requested", false)
	f("listeners=SSL://:9092 ssl.client.auth=required", true)

	const quorum = " node.id=1 controller.quorum.voters=1@a:9093 controller.listener.names=C listener.security.protocol.map=L:PLAINTEXT,C:"
	f("process.roles=broker,controller listeners=L://:9092,C://:9093 inter.broker.listener.name=L"+quorum+"SASL_SSL", false)
	f("process.roles=controller listeners=C://:9093"+quorum+"SASL_SSL", true)
	f("process.roles=controller listeners=C://:9093"+quorum+"PLAINTEXT", false)
}
