package manifest

import (
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

func TestStartupDoesNotUndoRemovals(t *testing.T) {
	withCluster(t, 2, true, func(f *fixture) {
		const (
			eve   = "users: {eve: {passwordEnv: FIRST}}\n"
			both  = "users: {eve: {passwordEnv: FIRST}, bob: {passwordEnv: SECOND}}\n"
			rules = "acls: [{user: eve, operations: read, resource: 'topic:t'}, {user: eve, operations: read, resource: 'topic:u', deny: true}]"
		)
		apply := func(node *int32, file, want string, warnings int) {
			f.Helper()
			plan, err := f.plan(file, Options{StartupOf: node, KeepChangedPasswords: node != nil})
			f.must(err)
			f.must(plan.Apply(f.Context(), admin.ReassignOptions{}))
			var added []string
			for _, c := range plan.Changes {
				added = append(added, strings.Fields(c.Name)[0])
			}
			if got := strings.Join(added, " "); got != want || len(plan.Warnings) != warnings {
				f.Fatalf("added %q with the warnings %q, want %q and %d", got, plan.Warnings, want, warnings)
			}
		}
		remove := func(user string, mechanisms ...scram.Mechanism) {
			f.Helper()
			_, err := f.client.RemoveUser(f.Context(), user, mechanisms)
			f.must(err)
		}
		first, second := new(int32(1)), new(int32(2))
		apply(first, eve+rules, "eve eve Allow Deny", 0)
		remove("eve", scram.SHA256)
		apply(first, eve+rules, "", 1)

		remove("eve", scram.SHA512)
		acls, err := f.client.ListACLs(f.Context())
		f.must(err)
		for _, a := range acls {
			if a.Principal == security.User("eve") {
				f.must(f.client.RemoveACL(f.Context(), a.Binding))
			}
		}
		apply(first, eve+rules, "Deny", 2)
		apply(second, both+rules, "bob bob", 2)

		// The cluster forgets a removal once no node's file has the item.
		apply(first, "topics: {}", "", 0)
		apply(second, both+rules, "", 2)
		apply(second, "topics: {}", "", 0)
		apply(first, eve+rules, "eve eve Allow", 0)

		// gregor apply adds what was removed, and startups know what it has added.
		remove("eve", scram.SHA256, scram.SHA512)
		remove("bob", scram.SHA256, scram.SHA512)
		apply(nil, both, "eve eve bob bob", 0)
		remove("bob", scram.SHA256, scram.SHA512)
		apply(first, both, "", 1)
	})
}
