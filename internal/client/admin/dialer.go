package admin

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/source"
)

// Seeds returns the addresses of the bootstrap servers.
func (c *Client) Seeds() []string { return c.kafka.OptValue(kgo.SeedBrokers).([]string) }

// SourceOptions returns the options of a source.Cluster that connects and authenticates like this client.
func (c *Client) SourceOptions() source.Options {
	mechanisms, _ := c.kafka.OptValue(kgo.SASL).([]sasl.Mechanism)
	return source.Options{Bootstrap: c.Seeds(), Dial: c.Dial, DialLogsIn: len(mechanisms) > 0 || c.hasCertificate}
}

// Dial opens an authenticated connection with the client's settings, for code that sends its own requests.
func (c *Client) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	dial := c.kafka.OptValue(kgo.Dialer).(func(context.Context, string, string) (net.Conn, error))
	conn, err := dial(ctx, network, address)
	mechanisms, _ := c.kafka.OptValue(kgo.SASL).([]sasl.Mechanism)
	if err != nil || len(mechanisms) == 0 {
		return conn, err
	}
	if err := greet(ctx, conn); err != nil {
		conn.Close()
		return nil, err
	}
	return peer.Authenticate(ctx, conn, address, mechanisms[0])
}

// greet exchanges ApiVersions, with which package advertised checks the node before it may get credentials.
func greet(ctx context.Context, conn net.Conn) error {
	const codeAt, responseMax = 4, 1 << 20 // the error code follows the correlation ID
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	for _, version := range []int16{3, 0} { // Kafka has version 3 since 2.4
		req := &kmsg.ApiVersionsRequest{Version: version, ClientSoftwareName: "gregor", ClientSoftwareVersion: "1"}
		if _, err := conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 0)); err != nil {
			return err
		}
		var size uint32
		if err := binary.Read(conn, binary.BigEndian, &size); err != nil {
			return err
		}
		if size < codeAt+2 || size > responseMax {
			return fmt.Errorf("the response to ApiVersions has %d bytes; check security.protocol", size)
		}
		response := make([]byte, size)
		if _, err := io.ReadFull(conn, response); err != nil {
			return err
		}
		if int16(binary.BigEndian.Uint16(response[codeAt:])) != kerr.UnsupportedVersion.Code {
			break
		}
	}
	return nil
}
