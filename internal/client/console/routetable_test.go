package console

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// A routeProbe is a valid request to a route, for the cluster that plantMarkers prepares. It contains no marker.
type routeProbe struct {
	query   string
	markers string // that an administrator sees, without markerPrefix
	formats string // in which the administrator sees them; by default html, json and, for a live route, events
	form    string // of a change, as a query
}

// markerPrefix starts each text that only permitted users may see.
const markerPrefix = "hidden-"

// routeProbes has an entry for each route that needs a session. Changes are applied in the order of their paths.
func routeProbes() map[string][]routeProbe {
	const record = "topic=orders&partition=0&offset=0"
	const binding = "principal=User:bob&host=*&permission=Allow&resourceType=Topic&patternType=Literal&operation=Read&resourceName=other"
	return map[string][]routeProbe{
		"./":             {{}},
		"broker":         {{query: "id=1", markers: "dir"}, {query: "id=1", markers: "host", formats: "html json"}},
		"disks":          {{markers: "dir"}},
		"reassignments":  {{}},
		"mirrors":        {{}}, // TestMirrorsPage has the second cluster that markers need
		"topics":         {{markers: "topic"}},
		"deleted-topics": {{markers: "deleted"}},
		"topic":          {{query: "name=orders", markers: "group", formats: "html events"}},
		"topic-configs":  {{query: "name=orders", markers: "config"}},
		"topic-schemas":  {{query: "name=orders"}}, // no marker, because Describe on a topic also covers its subjects
		"schemas":        {{markers: "topic context"}},
		"subject":        {{query: "name=private-value", markers: "schema"}},
		"groups":         {{markers: "group"}},
		"group":          {{query: "id=readers", markers: "client topic"}},
		"transactions":   {{markers: "transaction"}},
		"clients":        {{markers: "client topic"}},
		"history":        {{markers: "topic deleted config principal user quota"}},
		"acls":           {{markers: "principal"}},
		"users":          {{markers: "user"}},
		"quotas":         {{markers: "quota"}},
		"partition":      {{query: "topic=orders&partition=0", markers: "group"}},
		"explain":        {{query: record}},
		"messages": {
			{query: "topic=orders", markers: "key value"},
			{query: "topic=orders&q=value&wait=1", markers: "key value"},
			{query: "topic=orders&q=value", markers: "key value", formats: "json events"},
			{query: "topic=__consumer_offsets", markers: "group"},
		},
		"tail":     {{query: "topic=orders&isolation=read_uncommitted", markers: "value", formats: "events"}}, // a transaction is open
		"download": {{query: "topic=orders", markers: "key value header", formats: "jsonl csv"}},
		"record":   {{query: record, markers: "key value header"}, {query: record + "&raw=value", markers: "value", formats: "html"}},

		"add-acl":         {{form: binding}},
		"remove-acl":      {{form: binding}},
		"create-topic":    {{form: "name=created"}},
		"alter-topic":     {{query: "name=orders", form: "configs=gregor.compaction.strategy.header%3Dother"}},
		"delete-topic":    {{query: "name=spare", form: "confirm=spare"}},
		"undelete-topic":  {{query: "name=gone", form: "as=gone"}},
		"produce":         {{query: "topic=orders", form: "key=k&value=new"}},
		"replay":          {{query: record, form: "timestamp=now"}},
		"reset-offsets":   {{query: "id=stopped", form: "to=earliest"}},
		"purge-topic":     {{query: "name=full", form: "confirm=full"}},
		"delete-group":    {{query: "id=obsolete", form: "preview=true"}},
		"alter-broker":    {{query: "id=1", form: "configs=log.cleaner.backoff.ms%3D12345"}},
		"set-user":        {{form: "user=carol&password=secret&repeat=secret"}},
		"disconnect-user": {{form: "user=retired"}},
		"remove-user":     {{form: "user=retired"}},
		"set-quota":       {{form: "user=bob&producer_byte_rate=1000000"}},

		"register-schema":   {{form: `subject=full-key&schema="string"`}, {query: "name=private-value", markers: "schema", form: `type=json&schema={}`}},
		"delete-schema":     {{query: "name=full-value", form: "version=1"}},
		"set-compatibility": {{form: "level=FULL"}, {query: "name=orders-value", form: "level=NONE"}},
	}
}

