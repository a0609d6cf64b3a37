package console

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/decode"
	"github.com/gregor-kafka/gregor/internal/client/schemas"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

const (
	registrySetting = "gregor.registry.listener=n{id}:8081"

	orderV1 = `{"type":"record","name":"Order","fields":[{"name":"id","type":"long"}]}`
	orderV2 = `{"type":"record","name":"Order","fields":[{"name":"id","type":"long"},{"name":"note","type":"string","default":""}]}`
)

// withRegistry runs a test as the administrator of a broker with the built-in registry and the topic orders.
func withRegistry(t *testing.T, test func(*brokerFixture)) {
	t.Helper()
	withBrokerConsole(t, 1, "SASL_PLAINTEXT", registrySetting+" gregor.console.changes.enable=true", func(f *brokerFixture) {
		f.addTopic("orders", 1, nil)
		f.signIn("admin")
		test(f)
	})
}

func (f *fixture) register(subject string, t schema.Type, text string, references ...schema.Reference) *schemas.Schema {
	f.Helper()
	s, err := f.admin.Registry().Register(f.Context(), &schemas.Schema{Subject: subject, Type: t, Text: text, References: references}, false)
	f.must(err)
	return s
}

// softDelete deletes SUBJECT or SUBJECT@VERSION.
func (f *fixture) softDelete(name string) {
	f.Helper()
	plan, err := f.admin.Registry().PlanDeletion(f.Context(), name, false)
	f.must(err)
	f.must(f.admin.Registry().Delete(f.Context(), plan))
}

func (r response) linksTo(targets ...string) response {
	r.f.Helper()
	for _, target := range targets {
		if !strings.Contains(r.body, `href="`+strings.ReplaceAll(target, "&", "&amp;")+`"`) {
			r.f.Errorf("%s has no link to %s", r.target, target)
		}
	}
	return r
}

func TestSubjectList(t *testing.T) {
	withRegistry(t, func(f *brokerFixture) {
		f.page("schemas").shows("No subjects", "gregor schemas register")
		f.register("orders-value", schema.Avro, orderV1)
		f.register("orders-value", schema.Avro, orderV2)
		f.register("orders-key", schema.JSON, `{"type":"string"}`)
		f.register("orders-shop.Refund", schema.Protobuf, `syntax = "proto3"; package shop; message Refund {}`)
		f.register("orders-eu-value", schema.Avro, orderV1)
		f.register(":.staging:orders-value", schema.Avro, orderV1)
		f.must(f.admin.Registry().SetLevel(f.Context(), "orders-value", "FULL"))
		f.softDelete("orders-key")

		f.page("schemas").shows("orders-value default Avro 2 2 FULL :.staging:orders-value .staging Avro 1 1 BACKWARD inherited",
			"orders-key soft-deleted default JSON Schema 1 3", "orders-shop.Refund default Protobuf 1 4", "built-in").hides("unknown", "out of date")
		f.page("schemas?show=deleted").shows("orders-key").hides("orders-value")
		f.page("schemas?show=active&q=KEY").shows("No subjects match")
		var rows []subjectRow
		f.json("schemas?q=staging", &rows)
		if want := (subjectRow{":.staging:orders-value", ".staging", false, 1, 1, schema.Avro, subjectLevel{"BACKWARD", true}}); len(rows) != 1 || rows[0] != want {
			f.Errorf("the JSON has %+v, want %+v", rows, want)
		}

		f.page("topic?name=orders").linksTo("topic-schemas?name=orders", "schemas")
		f.page("topic-schemas?name=orders").shows("orders-key", "orders-shop.Refund", ":.staging:orders-value").hides("orders-eu").linksTo("subject?name=orders-value")
		f.get("topic-schemas?name=orders-eu").hasStatus(http.StatusNotFound)
	})
}

