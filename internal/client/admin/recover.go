package admin

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/quorum/recoveryplan"
	"github.com/gregor-kafka/gregor/internal/support/neterr"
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
		if neterr.Broken(err) { // the last running broker is isolated, and resets its clients' connections from time to time
			plan, err = recoverAt(ctx, settings, address, r)
		}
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
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	cause := make(chan error, 1)
	survey := time.AfterFunc(reachTimeout, func() {
		plan, err := b.Recover(ctx, recoveryplan.Request{})
		if err != nil {
			return
		}
		switch stopped, serving := stoppedAndServing(plan); {
		case len(stopped) == 0:
		case len(serving) == 0:
			cause <- fmt.Errorf("no broker serves clients, because nodes %w", errAwaitsRecovery)
			cancel()
		default: // Connect may still reach a serving broker
			cause <- fmt.Errorf("no response from %s: the brokers %v are running, but the nodes %v %w",
				strings.Join(b.Addresses, ", "), serving, stopped, errAwaitsRecovery)
		}
	})
	defer survey.Stop()
	c, err := Connect(ctx, b)
	if err != nil && len(cause) > 0 {
		return nil, &ConnectError{<-cause}
	}
	return c, err
}

var errAwaitsRecovery = fmt.Errorf("have stopped to keep metadata that the voters have lost [%s]\n"+
	"run `gregor cluster recover`, which shows the node with the newest metadata, and changes nothing without --execute", problem.VotersLostMetadata)

// stoppedAndServing returns the nodes that wait for a recovery, and the brokers that are running.
func stoppedAndServing(p *recoveryplan.Plan) (stopped, serving []int32) {
	for _, n := range p.Nodes {
		if n.State == recoveryplan.Stopped {
			stopped = append(stopped, n.ID)
		} else if n.Broker && n.State == recoveryplan.Running {
			serving = append(serving, n.ID)
		}
	}
	return stopped, serving
}