func (p routeProbe) target(path, format string) string {
	path += "?" + p.query
	if format == "html" {
		return path
	}
	return withFormat(path, format)
}

func (p routeProbe) fields() url.Values {
	form, _ := url.ParseQuery(p.form)
	return form
}

// forEachRoute calls test for each probe, in the order of the paths. A route without a probe fails the test.
func forEachRoute(t *testing.T, test func(route, routeProbe)) {
	t.Helper()
	routes, probes := routeTable(), routeProbes()
	for _, path := range slices.Sorted(maps.Keys(routes)) {
		r := routes[path]
		if public := path == "sign-in" || path == "sign-out" || strings.HasPrefix(path, "assets/"); r.public != public {
			t.Fatalf("%s: public is %v", path, r.public)
		} else if public {
			test(r, routeProbe{})
		} else if probes[path] == nil {
			t.Errorf("%s has no entry in routeProbes", path)
		}
		for _, p := range probes[path] {
			test(r, p)
		}
		delete(probes, path)
	}
	for path := range probes {
		t.Errorf("routeProbes has the unknown route %s", path)
	}
}

// withMarkers runs a test against a broker with an authorizer, whose data contains markers.
func withMarkers(t *testing.T, settings string, test func(*brokerFixture)) {
	t.Helper()
	withBrokerConsole(t, 1, "SASL_PLAINTEXT", registrySetting+" gregor.undelete.grace.ms=18000000 log.dirs=/hidden-dir gregor.console.allowed.hosts=hidden-host "+settings, func(f *brokerFixture) {
		f.plantMarkers()
		test(f)
	})
}

func markedRecord(topic string) *kgo.Record {
	return &kgo.Record{Topic: topic, Key: []byte("hidden-key"), Value: []byte("hidden-value"), Headers: []kgo.RecordHeader{{Key: "h", Value: []byte("hidden-header")}}}
}

func (f *brokerFixture) plantMarkers() {
	ctx := f.Context()
	f.addTopic("orders", 1, map[string]string{
		"cleanup.policy": "compact,delete", "gregor.compaction.strategy": "header", "gregor.compaction.strategy.header": "hidden-config",
	})
	f.addTopic("spare", 1, nil)
	f.addTopic("hidden-topic", 1, nil)
	f.addTopic("full", 1, nil)
	for _, name := range []string{"gone", "hidden-deleted"} {
		f.addTopic(name, 1, nil)
		_, err := f.admin.DeleteTopics(ctx, name)
		f.must(err)
	}
	f.setPassword("retired", "password")
	f.register("hidden-topic-value", schema.Avro, orderV1)
	f.register("orders-value", schema.Avro, orderV1)
	f.register("full-value", schema.Avro, orderV1)
	f.register(":.hidden-context:private-value", schema.Avro, orderV1)
	f.register("private-value", schema.JSON, `{"description":"hidden-schema"}`)
	f.produce(markedRecord("orders"), markedRecord("hidden-topic"), markedRecord("full"))
	for _, group := range []string{"hidden-group", "stopped", "obsolete"} {
		var offsets kadm.Offsets
		offsets.AddOffset("orders", 0, 1, -1)
		offsets.AddOffset("hidden-topic", 0, 1, -1)
		f.must(kadm.NewClient(f.client()).CommitAllOffsets(ctx, group, offsets))
	}
	f.must(f.client(kgo.ClientID("hidden-client"), kgo.ConsumerGroup("readers"), kgo.ConsumeTopics("hidden-topic"), kgo.DisableAutoCommit(),
		kgo.FetchMaxWait(time.Minute), kgo.HeartbeatInterval(15*time.Second)).PollFetches(ctx).Err())
	producer := f.client(kgo.TransactionalID("hidden-transaction"), kgo.TransactionTimeout(15*time.Minute))
	f.must(producer.BeginTransaction())
	f.must(producer.ProduceSync(ctx, markedRecord("orders")).FirstErr())
	_, err := f.admin.SetPassword(ctx, "hidden-user", security.Hide("password"), []scram.Mechanism{scram.SHA256}, 4096)
	f.must(err)
	_, err = kadm.NewClient(f.client()).AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("hidden-quota")}}, Ops: []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1000}},
	}})
	f.must(err)
	f.addACL(topicACL(acl.Allow, "hidden-principal", "*", "orders"))

	// alice may describe the topics and the groups that the probes name. bob may do nothing.
	for name, kind := range map[string]acl.ResourceType{
		"orders": acl.Topic, "spare": acl.Topic, "full": acl.Topic, "gone": acl.Topic, "__consumer_offsets": acl.Topic, "stopped": acl.Group, "obsolete": acl.Group,
	} {
		b := topicACL(acl.Allow, "alice", "*", name)
		b.Type, b.Operation = kind, acl.Describe
		f.addACL(b)
	}
	read := topicACL(acl.Allow, "reader", "*", "orders")
	read.Operation = acl.Read
	f.addACL(read)
}

