package kafkatools_test

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

type dialer = func(context.Context, string, string) (net.Conn, error)

func refuse(context.Context, string, string) (net.Conn, error) {
	return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
}

func silent(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	go io.Copy(io.Discard, server)
	return client, nil
}

func closing(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	go func() {
		server.Read(make([]byte, 4096))
		server.Close()
	}()
	return client, nil
}

// listTopics connects, makes one call and closes the client. It returns the standard error.
func listTopics(t *testing.T, dial dialer, target tool.Target) (string, error) {
	var stderr strings.Builder
	client, err := tool.Connect(t.Context(), &tool.Env{Stderr: &stderr, Dial: dial}, target)
	if err == nil {
		_, err = client.AllTopics(t.Context())
		client.Close()
	}
	return stderr.String(), err
}

func TestUnusableBrokerEndsCallInTime(t *testing.T) {
	for name, dial := range map[string]dialer{"dead": refuse, "silent": silent, "closing": closing} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				start := time.Now()
				stderr, err := listTopics(t, dial, tool.Target{Servers: "a:1", Properties: []string{"request.timeout.ms=1000", "default.api.timeout.ms=9000"}})
				if took := time.Since(start); !errors.Is(err, kerr.RequestTimedOut) || took != 9*time.Second {
					t.Errorf("got %v after %v, want a timeout after 9s", err, took)
				}
				if strings.Count(stderr, " WARN ") != 1 {
					t.Errorf("want one warning, got %q", stderr)
				}
			})
		})
	}
}

// Compose files run "kafka-topics --list" to wait for a broker.
func TestCallWaitsForStartingBroker(t *testing.T) {
	withCluster(t, 1, "", func(f *fixture) {
		ready := time.Now().Add(40 * time.Second)
		_, err := listTopics(f.T, func(ctx context.Context, network, address string) (net.Conn, error) {
			if time.Now().Before(ready) {
				return refuse(ctx, network, address)
			}
			return f.Cluster.Dial(ctx, network, address)
		}, tool.Target{Servers: " PLAINTEXT://" + f.Cluster.Addrs()[0] + ","})
		if err != nil {
			f.Error(err)
		}
	})
}

func TestInvalidTarget(t *testing.T) {
	f := func(target tool.Target, want string) {
		t.Helper()
		if _, err := listTopics(t, refuse, target); err == nil || !strings.Contains(tool.Trace(err), want) {
			t.Errorf("%+v: got %v, want %s", target, err, want)
		}
	}
	f(tool.Target{}, "You must set either")
	f(tool.Target{Servers: "host"}, "Invalid url in bootstrap.servers: host")
	f(tool.Target{Servers: "host:70000"}, "Invalid port")
	f(tool.Target{Servers: "a:1", ConfigFile: "missing.properties"}, "NoSuchFileException: missing.properties")
	f(tool.Target{Servers: "a:1", Properties: []string{"request.timeout.ms=1s"}}, "Not a number of type INT")
	f(tool.Target{Servers: "a:1", Properties: []string{"default.api.timeout.ms=1"}}, "must be no smaller")
	f(tool.Target{Servers: "a:1", Properties: []string{`security.protocol=T\LS`}}, `security.protocol=T\LS`)
}

func TestControllerListener(t *testing.T) {
	withCluster(t, 2, "", func(f *fixture) {
		controller := strings.Replace(f.Cluster.Addrs()[1], ":9092", ":9093", 1)
		if _, err := listTopics(f.T, f.Cluster.Dial, tool.Target{Servers: controller}); !errors.Is(err, kerr.UnsupportedVersion) {
			f.Errorf("as --bootstrap-server: %v", err)
		}
		if _, err := listTopics(f.T, f.Cluster.Dial, tool.Target{Controllers: controller}); !errors.Is(err, kerr.UnsupportedEndpointType) {
			f.Errorf("as --bootstrap-controller: %v", err)
		}
	})
}
