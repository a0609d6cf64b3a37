package admin

import (
	"fmt"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/security/acl"
)

func wantErrorWith(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

func TestCheckNewACL(t *testing.T) {
	f := func(user, resource, want string) {
		t.Helper()
		list, err := ParseBindings(user, "read", resource)
		if err != nil {
			t.Fatal(err)
		}
		list[0].Host, list[0].Permission = acl.Wildcard, acl.Allow
		wantErrorWith(t, CheckNewACL(list[0]), want)
	}
	f("bob", "topic:orders", "")
	f("User:CN=bob, O=shop", "topic:*", "")
	f("*", "topic:.*", "")
	f("bob", "group:a,b c", "")
	f("bob ", "topic:orders", "ends with a space")
	f("User: bob", "topic:orders", "ends with a space")
	f("User:User:bob", "topic:orders", `want "bob"`)
	f("bob", "topic:orders,payroll", "one for each topic")
	f("bob", "topic:a*b", "not a wildcard")
	f("bob", "topic:orders ", "illegal character")
	f("bob", "group:billing\u00a0", "ends with a space")
}

func TestCheckNewQuotaEntity(t *testing.T) {
	f := func(arg, want string) {
		t.Helper()
		entity, _ := CutQuotaEntity([]string{arg})
		wantErrorWith(t, entity.checkNew(), want)
	}
	f("User:bob", "")
	f("user:*", "")
	f("client-id:user:1", "")
	f("user:User:bob", `want "bob"`)
	f("user:bob ", "ends with a space")
	f("client-id: app", "ends with a space")
}