// probe sends a request and reads the response for long enough to get one update. A tail gets a record meanwhile.
func (f *brokerFixture) probe(method, target string, form url.Values, headers ...string) response {
	f.Helper()
	ctx, cancel := context.WithTimeout(f.Context(), liveInterval*3/2)
	defer cancel()
	if strings.HasPrefix(target, "tail?") {
		defer time.AfterFunc(2*time.Second, func() { f.produce(markedRecord("orders")) }).Stop()
	}
	return f.do(setHeaders(f.request(method, target, form).WithContext(ctx), headers...))
}

func (r response) hasNoMarker(user string) response {
	r.f.Helper()
	headers, _ := json.Marshal(r.header)
	// The second pattern is markerPrefix in base64.
	if found := regexp.MustCompile(markerPrefix+`\w+|aGlkZGVuL`).FindAllString(r.body+string(headers), -1); found != nil {
		r.f.Errorf("%s shows %q to %s", r.target, found, user)
	}
	return r
}

// clusterState returns all that the console can change.
func (f *brokerFixture) clusterState() string {
	f.Helper()
	time.Sleep(time.Second)
	var state []any
	add := func(value any, err error) {
		f.Helper()
		f.must(err)
		state = append(state, value)
	}
	client := f.client()
	defer client.Close()
	ctx, adm := f.Context(), kadm.NewClient(client)
	add(f.admin.ListTopics(ctx, false))
	add(f.admin.ListACLs(ctx))
	add(f.admin.ListQuotas(ctx, admin.QuotaEntity{}))
	add(adm.DescribeTopicConfigs(ctx, "orders"))
	add(adm.ListEndOffsets(ctx, "orders"))
	add(adm.FetchOffsets(ctx, "stopped"))
	add(adm.ListStartOffsets(ctx, "full"))
	add(adm.ListGroups(ctx))
	add(f.admin.ListUsers(ctx))
	add(f.admin.ListConfigs(ctx, admin.BrokerConfigs))
	add(strings.Count(f.nodes.Captured.String(), "user disconnected"), nil)
	subjects, err := f.admin.Registry().Subjects(ctx, true)
	f.must(err)
	add(f.admin.Registry().Summaries(ctx, subjects))
	text, err := json.Marshal(state)
	f.must(err)
	return string(text)
}

var allFormats = []string{"html", formatJSON, formatEvents, "jsonl", "csv"}

func TestEveryRouteNeedsASession(t *testing.T) {
	withMarkers(t, "gregor.console.changes.enable=true", func(f *brokerFixture) {
		ended := f.signIn("admin")
		f.post("sign-out", nil)
		before := f.clusterState()
		forEachRoute(f.T, func(r route, p routeProbe) {
			for _, f.cookie = range []*http.Cookie{nil, ended} {
				for _, method := range []string{"GET", "HEAD", "POST", "PUT", "DELETE", "OPTIONS"} {
					for _, format := range allFormats[:3] {
						want := http.StatusUnauthorized
						if !strings.Contains(r.methods(), method) {
							want = http.StatusMethodNotAllowed
						} else if format == "html" && method != "POST" {
							want = http.StatusSeeOther
						}
						if want == http.StatusMethodNotAllowed && format != formatJSON {
							continue
						}
						got := f.probe(method, p.target(r.path, format), p.fields()).hasNoMarker("a visitor")
						if policy := got.header.Get("Content-Security-Policy"); !strings.HasPrefix(policy, "default-src 'none'") || strings.Contains(policy, "unsafe") {
							f.Errorf("%s %s has the policy %q", method, got.target, policy)
						}
						if !r.public && got.hasStatus(want).status == http.StatusSeeOther && !strings.HasPrefix(got.header.Get("Location"), "sign-in") {
							f.Errorf("%s %s redirects to %s", method, got.target, got.header.Get("Location"))
						}
					}
				}
			}
		})
		if f.clusterState() != before {
			f.Error("a visitor has changed the cluster")
		}
	})
}

