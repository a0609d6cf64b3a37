package console

import (
	"net/http"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/schema"
)

func TestRegisterSchema(t *testing.T) {
	withRegistry(t, func(f *brokerFixture) {
		const first, next = "register-schema", "register-schema?name=orders-value"
		f.page("schemas").linksTo(first, "set-compatibility")
		preview := f.post(first, changeFields("subject", "orders-value", "schema", orderV1)).
			shows("no active version", "printf %s '"+orderV1+"' | gregor schemas register --type avro -- orders-value -")
		f.get("subject?name=orders-value").hasStatus(http.StatusNotFound)
		f.confirmChange(first, preview.changeDigest()).shows("Registered version 1 of subject orders-value with the ID 1")
		f.changeEqual(strings.Count(f.nodes.Captured.String(), `action=register-schema resource="subject orders-value"`), 1)

		f.post(next, f.page(next).changeInputs()).hasStatus(http.StatusBadRequest).shows("already, as version 1")
		f.changeRejects(next, "schema", "Incompatible with version 1 Level: BACKWARD", "schema", strings.Replace(orderV2, `,"default":""`, "", 1))
		f.changeRejects(next, "schema", "line 1", "schema", "{")
		f.changeRejects(next, "schema", "empty", "schema", "")
		f.changeRejects(next, "type", "xml", "schema", orderV2, "type", "xml")
		f.changeRejects(next, "references", `"money"`, "schema", orderV2, "references", "money")
		f.changeRejects(next, "references", "not found", "schema", orderV2, "references", "Money=missing")
		f.changeRejects(first, "subject", "subject", "schema", orderV2)

		preview = f.post(next, changeFields("schema", orderV2, "subject", "other")).shows("subject orders-value", "Compatible at the level BACKWARD", `+ "name": "note"`)
		f.must(f.admin.Registry().SetLevel(f.Context(), "orders-value", "NONE"))
		preview = f.confirmChange(next, preview.changeDigest()).hasStatus(http.StatusConflict).shows("Not checked")
		f.confirmChange(next, preview.changeDigest()).shows("Registered version 2")

		f.register("money", schema.Protobuf, `syntax = "proto3"; message Money {}`)
		preview = f.post(first, changeFields("subject", "bills", "type", "protobuf", "references", "money.proto = money",
			"schema", "syntax = \"proto3\";\nimport \"money.proto\"; message Bill { Money total = 1; }")).shows("bills SCHEMA_FILE --type protobuf --reference")
		f.register("money", schema.Protobuf, `syntax = "proto3"; message Money { int64 cents = 1; }`)
		preview = f.confirmChange(first, preview.changeDigest()).hasStatus(http.StatusConflict)
		f.confirmChange(first, preview.changeDigest()).hasStatus(http.StatusOK)
		form := f.page("register-schema?name=bills")
		f.changeEqual(form.changeInputs().Get("references"), "money.proto=money@2")
		f.changeEqual(strings.Contains(form.body, `value="protobuf" selected`), true)
		f.changeRejects("delete-schema?name=money", "version", "refers to version 2", "version", "")
	})
}

func TestDeleteSchema(t *testing.T) {
	withRegistry(t, func(f *brokerFixture) {
		const page, soft, hard = "subject?name=a", "delete-schema?name=a", "delete-schema?name=a&permanent=true"
		all := changeFields("version", "")
		f.register("a", schema.Avro, orderV1)
		f.register("a@1", schema.Avro, orderV1)
		f.post("delete-schema?name=a%401", all).hasStatus(http.StatusOK).shows("gregor schemas delete", "--all-versions")
		f.applyChange("delete-schema?name=a%401", all).shows("Soft-deleted subject a@1")
		f.page(page).hides("soft-deleted").linksTo(soft, soft+"&version=1")

		digest := f.post(soft, all).shows("records stay readable", "gregor schemas delete a").changeDigest()
		f.register("a", schema.Avro, orderV2)
		f.confirmChange(soft, digest).hasStatus(http.StatusConflict).shows("version 2")
		f.changeRejects(soft, "version", "no version 9", "version", "9")
		f.changeRejects(soft, "version", "invalid number", "version", "0")
		f.changeRejects(hard, "version", "in use", "confirm", "a")
		f.applyChange(soft, changeFields("version", "2")).shows("Soft-deleted version 2 of subject a")
		f.page(page+"&version=2").linksTo(soft, soft+"&version=2&permanent=true")
		f.changeRejects(hard, "confirm", "not the name of the subject", "version", "2")
		digest = f.post(hard, changeFields("version", "2", "confirm", "a")).shows("no longer be decoded", "delete a@2 --permanent").changeDigest()
		f.confirmChange(hard, digest).hasStatus(http.StatusOK)
		f.get(page + "&version=2").hasStatus(http.StatusNotFound)

		f.applyChange(soft, all).hasStatus(http.StatusOK)
		f.page(page).linksTo(hard)
		f.applyChange(hard, changeFields("confirm", "a")).shows("Permanently deleted subject a")
		f.get(soft).hasStatus(http.StatusNotFound)
	})
}

func TestSetCompatibility(t *testing.T) {
	withRegistry(t, func(f *brokerFixture) {
		const page, own = "subject?name=a", "set-compatibility?name=a"
		f.register("a", schema.Avro, orderV1)
		f.applyChange("set-compatibility", changeFields("level", "FULL")).hasStatus(http.StatusOK)
		f.page(page).shows("FULL inherited").linksTo(own)
		preview := f.post(own, changeFields("level", "none")).shows("FULL (inherited) NONE", "break the consumers", "gregor schemas compatibility a --set NONE")
		f.confirmChange(own, preview.changeDigest())
		f.page(page).shows("Compatibility NONE")
		f.changeRejects(own, "level", "choose another", "level", "NONE")
		f.changeRejects(own, "level", "choose another", "level", "")
		f.changeRejects("set-compatibility", "level", "invalid value", "level", "inherit")
		f.applyChange(own, changeFields("level", "inherit")).shows("NONE FULL (inherited)")
		f.page(page).shows("FULL inherited")
		f.post("set-compatibility?name=", changeFields("level", "NONE")).hasStatus(http.StatusBadRequest)
		f.post("set-compatibility?name=b", changeFields("level", "NONE")).hasStatus(http.StatusNotFound)
	})
}

func TestChangesToAnExternalRegistry(t *testing.T) {
	m := newMockRegistry(t, "a")
	withBrokerConsole(t, 1, "SASL_PLAINTEXT", "gregor.console.changes.enable=true gregor.console.schema.registry.url="+m.url, func(f *brokerFixture) {
		f.signIn("admin")
		for _, path := range []string{"register-schema", "delete-schema", "set-compatibility"} {
			f.get(path + "?name=a").hasStatus(http.StatusForbidden)
			f.post(path+"?name=a", changeFields("level", "NONE", "schema", orderV2)).hasStatus(http.StatusForbidden).shows("the broker's credentials")
		}
		f.changeEqual(m.requests.Load(), int32(0))
		f.page("schemas").hides("Register schema")
		f.page("subject?name=a").hides("Delete")
	})
	withConsole(t, 1, "", func(f *fixture) {
		f.useRegistry(m)
		m.stale.Store(true)
		f.post("set-compatibility?name=a", changeFields("level", "NONE")).shows("FORWARD NONE", "out of date").hides("gregor schemas")
		m.failing.Store(new("/"))
		failed := f.post("register-schema?name=a", changeFields("schema", orderV2)).hasStatus(http.StatusBadGateway)
		f.changeEqual(failed.changeInputs().Get("schema"), orderV2)
	})
}
