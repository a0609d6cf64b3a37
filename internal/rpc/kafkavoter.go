package rpc

import (
	"context"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/peer"
)

// IsKafkaController reports whether one of Apache Kafka's controllers responds on a new connection within the timeout.
// Only those serve the Vote API, because gregor's voters use raft's own protocol.
func IsKafkaController(ctx context.Context, dial func(context.Context) (net.Conn, error), timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	client := peer.New(peer.Options{Dial: dial, ClientID: "gregor-voter", Timeout: timeout})
	defer client.Close()
	resp, err := client.Request(ctx, kmsg.NewPtrApiVersionsRequest(), 0)
	return err == nil && slices.ContainsFunc(resp.(*kmsg.ApiVersionsResponse).ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
		return k.ApiKey == int16(kmsg.Vote)
	})
}