func TestEveryRouteRejectsOtherSites(t *testing.T) {
	withMarkers(t, "gregor.console.changes.enable=true", func(f *brokerFixture) {
		f.signIn("admin")
		forEachRoute(f.T, func(r route, p routeProbe) {
			rejects := func(method string, headers ...string) {
				f.Helper()
				f.probe(method, p.target(r.path, formatJSON), p.fields(), headers...).hasStatus(http.StatusForbidden).hasNoMarker("another site")
			}
			for _, method := range []string{"GET", "POST"} {
				rejects(method, "Host", "example.org", "X-Forwarded-Proto", "https")
				rejects(method, "Sec-Fetch-Site", "same-site", "Sec-Fetch-Dest", "empty")
				rejects(method, "Sec-Fetch-Site", "cross-site", "Sec-Fetch-Dest", "iframe")
			}
			rejects("POST", "Sec-Fetch-Site", "cross-site", "Sec-Fetch-Dest", "document")
			rejects("POST", "Origin", "http://localhost:8000")
			rejects("POST", "Origin", "null")
		})
		f.probe("GET", "topics", nil, "Sec-Fetch-Site", "cross-site", "Sec-Fetch-Dest", "document").hasStatus(http.StatusOK) // a link
	})
}

func TestEveryRouteObeysReadOnlyMode(t *testing.T) {
	withMarkers(t, "", func(f *brokerFixture) {
		f.signIn("admin")
		before := f.clusterState()
		forEachRoute(f.T, func(r route, p routeProbe) {
			if changes := r.post != nil && !r.public; r.changes != changes || changes != (p.form != "") {
				f.Errorf("%s: changes is %v", r.path, r.changes)
			}
			if r.changes {
				f.get(p.target(r.path, "html")).hasStatus(http.StatusForbidden).shows("gregor.console.changes.enable=true")
				f.post(p.target(r.path, "html"), p.fields()).hasStatus(http.StatusForbidden).shows("read-only")
			}
		})
		if f.clusterState() != before {
			f.Error("a read-only console has changed the cluster")
		}
	})
}

// The administrator comes first, so that a cache that sessions share would leak.
func TestEveryRouteObeysACLs(t *testing.T) {
	withMarkers(t, "gregor.console.changes.enable=true", func(f *brokerFixture) {
		cookies := map[string]*http.Cookie{"admin": f.signIn("admin"), "alice": f.signIn("alice"), "bob": f.signIn("bob")}
		reader, records := f.signIn("reader"), strings.NewReplacer("hidden-key", "", "hidden-value", "", "hidden-header", "")
		f.page("record?topic=orders&partition=0&offset=0").shows("hidden-value")
		forEachRoute(f.T, func(r route, p routeProbe) {
			if r.public {
				return
			}
			formats := strings.Fields(p.formats)
			if p.formats == "" {
				formats = allFormats[:2]
				if r.live {
					formats = allFormats[:3]
				}
			}
			f.cookie = cookies["admin"]
			for _, format := range formats {
				got := f.probe("GET", p.target(r.path, format), nil).hasStatus(http.StatusOK)
				for marker := range strings.FieldsSeq(p.markers) {
					if !strings.Contains(got.body, markerPrefix+marker) {
						f.Errorf("%s does not show the %s to the administrator:\n%s", got.target, marker, shorten(1000, got.text()))
					}
				}
			}
			f.cookie = reader
			for _, format := range formats {
				got := f.probe("GET", p.target(r.path, format), nil)
				got.body = records.Replace(got.body)
				got.hasNoMarker("a user who may only read the records")
			}
			for _, user := range []string{"alice", "bob"} {
				f.cookie = cookies[user]
				for _, format := range allFormats {
					if got := f.probe("GET", p.target(r.path, format), nil).hasNoMarker(user); got.status == http.StatusUnauthorized || got.status == http.StatusTooManyRequests {
						f.Errorf("%s: status %d says nothing about ACLs", got.target, got.status)
					}
				}
			}
			if p.query != "" && r.path != "broker" && r.path != "tail" && !r.changes { // any client may list brokers, and a tail has no data
				f.probe("GET", p.target(r.path, formatJSON), nil).hasStatus(http.StatusForbidden) // for bob
			}
		})
	})
}

