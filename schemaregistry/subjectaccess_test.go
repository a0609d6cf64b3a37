package schemaregistry_test

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/testkit/registrytest"
)

// plainUsers returns the setting that gives a listener the user root and some others.
func plainUsers(listener string, users ...string) string {
	entry := `org.apache.kafka.common.security.plain.PlainLoginModule required username="root" password="pw-root" user_root="pw-root"`
	for _, user := range users {
		entry += fmt.Sprintf(` user_%s="pw-%[1]s"`, user)
	}
	return "listener.name." + listener + ".plain.sasl.jaas.config=" + entry + ";"
}

func (n *node) as(user string) registrytest.Client { return basic(n.Client, user, "pw-"+user) }

func titled(title string) string { return schema(fmt.Sprintf(`{"title":%q}`, title), jsonSchema) }

func avroNamed(name string) string {
	return schema(fmt.Sprintf(`{"type":"record","name":%q,"fields":[]}`, name))
}

func TestTopicACLsCoverSubjects(t *testing.T) {
	withStoppedNode(t, func(n *node) {
		users := []string{"app", "shop", "eu", "named"}
		n.startSecured(plainUsers("users", users...))
		n.check(n.tryCreate("orders-us", 1)) // the other topics do not exist
		n.allow("app", "write", "topic:*")
		n.allow("shop", "write", "topic:orders")
		n.allow("eu", "write", "topic:orders-eu")
		n.allow("named", "write", "topic:orders-com.example.Event")
		n.allow("named", "write", "topic:salaries-com.example.Event")
		n.addACLs(acl.Deny, "*", "all", "topic:salaries")
		n.addACLs(acl.Deny, "*", "all", "topic:orders-Secret")
		f := func(name, body, permitted string) {
			n.Helper()
			for _, user := range users {
				subject, want := ":."+user+":"+name, http.StatusForbidden // a context in which the subject is new
				if strings.Contains(permitted, user) {
					want = http.StatusOK
				}
				path, c := "/subjects/"+url.PathEscape(subject)+"/versions", n.as(user)
				created := c.Do("POST "+path, body).Status
				n.as("root").Must("POST "+path, body)
				read, listed := c.Do("GET "+path+"/1", "").Status, strings.Contains(c.Must("GET /subjects", "").Body, `"`+subject+`"`)
				if created != want || read != want || listed != (want == http.StatusOK) {
					n.Errorf("%s on %s: register %d, read %d, listed %v; want %d", user, name, created, read, listed, want)
				}
			}
		}
		avro := numbered(1)
		f("orders", avro, "app shop")
		f("orders-value", avro, "app shop")
		f("orders-com.example.Event", avroNamed("com.example.Event"), "app shop named")
		f("orders-event", avroNamed("event"), "app shop")
		f("orders-Order placed", titled("Order placed"), "app shop")
		f("orders-order-placed", titled("order-placed"), "app shop")
		f("orders-Secret", avroNamed("Secret"), "")
		f("orders-types.proto", avro, "app")
		f("orders-eu-value", titled("eu-value"), "app eu")
		f("orders-eu-com.example.Event", avroNamed("com.example.Event"), "app eu")
		f("orders-eu-Event", titled("Event"), "app eu")
		f("orders-us", avroNamed("us"), "app")
		f("orders-us-Event", titled("us-Event"), "app")
		f("salaries-com.example.Event", avroNamed("com.example.Event"), "")
		f("salaries-event", avroNamed("event"), "")
		f("salaries-pay-slip", titled("pay-slip"), "")
		f("salaries-slip.json", titled("slip.json"), "")
		messages := schema(`syntax = "proto3"; package p; message A {} message B { message C {} }`, protobuf)
		f("orders-p.B.C", messages, "app shop")
		f("orders-p.D", messages, "app")
		f("salaries-p.B", messages, "")
		f("orders-shared", avroNamed("Money"), "app")
		f("orders-com.example.Other", avroNamed("Other"), "app")
		f("salaries-shared", avroNamed("Money"), "app")
		f("salaries-public-value", avro, "app")
		f("salaries-public-Event", titled("Event"), "app")

		// Neither a title, an alias nor a new topic gives access to another topic's subject.
		n.as("shop").WantError("POST /subjects/:.eu:orders-eu-Event/versions", titled("eu-Event"), 40301)
		n.as("root").Must("PUT /config/orders-key", `{"alias":":.app:salaries-event"}`)
		n.as("app").WantError("GET /subjects/orders-key/versions/1", "", 40301)
		n.check(n.tryCreate("salaries-event", 1))
		n.as("app").WantError("GET /subjects/:.app:salaries-event/versions/1", "", 40301)
	})
}

