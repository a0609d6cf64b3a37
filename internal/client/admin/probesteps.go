package admin

import (
	"bytes"
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// A brokerProbe probes one broker, through its own connections to the advertised address. It sends single requests instead of
// using a producer and a consumer, which would retry through other brokers and hide the step that fails.
type brokerProbe struct {
	registeredBroker
	shared *probeRun
	client *kgo.Client
	broker kmsg.Requestor

	beganSASL atomic.Bool
	connected atomic.Bool // other probes may then delete their topics through this one

	// The other fields belong to the goroutine that calls run.
	topic     probeTopicRef // zero until the topic is created
	offset    int64         // of the record
	group     string        // empty if the broker coordinates no groups
	passed    []PassedStep
	step      ProbeStep // that has failed
	err       error
	deleteErr error // if an earlier step has failed too
}

func (c *Client) newBrokerProbe(run *probeRun, b registeredBroker) (_ *brokerProbe, err error) {
	p := &brokerProbe{registeredBroker: b, shared: run}
	p.client, err = kgo.NewClient(append(slices.Clone(c.kafka.Opts()), kgo.SeedBrokers(b.address), kgo.DisableClientMetrics(), kgo.WithHooks(p),
		kgo.RequestTimeoutOverhead(ProbeTimeoutMax))...)
	if err != nil {
		return nil, err
	}
	p.broker = p.client.SeedBrokers()[0]
	return p, nil
}

// OnBrokerWrite implements kgo.HookBrokerWrite.
func (p *brokerProbe) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == kmsg.SASLHandshake.Int16() {
		p.beganSASL.Store(true)
	}
}

// run carries out the steps until one fails, and then deletes what it has created, even if ctx has ended.
func (p *brokerProbe) run(ctx context.Context) {
	_ = p.do(ctx, StepConnect, p.connect) && p.do(ctx, StepCreate, p.create) && p.do(ctx, StepProduce, p.produce) &&
		p.do(ctx, StepFetch, p.fetch) && p.do(ctx, StepFindCoordinator, p.findCoordinator) && (p.group == "" || p.do(ctx, StepCommit, p.commit))
	if p.step == StepConnect && p.rejectsClient(p.err) {
		p.step = StepAuthenticate
	}
	if p.topic.name == "" {
		return
	}
	ctx, cancel := context.WithDeadline(context.WithoutCancel(ctx), p.shared.deadline.Add(probeCleanupTime))
	defer cancel()
	if p.err == nil {
		p.do(ctx, StepDelete, p.deleteTopicAndGroup)
	} else {
		p.deleteErr = p.shared.deleteTopics(ctx, p.broker, p.topic)
	}
}

// do runs one step, records its result, and reports whether it has passed.
func (p *brokerProbe) do(ctx context.Context, step ProbeStep, work func(context.Context) error) bool {
	began := time.Now()
	if err := work(ctx); err != nil {
		p.step, p.err = step, err
		return false
	}
	p.passed = append(p.passed, PassedStep{step, time.Since(began).Milliseconds()})
	return true
}

// retryOn repeats attempt while it fails with one of the errors, which a broker returns until it has applied a change. When
// the time runs out, it returns the last response's error instead of the timeout.
func retryOn(ctx context.Context, attempt func() error, transient ...error) (err error) {
	_ = backoff.Retry(ctx, backoff.Exponential(5*time.Millisecond, 200*time.Millisecond), func() bool { // err has the result
		if latest := attempt(); err == nil || !timedOut(latest) {
			err = latest
		}
		return !isAny(err, transient...)
	})
	return err
}

func (p *brokerProbe) connect(ctx context.Context) error {
	if _, err := ping(ctx, p.broker); err != nil {
		return err
	}
	p.connected.Store(true)
	return nil
}

// rejectsClient reports whether the first request has failed in authentication: during SASL, or with the TLS alert that rejects
// a client certificate.
func (p *brokerProbe) rejectsClient(err error) bool {
	op, _ := errors.AsType[*net.OpError](err)
	return p.beganSASL.Load() || op != nil && op.Op == "remote error"
}

var (
	errIncompleteResponse = errors.New("the response has no result for the probe's partition")
	errWrongRecord        = errors.New("the broker did not return the record that it had acknowledged")
	errWrongOffset        = errors.New("the coordinator did not return the offset that it had acknowledged")
)

// produce writes one record, whose value is the topic's name. It is not idempotent, because a broker would keep the state of
// each producer ID for a day.
func (p *brokerProbe) produce(ctx context.Context) error {
	batch := record.NewBuilder(record.BuilderOptions{})
	if err := batch.Append(record.Record{Timestamp: time.Now().UnixMilli(), Value: []byte(p.topic.name)}); err != nil {
		return err
	}
	req := kmsg.NewPtrProduceRequest() // the client sets acks=all
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: p.topic.name, TopicID: p.topic.id, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch.Build()}}}}
	return retryOn(ctx, func() error {
		resp, err := req.RequestWith(ctx, p.broker)
		if err != nil {
			return err
		}
		if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
			return errIncompleteResponse
		}
		result := &resp.Topics[0].Partitions[0]
		p.offset = result.BaseOffset
		return responseError(result.ErrorCode, result.ErrorMessage)
	}, kerr.UnknownTopicOrPartition, kerr.UnknownTopicID, kerr.NotLeaderForPartition)
}

