package telemetry

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// Limits are the limits of one broker. All are positive, except that Clients, Labels and Retention may be 0.
type Limits struct {
	PushBytes, DecompressedBytes int
	Clients                      int // that have series
	Names                        int
	Series, ClientSeries         int
	Labels, LabelBytes           int           // of one series; of one value
	Retention                    time.Duration // the least time that series stay after a client's last request
}

// seriesBytes is the approximate memory of a series with its labels.
const seriesBytes = 300

// LimitsOf returns the limits in a broker's configuration. Unless it is configured, the number of series fits into memory, which may
// be 0 for no limit.
func LimitsOf(c *config.Broker, memory int64) Limits {
	const seriesKey = "gregor.telemetry.series.max"
	series := c.Int(seriesKey)
	if memory > 0 && !c.IsSet(seriesKey) {
		series = int(min(int64(series), memory/seriesBytes))
	}
	return Limits{
		PushBytes: c.Int("telemetry.max.bytes"), DecompressedBytes: c.Int("gregor.telemetry.decompressed.bytes.max"),
		Clients: c.Int("gregor.telemetry.clients.max"), Names: c.Int("gregor.telemetry.names.max"),
		Series: series, ClientSeries: c.Int("gregor.telemetry.series.per.client.max"),
		Labels: c.Int("gregor.telemetry.labels.max"), LabelBytes: c.Int("gregor.telemetry.label.bytes.max"),
		Retention: time.Duration(c.Int("gregor.telemetry.retention.ms")) * time.Millisecond,
	}
}

// The errors of Subscribe and Push. Each has its own error code in the protocol.
var (
	ErrInstance     = errors.New("the client instance ID is reserved, has terminated, or belongs to another principal")
	ErrTooEarly     = errors.New("the request arrived before the push interval had passed")
	ErrSubscription = errors.New("the subscription has changed")
	ErrCompression  = errors.New("unknown compression type")
	ErrTooLarge     = errors.New("the metrics are too large")
	ErrPayload      = errors.New("the metrics cannot be decoded")
)

// decodersMax limits the pushes that are decompressed and converted at the same time.
const decodersMax = 2

// A Receiver holds the telemetry of one broker's clients. It is safe for concurrent use, and has no goroutine.
type Receiver struct {
	limits   Limits
	metadata func() *metadata.Image
	now      func() time.Time
	logger   *slog.Logger
	rules    ruleCache
	decoders chan struct{}

	mu struct {
		sync.Mutex
		store
	}
}

// NewReceiver returns a Receiver that reads the subscriptions from the current metadata.
func NewReceiver(limits Limits, image func() *metadata.Image, now func() time.Time, logger *slog.Logger) *Receiver {
	r := &Receiver{limits: limits, metadata: image, now: now, logger: logger, decoders: make(chan struct{}, decodersMax)}
	r.mu.store = store{limits: &r.limits, instances: map[uuid.UUID]*instance{}, names: map[string]int{}}
	return r
}

// PushBytesMax returns telemetry.max.bytes.
func (r *Receiver) PushBytesMax() int { return r.limits.PushBytes }

// Configured reports whether the cluster has any subscription.
func (r *Receiver) Configured() bool {
	_, configured := r.rules.get(r.metadata(), r.logger)
	return configured
}

func (r *Receiver) subscriptionOf(c *Client) Subscription {
	rules, _ := r.rules.get(r.metadata(), r.logger)
	return subscriptionOf(rules, c)
}

// Subscribe serves GetTelemetrySubscriptions. The broker keeps no state for a client that is asked for no metrics.
func (r *Receiver) Subscribe(c Client) (Subscription, error) {
	if isReserved(c.Instance) {
		return Subscription{}, ErrInstance
	}
	s, now := r.subscriptionOf(&c), r.now()
	r.mu.Lock()
	defer r.mu.Unlock()
	in, err := r.mu.instanceOf(&c, &s, now)
	if in == nil {
		return s, err
	}
	if in.tooEarly(in.lastRequest, now) && !in.mustSubscribe {
		return s, ErrTooEarly
	}
	in.lastRequest, in.lastPush, in.mustSubscribe = now, time.Time{}, false // clients send the first push after a random delay
	return s, nil
}

// isReserved reports whether Kafka reserves an ID, so that no client instance may have it.
func isReserved(id uuid.UUID) bool { return id.IsZero() || id == uuid.UUID{15: 1} }

// A Push is the content of a PushTelemetry request.
type Push struct {
	SubscriptionID int32
	Terminating    bool
	Compression    int8
	Metrics        []byte
}

// Push serves PushTelemetry. Metrics beyond a limit are counted and dropped without an error, because an error would make
// the client stop or repeat its pushes.
func (r *Receiver) Push(ctx context.Context, c Client, p Push) error {
	s := r.subscriptionOf(&c)
	in, err := r.admit(&c, &s, &p)
	var list []series
	var dropped [reasonCount]int64
	if in != nil && len(p.Metrics) > 0 {
		list, dropped, err = r.decode(ctx, &s, &p)
	}
	if err != nil {
		r.logger.Debug("client telemetry was rejected", "client", labelValue(c.ID, r.limits.LabelBytes), "instance", c.Instance, "err", err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.countPush(err)
	if in != nil && err == nil && r.mu.instances[c.Instance] == in {
		for reason, n := range dropped {
			r.mu.dropped[reason] += n
		}
		r.mu.update(in, &c, list)
	}
	return err
}

// admit checks a push in Kafka's order. It returns the instance if the push's metrics are wanted.
func (r *Receiver) admit(c *Client, s *Subscription, p *Push) (*instance, error) {
	if isReserved(c.Instance) {
		return nil, ErrInstance
	}
	now := r.now()
	r.mu.Lock()
	defer r.mu.Unlock()
	in, err := r.mu.instanceOf(c, s, now)
	if err != nil {
		return nil, err
	}
	if in != nil {
		if in.terminated {
			return nil, ErrInstance
		}
		if !p.Terminating && in.tooEarly(in.lastPush, now) {
			return nil, ErrTooEarly
		}
		in.lastRequest, in.lastPush = now, now
	}
	switch {
	case p.SubscriptionID != s.ID:
		err = ErrSubscription
	case p.Compression < 0 || p.Compression > int8(record.Zstd):
		err = ErrCompression
	case len(p.Metrics) > r.limits.PushBytes:
		return nil, ErrTooLarge
	}
	if in == nil {
		return nil, err
	}
	in.mustSubscribe = err != nil
	if err != nil {
		return nil, err
	}
	if p.Terminating { // only after the checks, because the client may repeat a rejected push (KAFKA-20898)
		in.terminated = true
		in.expires = now.Add(r.limits.Retention)
	}
	if !r.mu.hasRoomFor(in) {
		return nil, nil
	}
	return in, nil
}

func (r *Receiver) decode(ctx context.Context, s *Subscription, p *Push) (list []series, dropped [reasonCount]int64, err error) {
	select {
	case r.decoders <- struct{}{}:
		defer func() { <-r.decoders }()
	case <-ctx.Done():
		return nil, dropped, ErrTooEarly // the client tries again after its interval
	}
	payload := p.Metrics
	if p.Compression != 0 {
		payload, err = record.Decompress(payload, record.Codec(p.Compression), r.limits.DecompressedBytes)
	}
	if errors.Is(err, record.ErrDecompressedTooLarge) {
		return nil, dropped, ErrTooLarge
	}
	if err == nil {
		list, dropped, err = convert(payload, s, &r.limits)
	}
	if err != nil {
		err = fmt.Errorf("%w: %w", ErrPayload, err)
	}
	return list, dropped, err
}
