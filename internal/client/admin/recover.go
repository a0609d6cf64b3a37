package admin

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/gregor-kafka/gregor/internal/peer"
	"github.com/gregor-kafka/gregor/internal/quorum/rebuild"
)

// Recover has the first node that responds survey the metadata of all nodes and, on request, rebuild the quorum. It
// needs no Client, because that node may be a controller or a broker that does not serve clients.
func (b Brokers) Recover(ctx context.Context, r rebuild.Request) (*rebuild.Plan, error) {
	_, opts, hints, err := b.loadConfig()
	if err != nil {
		return nil, fmt.Errorf("--command-config: %w", err)
	}
	if b.Dial != nil {
		opts = append(opts, kgo.Dialer(b.Dial))
	}
	if b.Credentials != nil {
		mechanism, err := b.Credentials.mechanism()
		if err != nil {
			return nil, err
		}
		opts = append(opts, kgo.SASL(mechanism))
	}
	settings, err := kgo.NewClient(append(opts, kgo.SeedBrokers(b.Addresses...), kgo.DisableClientMetrics())...)
	if err != nil {
		return nil, err
	}
	defer settings.Close()
	var errs []error
	for _, address := range b.Addresses {
		plan, err := recoverAt(ctx, settings, address, r)
		if err == nil || errors.As(err, new(rebuild.RejectedError)) {
			return plan, err
		}
		errs = append(errs, fmt.Errorf("cannot connect to a broker at %s: %w", address, err))
	}
	return nil, &ConnectError{withHints(errors.Join(errs...), hints)}
}

// recoverAt uses only the dialer and the SASL mechanism of a client.
func recoverAt(ctx context.Context, settings *kgo.Client, address string, r rebuild.Request) (*rebuild.Plan, error) {
	dial := settings.OptValue(kgo.Dialer).(func(context.Context, string, string) (net.Conn, error))
	mechanisms, _ := settings.OptValue(kgo.SASL).([]sasl.Mechanism)
	nc, err := dial(ctx, "tcp", address)
	if err == nil && len(mechanisms) > 0 {
		nc, err = peer.Authenticate(ctx, nc, address, mechanisms[len(mechanisms)-1])
	}
	if err != nil {
		return nil, err
	}
	defer nc.Close()
	return rebuild.Recover(ctx, nc, r)
}