func (p *brokerProbe) fetch(ctx context.Context) error {
	const bytesMax = 64 << 10
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.FetchOffset, partition.PartitionMaxBytes = p.offset, bytesMax
	req := kmsg.NewPtrFetchRequest()
	req.MaxBytes = bytesMax
	req.Topics = []kmsg.FetchRequestTopic{{Topic: p.topic.name, TopicID: p.topic.id, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
	resp, err := req.RequestWith(ctx, p.broker)
	switch {
	case err != nil:
		return err
	case resp.ErrorCode != 0:
		return kerr.ErrorForCode(resp.ErrorCode)
	case resp.ThrottleMillis > 0 && len(resp.Topics) == 0:
		return kerr.ThrottlingQuotaExceeded
	case len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1:
		return errIncompleteResponse
	}
	options := kgo.ProcessFetchPartitionOpts{Topic: p.topic.name, Offset: p.offset}
	fetched, _ := kgo.ProcessFetchPartition(options, &resp.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
	switch {
	case fetched.Err != nil:
		return fetched.Err
	case len(fetched.Records) == 0 || fetched.Records[0].Offset != p.offset || !bytes.Equal(fetched.Records[0].Value, []byte(p.topic.name)):
		return errWrongRecord
	}
	return nil
}

// A group's ID decides its coordinator, so the probe tries IDs until it has one of this broker. Their hashes are nearly
// consecutive, so they reach every partition of __consumer_offsets unless it has more than about a thousand.
const (
	groupIDsMax        = 2048
	groupIDsPerRequest = 64
)

var coordinatorMoves = []error{kerr.CoordinatorNotAvailable, kerr.CoordinatorLoadInProgress, kerr.NotCoordinator}

// findCoordinator sets p.group to a new group that the broker coordinates. It leaves it empty if all groups have other
// coordinators, as on a broker that has just been added.
func (p *brokerProbe) findCoordinator(ctx context.Context) error {
	return retryOn(ctx, func() (unavailable error) {
		for next := 0; next < groupIDsMax; {
			found, err := p.coordinatorsFrom(ctx, next)
			if err != nil {
				return err
			}
			next += len(found)
			available := false
			for _, c := range found {
				switch err := responseError(c.ErrorCode, c.ErrorMessage); {
				case err != nil:
					unavailable = err
				case c.NodeID == p.id:
					p.group = c.Key
					return nil
				default:
					available = true
				}
			}
			if !available && len(found) > 1 || unauthorized(unavailable) {
				break
			}
		}
		return unavailable
	}, coordinatorMoves...)
}

// coordinatorsFrom returns the coordinators of at least one candidate ID, starting with the given one.
func (p *brokerProbe) coordinatorsFrom(ctx context.Context, first int) ([]kmsg.FindCoordinatorResponseCoordinator, error) {
	req := kmsg.NewPtrFindCoordinatorRequest()
	for i := range groupIDsPerRequest {
		req.CoordinatorKeys = append(req.CoordinatorKeys, p.topic.name+"_"+strconv.Itoa(first+i))
	}
	req.CoordinatorKey = req.CoordinatorKeys[0]
	resp, err := req.RequestWith(ctx, p.broker)
	switch {
	case err != nil:
		return nil, err
	case resp.Version < 4: // has one key
		return []kmsg.FindCoordinatorResponseCoordinator{{Key: req.CoordinatorKey, NodeID: resp.NodeID, ErrorCode: resp.ErrorCode}}, nil
	case len(resp.Coordinators) == 0:
		return nil, errNoResult
	}
	return resp.Coordinators, nil
}

// commit commits the offset after the record, and reads it back.
func (p *brokerProbe) commit(ctx context.Context) error {
	partition := kmsg.NewOffsetCommitRequestTopicPartition()
	partition.Offset = p.offset + 1
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group = p.group
	req.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: p.topic.name, TopicID: p.topic.id, Partitions: []kmsg.OffsetCommitRequestTopicPartition{partition}}}
	return retryOn(ctx, func() error {
		resp, err := req.RequestWith(ctx, p.broker)
		if err != nil {
			return err
		}
		if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
			return errIncompleteResponse
		}
		if err := kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode); err != nil {
			return err
		}
		return p.checkCommitted(ctx, partition.Offset)
	}, coordinatorMoves...)
}

func (p *brokerProbe) checkCommitted(ctx context.Context, want int64) error {
	req := kmsg.NewPtrOffsetFetchRequest() // without topics, it returns all offsets of the group
	req.Group, req.Groups = p.group, []kmsg.OffsetFetchRequestGroup{{Group: p.group, MemberEpoch: -1}}
	resp, err := req.RequestWith(ctx, p.broker)
	if err != nil {
		return err
	}
	code, offset := resp.ErrorCode, int64(Unknown)
	for _, t := range resp.Topics { // before version 8
		for _, partition := range t.Partitions {
			offset = partition.Offset
		}
	}
	for _, g := range resp.Groups {
		code = g.ErrorCode
		for _, t := range g.Topics {
			for _, partition := range t.Partitions {
				offset = partition.Offset
			}
		}
	}
	if code == 0 && offset != want {
		return errWrongOffset
	}
	return kerr.ErrorForCode(code)
}