func TestOldestVersionDecidesTopic(t *testing.T) {
	withStoppedNode(t, func(n *node) {
		n.startSecured()
		root, owner, denied := n.as("root"), n.as("alice"), n.as("carol")
		n.allow("alice", "all", "topic:orders")
		n.allow("carol", "all", "topic:*")
		n.addACLs(acl.Deny, "carol", "all", "topic:orders")
		root.Must("PUT /config", `{"compatibility":"NONE"}`)
		owner.WantError("GET /subjects/orders-Event/versions", "", 40401)
		owner.WantError("PUT /config/orders-shared", `{"compatibility":"FULL"}`, 40301)
		owner.Must("PUT /config/orders-a.Event", `{"compatibility":"FULL"}`)
		for name, body := range map[string]func(string) string{"order-placed": titled, "Event": avroNamed} {
			owner.Register("orders-"+name, body(name))
			owner.Register("orders-"+name, body("Renamed"))
			owner.Must("DELETE /subjects/orders-"+name+"/versions/1", "")
			owner.Must("GET /subjects/orders-"+name+"/versions/2", "")
			denied.WantError("GET /subjects/orders-"+name+"/versions/2", "", 40301)
		}
		denied.Register("orders-shared", avroNamed("Money"))
		owner.WantError("POST /subjects/orders-shared/versions", avroNamed("shared"), 40301)
		denied.Register("orders-shared", avroNamed("shared"))
		owner.WantError("DELETE /subjects/orders-shared", "", 40301)
		denied.Must("DELETE /subjects/orders-shared", "")
		owner.WantError("DELETE /subjects/orders-shared?permanent=true", "", 40301)
	})
}

func TestSubjectIsOpenOnlyIfItsTopicIs(t *testing.T) {
	withStoppedNode(t, func(n *node) {
		n.startSecured("allow.everyone.if.no.acl.found=true")
		n.allow("carol", "write", "topic:orders")
		n.allow("carol", "write", "topic:open-Named")
		n.check(n.tryCreate("orders-Taken", 1))
		for _, subject := range []string{"orders-Event", "orders-a-b", "orders-Taken", "open-Named"} {
			_, title, _ := strings.Cut(subject, "-")
			n.as("alice").WantError("POST /subjects/"+subject+"/versions", titled(title), 40301)
			n.as("carol").Register(subject, titled(title))
		}
		n.as("alice").Register("open-Event", numbered(1))
		n.as("alice").Register("orders-eu-Event", numbered(1))
	})
}

func TestImportsAreReadable(t *testing.T) {
	withStoppedNode(t, func(n *node) {
		n.startSecured()
		root, alice := n.as("root"), n.as("alice")
		file := func(message string, imports ...string) string {
			text, members := `syntax = "proto3"; `, []string{protobuf}
			for _, name := range imports {
				text, members = text+fmt.Sprintf("import %q; ", name), append(members, refersTo(name, name, 1))
			}
			return schema(text+"message "+message+" {}", members...)
		}
		root.Must("PUT /config", `{"compatibility":"NONE"}`)
		root.WantID("unit.proto", file("Unit"), 1)
		root.WantID("money.proto", file("Money", "unit.proto"), 2)
		root.WantID("money.proto", file("Later"), 3)
		root.WantID("orders-value", file("Order", "money.proto"), 4)
		root.WantID("other.proto", file("Other"), 5)
		root.WantID("hidden-value", file("Unit"), 1)
		reads := [][2]string{
			{"GET /subjects/money.proto/versions/1?deleted=true"}, {"GET /subjects/unit.proto/versions/1/schema"}, {"GET /schemas/ids/1"},
			{"POST /subjects/money.proto", file("Money", "unit.proto")}, {"POST /subjects/orders-key/versions", file("Key", "money.proto")},
		}
		forbidden := func(requests [][2]string) {
			n.Helper()
			for _, r := range requests {
				alice.WantError(r[0], r[1], 40301)
			}
		}
		forbidden(reads)
		n.allow("alice", "all", "topic:orders")
		for _, r := range reads {
			alice.Must(r[0], r[1])
		}
		alice.Want("GET /schemas/ids/1/subjects", "", `["unit.proto"]`)
		alice.WantError("POST /subjects/money.proto", file("Later"), 40403)
		forbidden([][2]string{
			{"GET /subjects/money.proto/versions/2"}, {"GET /subjects/money.proto/versions/latest"}, {"GET /subjects/money.proto/versions/9"},
			{"GET /subjects/money.proto/versions"}, {"GET /schemas/ids/3"}, {"DELETE /subjects/money.proto/versions/1"},
			{"POST /subjects/money.proto/versions", file("Mine")}, {"POST /subjects/orders-key/versions", file("Key", "other.proto")},
		})
		n.addACLs(acl.Deny, "alice", "describe", "topic:money.proto")
		forbidden(reads)
		alice.Must("GET /schemas/ids/4", "")
	})
}
