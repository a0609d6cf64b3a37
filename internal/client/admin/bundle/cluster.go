package bundle

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

const clusterDir = "cluster/"

// A part is a file that describes the whole cluster. get may return a partial value together with its error.
type part struct {
	name string
	get  func(context.Context, *admin.Client) (any, error)
}

var parts = []part{
	{"health.json", func(ctx context.Context, c *admin.Client) (any, error) { return c.Health(ctx) }},
	{"cluster.json", func(ctx context.Context, c *admin.Client) (any, error) { return c.DescribeCluster(ctx) }},
	{"features.json", func(ctx context.Context, c *admin.Client) (any, error) { return c.ListFeatures(ctx) }},
	{"configs.json", dynamicConfigs},
	{"topics.json", func(ctx context.Context, c *admin.Client) (any, error) {
		list, err := c.DescribeTopicsWith(ctx, admin.DescribeOptions{Internal: true})
		return list, errors.Join(err, c.CheckTopicVisibility(ctx))
	}},
	{"groups.json", func(ctx context.Context, c *admin.Client) (any, error) {
		list, incomplete, err := c.SummarizeGroups(ctx, admin.LagOptions{}) // a lag in seconds would fetch records
		return list, errors.Join(err, incomplete)
	}},
	{"log-dirs.json", func(ctx context.Context, c *admin.Client) (any, error) { return c.ListLogDirs(ctx) }},
	{"replicas.json", func(ctx context.Context, c *admin.Client) (any, error) { return c.DescribeReplicas(ctx, nil) }},
	{"reassignments.json", func(ctx context.Context, c *admin.Client) (any, error) {
		moves, incomplete, err := c.DescribeMoves(ctx)
		return moves, errors.Join(err, incomplete)
	}},
	{"quotas.json", func(ctx context.Context, c *admin.Client) (any, error) { return c.ListQuotas(ctx, nil) }},
	{"acls.json", func(ctx context.Context, c *admin.Client) (any, error) {
		list, err := c.ListACLs(ctx)
		if admin.NoAuthorizer(err) {
			err = nil
		}
		return list, err
	}},
}

// dynamicConfigs returns the configs that are set on everything but single brokers, which have their own files.
func dynamicConfigs(ctx context.Context, c *admin.Client) (any, error) {
	var all []admin.Configs
	var failures error
	for _, kind := range []admin.ConfigKind{admin.ClusterConfigs, admin.TopicConfigs, admin.GroupConfigs, admin.ClientMetricsConfigs} {
		list, err := c.ListConfigs(ctx, kind)
		all, failures = append(all, list...), errors.Join(failures, err)
	}
	for i := range all {
		hideSecrets(&all[i])
	}
	return all, failures
}

// collectCluster starts to collect all nodes and parts. It first finds the brokers that do not respond, so that no part waits
// for them.
func (c *Collector) collectCluster(ctx context.Context, client *admin.Client) {
	brokers, err := client.BrokerEndpoints(ctx)
	if err != nil {
		c.lack(nodesDir, fmt.Errorf("cannot list the brokers: %w", err))
	}
	responded := c.contactNodes(ctx, client, brokers)
	withClient := func(path string, do func(*admin.Client)) {
		c.work.Go(func() {
			own, err := client.Avoiding(ctx, responded)
			if err != nil {
				c.lack(path, err)
				return
			}
			defer own.Close()
			do(own)
		})
	}
	for _, p := range parts {
		withClient(clusterDir+p.name, func(own *admin.Client) {
			value, err := p.get(ctx, own)
			c.addResult(clusterDir+p.name, value, errors.Join(err, ctx.Err()))
		})
	}
	const quorumPath = clusterDir + "quorum.json"
	withClient(quorumPath, func(own *admin.Client) {
		quorum, voters, err := own.DescribeQuorum(ctx)
		c.addResult(quorumPath, quorum, err)
		if err != nil {
			c.lack(nodesDir, errors.New("dedicated controllers, if there are any, are unknown without the quorum; "+useData))
		}
		c.contactNodes(ctx, client, slices.DeleteFunc(voters, func(v admin.Endpoint) bool {
			return slices.ContainsFunc(brokers, func(b admin.Endpoint) bool { return b.Node == v.Node })
		}))
	})
}

// addResult adds the result of a request. It adds no file for an error without a value, because an empty list would claim
// that the cluster has nothing.
func (c *Collector) addResult(path string, value any, err error) {
	switch v := reflect.ValueOf(value); {
	case !v.IsNil():
		c.addJSON(path, value, err)
	case err != nil:
		c.lack(path, err)
	default:
		c.addJSON(path, []struct{}{}, nil)
	}
}
