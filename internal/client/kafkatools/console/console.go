// Package console implements the tools that produce and consume: kafka-console-producer, kafka-console-consumer,
// kafka-console-share-consumer, kafka-producer-perf-test and kafka-consumer-perf-test.
package console

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/term"

	"github.com/gregor-kafka/gregor/internal/client/advertised"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/jopt"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// shutdownTimeout limits the work that remains after SIGINT or SIGTERM.
const shutdownTimeout = 5 * time.Second

// A renamed is an option that also has a deprecated spelling.
type renamed struct{ current, deprecated *jopt.Option }

// rename adds an option under both names.
func rename(p *jopt.Parser, name, deprecated, placeholder, description string) renamed {
	return renamed{p.String(name, placeholder, description), p.String(deprecated, placeholder, "Deprecated name of --"+name+".")}
}

func (r renamed) repeatable() renamed {
	return renamed{r.current.Repeatable(), r.deprecated.Repeatable()}
}

// used returns the spelling that the command line has.
func (r renamed) used() *jopt.Option {
	if r.deprecated.Has() {
		return r.deprecated
	}
	return r.current
}

// warn prints Kafka's notice about a deprecated spelling, which goes to standard output.
func (r renamed) warn(env *tool.Env, prefix string) {
	if r.deprecated.Has() {
		env.Printf("%s %s is deprecated and will be removed in a future version. Use %s instead.\n", prefix, dashed(r.deprecated), dashed(r.current))
	}
}

func dashed(o *jopt.Option) string { return "--" + strings.Trim(o.String(), "[]") }

func notBoth(a, b *jopt.Option) error {
	if a.Has() && b.Has() {
		return jopt.UsageError(fmt.Sprintf("Options %s and %s cannot be specified together.", dashed(a), dashed(b)))
	}
	return nil
}

// An unsupportedError names a setting that needs Java code, and says what to do instead.
type unsupportedError struct{ what, advice string }

func (e *unsupportedError) Error() string { return e.what + " is not supported by gregor: " + e.advice }

// reportMisuse reports a usage error or an unsupported setting, and any other error with otherwise.
func reportMisuse(env *tool.Env, p *jopt.Parser, err error, otherwise func(error) int) int {
	if e, ok := errors.AsType[*unsupportedError](err); ok {
		return env.Unsupported(e.what, e.advice)
	}
	if errors.As(err, new(jopt.UsageError)) {
		return p.Usage(env, err.Error())
	}
	return otherwise(err)
}

// A logger writes to standard error in the format of Kafka's tools. It is safe for concurrent use.
type logger struct {
	env    *tool.Env
	mu     sync.Mutex
	warned map[string]time.Time
}

func (l *logger) error(message string, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.env.Log("ERROR", "%s\n%s", message, tool.Trace(err))
}

// trace is Throwable.printStackTrace.
func (l *logger) trace(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.env.Errorln(tool.Trace(err))
}

// warn logs a problem that may pass, at most once in ten seconds for each subject.
func (l *logger) warn(subject string, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.warned[subject]) < 10*time.Second {
		return
	}
	if l.warned == nil {
		l.warned = map[string]time.Time{}
	}
	l.warned[subject] = time.Now()
	l.env.Log("WARN", "%s: %v", subject, err)
}

// A connectHook reports failed connections, and applies send.buffer.bytes and receive.buffer.bytes.
type connectHook struct {
	log           *logger
	send, receive int
}

func (h connectHook) OnBrokerConnect(b kgo.BrokerMetadata, _ time.Duration, conn net.Conn, err error) {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" && !errors.Is(err, context.Canceled) {
		h.log.warn("Connection to "+net.JoinHostPort(b.Host, fmt.Sprint(b.Port))+" could not be established. Node may not be available", op.Err)
	}
	if other, ok := errors.AsType[*advertised.OtherClusterError](err); ok {
		h.log.warn("Connection to "+net.JoinHostPort(b.Host, fmt.Sprint(b.Port))+" was not used", other)
	}
	for {
		wrapper, ok := conn.(interface{ NetConn() net.Conn })
		if !ok {
			break
		}
		conn = wrapper.NetConn()
	}
	if tcp, ok := conn.(*net.TCPConn); ok && tcp != nil && err == nil {
		if h.send > 0 {
			_ = tcp.SetWriteBuffer(h.send) // the size is a hint
		}
		if h.receive > 0 {
			_ = tcp.SetReadBuffer(h.receive)
		}
	}
}

