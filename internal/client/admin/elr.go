package admin

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
)

// elrWarnings returns a warning if a cluster with replicated partitions supports eligible leader replicas (ELR) but has
// not enabled them. That is the case in a cluster that has grown from a single node.
func (c *Client) elrWarnings(ctx context.Context, s *clusterState) []string {
	if !slices.ContainsFunc(s.partitions, func(p kadm.PartitionDetail) bool { return len(p.Replicas) > 1 }) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, controllerTimeout)
	defer cancel()
	features, _ := describeFeatures(ctx, c.kafka)
	if elr := features[elrFeature]; elr.MaxLevel == 0 || elr.Level > 0 {
		return nil
	}
	return []string{"eligible leader replicas are disabled, so acknowledged records are lost if the last in-sync replica loses power or its disk: " +
		"run `gregor configs set cluster min.insync.replicas=2`, then `gregor features upgrade " + elrFeature + "`"}
}
