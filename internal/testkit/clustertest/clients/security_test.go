package clients

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// binding parses "USER OPERATION RESOURCE HOST".
func (f *fixture) binding(permission acl.Permission, text string) acl.Binding {
	f.Helper()
	words := strings.Fields(text)
	list, err := admin.ParseBindings(words[0], words[1], words[2])
	f.must(err)
	list[0].Host, list[0].Permission = words[3], permission
	return list[0]
}

func TestParseBindings(t *testing.T) {
	f := &fixture{T: t}
	list, err := admin.ParseBindings("alice", "read,write", "group:app-*")
	f.must(err)
	prefix := acl.Pattern{Type: acl.Group, Kind: acl.Prefixed, Name: "app-"}
	f.equal(list, []acl.Binding{{Pattern: prefix, Principal: "User:alice", Operation: acl.Read}, {Pattern: prefix, Principal: "User:alice", Operation: acl.Write}})
	f.equal(f.binding(acl.Allow, "a all topic:* *").Pattern, acl.Pattern{Type: acl.Topic, Kind: acl.Literal, Name: "*"})
	f.equal(f.binding(acl.Allow, "a all cluster *").Name, acl.ClusterName)
	f.equal(f.binding(acl.Allow, "Role:ops all cluster *").Principal, security.Principal("Role:ops"))
	f.fails(errorOf(admin.ParseBindings("a", "read", "topic")), nil, "has no name")
	f.fails(errorOf(admin.ParseBindings("a", "read", "queue:q")), nil, "queue")
	f.fails(errorOf(admin.ParseBindings("a", "read,eat", "topic:t")), nil, "eat")
}

func TestACLs(t *testing.T) {
	withCluster(t, 1, "super.users=User:ANONYMOUS authorizer.class.name="+config.StandardAuthorizer, func(f *fixture) {
		ctx := f.Context()
		allow, deny := f.binding(acl.Allow, "alice read topic:or* *"), f.binding(acl.Deny, "* all topic:orders 10.0.0.0/8")
		f.must(f.admin.AddACL(ctx, allow))
		f.must(f.admin.AddACL(ctx, deny))
		f.fails(f.admin.AddACL(ctx, f.binding(acl.Allow, "bob read topic:t 10.0.0.0/33")), nil, "CIDR")
		list, err := f.admin.ListACLs(ctx)
		f.must(err)
		f.equal(len(list), 2)
		list, err = f.admin.ListACLs(ctx, "bob")
		f.must(err)
		f.equal(list, []admin.ACL{{Binding: deny}})

		for question, want := range map[string]string{
			"alice describe topic:orders 192.0.2.1": "allowed: " + allow.String(),
			"alice read topic:orders *":             "allowed: " + allow.String() + " (pass --host",
			"alice read topic:orders 10.1.2.3":      "denied, unless the principal is a super user: " + deny.String(),
			"alice write topic:orders 192.0.2.1":    "denied, unless the principal is a super user: none of the ACLs",
			"alice read group:g 192.0.2.1":          "denied, unless the principal is a super user or allow.everyone",
		} {
			d, err := f.admin.ExplainACL(ctx, f.binding(acl.Allow, question))
			if err != nil || !strings.HasPrefix(d.Why, want) || d.Allowed != strings.HasPrefix(want, "allowed") {
				f.Errorf("%s: got %+v and %v, want %q", question, d, err, want)
			}
		}
		for _, question := range []string{"a all topic:t *", "a read topic:t* *", "a read topic:t 10.0.0.0/8"} {
			f.fails(errorOf(f.admin.ExplainACL(ctx, f.binding(acl.Allow, question))), nil, "can only explain")
		}

		f.must(f.admin.RemoveACL(ctx, allow))
		f.fails(f.admin.RemoveACL(ctx, allow), nil, "no such ACL")
	})
}

