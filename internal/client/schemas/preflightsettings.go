package schemas

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/support/parallel"
)

// compareSettings compares the config and the mode that apply to each scope. It reports a difference that subjects inherit only for
// their context.
func (p *Preflight) compareSettings(ctx context.Context) error {
	scopes := union(p.running.scopes(), p.preview.scopes())
	found := make([][]Finding, len(scopes))
	err := parallel.NewPool().EachUntilError(ctx, len(scopes), func(ctx context.Context, i int) error {
		for _, name := range []string{"config", "mode"} {
			theirs, errRunning := p.running.client.effective(ctx, name, scopes[i])
			own, errPreview := p.preview.client.effective(ctx, name, scopes[i])
			switch err := cmp.Or(errRunning, errPreview); {
			case err != nil:
				return fmt.Errorf("the %s of %q: %w", name, scopes[i], err)
			case theirs != nil: // not every registry has modes, or returns inherited settings
				found[i] = append(found[i], settingDifferences(theirs, own)...)
			case name == "config" && scopes[i] == "":
				return errors.New("it does not return its default config")
			}
		}
		return nil
	})
	for i, scope := range scopes {
		parent, known := slices.BinarySearch(scopes, store.Join(store.ContextOf(scope), ""))
		for _, f := range found[i] {
			if !known || parent == i || !slices.Contains(found[parent], f) {
				f.Subject = scope
				p.Add(&p.Problems, f)
			}
		}
	}
	return err
}

func settingDifferences(theirs, own map[string]any) (list []Finding) {
	for _, name := range union(slices.Collect(maps.Keys(theirs)), slices.Collect(maps.Keys(own))) {
		a, b := settingValue(name, theirs[name]), settingValue(name, own[name])
		f := Finding{Kind: "setting", Cause: fmt.Sprintf("%.100s is %.200s, but would be %.200s", name, a, b), Remedy: remedySetting}
		switch {
		case a != settingOff && slices.Contains([]string{"validateFields", "validateRules", "aliasForDeks"}, name), name == "mode" && a == `"FORWARD"`:
			f.Cause, f.Remedy = fmt.Sprintf("%s is %.200s, which gregor does not support", name, a), "turn the setting off in the running registry"
		case a == b:
			continue
		case name == levelMember:
			f.Remedy = remedyLevel
		}
		list = append(list, f)
	}
	return list
}

const settingOff = "off"

// settingValue returns the same text for a missing member and for its default.
func settingValue(name string, value any) string {
	if value == nil {
		value = map[string]any{"validateNewSchemas": true, "compatibilityPolicy": "STRICT"}[name]
	}
	if text := essence(value); text != "null" && text != `""` {
		return text
	}
	return settingOff
}
