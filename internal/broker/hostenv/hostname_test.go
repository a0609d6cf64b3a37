package hostenv

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// hostsFile resolves by lines of /etc/hosts. A line that starts with "reverse" maps only the address to the names.
type hostsFile []string

var errNoSuchHost = errors.New("no such host")

func (h hostsFile) LookupNetIP(_ context.Context, _, host string) (addrs []netip.Addr, err error) {
	for _, line := range h {
		if f := strings.Fields(line); f[0] != "reverse" && slices.Contains(f[1:], host) {
			addrs = append(addrs, netip.MustParseAddr(f[0]))
		}
	}
	if addrs == nil {
		return nil, errNoSuchHost
	}
	return addrs, nil
}

func (h hostsFile) LookupAddr(_ context.Context, addr string) (names []string, err error) {
	for _, line := range h {
		if f := strings.Fields(strings.TrimPrefix(line, "reverse")); f[0] == addr {
			names = append(names, f[1]+".")
		}
	}
	return names, nil
}

func (h hostsFile) LookupCNAME(_ context.Context, host string) (string, error) {
	for _, line := range h {
		if f := strings.Fields(line); f[0] != "reverse" && slices.Contains(f[1:], host) {
			return f[1] + ".", nil
		}
	}
	return "", errNoSuchHost
}

func TestCanonicalName(t *testing.T) {
	f := func(want string, hosts ...string) {
		t.Helper()
		if got, _ := canonicalName(t.Context(), hostsFile(hosts), "kafka-0"); got != want {
			t.Errorf("%q: got %s, want %s", hosts, got, want)
		}
	}
	f("kafka-0")
	f("kafka-0", "10.0.0.1 kafka-0")
	f("kafka-0.kafka.default.svc", "10.0.0.1 kafka-0.kafka.default.svc kafka-0")
	f("kafka-0.example", "127.0.0.1 localhost", "127.0.0.1 kafka-0.example kafka-0")
	f("broker.example", "127.0.1.1 broker.example kafka-0")
	f("v4.example", "fd00::1 v6.example kafka-0", "10.0.0.1 v4.example kafka-0")
	f("kafka-0", "127.0.0.1 localhost.localdomain kafka-0")
	f("kafka-0", "127.0.0.1 other.example", "127.0.0.1 kafka-0")
	f("kafka-0", "reverse 10.0.0.1 stale.example", "10.0.0.2 stale.example", "10.0.0.1 kafka-0")
}

// silentDNS never responds to reverse lookups.
type silentDNS struct{ hostsFile }

func (silentDNS) LookupAddr(ctx context.Context, _ string) ([]string, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestCanonicalNameDoesNotHang(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		start := time.Now()
		got, _ := canonicalName(t.Context(), silentDNS{hostsFile{"10.0.0.1 kafka-0", "10.0.0.2 kafka-0"}}, "kafka-0")
		if waited := time.Since(start); got != "kafka-0" || waited != canonicalNameTimeout {
			t.Errorf("got %s after %v", got, waited)
		}
	})
}