func TestSecurityFeaturesThatAreOff(t *testing.T) {
	withCluster(t, 1, "", func(f *fixture) {
		f.fails(errorOf(f.admin.ListACLs(f.Context())), kerr.SecurityDisabled, "SECURITY_DISABLED")
		f.fails(f.admin.RemoveACL(f.Context(), f.binding(acl.Allow, "a read topic:t *")), kerr.SecurityDisabled, "")
		f.fails(errorOf(f.admin.ListTokens(f.Context(), false)), kerr.DelegationTokenRequestNotAllowed, "")
	})
}

func TestUsers(t *testing.T) {
	withCluster(t, 1, "", func(f *fixture) {
		ctx, password := f.Context(), security.Hide("pencil")
		both := []scram.Mechanism{scram.SHA256, scram.SHA512}
		want := []admin.Credential{{User: "alice", Mechanism: "SCRAM-SHA-256", Iterations: 4096}, {User: "alice", Mechanism: "SCRAM-SHA-512", Iterations: 4096}}
		set, err := f.admin.SetPassword(ctx, "alice", password, both, 4096)
		f.must(err)
		f.equal(set, want)
		list, err := f.admin.ListUsers(ctx)
		f.must(err)
		f.equal(list, want)
		f.fails(errorOf(f.admin.SetPassword(ctx, "bob", password, both, 1)), nil, "want 4096 to 16384")
		f.fails(errorOf(f.admin.ListUsers(ctx, "bob")), kerr.ResourceNotFound, `user "bob"`)

		f.must(errorOf(f.admin.RemoveUser(ctx, "alice", both[:1])))
		removed, err := f.admin.RemoveUser(ctx, "alice", both)
		f.must(err)
		f.equal(removed, []admin.Credential{{User: "alice", Mechanism: "SCRAM-SHA-512"}})
		f.fails(errorOf(f.admin.RemoveUser(ctx, "alice", both)), nil, "has no credential")
	})
}

func TestQuotas(t *testing.T) {
	withCluster(t, 1, "", func(f *fixture) {
		ctx := f.Context()
		entity := func(args ...string) admin.QuotaEntity {
			e, rest := admin.CutQuotaEntity(append(args, "other"))
			f.equal(rest, []string{"other"})
			return e
		}
		listed := func(filter ...string) (lines []string) {
			list, err := f.admin.ListQuotas(ctx, entity(filter...))
			f.must(err)
			for _, q := range list {
				lines = append(lines, fmt.Sprint(strings.Join(q.Names(), "/"), " ", q.Key, "=", q.Value))
			}
			return lines
		}
		produce, consume := admin.QuotaValue{Key: "producer_byte_rate", Value: 1000}, admin.QuotaValue{Key: "consumer_byte_rate", Value: 2000}
		alter := func(e admin.QuotaEntity, set []admin.QuotaValue, remove []string) error {
			plan, err := f.admin.PlanQuotas(ctx, e, set, remove)
			if err != nil {
				return err
			}
			return f.admin.AlterQuotas(ctx, plan)
		}
		set := func(e admin.QuotaEntity, values ...admin.QuotaValue) error { return alter(e, values, nil) }
		remove := func(e admin.QuotaEntity, keys ...string) error { return alter(e, nil, keys) }
		f.must(set(entity("User:alice"), produce, consume))
		f.must(set(entity("user:*", "client-id:app"), produce))
		f.equal(listed(), []string{"*/app/ producer_byte_rate=1000", "alice// consumer_byte_rate=2000", "alice// producer_byte_rate=1000"})
		f.equal(listed("user:*"), []string{"*/app/ producer_byte_rate=1000"})

		f.fails(set(entity("ip:192.0.2.1"), produce), kerr.InvalidRequest, "producer_byte_rate")
		f.fails(remove(entity("client-id:app"), produce.Key), nil, "has no quota")
		f.fails(remove(entity("user:alice"), consume.Key, "typo"), nil, `has no quota "typo"`)
		f.must(remove(entity("user:alice"), produce.Key))
		f.equal(listed("user:alice"), []string{"alice// consumer_byte_rate=2000"})
	})
}

