package tool

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A Call is one operation of Kafka's AdminClient. It retries failed connections until default.api.timeout.ms has
// passed, and returns errors as *Exception. Error codes inside a response are left to the caller. A Call is a
// kmsg.Requestor:
//
//	resp, err := req.RequestWith(ctx, client.Call("listTopics"))
type Call struct {
	c    *Client
	name string
	node *int32
	once bool
}

// Call returns a call that is routed by its request: to a coordinator, a leader, the controller or any broker. With
// --bootstrap-controller it goes to the active controller. name is Kafka's, and appears in the message of a timeout.
func (c *Client) Call(name string) Call { return Call{c: c, name: name} }

// To sends the call to one broker, or with --bootstrap-controller to one controller.
func (call Call) To(node int32) Call {
	call.node = &node
	return call
}

// Once makes the call fail with a DisconnectException instead of retrying.
func (call Call) Once() Call {
	call.once = true
	return call
}

// Request sends req.
func (call Call) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return Do(ctx, call, func(ctx context.Context) (kmsg.Response, error) {
		to, err := call.destination(ctx)
		if err != nil {
			return nil, err
		}
		if call.c.controllers && lacks(ctx, to, req.Key()) {
			return nil, ErrorForCode(kerr.UnsupportedEndpointType.Code,
				new("This Admin API is not yet supported when communicating directly with the controller quorum."))
		}
		resp, err := to.Request(ctx, req)
		if err != nil && isUnsupported(err) {
			return nil, unsupported(req.Key())
		}
		return resp, err
	})
}

func unsupported(key int16) error {
	return ErrorForCode(kerr.UnsupportedVersion.Code, new("The node does not support "+apiName(key)))
}

// lacks reports whether a node responds but does not offer an API. franz-go checks that only for nodes that offer
// Produce, and a controller closes the connection on a request that it does not offer.
func lacks(ctx context.Context, node kmsg.Requestor, key int16) bool {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "gregor-tools", KafkaVersion
	resp, err := req.RequestWith(ctx, node)
	return err == nil && resp.ErrorCode == 0 &&
		!slices.ContainsFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == key })
}

// explainClose says why a node may have closed the connection. It returns other errors unchanged.
func (c *Client) explainClose(ctx context.Context, err error) error {
	switch {
	case !errors.Is(err, io.EOF) || errors.As(err, new(*Exception)):
		return err
	case !c.controllers && lacks(ctx, c.Kafka.SeedBrokers()[0], kmsg.Metadata.Int16()):
		c.env.Log("WARN", "%s is a controller listener, but --bootstrap-server needs a broker", c.bootstrap[0])
		return unsupported(kmsg.Metadata.Int16())
	}
	return fmt.Errorf("the node closed the connection (%w); it may be starting, or expect another security.protocol in --command-config", io.EOF)
}

func (call Call) destination(ctx context.Context) (kmsg.Requestor, error) {
	switch {
	case call.c.controllers:
		return call.c.controller(ctx, call.node)
	case call.node != nil:
		return call.c.Kafka.Broker(int(*call.node)), nil
	}
	return call.c.Kafka, nil
}

// Do runs attempt with the retries and the time limit of a call. It is for operations of kadm on Client.Kafka, and for
// responses whose error codes require a retry, for which attempt returns Retry(err).
func Do[T any](ctx context.Context, call Call, attempt func(context.Context) (T, error)) (T, error) {
	type result struct {
		value T
		err   error
	}
	limited, cancel := context.WithTimeout(ctx, call.c.APITimeout)
	defer cancel()
	var zero T
	var last error
	for tries := 1; limited.Err() == nil; tries++ {
		done := make(chan result, 1)
		go func() { // franz-go does not observe the context while it sets up a connection
			value, err := attempt(limited)
			done <- result{value, call.c.explainClose(limited, err)}
		}()
		r, ok := await(limited, call, done)
		switch {
		case ok && r.err == nil:
			return r.value, nil
		case limited.Err() != nil:
			continue
		case !isTransient(r.err):
			if errors.Is(r.err, kerr.SaslAuthenticationFailed) {
				for _, hint := range call.c.Config.Hints() {
					call.c.env.Log("WARN", "%s", hint)
				}
			}
			return r.value, fatal(r.err)
		case call.once:
			return zero, Throw(KafkaErrors+"DisconnectException", "%v", r.err)
		case !errors.As(r.err, new(retry)):
			call.warn(r.err.Error())
		}
		last = r.err
		select {
		case <-limited.Done():
		case <-time.After(backoff(tries)):
		}
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		return zero, &Exception{Class: "java.lang.InterruptedException", Message: "interrupted during " + call.name}
	}
	timeout := &Exception{Class: KafkaErrors + "TimeoutException", Code: kerr.RequestTimedOut.Code,
		Message: "Timed out waiting for a node assignment. Call: " + call.name}
	if again, ok := errors.AsType[retry](last); ok {
		timeout.Message, timeout.Cause = "Call(callName="+call.name+") timed out", again.error
	}
	return zero, timeout
}

