package console

import (
	"context"
	"html"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

const viewsAuthorizer = "allow.everyone.if.no.acl.found=true authorizer.class.name=" + config.StandardAuthorizer

func (f *fixture) viewsAddACL(permission acl.Permission, user, operations, resource string) {
	f.Helper()
	bindings, err := admin.ParseBindings(user, operations, resource)
	f.must(err)
	for _, b := range bindings {
		b.Host, b.Permission = acl.Wildcard, permission
		f.must(f.admin.AddACL(f.Context(), b))
	}
	time.Sleep(time.Second)
}

func (f *fixture) viewsSetQuota(key string, value float64, entity ...string) {
	f.Helper()
	parts, _ := admin.CutQuotaEntity(entity)
	plan, err := f.admin.PlanQuotas(f.Context(), parts, []admin.QuotaValue{{Key: key, Value: value}}, nil)
	f.must(err)
	f.must(f.admin.AlterQuotas(f.Context(), plan))
	time.Sleep(time.Second)
}

// viewsRawClient returns a client that accepts any client ID and request version, which franz-go does not.
func (f *fixture) viewsRawClient(clientID string) *peer.Client {
	c := peer.New(peer.Options{ClientID: clientID, Dial: func(ctx context.Context) (net.Conn, error) { return f.cluster.Dial(ctx, "tcp", f.cluster.Addrs()[0]) }})
	f.Cleanup(func() { c.Close() })
	return c
}

// viewsLink returns the query of the first link to a page.
func (r response) viewsLink(path string) url.Values {
	r.f.Helper()
	m := regexp.MustCompile(`href="` + path + `\?([^"]*)"`).FindStringSubmatch(r.body)
	if m == nil {
		r.f.Fatalf("%s has no link to %s", r.target, path)
	}
	query, err := url.ParseQuery(html.UnescapeString(m[1]))
	r.f.must(err)
	return query
}

func TestACLsPage(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.page("acls").shows("This cluster has no authorizer", "authorizer.class.name=").hides("Add ACL")
		f.viewsEqual(strings.TrimSpace(f.page("acls?format=json").body), "[]")
	})
	withConsole(t, 1, viewsAuthorizer, func(f *fixture) {
		f.page("acls").shows("No ACLs", "Add ACL")
		f.viewsAddACL(acl.Allow, "alice", "read,write", "topic:orders")
		f.viewsAddACL(acl.Deny, "bob", "read", "group:billing-*")
		f.page("acls").shows("User:alice Allow Write Topic orders * Remove", "User:bob Deny Read Group billing- prefix *")
		f.viewsEqual(f.page("acls?q=User:bob").hides("alice").viewsLink("remove-acl"), url.Values{"principal": {"User:bob"}, "host": {"*"},
			"operation": {"Read"}, "permission": {"Deny"}, "resourceType": {"Group"}, "resourceName": {"billing-"}, "patternType": {"Prefixed"}})
		var twin []map[string]string
		f.json("acls?q=topic:orders", &twin)
		f.viewsEqual([]any{len(twin), twin[0]["principal"]}, []any{2, "User:alice"})
		f.open(func(o *Options) { o.Changes = false })
		f.page("acls").hides("Remove", "Add ACL", "Change")
	})
}

func TestQuotasPage(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.page("quotas").shows("No quotas", "gregor quotas set")
		f.viewsSetQuota("producer_byte_rate", 10<<20, "user:alice")
		f.viewsSetQuota("request_percentage", 12.5, "user:*", "client-id:backfill")
		f.viewsSetQuota("connection_creation_rate", 20, "ip:10.0.0.7")
		f.page("quotas").shows("alice – – producer_byte_rate 10485760 B/s (10.0 MiB/s)", "default backfill – request_percentage 12.5 % of a thread", "– – 10.0.0.7")
		f.viewsEqual(f.page("quotas?q=backfill").viewsLink("set-quota"), url.Values{"user": {"*"}, "client-id": {"backfill"}})
		var twin []admin.Quota
		f.json("quotas", &twin)
		want, err := f.admin.ListQuotas(f.Context(), nil)
		f.must(err)
		f.viewsEqual(twin, want)
	})
}

