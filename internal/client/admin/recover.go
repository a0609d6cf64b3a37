package admin

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/quorum/recoveryplan"
	"github.com/gregor-kafka/gregor/internal/support/problem"
)

// Recover has the first node that responds survey the metadata of all nodes and, on request, recover the quorum. It
// needs no Client, because that node may be a controller or a broker that does not serve clients.
func (b Brokers) Recover(ctx context.Context, r recoveryplan.Request) (*recoveryplan.Plan, error) {
	c, err := b.loadConfig()
	if err != nil {
		return nil, err
	}
	opts, err := c.options(ctx, b.Addresses)
	if err != nil {
		return nil, &ConnectError{b.connectError(c, err)}
	}
	settings, err := kgo.NewClient(append(opts, kgo.SeedBrokers(b.Addresses...), kgo.DisableClientMetrics())...)
	if err != nil {
		return nil, err
	}
	defer settings.Close()
	var errs []error
	for _, address := range b.Addresses {
		plan, err := recoverAt(ctx, settings, address, r)
		if err == nil || errors.As(err, new(recoveryplan.RejectedError)) {
			return plan, err
		}
		errs = append(errs, fmt.Errorf("cannot connect to a broker at %s: %w", address, err))
	}
	return nil, &ConnectError{withHints(errors.Join(errs...), c.hints)}
}

// recoverAt uses only the dialer and the SASL mechanism of a client.
func recoverAt(ctx context.Context, settings *kgo.Client, address string, r recoveryplan.Request) (*recoveryplan.Plan, error) {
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
	return recoveryplan.Recover(ctx, nc, r)
}

// ConnectForStatus is like Connect, but does not wait for brokers that have stopped until a recovery. They respond only to Recover, so
// it requests a survey if the first response is late. Without the permission for that, it waits like Connect.
func ConnectForStatus(ctx context.Context, b Brokers) (*Client, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	survey := time.AfterFunc(reachTimeout, func() {
		if plan, err := b.Recover(ctx, recoveryplan.Request{}); err == nil && awaitsRecovery(plan) {
			cancel(errAwaitsRecovery)
		}
	})
	defer survey.Stop()
	c, err := Connect(ctx, b)
	if err != nil && context.Cause(ctx) == errAwaitsRecovery {
		return nil, &ConnectError{errAwaitsRecovery}
	}
	return c, err
}

var errAwaitsRecovery = fmt.Errorf("no broker serves clients, because nodes have stopped to keep metadata that the voters have lost [%s]\n"+
	"run `gregor cluster recover`, which shows the node with the newest metadata, and changes nothing without --execute", problem.VotersLostMetadata)

func awaitsRecovery(p *recoveryplan.Plan) bool {
	return slices.ContainsFunc(p.Nodes, func(n recoveryplan.Node) bool { return n.State == recoveryplan.Stopped }) &&
		!slices.ContainsFunc(p.Nodes, func(n recoveryplan.Node) bool { return n.Broker && n.State == recoveryplan.Running })
}
