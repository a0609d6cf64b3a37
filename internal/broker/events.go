package broker

import (
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/buildinfo"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

// logStartup logs that the node is serving, and from then on logs its role changes.
func (b *Broker) logStartup(c *config.Broker, took time.Duration) {
	roles := "broker,controller"
	if b.mode.Clustered() {
		roles = strings.Join(c.List("process.roles"), ",")
	}
	args := []any{
		"version", buildinfo.Read().Version, "nodeId", b.NodeID(), "clusterId", b.ClusterID(), "roles", roles,
		"listeners", b.describeListeners(), "dirs", strings.Join(b.DataDirs(), ","),
	}
	if b.http != nil {
		args = append(args, "http", b.HTTPURL())
	}
	if url := b.RegistryURL(); url != "" {
		args = append(args, "registry", url)
	}
	if c.IsBroker() {
		n := b.quorum.Image().ReplicaCounts(b.NodeID())
		args = append(args, "replicas", n.Replicas, "leaders", n.Leaders)
	}
	b.logger.Info("node started", append(args, "took", took.Round(time.Millisecond))...)
	if c.IsBroker() {
		b.logDisabledFeatures()
		b.settings.WarnOfLocalCordon(b.quorum.Image())
		b.settings.WarnOfUnusedPolicy()
	}
}

// describeListeners returns the bound listeners in the syntax of the listeners key.
func (b *Broker) describeListeners() string {
	all := b.listeners
	if b.api != nil && b.member != nil {
		all = slices.Concat(all, b.member.Sockets)
	}
	var list []string
	for _, l := range all {
		list = append(list, l.Name+"://"+l.Socket.Addr().String())
	}
	return strings.Join(list, ",")
}

// logDisabledFeatures names a feature that clients need and that a cluster from an older release lacks.
func (b *Broker) logDisabledFeatures() {
	if b.quorum.Image().Feature(metadata.GroupVersion) < 1 {
		b.logger.Info("the consumer rebalance protocol is disabled in this cluster, so consumers with group.protocol=consumer are rejected",
			"remedy", "gregor features upgrade group.version=1")
	}
}

// logShutdown logs the result of Close. failure is the reason why the node could not continue, if any.
func (b *Broker) logShutdown(took time.Duration, failure, err error) {
	args := []any{"nodeId", b.NodeID(), "took", took.Round(time.Millisecond)}
	switch {
	case failure != nil:
		b.logger.Error("node stopped because of a failure", append(args, "err", failure)...)
	case err != nil:
		b.logger.Error("node stopped without a clean shutdown; the next startup recovers the logs", append(args, "err", err)...)
	default:
		b.logger.Info("node stopped after a clean shutdown", args...)
	}
}
