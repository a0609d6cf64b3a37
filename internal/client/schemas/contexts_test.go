package schemas

import "testing"

func TestSubjectOfAnotherContextIsNotTaken(t *testing.T) {
	c, ctx := startRegistry(t), t.Context()
	s := register(t, c, ":.staging:s", "S", "int")
	s.Subject = "s"
	if _, err := c.Lookup(ctx, s, false); !IsNotFound(err) {
		t.Errorf("Lookup: got %v, want not found", err)
	}
	if _, err := c.Version(ctx, "s", Latest); !IsNotFound(err) {
		t.Errorf("Version: got %v, want not found", err)
	}
	check(t, c.setConfig(ctx, "s", map[string]any{"alias": ":.staging:s"}))
	_, err := c.Lookup(ctx, s, false)
	check(t, err)
}
