package schemas

import "testing"

func TestInheritLevelKeepsOtherSettings(t *testing.T) {
	c, ctx := startRegistry(t), t.Context()
	check(t, c.setConfig(ctx, "a", map[string]any{"compatibility": "NONE", "normalize": true}))
	check(t, c.InheritLevel(ctx, "a"))
	config, err := c.config(ctx, "a")
	if err != nil || len(config) != 1 || config["normalize"] != true {
		t.Errorf("got %v, %v, want only normalize", config, err)
	}
}