const plainModule = "sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required "

// withSASL runs test against a broker that requires SASL PLAIN. The fixture's client is authenticated as alice.
func withSASL(t *testing.T, tokenKey string, test func(*fixture)) {
	bubble.Test(t, func(t *testing.T) {
		f := &fixture{T: t, cluster: gregortest.NewCluster(t, 1,
			gregortest.Set("listeners=SASL_PLAINTEXT://broker1:9092"), gregortest.Set("sasl.enabled.mechanisms=PLAIN"),
			gregortest.Set("listener.name.sasl_plaintext.plain."+plainModule+`user_alice="pencil";`), gregortest.Set("delegation.token.secret.key="+tokenKey))}
		f.admin = f.connect(f.plainConfig("pencil"))
		test(f)
	})
}

func (f *fixture) configFile(lines ...string) string {
	path := filepath.Join(f.TempDir(), "client.properties")
	f.must(os.WriteFile(path, []byte(strings.Join(lines, "\n")), 0o600))
	return path
}

func (f *fixture) plainConfig(password string) string {
	return f.configFile("security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", plainModule+`username="alice" password="`+password+`";`)
}

func TestConnectNamesTheWrongSetting(t *testing.T) {
	withSASL(t, "", func(f *fixture) {
		connect := func(file string) error { return errorOf(admin.Connect(f.Context(), f.brokers(file))) }
		f.fails(connect(f.plainConfig("wrong")), kerr.SaslAuthenticationFailed, "check the credentials in sasl.jaas.config")
		f.fails(connect(f.configFile("security.protocol=TLS")), nil, "security.protocol=TLS: want")
		f.fails(connect(f.configFile("security.protocol=SASL_PLAINTEXT")), nil, "sasl.mechanism is not set")
		f.fails(connect(filepath.Join(f.TempDir(), "missing")), fs.ErrNotExist, "--command-config")
		f.fails(connect(""), nil, "check security.protocol")
		f.fails(errorOf(f.admin.CreateToken(f.Context(), admin.TokenOptions{})), kerr.DelegationTokenAuthDisabled, "delegation.token.secret.key")
	})
}

func TestTokens(t *testing.T) {
	withSASL(t, "key", func(f *fixture) {
		ctx, now := f.Context(), func() time.Time { return time.Now().Truncate(time.Millisecond) }
		created, err := f.admin.CreateToken(ctx, admin.TokenOptions{Owner: "carol", Renewers: []string{"bob", "alice"}, Lifetime: time.Hour})
		f.must(err)
		if created.HMAC == security.Hidden || created.HMAC == "" {
			f.Errorf("a new token has the HMAC %q, want the secret", created.HMAC)
		}
		want := admin.Token{
			ID: created.ID, Owner: "User:carol", Requester: "User:alice", Renewers: []string{"User:bob", "User:alice"},
			Issued: now(), Expires: now().Add(time.Hour), Latest: now().Add(time.Hour), HMAC: created.HMAC,
		}
		f.equal(created, &want)
		listed := func(withSecrets bool, users ...string) []admin.Token {
			list, err := f.admin.ListTokens(ctx, withSecrets, users...)
			f.must(err)
			return list
		}
		f.equal(listed(true, "bob"), []admin.Token{want})
		f.equal(listed(true, "dave"), []admin.Token{})
		want.HMAC = security.Hidden
		f.equal(listed(false), []admin.Token{want})

		renewed, err := f.admin.RenewToken(ctx, created.ID, 10*time.Minute)
		f.must(err)
		want.Expires = now().Add(10 * time.Minute)
		f.equal(renewed, &want)

		f.must(errorOf(f.admin.ExpireToken(ctx, created.ID, 0)))
		f.equal(listed(false), []admin.Token{})
		f.fails(errorOf(f.admin.RenewToken(ctx, created.ID, 0)), nil, "no token has that ID")
	})
}
