package broker

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/config"
)

func TestWarningsOfRights(t *testing.T) {
	f := func(protocol string, set []string, want ...string) {
		inFort(t, func(f *fort) {
			f.start(protocol, append(set, withAuthorizer)...)
			for _, text := range want {
				f.want(text, f.logged())
			}
			f.want(fmt.Sprint([]int{len(want)}), []int{strings.Count(f.logged(), "remedy")})
		})
	}
	const anonymous, everyone = `may do everything" listener=L remedy="take User:ANONYMOUS out`, "with what has no ACL"
	f("SSL", []string{"super.users=User:ANONYMOUS"}, anonymous)
	f("SSL", []string{"super.users=User:ANONYMOUS", "allow.everyone.if.no.acl.found=true"}, anonymous, everyone)
	f("SSL", []string{"super.users=User:ANONYMOUS", "ssl.client.auth=required"})
	f("SASL_SSL", nil, "nobody can administer")
}

// The first steps of a start say all that there is to say.
func TestRightsOfNodes(t *testing.T) {
	f := func(protocol, want string, set ...string) {
		inFort(t, func(f *fort) {
			c, _, err := config.Parse(nil, "", append([]string{
				withAuthorizer, "super.users=User:other", "node.id=1", "controller.quorum.voters=1@n1:9093,2@n2:9093", "controller.listener.names=C", "inter.broker.listener.name=L",
				"listeners=L://localhost:9092,C://localhost:9093", "listener.security.protocol.map=C:SSL,L:" + protocol, "listener.name.c.ssl.client.auth=required",
				"ssl.keystore.type=PEM", "ssl.keystore.location=node", "ssl.truststore.type=PEM", "ssl.truststore.location=ca",
				"sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN", "listener.name.l.plain.sasl.jaas.config=" + plainEntry,
			}, set...))
			f.must(err)
			b := &Broker{logger: slog.New(slog.NewTextHandler(f, nil)), world: World{ReadFile: f.readFile}.complete()}
			defer b.stop(context.Background())
			if err = b.makeAuthorizer(f.Context(), c); err == nil {
				err = b.secure(f.Context(), c)
			}
			if got := fmt.Sprint(f.logged(), err); !strings.Contains(got, want) || want == "" && got != "<nil>" {
				t.Errorf("%s %v: got %s, want %s", protocol, set, got, want)
			}
		})
	}
	f("SSL", "super.users is empty", "super.users=")
	f("SSL", `listener=C principal="User:CN=node"`)
	f("SSL", "listener=L principal=User:ANONYMOUS")
	f("PLAINTEXT", "listener=L principal=User:ANONYMOUS")
	f("SSL", "listener=L principal=User:NODE", "ssl.client.auth=requested", "ssl.principal.mapping.rules=RULE:CN=(.*)/$1/U")
	f("SASL_SSL", "listener=L principal=User:admin")
	f("SASL_SSL", "", "super.users=User:admin;User:CN=node")
}
