package broker

import (
	"context"

	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/rpc"
)

// fastElections returns the quorum's options for gregor.fast.failover.enable, or nil if that is false.
func (b *Broker) fastElections(clusterID string) *quorum.FastFailover {
	if !b.timings.Fast {
		return nil
	}
	f := &quorum.FastFailover{Silence: b.timings.LeaderSilence, FalseAlarm: b.env.FalseAlarm}
	fetches := b.member.fetches
	f.Connect = func() (quorum.Source, func()) {
		channel := &rpc.ControllerChannel{Dial: fetches.Dial, Verify: fetches.Verify, ClientID: fetches.ClientID, Timeout: fetches.Timeout}
		return &rpc.MetadataSource{ClusterID: clusterID, Request: channel.Request}, func() { _ = channel.Close(context.Background()) } // never fails
	}
	return f
}