func TestSubjectPage(t *testing.T) {
	withRegistry(t, func(f *brokerFixture) {
		f.register("money", schema.Avro, `{"type":"fixed","name":"Money","size":8}`)
		f.register("orders-value", schema.Avro, orderV1)
		f.register("orders-value", schema.Avro, orderV2)
		f.must(f.admin.Registry().SetLevel(f.Context(), "orders-value", "NONE"))
		f.register("orders-value", schema.Avro, `{"type":"record","name":"Order","fields":[{"name":"total","type":"Money"}]}`,
			schema.Reference{Name: "Money", Subject: "money", Version: 1})
		f.softDelete("orders-value@3")

		const page = "subject?name=orders-value"
		f.page(page).shows("Version 2 latest Schema ID 3 Type Avro Compatibility NONE", `"name": "note"`, "3 soft-deleted 4 Avro", "orders · values").
			linksTo("messages?topic=orders", page+"&version=2&compare=1", "produce?topic=orders&value-schema=orders-value%402").hides("References", "Changes from")
		f.page(page + "&version=1").shows("the latest is 2").hides("note")
		f.page(page + "&version=3").shows("Version 3 soft-deleted").linksTo("subject?name=money&version=1").hides("Produce")
		f.page(page+"&version=3&compare=2").shows("Changes from version 2 to version 3", "+reference Money=money@1", `- "name": "id",`, `+ "name": "total",`)
		f.page(page + "&version=2&compare=2").shows("the same type, references and text")
		f.page("subject?name=money").shows("No topic matches")
		var d subjectData
		f.json(page+"&compare=1", &d)
		if d.Text != orderV2 || len(d.Versions) != 3 || !d.Versions[0].Deleted || len(d.Topics) != 1 || !strings.Contains(*d.Diff, `+      "name": "note",`) {
			f.Errorf("the JSON has %+v", d)
		}

		f.get(page + "&version=9").hasStatus(http.StatusNotFound).shows("version 9")
		f.get(page + "&compare=9").hasStatus(http.StatusNotFound).shows("version 9")
		f.get(page + "&version=0").hasStatus(http.StatusBadRequest)
		f.get("subject?name=missing").hasStatus(http.StatusNotFound)
		f.softDelete("orders-value")
		f.page(page).shows("Version 3 soft-deleted")
	})
}

func TestSubjectTextStaysText(t *testing.T) {
	withRegistry(t, func(f *brokerFixture) {
		const name = `a/b?c#d&e=%41 <i>"x"</i>`
		f.register(name, schema.JSON, `{"description":"<b>one</b>"}`)
		f.register(name, schema.JSON, `{"description":"<b>two</b>`+"\u202e"+`"}`)
		f.register("refers", schema.JSON, `{"$ref":"other.json"}`, schema.Reference{Name: "other.json", Subject: name, Version: 1})
		escaped := strings.ToLower(strings.ReplaceAll(url.QueryEscape(name), "+", "%20"))
		for _, r := range []response{
			f.page("schemas").linksTo("subject?name=" + escaped),
			f.page("subject?name=refers").linksTo("subject?name=" + escaped + "&version=1"),
			f.page("subject?compare=1&name="+escaped).shows("<b>one</b>", `<b>two</b>\u202e`),
		} {
			r.shows(name)
			if strings.Contains(r.body, "<i>") || strings.Contains(r.body, "<b>") || strings.Contains(r.body, "\u202e") {
				f.Errorf("%s has unescaped text", r.target)
			}
		}
	})
}

func TestDiffLinesAreLimited(t *testing.T) {
	for _, diff := range []string{strings.Repeat("+\n", diffShownLines+1), "+" + strings.Repeat("x", schemaShownBytes)} {
		if lines, cut := diffLines(diff); !cut || len(lines) > diffShownLines {
			t.Errorf("a diff of %d bytes has %d lines, and cut is %v", len(diff), len(lines), cut)
		}
	}
}

