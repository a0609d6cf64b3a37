package main

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/web"
	"github.com/gregor-kafka/gregor/internal/web/explain"
)

// explainInCluster explains a topic, a partition or else a group, over the Kafka protocol.
func explainInCluster(c *call) error {
	leaders, unknown, err := c.client.FindLeaders(c.ctx, c.args[0])
	switch {
	case err == nil:
		return explainLeaders(c, leaders)
	case !unknown:
		return err
	}
	if groupErr := explainGroupInCluster(c); groupErr != nil {
		return fmt.Errorf("%w, and %w", err, groupErr)
	}
	return nil
}

func explainGroupInCluster(c *call) error {
	r := new(web.ClusterGroupReport)
	if err := c.client.ExplainGroup(c.ctx, c.args[0], r); err != nil {
		return err
	}
	return write(c, (*web.ClusterGroupReport).Text, r)
}

// explainLeaders prints what the leaders report, and returns an error for the partitions that are missing from that.
func explainLeaders(c *call, leaders *admin.Leaders) (err error) {
	all := &explain.ClusterReport{Topic: leaders.Topic}
	for _, id := range slices.Sorted(maps.Keys(leaders.Partitions)) {
		var r explain.Report
		if id < 0 {
			err = fmt.Errorf("partitions %v have no leader; to explain one of their replicas, use --http or --data", leaders.Partitions[id])
		} else if failure := c.client.ExplainTopic(c.ctx, id, leaders.Topic, &r); failure != nil {
			err = errors.Join(err, fmt.Errorf("broker %d: %w", id, failure))
		} else {
			err = errors.Join(err, all.Add(id, leaders.Partitions[id], &r))
		}
	}
	if len(all.Partitions) == 0 {
		return err
	}
	return errors.Join(err, write(c, func(r *explain.ClusterReport) string { return r.Text(time.Now()) }, all))
}
