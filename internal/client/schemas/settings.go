package schemas

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/registry/store"
)

// This file has the settings. Their scope is a subject, a context such as ":.staging:", or "" for the whole registry.

// Levels are the compatibility levels.
var Levels = store.Levels

// ParseLevel accepts one of Levels in any case.
func ParseLevel(text string) (string, error) {
	level := strings.ToUpper(text)
	if !slices.Contains(Levels, level) {
		return "", fmt.Errorf("unknown compatibility level %q: want one of %s", text, strings.Join(Levels, ", "))
	}
	return level, nil
}

func atSetting(name, scope string) endpoint {
	if scope == "" {
		return at(name)
	}
	return at(name, scope)
}

// Level returns the compatibility level of a scope, and whether the scope sets it instead of inheriting it.
func (c *Client) Level(ctx context.Context, scope string) (level string, own bool, _ error) {
	got, err := call[levelConfig](ctx, c, http.MethodGet, atSetting("config", scope), nil)
	if scope == "" || got.Level != "" || err != nil && !IsNotFound(err) {
		return got.Level, true, err
	}
	level, err = c.effectiveLevel(ctx, scope)
	return level, false, err
}

type levelConfig struct {
	Level string `json:"compatibilityLevel"`
}

// effectiveLevel returns the level that applies to a scope. Unlike Level, it also works while the built-in registry cannot confirm
// that the scope has no config, as after a loss.
func (c *Client) effectiveLevel(ctx context.Context, scope string) (string, error) {
	got, err := call[levelConfig](ctx, c, http.MethodGet, atSetting("config", scope).flag("defaultToGlobal", true), nil)
	return got.Level, err
}

// SetLevel sets the compatibility level of a scope.
func (c *Client) SetLevel(ctx context.Context, scope, level string) error {
	return c.setConfig(ctx, scope, map[string]any{"compatibility": level})
}

// InheritLevel removes the compatibility level of a subject, and keeps the rest of its config.
func (c *Client) InheritLevel(ctx context.Context, subject string) error {
	config, err := c.config(ctx, subject)
	if err != nil || config["compatibility"] == nil {
		return err
	}
	if len(config) == 1 {
		_, err = call[json.RawMessage](ctx, c, http.MethodDelete, at("config", subject), nil)
		return err
	}
	if err := c.setConfig(ctx, subject, map[string]any{"compatibility": nil}); err != nil {
		return err
	}
	config, err = c.config(ctx, subject)
	if config["compatibility"] != nil {
		return fmt.Errorf("this registry cannot remove the level of subject %q without its other settings", subject)
	}
	return err
}

// config returns the scope's own config in the form that setConfig takes, or nil.
func (c *Client) config(ctx context.Context, scope string) (map[string]any, error) {
	return c.setting(ctx, atSetting("config", scope))
}

// effective is like config for the "config" or the "mode" that applies to a scope.
func (c *Client) effective(ctx context.Context, name, scope string) (map[string]any, error) {
	return c.setting(ctx, atSetting(name, scope).flag("defaultToGlobal", true))
}

func (c *Client) setting(ctx context.Context, e endpoint) (map[string]any, error) {
	config, err := call[map[string]any](ctx, c, http.MethodGet, e, nil)
	if IsNotFound(err) {
		return nil, nil
	}
	if level, ok := config["compatibilityLevel"]; ok {
		config["compatibility"] = level
		delete(config, "compatibilityLevel")
	}
	return config, err
}

func (c *Client) setConfig(ctx context.Context, scope string, config map[string]any) error {
	_, err := call[json.RawMessage](ctx, c, http.MethodPut, atSetting("config", scope), config)
	return err
}

type modeSetting struct {
	Mode string `json:"mode"`
}

// mode returns the subject's own mode, or "".
func (c *Client) mode(ctx context.Context, subject string) (string, error) {
	got, err := call[modeSetting](ctx, c, http.MethodGet, at("mode", subject), nil)
	if IsNotFound(err) {
		return "", nil
	}
	return got.Mode, err
}

// setMode sets the subject's own mode, or with "" removes it.
func (c *Client) setMode(ctx context.Context, subject, mode string) (err error) {
	if mode != "" {
		_, err = call[json.RawMessage](ctx, c, http.MethodPut, at("mode", subject).flag("force", true), modeSetting{mode})
	} else if _, err = call[json.RawMessage](ctx, c, http.MethodDelete, at("mode", subject), nil); IsNotFound(err) {
		return nil
	}
	return err
}

// A Loss describes records that the built-in registry's topic has lost.
type Loss struct {
	Loss      string `json:"loss"`      // empty if there is none
	HighestID int32  `json:"highestId"` // that is known to have been given out
	Certain   bool   `json:"certain"`   // no higher one was given out
	NextID    int32  `json:"nextId,omitempty"`
	Accepted  bool   `json:"accepted"`

	ImportsOnly bool     `json:"importsOnly"`         // other registrations fail until the loss is accepted again
	Importing   []string `json:"importing,omitempty"` // the scopes that are in the mode IMPORT
}

// An Acceptance says how writes resume after a loss.
type Acceptance struct {
	Execute     bool  `json:"execute"`          // without it, the loss is only described
	NextID      int32 `json:"nextId,omitempty"` // 0 lets the registry choose
	ImportsOnly bool  `json:"importsOnly"`
}

// AcceptLoss describes the loss, and may let writes resume.
func (c *Client) AcceptLoss(ctx context.Context, a Acceptance) (Loss, error) {
	return call[Loss](ctx, c, http.MethodPost, at("gregor", "accept-loss"), a)
}