func TestWithoutRegistry(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.createTopic("orders", 1)
		for _, target := range []string{"schemas", "topic-schemas?name=orders"} {
			f.page(target).shows("No schema registry", "--registry ADDRESS", "--schema-registry URL").hides("No subjects")
			f.get(withFormat(target, formatJSON)).hasStatus(http.StatusNotFound).shows("no built-in schema registry")
		}
		f.get("subject?name=orders-value").hasStatus(http.StatusNotFound).shows("no built-in schema registry")
		f.post("produce?topic=orders", changeFields("value", "1", "value-schema", "orders-value")).hasStatus(http.StatusNotFound).shows("no built-in schema registry", "Preview")
		f.produce(&kgo.Record{Topic: "orders", Value: []byte{0, 0, 0, 0, 1, 0xff}})
		f.page("messages?topic=orders").shows("00 00 00 00 01 ff").hides("cannot get schema")
	})
}

// The administrator comes first, so that a cache that sessions share would leak.
func TestRecordsAreDecodedWithTheUsersSchemas(t *testing.T) {
	withRegistry(t, func(f *brokerFixture) {
		private := f.register("private-value", schema.Avro, `{"type":"record","name":"R","fields":[{"name":"secretField","type":"long"}]}`)
		public := f.register("orders-value", schema.Avro, orderV1)
		f.produce(&kgo.Record{Topic: "orders", Value: append(schema.AppendID(nil, private.ID), 2)},
			&kgo.Record{Topic: "orders", Value: append(schema.AppendID(nil, public.ID), 14)})
		f.page("messages?topic=orders").shows(`{"secretField":1}`, `{"id":7}`)
		f.page("messages?topic=orders&wait=1&filter=value.id==7").shows("1 match", `{"id":7}`).hides(`{"secretField":1}`)

		f.addACL(topicACL(acl.Allow, "reader", "*", "orders"))
		f.signIn("reader")
		f.page("messages?topic=orders").shows(`{"id":7}`, "Describe permission").hides("secretField")
		f.post("produce?topic=orders", changeFields("value", "{}", "value-schema", "private-value")).hasStatus(http.StatusForbidden).hides("secretField")
	})
}

// A mockRegistry is an external registry in which each subject has one version.
type mockRegistry struct {
	url      string
	requests atomic.Int32
	stale    atomic.Bool
	failing  atomic.Pointer[string] // the prefix of the paths that fail
}

// newMockRegistry must be called outside of virtual time, because it uses the network.
func newMockRegistry(t *testing.T, subjects ...string) *mockRegistry {
	m := new(mockRegistry)
	mux := http.NewServeMux()
	for pattern, body := range map[string]any{
		"/subjects": subjects, "/subjects/{subject}/versions": []int{1}, "/config/{subject}": map[string]any{"compatibilityLevel": "FORWARD"},
		"/subjects/{subject}/versions/{version}": map[string]any{"version": 1, "id": 42, "schema": orderV1},
	} {
		mux.HandleFunc("GET "+pattern, func(w http.ResponseWriter, r *http.Request) {
			m.requests.Add(1)
			if m.stale.Load() {
				w.Header().Set("Gregor-Stale", "true")
			}
			if prefix := m.failing.Load(); prefix != nil && strings.HasPrefix(r.URL.Path, *prefix) {
				w.WriteHeader(http.StatusServiceUnavailable)
				return
			}
			json.NewEncoder(w).Encode(body)
		})
	}
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	m.url = server.URL
	return m
}

func (f *fixture) useRegistry(m *mockRegistry) {
	catalog, err := decode.Open(decode.Sources{RegistryURL: m.url})
	f.must(err)
	f.open(func(o *Options) { o.Schemas = catalog })
}

func TestLargeExternalRegistry(t *testing.T) {
	subjects := make([]string, 10_000)
	for i := range subjects {
		subjects[i] = fmt.Sprintf("t%05d-value", i)
	}
	m := newMockRegistry(t, subjects...)
	withConsole(t, 1, "", func(f *fixture) {
		f.useRegistry(m)
		f.page("schemas?page=100").shows("t09999-value default Avro 1 42 FORWARD", "9,901–10,000 of 10,000 subjects", "external")
		if n := m.requests.Swap(0); n > 2+2*pageRows {
			f.Errorf("one page took %d requests", n)
		}
		var rows []subjectRow
		f.json("schemas", &rows)
		if n := m.requests.Load(); n > 2 || len(rows) != len(subjects) || rows[0].Version != 0 {
			f.Errorf("the JSON has %d rows, and took %d requests", len(rows), n)
		}
		if warning := f.page("schemas?format=json").header.Get("Gregor-Warning"); !strings.Contains(warning, "page=1") {
			f.Errorf("the JSON has the warning %q", warning)
		}
	})
}