func TestViewsWithoutPermissions(t *testing.T) {
	withConsole(t, 1, viewsAuthorizer, func(f *fixture) {
		for _, name := range []string{"open", "listed", "secret"} {
			f.createTopic(name, 1)
			f.viewsFill(name, time.Hour, 10)
			f.viewsCommit("reads-"+name, name, 3)
		}
		f.viewsCommit("private", "open", 1)
		f.transactionsBegin("hidden-id", "open", 0)
		f.viewsAddACL(acl.Allow, "ANONYMOUS", "describe", "topic:listed")
		f.viewsAddACL(acl.Allow, "alice", "all", "topic:secret")
		f.viewsAddACL(acl.Allow, "alice", "all", "group:private")
		f.viewsAddACL(acl.Allow, "alice", "all", "transactional-id:*")

		f.page("groups").shows("reads-open classic Empty open 0 8 1 hour", "reads-listed classic Empty listed 0 7 –", "TOPIC_AUTHORIZATION_FAILED",
			"private classic Empty – – – not counted: any partition", "GROUP_AUTHORIZATION_FAILED", "reads-secret classic Empty – 0 – not counted: topics that")
		f.page("group?id=reads-listed").shows("Some values are unknown", "Lag 7 Time lag –")
		f.get("group?id=private").hasStatus(http.StatusForbidden)
		f.get("topic?name=secret").hasStatus(http.StatusForbidden)
		f.page("topic?name=listed").shows("Offsets 10")
		f.get("topic-configs?name=listed").hasStatus(http.StatusForbidden).shows("needs the permission DescribeConfigs", "Messages")
		// A transaction whose ID the user may not see must not be reported as hanging.
		f.page("transactions").shows("holds the last stable offset coordinator unknown", "Transactional IDs – Open – Blocked partitions ≥ 1 Hanging unknown", "cannot tell whether transactions hang").hides("hidden-id", "abort")

		f.viewsAddACL(acl.Allow, "ANONYMOUS", "ClusterAction", "cluster")
		f.page("topics").shows("Some sizes are unknown", "listed ≤ 10 1 1 – –").hides("secret")
		f.get("acls").hasStatus(http.StatusForbidden)
	})
}

func TestViewsWithUntrustedNames(t *testing.T) {
	withConsole(t, 1, viewsAuthorizer, func(f *fixture) {
		const prefix, shown = "<script>\"'&=\u202e\x1b", `<script>"'&=\u202e\x1b`
		name := prefix + "\xff" + strings.Repeat("é", 16_000)
		f.createTopic("t", 1)
		f.viewsCommit(name, "t", 0)
		join := &kmsg.JoinGroupRequest{Group: name, SessionTimeoutMillis: 60_000, RebalanceTimeoutMillis: 60_000, InstanceID: &name,
			ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: name}}}
		_, err := f.viewsRawClient(name).Request(f.Context(), join, 5)
		f.must(err)
		f.transactionsBegin(name[:16_000], "t", 0)
		f.viewsAddACL(acl.Allow, name, "read", "group:"+name+"x")
		f.viewsSetQuota("producer_byte_rate", 1, "user:"+name, "client-id:"+name)
		time.Sleep(15 * time.Second)

		id := f.page("groups").viewsLink("group").Get("id")
		f.page(urlOf("group", "id", id)).shows("Members 1", "static, instance "+shown, "Lag "+shown)
		for _, target := range []string{"groups", urlOf("group", "id", id), "topic?name=t", "transactions", "acls", "quotas"} {
			p := f.page(target).shows(shown)
			if strings.Contains(p.body, "<script>") || strings.ContainsAny(p.body, "\u202e\x1b") || !utf8.ValidString(p.body) {
				f.Errorf("%.20s contains the name without escapes", target)
			}
			if n := len(p.text()); n > 3000 {
				f.Errorf("%.20s shows %d bytes of text, so it does not shorten the name", target, n)
			}
			var twin any
			f.json(target, &twin)
		}
	})
}

func TestHiddenGroupsAndTransactionsAreNotAbsent(t *testing.T) {
	withConsole(t, 1, viewsAuthorizer, func(f *fixture) {
		const hidesGroups, hidesIDs = "only the groups that this user may describe", "only the transactional IDs that this user may describe"
		f.createTopic("orders", 1)
		f.must(f.transactionsBegin("checkout", "orders", 0).EndTransaction(f.Context(), kgo.TryCommit))
		var offsets kadm.Offsets
		offsets.AddOffset("orders", 0, 1, -1)
		f.must(kadm.NewClient(f.client()).CommitAllOffsets(f.Context(), "billing", offsets))
		groupPages := []string{"groups", "topic?name=orders", "partition?topic=orders&partition=0"}
		for _, target := range groupPages {
			f.page(target).shows("billing").hides(hidesGroups)
		}
		f.page("transactions").shows("checkout").hides(hidesIDs)

		for _, resource := range []string{"group:billing", "transactionalid:checkout", "cluster"} {
			f.viewsAddACL(acl.Allow, "alice", "describe", resource)
		}
		time.Sleep(2 * time.Minute) // until the lists are loaded again
		for _, target := range groupPages {
			f.page(target).shows(hidesGroups).hides("billing classic", "No group subscribes", "No group has an offset")
		}
		f.page("transactions").shows(hidesIDs).hides("checkout")
		f.get("group?id=billing").hasStatus(http.StatusForbidden).shows(`group "billing": GROUP_AUTHORIZATION_FAILED`)
	})
}
