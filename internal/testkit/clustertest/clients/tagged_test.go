package clients

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/schemas"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A droppingConn breaks instead of sending a DescribeCluster request, once drops is set.
type droppingConn struct {
	net.Conn
	drops *atomic.Bool
}

func (c droppingConn) Write(b []byte) (int, error) {
	if c.drops.Load() && len(b) > 6 && kmsg.Key(binary.BigEndian.Uint16(b[4:])) == kmsg.DescribeCluster {
		c.Close()
	}
	return c.Conn.Write(b)
}

// A purge in a cluster without undelete succeeds, so a broken connection must not look like such a cluster.
func TestBrokenConnectionIsNoMissingFeature(t *testing.T) {
	withCluster(t, 1, "", func(f *fixture) {
		var drops atomic.Bool
		b := f.brokers("")
		b.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			nc, err := f.cluster.Dial(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return droppingConn{nc, &drops}, nil
		}
		c, err := admin.Connect(f.Context(), b)
		f.must(err)
		defer c.Close()
		drops.Store(true)
		if err := c.PurgeDeletedTopic(f.Context(), "secrets", uuid.UUID{1}); err == nil {
			t.Error("a purge has succeeded although it was never sent")
		}
		if _, err := c.ListMirrors(f.Context()); err == nil || errors.Is(err, admin.ErrNoMirroring) {
			t.Errorf("listing the mirrors: got %v, want the connection's error", err)
		}
		if _, err := c.Registry().Subjects(f.Context(), false); err == nil || errors.Is(err, schemas.ErrNoRegistry) {
			t.Errorf("listing the subjects: got %v, want the connection's error", err)
		}
	})
}

func TestControllerListenerIsRecognized(t *testing.T) {
	withCluster(t, 3, "", func(f *fixture) {
		b := f.brokers("")
		host, _, _ := net.SplitHostPort(b.Addresses[0])
		b.Addresses = []string{host + ":9093"}
		if _, err := admin.Connect(f.Context(), b); err == nil || !strings.Contains(err.Error(), "it is a controller listener") {
			t.Errorf("got %v, want an error that names the kind of listener", err)
		}
	})
}
