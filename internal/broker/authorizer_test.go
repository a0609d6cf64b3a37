package broker

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker/channels"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

func TestAuthorizationWarnings(t *testing.T) {
	f := func(protocol string, set []string, want ...string) {
		runSecured(t, func(f *securedCluster) {
			f.start(protocol, append(set, withAuthorizer)...)
			for _, text := range want {
				f.wantText(text, f.logged())
			}
			f.wantText(fmt.Sprint([]int{len(want)}), []int{strings.Count(f.logged(), "remedy")})
		})
	}
	const anonymous, everyone = `has full access" listener=L remedy="remove User:ANONYMOUS from`, "resources without an ACL"
	f("SSL", []string{"super.users=User:ANONYMOUS"}, anonymous)
	f("SSL", []string{"super.users=User:ANONYMOUS", "allow.everyone.if.no.acl.found=true"}, anonymous, everyone)
	f("SSL", []string{"super.users=User:ANONYMOUS", "ssl.client.auth=required"})
	f("SASL_SSL", nil, "no client can administer")
}

// A node reports at startup if its own principal is not a super user. The test runs only the startup steps that check this.
func TestNodePrincipalIsChecked(t *testing.T) {
	f := func(protocol, want string, set ...string) {
		runSecured(t, func(f *securedCluster) {
			c, _, err := config.Parse(nil, "", append([]string{
				withAuthorizer, "super.users=User:other", "node.id=1", "controller.quorum.voters=1@n1:9093,2@n2:9093", "controller.listener.names=C", "inter.broker.listener.name=L",
				"listeners=L://localhost:9092,C://localhost:9093", "listener.security.protocol.map=C:SSL,L:" + protocol, "listener.name.c.ssl.client.auth=required",
				"ssl.keystore.type=PEM", "ssl.keystore.location=node", "ssl.truststore.type=PEM", "ssl.truststore.location=ca",
				"sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN", "listener.name.l.plain.sasl.jaas.config=" + plainEntry,
			}, set...))
			f.Must(err)
			b := &Broker{logger: slog.New(slog.NewTextHandler(f, nil)), env: Env{ReadFile: f.readFile}.Complete()}
			b.channels = channels.New(b.env, b.logger, &b.started)
			defer b.stop(context.Background())
			err = b.setUpSecurity(f.Context(), c)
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

var aclNames, aclUsers = []string{"a", "ab", "abc", "b", "*"}, []security.Principal{"User:p", "User:q", acl.WildcardPrincipal}

// listAllows is the reference model: it authorizes reads and writes of topics by the rules in the documentation of package acl.
func listAllows(list []acl.Binding, principal security.Principal, a acl.Action) (allowed bool) {
	for _, b := range list {
		covers := b.Name == a.Name || b.Kind == acl.Literal && b.Name == "*" || b.Kind == acl.Prefixed && strings.HasPrefix(a.Name, b.Name)
		if !covers || b.Principal != principal && b.Principal != acl.WildcardPrincipal || b.Operation != a.Operation && b.Operation != acl.All {
			continue
		}
		if b.Permission == acl.Deny {
			return false
		}
		allowed = true
	}
	return allowed
}

// wantACLs checks that the broker has exactly these ACLs and agrees with the model.
func (f *securedCluster) wantACLs(list []acl.Binding, b *Broker) {
	f.Helper()
	if count, _ := b.channels.Authorizer.Counts(); count != len(list) {
		f.Fatalf("node %d: got %d ACLs, want %d", b.NodeID(), count, len(list))
	}
	for _, principal := range aclUsers[:2] {
		for _, name := range aclNames {
			for _, op := range []acl.Operation{acl.Read, acl.Write} {
				a := acl.Action{Operation: op, Type: acl.Topic, Name: name}
				if got := b.channels.Authorizer.Allows(&security.Caller{Principal: principal}, a); got != listAllows(list, principal, a) {
					f.Fatalf("node %d, %s, %v: got %t under %v", b.NodeID(), principal, a, got, list)
				}
			}
		}
	}
}

// changeACLs adds or removes one random ACL, and returns the updated list.
func (f *securedCluster) changeACLs(list []acl.Binding, b *Broker, rng *rand.Rand) []acl.Binding {
	if len(list) > rng.IntN(30) {
		i := rng.IntN(len(list))
		x := list[i]
		_, err := b.controller.DeleteACLs(f.Context(), []acl.Filter{{
			Type: x.Type, Kind: x.Kind, Name: &x.Name, Principal: new(string(x.Principal)), Operation: x.Operation, Permission: x.Permission,
		}})
		f.Must(err)
		return slices.Delete(list, i, i+1)
	}
	x := acl.Binding{
		Type: acl.Topic, Kind: acl.Literal + acl.PatternType(rng.IntN(2)), Name: aclNames[rng.IntN(len(aclNames))],
		Principal: aclUsers[rng.IntN(len(aclUsers))], Host: "*", Operation: acl.All + acl.Operation(rng.IntN(3)), Permission: min(acl.Allow, acl.Deny+acl.Permission(rng.IntN(4))),
	}
	_, err := b.controller.CreateACLs(f.Context(), []acl.Binding{x})
	f.Must(err)
	if slices.Contains(list, x) {
		return list
	}
	return append(list, x)
}

// Every node enforces the current ACLs. Node 1 is the only voter and restarts in each round. Node 2 misses few or many
// changes. Node 3 joins after the start of the metadata log has been deleted.
func TestACLsThroughRestartsAndSnapshots(t *testing.T) {
	runSecured(t, func(f *securedCluster) {
		start := func(id int) *Broker {
			set := []string{
				withAuthorizer, "super.users=User:ANONYMOUS", "controller.quorum.voters=1@n1:9093", "controller.listener.names=C", "inter.broker.listener.name=L",
				"metadata.log.max.record.bytes.between.snapshots=4096",
			}
			if id == 1 {
				set = append(set, "listeners=L://n1:9092,C://n1:9093")
			}
			b, err := f.tryStart(id, "PLAINTEXT,C:PLAINTEXT", set...)
			f.Must(err)
			return b
		}
		seed := rand.Uint64()
		t.Log("seed", seed)
		rng, voter, list := rand.New(rand.NewPCG(seed, 0)), start(1), []acl.Binding(nil)
		change := func(count int) {
			for range count {
				list = f.changeACLs(list, voter, rng)
				f.wantACLs(list, voter)
			}
		}
		for _, away := range []int{0, 3, 150, 10, 237} {
			change(away)
			other := start(2)
			f.wantACLs(list, other)
			change(20)
			time.Sleep(time.Second)
			f.wantACLs(list, other)
			f.Stop(2)
			f.Stop(1)
			voter = start(1)
			f.wantACLs(list, voter)
		}
		f.wantACLs(list, start(3))
		files, err := f.Node(3).Disk.ReadDir("/data/__cluster_metadata-0")
		f.Must(err)
		if listed := fmt.Sprint(files); !strings.Contains(listed, ".checkpoint") || strings.Contains(listed, "00000000000000000000.log") {
			t.Errorf("node 3 did not start from a snapshot: %s", listed)
		}
	})
}