func TestFailingRegistry(t *testing.T) {
	m := newMockRegistry(t, "orders-value")
	withConsole(t, 1, "", func(f *fixture) {
		f.useRegistry(m)
		f.createTopic("orders", 1)
		pages, form := []string{"schemas", "topic-schemas?name=orders", "subject?name=orders-value"}, changeFields("value", `{"id":1}`, "value-schema", "orders-value")
		for _, target := range pages {
			m.stale.Store(true)
			f.page(target).shows("may be out of date", "FORWARD")
			m.stale.Store(false)
			f.page(target).hides("out of date")

			m.failing.Store(new("/config"))
			f.page(target).shows("unknown", "HTTP 503", "Avro").hides("FORWARD")
			m.failing.Store(new("/"))
			f.get(target).hasStatus(http.StatusBadGateway).shows("schema registry: HTTP 503").hides("No subjects")
			f.post("produce?topic=orders", form).hasStatus(http.StatusBadGateway).shows("schema registry: HTTP 503", "Preview")
			m.failing.Store(nil)
		}
		m.stale.Store(true)
		f.post("produce?topic=orders", form).hasStatus(http.StatusOK).shows("may not be the latest", "ID 42").hides("gregor produce")
	})
}

// The credentials of an external registry belong to the broker, so they must not give each user all schemas.
func TestExternalRegistryInBrokerObeysACLs(t *testing.T) {
	subjects := []string{"no topic", "orders-a.Event", "orders-value", "private-a.Event", "private-value", ":.staging:private-value"}
	m := newMockRegistry(t, subjects...)
	withBrokerConsole(t, 1, "SASL_PLAINTEXT", "gregor.console.changes.enable=true gregor.console.schema.registry.url="+m.url, func(f *brokerFixture) {
		f.addTopic("orders", 1, nil)
		f.addTopic("private", 1, nil)
		f.addACL(topicACL(acl.Allow, "alice", "*", "orders"))
		f.addACL(topicACL(acl.Allow, "reader", "*", "*"))
		f.addACL(topicACL(acl.Deny, "reader", "*", "private"))
		for user, want := range map[string][]string{"admin": subjects, "alice": subjects[1:3], "reader": subjects[:3], "bob": nil} {
			f.signIn(user)
			var rows []subjectRow
			f.json("schemas", &rows)
			if !slices.EqualFunc(rows, want, func(row subjectRow, subject string) bool { return row.Subject == subject }) {
				f.Errorf("%s sees %+v, want %q", user, rows, want)
			}
			for _, subject := range subjects {
				status := http.StatusForbidden
				if slices.Contains(want, subject) {
					status = http.StatusOK
				}
				f.get(urlOf("subject", "name", subject)).hasStatus(status)
				f.post("produce?topic=orders", changeFields("value", `{"id":1}`, "value-schema", subject)).hasStatus(status)
			}
		}
	})
}

func TestSubjectsOfRecordNames(t *testing.T) {
	withBrokerConsole(t, 1, "SASL_PLAINTEXT", registrySetting, func(f *brokerFixture) {
		f.addTopic("orders", 1, nil)
		f.register("orders-event", schema.Avro, orderV1)
		f.register("orders-order-placed", schema.JSON, `{"title":"order-placed"}`)
		f.register("orders-eu-Event", schema.JSON, `{"title":"Event"}`)
		f.signIn("admin")
		f.page("topic-schemas?name=orders").shows("orders-event", "orders-order-placed").hides("orders-eu-Event")
		f.page("subject?name=orders-order-placed").shows("TopicRecordNameStrategy")
		f.page("subject?name=orders-eu-Event").hides("TopicRecordNameStrategy")
	})
}
