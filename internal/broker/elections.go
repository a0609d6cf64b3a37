package broker

import (
	"context"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/rpc"
)

// fastElections returns the quorum's options for gregor.fast.failover.enable, or nil if that is false. An explicit
// controller.quorum.fetch.timeout.ms replaces the shorter default for a silent leader.
func (b *Broker) fastElections(c *config.Broker, clusterID string) *quorum.FastFailover {
	if !c.Bool("gregor.fast.failover.enable") {
		return nil
	}
	f := &quorum.FastFailover{FalseAlarm: b.env.FalseAlarm}
	if !c.IsSet("controller.quorum.fetch.timeout.ms") {
		f.Silence = quorum.DefaultSilence
	}
	fetches := b.member.fetches
	f.Connect = func() (quorum.Source, func()) {
		channel := &rpc.ControllerChannel{Dial: fetches.Dial, ClientID: fetches.ClientID, Timeout: fetches.Timeout}
		return &rpc.MetadataSource{ClusterID: clusterID, Request: channel.Request}, func() { _ = channel.Close(context.Background()) } // never fails
	}
	return f
}
