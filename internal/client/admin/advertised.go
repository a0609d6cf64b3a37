package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/advertised"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

const (
	// advertisedTimeout is how much longer than the bootstrap server the first broker may take at its advertised address.
	advertisedTimeout = 5 * time.Second

	// advertisedHedgeDelay is shorter than hedgeDelay, because the client needs these connections later anyway.
	advertisedHedgeDelay = 100 * time.Millisecond
)

// checkAdvertised returns an error if a client that has reached a bootstrap server cannot use any advertised address. Its
// requests would otherwise fail slowly, with errors that suggest that the brokers are down.
func (b Brokers) checkAdvertised(ctx context.Context, client *kgo.Client, server string, limit time.Duration) error {
	if b.Diagnosing && !b.Tunnel {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	m, err := ping(limited, promptBroker{client.SeedBrokers()[0]})
	if err != nil {
		return fmt.Errorf("%s has stopped responding: %w", server, err)
	}
	var addresses []string
	for _, broker := range m.Brokers {
		addresses = append(addresses, addressOf(kgo.BrokerMetadata{Host: broker.Host, Port: broker.Port}))
	}
	advice := fmt.Sprintf("set advertised.listeners to the address that clients use, or add --tunnel to send everything to %s", server)
	if len(addresses) > 1 {
		advice = "check that the brokers are running, and that advertised.listeners has addresses that this machine can reach"
	}
	switch {
	case b.Tunnel && len(addresses) > 1:
		return fmt.Errorf("--tunnel reaches only one broker, but the cluster at %s has %d\n%s", server, len(addresses), advice)
	case b.Tunnel || len(addresses) == 0 || slices.Contains(addresses, advertised.WithPort(server)):
		return nil
	}
	err = pingAny(ctx, client, m.Brokers, limit)
	switch other, isOther := errors.AsType[*advertised.OtherClusterError](err); {
	case err == nil || ctx.Err() != nil:
		return err
	case isOther:
		return fmt.Errorf("%w\n%s", other, advice)
	case timedOut(err):
		err = fmt.Errorf("no response within %v", limit.Round(time.Second))
	}
	return fmt.Errorf("%s responds, but no broker does at its advertised address (%.200s): %w\n%s",
		server, human.Printable(strings.Join(addresses, ", ")), err, advice)
}

// pingAny returns nil as soon as one of the brokers has responded.
func pingAny(ctx context.Context, client *kgo.Client, brokers []kmsg.MetadataResponseBroker, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	_, _, err := firstSuccess(ctx, cancel, len(brokers), advertisedHedgeDelay, func(i int) (*kmsg.MetadataResponse, error) {
		return ping(ctx, client.Broker(int(brokers[i].NodeID)))
	})
	return err
}
