// Package apiversions is kafka-broker-api-versions. Health checks use it, so unlike the other tools it does not wait
// for a broker that is down.
package apiversions

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/jopt"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

// defaultRequestTimeout is this tool's default of request.timeout.ms.
const defaultRequestTimeout = 5 * time.Second

// Main runs the tool.
func Main(ctx context.Context, env *tool.Env, args []string) int {
	p := jopt.New("Prints the versions of each API that each broker supports.")
	server := p.String("bootstrap-server", "host:port,...", "The brokers to connect to. Required.")
	commandConfig := p.String("command-config", "file", "Client properties, such as the TLS and SASL settings.")
	if err := p.Parse(args); err != nil {
		return env.Failed(err)
	}
	if code, done := p.HelpOrVersion(env); done {
		return code
	}
	if err := jopt.Require(server); err != nil {
		return p.Usage(env, err.Error())
	}
	p.WarnUnused(env)
	client, err := tool.Connect(ctx, env, tool.Target{Servers: server.Value(), ConfigFile: commandConfig.Value()})
	if e, ok := errors.AsType[*tool.Exception](err); ok && e.Cause != nil {
		err = e.Cause // Kafka's tool has no KafkaAdminClient whose creation could fail
	}
	if err != nil {
		return env.Failed(err)
	}
	defer client.Close()
	client.APITimeout = defaultRequestTimeout
	if client.Config.IsSet("request.timeout.ms") {
		client.APITimeout = client.RequestTimeout
	}
	brokers, err := findBrokers(ctx, env, client)
	if err != nil {
		return env.Failed(err)
	}
	brokers = tool.HashOrder(brokers, nodeHash)
	results := make([]string, len(brokers))
	var requests sync.WaitGroup
	for i, b := range brokers {
		requests.Go(func() { results[i] = versionsOf(ctx, client, b.NodeID) })
	}
	requests.Wait()
	for i, b := range brokers {
		env.Printf("%s -> %s\n", nodeText(b), results[i])
	}
	return 0
}

// findBrokers tries each bootstrap server once. It waits only if a broker responds before any broker is unfenced.
func findBrokers(ctx context.Context, env *tool.Env, client *tool.Client) ([]kmsg.MetadataResponseBroker, error) {
	var tried []string
	for i, seed := range client.Kafka.SeedBrokers() {
		resp, err := tool.Do(ctx, client.Call("findAllBrokers").Once(), func(ctx context.Context) (*kmsg.MetadataResponse, error) {
			for {
				req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
				if resp, err := req.RequestWith(ctx, seed); err != nil || len(resp.Brokers) > 0 {
					return resp, err
				}
				time.Sleep(50 * time.Millisecond)
			}
		})
		if err == nil {
			return resp.Brokers, nil
		}
		if errors.Is(err, kerr.SaslAuthenticationFailed) || errors.Is(err, kerr.UnsupportedSaslMechanism) {
			return nil, err
		}
		host, port, _ := net.SplitHostPort(client.Bootstrap()[i])
		number, _ := strconv.Atoi(port)
		tried = append(tried, nodeText(kmsg.MetadataResponseBroker{NodeID: int32(-1 - i), Host: host, Port: int32(number)}))
		env.Log("WARN", "no metadata from %s: %s", client.Bootstrap()[i], tool.Trace(err))
	}
	return nil, tool.Throw(tool.RuntimeException, "Request METADATA failed on brokers %s", tool.List(tried))
}

func versionsOf(ctx context.Context, client *tool.Client, broker int32) string {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "gregor-tools", tool.KafkaVersion
	resp, err := req.RequestWith(ctx, client.Call("apiVersions").To(broker).Once())
	if err == nil {
		err = tool.ErrorForCode(resp.ErrorCode, nil)
	}
	if err != nil {
		return "ERROR: " + err.Error()
	}
	return Format(resp.ApiKeys)
}

func nodeText(b kmsg.MetadataResponseBroker) string {
	return fmt.Sprintf("%s:%d (id: %d rack: %s isFenced: false)", b.Host, b.Port, b.NodeID, tool.OrNull(b.Rack))
}

// nodeHash is Node.hashCode.
func nodeHash(b kmsg.MetadataResponseBroker) int32 {
	const notFenced = 1237 // Boolean.hashCode(false)
	var rack int32
	if b.Rack != nil {
		rack = tool.StringHash(*b.Rack)
	}
	h := int32(1)
	for _, part := range []int32{tool.StringHash(b.Host), b.NodeID, b.Port, rack, notFenced} {
		h = 31*h + part
	}
	return h
}