// await returns the result of an attempt, or false if ctx ends first.
func await[T any](ctx context.Context, call Call, done <-chan T) (result T, ok bool) {
	slow := time.After(5 * time.Second)
	for {
		select {
		case <-ctx.Done():
			return result, false
		case result = <-done:
			return result, true
		case <-slow:
			call.warn("no response to " + call.name + " from the cluster at " + strings.Join(call.c.bootstrap, ","))
		}
	}
}

// warn says why the tool is waiting, once for each client.
func (call Call) warn(reason string) {
	if !call.once {
		call.c.warn.Do(func() {
			call.c.env.Log("WARN", "%s. Retrying for up to %v (%s).", reason, call.c.APITimeout, call.c.APITimeoutName)
		})
	}
}

type retry struct{ error }

// Retry marks an error that makes Do try again.
func Retry(err error) error { return retry{err} }

func backoff(tries int) time.Duration {
	return min(25*time.Millisecond<<min(max(tries, 1), 5), 500*time.Millisecond)
}

// isTransient reports whether a node is unreachable, or closed the connection as a proxy does while the node starts.
func isTransient(err error) bool {
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return op.Op != "remote error" // a TLS alert
	}
	if errors.As(err, new(*Exception)) {
		return false
	}
	return errors.As(err, new(retry)) || errors.As(err, new(*kgo.ErrFirstReadEOF)) || kgo.IsRetryableBrokerErr(err) ||
		errors.Is(err, context.DeadlineExceeded) || strings.HasSuffix(err.Error(), "unknown broker")
}

// isUnsupported recognizes two errors that franz-go does not export.
func isUnsupported(err error) bool {
	return strings.Contains(err.Error(), "broker is too old") || strings.Contains(err.Error(), "request key is unknown")
}

func fatal(err error) error {
	if e, ok := errors.AsType[*Exception](err); ok {
		return e
	}
	if errors.As(err, new(*tls.CertificateVerificationError)) || errors.As(err, new(tls.RecordHeaderError)) || errors.As(err, new(*net.OpError)) {
		return &Exception{Class: KafkaErrors + "SslAuthenticationException", Message: "SSL handshake failed",
			Cause: Throw("javax.net.ssl.SSLHandshakeException", "%v", err)}
	}
	return AsException(err)
}

// apiName returns the name of Kafka's ApiKeys constant, such as DESCRIBE_ACLS.
func apiName(key int16) string {
	var b strings.Builder
	name := strings.NewReplacer("ACL", "Acl", "SCRAM", "Scram", "SASL", "Sasl", "ID", "Id").Replace(kmsg.NameForKey(key))
	for i, r := range name {
		if i > 0 && r >= 'A' && r <= 'Z' {
			b.WriteByte('_')
		}
		b.WriteRune(r)
	}
	return strings.ToUpper(b.String())
}

// Cluster describes the brokers, or with --bootstrap-controller the controllers. The nodes are in the order of the
// response.
func (c *Client) Cluster(ctx context.Context, includeFenced bool) (*kmsg.DescribeClusterResponse, error) {
	if c.controllers {
		return Do(ctx, c.Call("listNodes"), c.describeControllers)
	}
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeFencedBrokers = includeFenced
	resp, err := req.RequestWith(ctx, c.Call("listNodes"))
	if err != nil {
		return nil, err
	}
	return resp, ErrorForCode(resp.ErrorCode, resp.ErrorMessage)
}

// describeControllers returns the response of the bootstrap controller that responds first.
func (c *Client) describeControllers(ctx context.Context) (*kmsg.DescribeClusterResponse, error) {
	const controllerEndpoints = 2
	type result struct {
		resp *kmsg.DescribeClusterResponse
		err  error
	}
	seeds := c.Kafka.SeedBrokers()
	results := make(chan result, len(seeds))
	for _, seed := range seeds {
		go func() {
			req := kmsg.NewPtrDescribeClusterRequest()
			req.EndpointType = controllerEndpoints
			resp, err := req.RequestWith(ctx, seed)
			if err == nil {
				err = ErrorForCode(resp.ErrorCode, resp.ErrorMessage)
			}
			results <- result{resp, err}
		}()
	}
	var r result
	for range seeds {
		if r = <-results; r.err == nil {
			break
		}
	}
	return r.resp, r.err
}

// controller returns a connection to the controller with the given ID, or to the active one for nil.
func (c *Client) controller(ctx context.Context, id *int32) (kmsg.Requestor, error) {
	cluster, err := c.describeControllers(ctx)
	if err != nil {
		return nil, err
	}
	if id == nil {
		id = &cluster.ControllerID
	}
	for _, node := range cluster.Brokers {
		if node.NodeID == *id {
			return c.dial(net.JoinHostPort(node.Host, strconv.Itoa(int(node.Port))))
		}
	}
	if *id < 0 {
		return nil, Retry(errors.New("the quorum has no active controller"))
	}
	return nil, Retry(fmt.Errorf("controller %d is not registered", *id))
}

func (c *Client) dial(address string) (kmsg.Requestor, error) {
	if i := slices.Index(c.bootstrap, address); i >= 0 {
		return c.Kafka.SeedBrokers()[i], nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.direct[address] == nil {
		client, err := kgo.NewClient(append(slices.Clip(c.opts), kgo.SeedBrokers(address))...)
		if err != nil {
			return nil, err
		}
		c.direct[address] = client
	}
	return c.direct[address].SeedBrokers()[0], nil
}
