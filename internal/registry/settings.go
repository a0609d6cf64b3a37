package registry

import (
	"encoding/json"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/registry/model"
	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// This file has the routes for configs, modes, contexts and losses.

func encoded(v *jsontree.Value, err error) ([]byte, error) { return v.Append(nil), err }

func (c *call) config() ([]byte, error) {
	if c.flag("defaultToGlobal") {
		return encoded(c.Config(c.subject), nil)
	}
	return encoded(c.OwnConfig(c.subject))
}

func (c *call) setConfig() ([]byte, error) {
	if alias := c.body.Get("alias").Str(); alias != "" { // it redirects the registrations of other clients
		if err := c.require(store.Qualify(store.ContextOf(c.subject), alias), acl.Write); err != nil {
			return nil, err
		}
	}
	return encoded(c.SetConfig(c.change, c.subject, c.body))
}

func (c *call) deleteConfig() ([]byte, error) { return encoded(c.DeleteConfig(c.change, c.subject)) }

func encodedMode(mode string, err error) ([]byte, error) {
	return encoded(jsontree.NewObject().Set("mode", jsontree.NewString(mode)), err)
}

func (c *call) mode() ([]byte, error) {
	if c.flag("defaultToGlobal") {
		return encodedMode(c.Mode(c.subject), nil)
	}
	return encodedMode(c.OwnMode(c.subject))
}

func (c *call) setMode() ([]byte, error) {
	mode := strings.ToUpper(c.body.Get("mode").Str())
	if mode == model.Import { // an import chooses IDs, which all subjects share
		if err := c.require("", acl.AlterConfigs); err != nil {
			return nil, err
		}
	}
	return encodedMode(mode, c.SetMode(c.change, c.subject, mode, c.flag("force")))
}

func (c *call) deleteMode() ([]byte, error) {
	return encodedMode(c.DeleteMode(c.change, c.subject, c.flag("recursive")))
}

func (c *call) listContexts() ([]byte, error) {
	prefix := c.query.Get("contextPrefix")
	return list(c, slices.DeleteFunc(c.visibleContexts(), func(context string) bool { return !strings.HasPrefix(context, prefix) }), itself)
}

func (c *call) visibleContexts() []string {
	contexts := c.State.Contexts()
	if !c.mayRead("") {
		visible := map[string]bool{store.DefaultContext: true}
		for _, subject := range c.Subjects(":*:", model.All) {
			visible[store.ContextOf(subject)] = true
		}
		contexts = slices.DeleteFunc(contexts, func(context string) bool { return !visible[context] })
	}
	return contexts
}

func (c *call) deleteContext() ([]byte, error) {
	return nil, c.DeleteContext(c.change, contextNamed(c.id))
}

// usedIDs tells a copy what the other routes cannot: the highest ID that a schema may have had whose loss was accepted, the
// highest ID of each context, even of one without versions, the scopes that have settings, and whether ACLs hide a subject.
func (c *call) usedIDs() ([]byte, error) {
	checkpoint, _ := c.State.Checkpoint()
	highest := map[string]int32{}
	for _, context := range c.visibleContexts() {
		highest[context] = c.HighestID(context)
	}
	scopes := append([]string{}, c.State.ConfigScopes()...) // never null, because a client takes that for another registry
	scopes = slices.DeleteFunc(append(scopes, c.State.ModeScopes()...), func(scope string) bool { return !c.mayRead(scope) })
	hidden := slices.ContainsFunc(c.State.Subjects(), func(subject string) bool { return !c.mayRead(subject) })
	return json.Marshal(map[string]any{"lostUpTo": checkpoint.Floor, "highest": highest, "scopes": scopes, "hidden": hidden})
}

// A lossReport is the response of acceptLoss.
type lossReport struct {
	Loss      string `json:"loss"`             // empty if there is none
	HighestID int32  `json:"highestId"`        // that is known to have been given out, in any context
	Certain   bool   `json:"certain"`          // no higher one was given out
	NextID    int32  `json:"nextId,omitempty"` // missing if no ID is safe, and the request names none
	Accepted  bool   `json:"accepted"`

	SkippedAt time.Time `json:"skippedAt,omitzero"` // see store.Checkpoint

	ImportsOnly bool     `json:"importsOnly"`         // after this request
	Importing   []string `json:"importing,omitempty"` // the scopes in the mode IMPORT, as an interrupted copy leaves them
}

// acceptLoss describes the loss. With "execute": true it lets writes resume, with IDs from "nextId" on. With
// "importsOnly": true, other registrations wait for a second such request.
func (c *call) acceptLoss() ([]byte, error) {
	if err := model.CheckKinds(c.body, map[string]jsontree.Kind{"execute": jsontree.Bool, "importsOnly": jsontree.Bool}); err != nil {
		return nil, err
	}
	checkpoint, _ := c.State.Checkpoint()
	w := c.Progress.Merge(c.State.Progress())
	r := lossReport{Loss: c.loss, HighestID: max(w.HighestID, w.HighestOtherID, checkpoint.Floor), Certain: c.Progress.Sequence > 0 && !checkpoint.IsFromOlderState(c.Progress)}
	r.ImportsOnly, r.SkippedAt = checkpoint.ImportsOnly, checkpoint.SkippedAt
	r.Importing = slices.DeleteFunc(c.State.ModeScopes(), func(scope string) bool { return c.State.Mode(scope) != model.Import || !c.mayRead(scope) })
	if r.ImportsOnly && r.Loss == "" {
		r.Loss = "the loss was accepted for imports only"
	}
	if t, _ := c.service.node.Topic(); isRecoveredSince(c.State, t) {
		r.Certain = false
	}
	next, named := c.body.Get("nextId").Int(32)
	// The registry may have continued by itself before an operator's procedure gets here.
	continued := r.Loss == "" && checkpoint.AcceptedIn > 0
	switch {
	case continued && named && next <= int64(checkpoint.Floor)+1:
		r.NextID = r.HighestID + 1
	case c.body.Get("nextId").IsSet() && (!named || next <= int64(r.HighestID)):
		return nil, model.Errorf(model.NotPermitted, "The next ID must be an integer above %d, which has been given out.", r.HighestID)
	case named:
		r.NextID = int32(next)
	case r.Certain:
		r.NextID = r.HighestID + 1
	default:
		r.NextID = unusedID(r.HighestID, c.service.node.Now())
	}
	amends := continued && (named || c.body.Get("importsOnly").IsTrue())
	r.Accepted = c.body.Get("execute").IsTrue() && (r.Loss != "" || amends)
	if !r.Accepted {
		return json.Marshal(r)
	}
	if r.NextID == 0 {
		return nil, model.Errorf(model.NotPermitted, "IDs above %d may have been given out, so name the next one. Choose it above all that records can have.", r.HighestID)
	}
	r.ImportsOnly = c.body.Get("importsOnly").IsTrue()
	c.change.AcceptLoss(c.Progress, r.NextID-1, r.ImportsOnly)
	return json.Marshal(r)
}

// unusedID returns an ID above those that a lost history has given out after the highest known one, or 0 if there is no room. It grows
// with the time, because the same snapshot can be restored again after this registry has used the result.
func unusedID(highest int32, now time.Time) int32 {
	const start = 1_767_225_600 // of the year 2026
	next := max(int64(highest), now.Unix()-start) + failoverGap
	if next > math.MaxInt32-failoverGap {
		return 0
	}
	return int32(next)
}
