package rpc

import (
	"context"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// A request to an unresponsive broker ends as soon as that broker is fenced. Requests to other brokers continue.
func TestFencingCancelsRequests(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		peers := NewPeers(func(int32) peer.Options {
			return peer.Options{Timeout: time.Minute, Dial: func(ctx context.Context) (net.Conn, error) {
				<-ctx.Done()
				return nil, ctx.Err()
			}}
		})
		defer peers.Close()
		send := func(broker int32) <-chan error {
			result := make(chan error, 1)
			go func() {
				_, err := peers.Request(t.Context(), broker, new(kmsg.WriteTxnMarkersRequest), 2)
				result <- err
			}()
			synctest.Wait()
			return result
		}
		f := func(name string, result <-chan error, want string) {
			t.Helper()
			if err := <-result; err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %v, want %q", name, err, want)
			}
		}
		f("no metadata yet", send(2), "fenced or not registered")
		peers.SetImage(clusterImage(t, nil))
		f("unknown broker", send(9), "fenced or not registered")
		toFenced, toOther := send(2), send(3)
		peers.SetImage(clusterImage(t, []int32{2}))
		f("fenced during the request", toFenced, "canceled")
		f("another broker", toOther, "deadline exceeded")
		f("fenced before the request", send(2), "fenced or not registered")
		peers.SetImage(clusterImage(t, nil))
		f("unfenced again", send(2), "deadline exceeded")
	})
}
