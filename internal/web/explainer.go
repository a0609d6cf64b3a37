package web

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/storage/cleaner"
	"github.com/gregor-kafka/gregor/internal/tier"
	"github.com/gregor-kafka/gregor/internal/web/explain"
)

// An Explainer implements api.Explainer with the same reports as the HTTP routes.
type Explainer struct {
	Cleaner *cleaner.Manager
	Tier    *tier.Manager // nil without tiered storage
	Groups  *rpc.GroupExplainer
}

// ExplainTopic returns an explain.Report as JSON.
func (e *Explainer) ExplainTopic(name string) ([]byte, error) {
	compaction, err := e.Cleaner.Explain(name)
	if err != nil {
		return nil, err
	}
	r := explain.Of(compaction)
	if e.Tier != nil {
		r.AddTier(new(e.Tier.Status(name)))
	}
	return json.Marshal(r)
}

// ExplainGroup returns a ClusterGroupReport as JSON.
func (e *Explainer) ExplainGroup(ctx context.Context, id string, mayDescribe func(topic string) bool) ([]byte, error) {
	r, err := mergeViews(id, e.Groups.Views(ctx, id))
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(r.Topics, func(topic string) bool { return !mayDescribe(topic) }) {
		r.Waits, _, _ = strings.Cut(r.Waits, ":")
		r.Topics = nil
	}
	if s := r.Shares; s != nil {
		all := len(s.Partitions)
		s.Partitions = slices.DeleteFunc(s.Partitions, func(p SharePartition) bool { return !mayDescribe(p.Topic) })
		s.Repairs = slices.DeleteFunc(s.Repairs, func(r extension.ShareRepair) bool { return !mayDescribe(r.Topic) })
		s.Hidden = all - len(s.Partitions)
	}
	return json.Marshal(r)
}
