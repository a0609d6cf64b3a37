package registrynode

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// Holds returns the registry's loss, if it has one. Accepting it is a request of the caller.
func (n *Node) Holds(caller security.Caller) (list []hold.Hold) {
	for _, p := range n.Status().Problems {
		if p.Code != problem.SchemasLost || p.Severity == problem.Notice {
			continue
		}
		h := hold.New(p.Code, p.Cause, p.Cause)
		h.Blocks, h.Cost = hold.IssueIDs.String(), "records of lost schemas cannot be decoded; new IDs skip those that may have been given out"
		h.Accept = func(ctx context.Context) error {
			resp := n.registry.Serve(ctx, caller, extension.RegistryRequest{Method: http.MethodPost, Target: "/gregor/accept-loss", Body: []byte(`{"execute":true}`)})
			if resp.Status == http.StatusOK {
				return nil
			}
			var failure struct{ Message string }
			err := json.Unmarshal(resp.Body, &failure)
			return cmp.Or(err, errors.New(failure.Message))
		}
		list = append(list, h)
	}
	return list
}