func TestEveryChangeObeysACLs(t *testing.T) {
	withMarkers(t, "gregor.console.changes.enable=true", func(f *brokerFixture) {
		cookies := map[string]*http.Cookie{"admin": f.signIn("admin"), "alice": f.signIn("alice"), "bob": f.signIn("bob"), "auditor": f.signIn("auditor")}
		f.addAuditor()
		forEachRoute(f.T, func(r route, p routeProbe) {
			if !r.changes {
				return
			}
			target, before := p.target(r.path, "html"), f.clusterState()
			f.cookie = cookies["admin"]
			digest := f.previewChange(target, p.fields())
			f.get(target + "&digest=" + digest + "&" + p.form)
			for _, user := range []string{"alice", "bob"} {
				f.cookie = cookies[user]
				f.confirmChange(target, digest).hasStatus(http.StatusConflict).hasNoMarker(user)
				f.post(target, p.fields()).hasNoMarker(user)
				f.applyChange(target, p.fields()).hasStatus(http.StatusForbidden).hasNoMarker(user)
			}
			f.cookie = cookies["auditor"]
			f.applyChange(target, p.fields()).hasStatus(http.StatusForbidden)
			if f.clusterState() != before {
				f.Errorf("%s has changed the cluster without a permitted confirmation", r.path)
			}
			f.cookie = cookies["admin"]
			f.confirmChange(target, digest).hasStatus(http.StatusOK)
			if f.clusterState() == before {
				f.Errorf("%s has not changed what the test compares", r.path)
			}
		})
	})
}

// A Deny hides a topic from an auditor, who may describe everything else, and from a tenant who owns all other topics and groups.
func TestEveryRouteObeysADeny(t *testing.T) {
	withMarkers(t, "", func(f *brokerFixture) {
		f.register("hidden-topic-com.example.Order", schema.Avro, orderV1)
		f.addAuditor()
		for _, kind := range []acl.ResourceType{acl.Topic, acl.Group} {
			b := topicACL(acl.Allow, "denied", "*", "*")
			b.Type = kind
			f.addACL(b)
		}
		for _, name := range []string{"hidden-topic", "hidden-deleted", "private", "__consumer_offsets"} {
			f.addACL(topicACL(acl.Deny, "*", "*", name))
		}
		for user, hidden := range map[string]*regexp.Regexp{
			"auditor": regexp.MustCompile(markerPrefix + "(topic|deleted|schema|key|value|header)"),
			"denied":  regexp.MustCompile(markerPrefix + "(topic|deleted|schema|dir|principal|user|quota)"),
		} {
			f.signIn(user)
			f.page("topics").shows("orders")
			forEachRoute(f.T, func(r route, p routeProbe) {
				if r.public || r.changes || r.path == "acls" && user == "auditor" { // the Deny itself names the topic
					return
				}
				if r.path == "group" { // as in Kafka, DescribeGroups has the whole assignment of a classic group's members
					p.query = "id=stopped"
				}
				for _, format := range allFormats[:2] {
					got := f.probe("GET", p.target(r.path, format), nil)
					if found := hidden.FindString(got.body); found != "" || got.status == http.StatusUnauthorized {
						f.Errorf("%s has the status %d, and shows %q to %s", got.target, got.status, found, user)
					}
				}
			})
		}
	})
}

func (f *brokerFixture) addAuditor() {
	for kind, name := range map[acl.ResourceType]string{acl.Topic: "*", acl.Group: "*", acl.TransactionalID: "*", acl.Cluster: acl.ClusterName} {
		for _, op := range []acl.Operation{acl.Describe, acl.DescribeConfigs} {
			b := topicACL(acl.Allow, "auditor", "*", name)
			b.Type, b.Operation = kind, op
			f.addACL(b)
		}
	}
}
