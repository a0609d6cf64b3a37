package console

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

func TestList(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.open(func(o *Options) { o.Changes = false })
		f.page("users").shows("No SCRAM users", "gregor users add alice")
		for i := range pageRows + 5 {
			_, err := f.admin.SetPassword(f.Context(), fmt.Sprintf("user-%03d", i), security.Hide("x"), []scram.Mechanism{scram.SHA256}, int32(4200-i%7))
			f.must(err)
		}
		f.page("users").shows("user-000", "user-099", "1–100 of 105 credentials", "Next").hides("user-100", "Previous")
		f.page("users?page=2").shows("user-100", "101–105 of 105", "Previous").hides("user-099", "Next")
		f.page("users?page=9").shows("101–105 of 105")
		f.page("users?sort=-user").shows("Iterations user-104").hides("user-004")
		f.page("users?sort=iterations").shows("Iterations user-006 SCRAM-SHA-256 4,194 user-013")
		f.page("users?q=ER-10").shows("1–5 of 5 credentials, filtered from 105")
		f.page("users?q=%3Cb%3E%E2%80%AE%FF").shows(`No credentials match “<b>\u202e\xff”`)
		f.get("users?sort=age").hasStatus(http.StatusBadRequest).shows(`cannot sort credentials by "age": want one of user, mechanism, iterations`)
		f.get("users?page=0").hasStatus(http.StatusBadRequest).shows(`invalid page "0"`)

		for target, want := range map[string]int{"users": 105, "users?page=2": 5, "users?page=3": 0, "users?q=10": 6} {
			var rows []admin.Credential
			f.json(target, &rows)
			if len(rows) != want {
				f.Errorf("%s has %d rows as JSON, want %d", target, len(rows), want)
			}
		}
	})
}