// connect creates a client. kind names it in an error, as in "kafka producer".
func connect(ctx context.Context, env *tool.Env, kind string, target tool.Target, opts []kgo.Opt) (*tool.Client, error) {
	c, err := tool.Connect(ctx, env, target, opts...)
	if e, ok := errors.AsType[*tool.Exception](err); ok && e.Class == tool.KafkaException {
		e.Message = "Failed to construct " + kind
	}
	return c, err
}

// awaitTopic returns the number of partitions of a topic. It waits for the cluster and for the topic until ctx ends.
func awaitTopic(ctx context.Context, c *tool.Client, log *logger, topic string, create bool) (int, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics, req.AllowAutoTopicCreation = []kmsg.MetadataRequestTopic{{Topic: &topic}}, create
	for tries := 0; ; tries++ {
		resp, err := awaitResponse(ctx, c, log, req)
		if err != nil {
			return 0, err
		}
		if len(resp.Topics) != 1 {
			return 0, fmt.Errorf("the metadata response has %d topics instead of one", len(resp.Topics))
		}
		switch err := kerr.ErrorForCode(resp.Topics[0].ErrorCode); {
		case err == nil:
			return len(resp.Topics[0].Partitions), nil
		case !kerr.IsRetriable(err):
			return 0, topicError(topic, err)
		case tries >= 5: // a topic that is being created needs a few tries
			log.warn("Waiting for topic "+topic, err)
		}
		if err := backoff.Sleep(ctx, min(10*time.Millisecond<<min(tries, 6), 500*time.Millisecond)); err != nil {
			return 0, err
		}
	}
}

// awaitResponse sends a metadata request until a broker responds, authentication fails or ctx ends.
func awaitResponse(ctx context.Context, c *tool.Client, log *logger, req *kmsg.MetadataRequest) (*kmsg.MetadataResponse, error) {
	for {
		attempt, cancel := context.WithTimeout(ctx, max(c.RequestTimeout, time.Second))
		slow := time.AfterFunc(5*time.Second, func() { log.warn("Waiting for the bootstrap servers", errors.New("no response yet")) })
		resp, err := req.RequestWith(attempt, c.Call("fetchMetadata").Once())
		slow.Stop()
		cancel()
		switch {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case err != nil && tool.AsException(err).Class == tool.KafkaErrors+"DisconnectException":
			log.warn("Waiting for the bootstrap servers", errors.New(tool.Message(err)))
		case !errors.Is(err, kerr.RequestTimedOut):
			return resp, err
		}
		_ = backoff.Sleep(ctx, 100*time.Millisecond) // the next attempt checks ctx
	}
}

// topicError returns the exception with which Kafka's clients report an error of a topic.
func topicError(topic string, err error) error {
	switch {
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return tool.ErrorForCode(kerr.TopicAuthorizationFailed.Code, new("Not authorized to access topics: ["+topic+"]"))
	case errors.Is(err, kerr.InvalidTopicException):
		return tool.ErrorForCode(kerr.InvalidTopicException.Code, new("Invalid topics: ["+topic+"]"))
	}
	return err
}

// exitCode returns 0, or the code with which a JVM exits after the signal that ended ctx.
func exitCode(ctx context.Context) int {
	for _, s := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM} {
		if ctx.Err() != nil && strings.Contains(context.Cause(ctx).Error(), s.String()) { // signal.NotifyContext names it
			return 128 + int(s)
		}
	}
	return 0
}

func isTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}
