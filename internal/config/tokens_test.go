package config

import "testing"

func TestTokenKey(t *testing.T) {
	f := func(want string, settings ...string) {
		t.Helper()
		if b, warnings, err := Parse(nil, "", settings); err != nil || warnings != nil || b.TokenKey() != want {
			t.Errorf("%v: got %q, %v, %v", settings, b.TokenKey(), warnings, err)
		}
	}
	f("")
	f("old", "delegation.token.master.key=old")
	f("new", "delegation.token.master.key=old", "delegation.token.secret.key=new")
}
