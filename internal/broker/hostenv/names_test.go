package hostenv

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker/lastknown"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/vfs"
)

// A changingDNS is a network whose only name is the machine's own.
type changingDNS struct {
	Network
	state atomic.Pointer[dnsState]
}

type dnsState struct {
	addr  string
	delay time.Duration
	err   error
}

func (d *changingDNS) Name() (string, error) { return "kafka-0", nil }

func (d *changingDNS) LookupNetIP(ctx context.Context, _, _ string) ([]netip.Addr, error) {
	s := d.state.Load()
	if err := errors.Join(backoff.Sleep(ctx, s.delay), s.err); err != nil {
		return nil, err
	}
	return []netip.Addr{netip.MustParseAddr(s.addr)}, nil
}

func (d *changingDNS) LookupAddr(context.Context, string) ([]string, error) {
	return []string{"kafka-0.example."}, nil
}

func (d *changingDNS) LookupCNAME(context.Context, string) (string, error) { return "", nil }

func newNames(t *testing.T) (*Names, *changingDNS) {
	dns := new(changingDNS)
	dns.state.Store(&dnsState{addr: "10.0.0.1"})
	n := NewNames(dns, lastknown.Read(vfs.NewMem(), "/data"), slog.New(slog.DiscardHandler))
	t.Cleanup(func() { n.Close(context.Background()) })
	return n, dns
}

func TestLastAddresses(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n, dns := newNames(t)
		for _, step := range []struct {
			dnsState
			want string
		}{
			{dnsState{err: &net.DNSError{}}, ""},
			{dnsState{addr: "10.0.0.1", delay: 5 * time.Second}, "10.0.0.1"}, // nothing is known yet, so it waits
			{dnsState{err: &net.DNSError{}}, "10.0.0.1"},
			{dnsState{err: &net.DNSError{IsNotFound: true}}, ""},
			{dnsState{addr: "10.0.0.2", delay: 5 * time.Second}, "10.0.0.1"},
			{dnsState{addr: "10.0.0.2", delay: 5 * time.Second}, "10.0.0.2"}, // the previous lookup has completed
			{dnsState{addr: "10.0.0.3"}, "10.0.0.3"},
		} {
			dns.state.Store(&step.dnsState)
			addrs, err := n.LookupNetIP(t.Context(), "ip", "kafka-0")
			if (err != nil) != (step.want == "") || err == nil && addrs[0].String() != step.want {
				t.Errorf("%+v: got %v, %v", step, addrs, err)
			}
			time.Sleep(10 * time.Second)
		}
	})
}

func TestAdvertisedNameOutlastsDNSFailure(t *testing.T) {
	n, dns := newNames(t)
	for _, step := range []struct {
		err  error
		want string
	}{
		{&net.DNSError{}, "kafka-0"},
		{nil, "kafka-0.example"},
		{&net.DNSError{}, "kafka-0.example"},
		{&net.DNSError{IsNotFound: true}, "kafka-0"},
	} {
		dns.state.Store(&dnsState{addr: "10.0.0.1", err: step.err})
		if got, err := n.Name(); got != step.want || err != nil {
			t.Errorf("%+v: got %q, %v", step, got, err)
		}
	}
}
