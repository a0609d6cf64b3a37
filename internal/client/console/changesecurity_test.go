package console

import (
	"net/http"
	"testing"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

func TestChangeACLs(t *testing.T) {
	withConsole(t, 1, changeAuthorizer, func(f *fixture) {
		stored := func(want ...admin.ACL) {
			f.Helper()
			list, err := f.admin.ListACLs(f.Context())
			f.must(err)
			f.changeEqual(list, want)
		}
		f.page("add-acl")
		form := changeFields("principal", "alice", "host", "10.0.0.0/8", "permission", "Deny", "resourceType", "Group", "resourceName", "billing-",
			"patternType", "Prefixed", "operation", "Read", "operation", "Delete")
		preview := f.post("add-acl", form).shows(`none Deny "User:alice" from "10.0.0.0/8" to Read Prefixed Group "billing-"`,
			"gregor acls add User:alice read,delete 'group:billing-*' --host 10.0.0.0/8 --deny")
		f.confirmChange("add-acl", preview.changeDigest()).shows("Added 2 ACLs.")
		read := acl.Binding{Type: acl.Group, Kind: acl.Prefixed, Name: "billing-", Principal: "User:alice", Host: "10.0.0.0/8", Operation: acl.Read, Permission: acl.Deny}
		other := read
		other.Operation = acl.Delete
		stored(admin.ACL{Binding: read}, admin.ACL{Binding: other})
		f.post("add-acl", form).hasStatus(http.StatusBadRequest).shows("these ACLs exist")
		f.applyChange("remove-acl", form).shows("Removed 2 ACLs.")
		stored()
		f.post("remove-acl", form).hasStatus(http.StatusBadRequest).shows("no such ACL")

		f.changeRejects("add-acl", "principal", "enter a principal", "resourceName", "a", "operation", "Read")
		f.changeRejects("add-acl", "resourceName", "enter a name", "principal", "a", "operation", "Read")
		f.changeRejects("add-acl", "operation", "at least one", "principal", "a", "resourceName", "a")
		f.changeRejects("add-acl", "operation", "want one of All", "principal", "a", "resourceName", "a", "operation", "Any")
		f.changeRejects("add-acl", "host", "would match no client", "principal", "a", "resourceName", "a", "operation", "Read", "host", "example.com")
		f.changeRejects("remove-acl", "patternType", "want Literal or Prefixed", "principal", "a", "resourceName", "a", "operation", "Read", "patternType", "Match")
		f.changeRejects("add-acl", "", "ends with a space", "principal", "bob ", "resourceName", "a", "operation", "Read")
		f.changeRejects("add-acl", "", "one for each topic", "principal", "bob", "resourceName", "orders,payroll", "operation", "Read")
		f.changeRejects("set-quota", "", "includes the principal's type", "user", "User:bob", "producer_byte_rate", "1MB")
		f.post("add-acl", changeFields("principal", "a", "resourceType", "Group", "resourceName", "a*", "operation", "Read")).shows("not a wildcard").hides("gregor acls add")

		// The link to remove an ACL fills the form, which posts the exact names.
		const name = " <b>\n\u202e\\n"
		read.Principal, read.Name = security.User(name), name
		f.must(f.admin.AddACL(f.Context(), read))
		target := urlOf("remove-acl", "principal", read.Principal, "host", read.Host, "operation", read.Operation, "permission", read.Permission,
			"resourceType", read.Type, "resourceName", read.Name, "patternType", read.Kind)
		form = f.page(target).changeInputs()
		f.changeEqual(form.Get("resourceName"), ` <b>\n\u202e\n`)
		f.applyChange(target, form).hasStatus(http.StatusOK).shows("Removed 1 ACL.")
		stored()
	})
}

func TestChangeQuotas(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		const target = "set-quota?user=*&client-id=backfill"
		stored := func(want ...admin.QuotaValue) {
			f.Helper()
			list, err := f.admin.ListQuotas(f.Context(), nil)
			f.must(err)
			var got []admin.QuotaValue
			for _, q := range list {
				f.changeEqual(q.Entity, map[string]*string{"user": nil, "client-id": new("backfill")})
				got = append(got, q.QuotaValue)
			}
			f.changeEqual(got, want)
		}
		stale := f.previewChange(target, changeFields("request_percentage", "50"))
		preview := f.post(target, changeFields("producer_byte_rate", "1MiB", "request_percentage", "12.5")).
			shows("producer_byte_rate none 1048576", "gregor quotas set 'user:*' client-id:backfill producer_byte_rate=1048576 request_percentage=12.5")
		f.confirmChange(target, preview.changeDigest()).hasStatus(http.StatusOK)
		stored(admin.QuotaValue{Key: "producer_byte_rate", Value: 1 << 20}, admin.QuotaValue{Key: "request_percentage", Value: 12.5})
		f.confirmChange(target, stale).hasStatus(http.StatusConflict).shows("request_percentage 12.5 50")

		f.page(target).shows("Quotas to remove producer_byte_rate=1048576")
		f.applyChange(target, changeFields("remove", "producer_byte_rate", "request_percentage", "")).shows("producer_byte_rate 1048576 deleted")
		stored(admin.QuotaValue{Key: "request_percentage", Value: 12.5})

		f.changeRejects("set-quota", "user", "enter a user", "producer_byte_rate", "1")
		f.changeRejects(target, "ip", "cannot have a user", "ip", "10.0.0.1")
		f.changeRejects(target, "", "nothing to change", "ip", "")
		f.changeRejects(target, "", "has no quota", "remove", "producer_byte_rate")
		f.changeRejects(target, "consumer_byte_rate", "want a positive number", "consumer_byte_rate", "fast")
		f.changeRejects(target, "request_percentage", "also selected for removal", "request_percentage", "1", "remove", "request_percentage")
		f.changeRejects(target, "", "INVALID_REQUEST", "connection_creation_rate", "5")
	})
}
