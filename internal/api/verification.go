package api

import (
	"cmp"
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/coordinator/txn"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A verification checks that the transaction coordinator knows about a partition before a producer writes its first
// transactional batch there. Otherwise the coordinator would never send a marker, and the transaction would hang
// (KIP-890).
type verification struct {
	id             string
	adds           bool  // the leader adds the partitions (transaction version 2), instead of the producer
	knowsAbortable bool  // the client knows TRANSACTION_ABORTABLE
	retriable      error // the error that makes the client retry
	creator        statebudget.Creator

	expected int // an estimate of the number of partitions

	producer   txn.Producer
	unverified []topic.Partition
	admissions map[topic.Partition]admission
}

// An admission is the result of verification for one partition: the guard to append with, or an error.
type admission struct {
	guard *commitlog.VerificationGuard
	err   error
}

var errNotOneProducer = errcode.New(kerr.InvalidProducerIDMapping, "all transactional batches in a request must have the same valid producer ID and epoch")

// A verificationSetting is transaction.partition.verification.enable as parsed from one configuration.
type verificationSetting struct {
	config  *config.Broker
	enabled bool
}

// verificationEnabled returns transaction.partition.verification.enable. It is called for every transactional batch, so it
// parses the value only when the configuration has changed. A configuration is immutable; a change replaces it.
func (s *Server) verificationEnabled() bool {
	current, setting := s.Config(), s.verificationSetting.Load()
	if setting == nil || setting.config != current {
		setting = &verificationSetting{current, current.Bool("transaction.partition.verification.enable")}
		s.verificationSetting.Store(setting)
	}
	return setting.enabled
}

// addToVerification registers a partition that a producer is about to write to, and marks it as unverified if the
// transaction is not open there yet.
func (s *Server) addToVerification(v *verification, partition *replica.Partition, p record.Producer) {
	producer := txn.Producer{ID: p.ID, Epoch: p.Epoch}
	if v.admissions == nil {
		v.producer, v.admissions = producer, make(map[topic.Partition]admission, v.expected)
		v.unverified = make([]topic.Partition, 0, v.expected)
	}
	var a admission
	switch {
	case p.ID < 0 || producer != v.producer:
		a.err = errNotOneProducer
	case v.adds || s.verificationEnabled():
		if a.guard, a.err = partition.Guard(p, v.adds, v.creator); a.err == nil && a.guard.Needed() {
			v.unverified = append(v.unverified, partition.ID())
		}
	}
	v.admissions[partition.ID()] = a
}

// verify queries the coordinator for the unverified partitions, and replaces the admission of each one that it does not
// confirm with an error.
func (s *Server) verify(ctx context.Context, v *verification) {
	if len(v.unverified) == 0 {
		return
	}
	codes := make(map[topic.Partition]int16, len(v.unverified))
	for _, t := range s.queryCoordinator(ctx, v) {
		for _, p := range t.Partitions {
			codes[topic.Partition{Topic: t.Topic, Partition: p.Partition}] = p.ErrorCode
		}
	}
	for _, p := range v.unverified {
		if code, found := codes[p]; !found {
			v.admissions[p] = admission{err: v.retriable}
		} else if code != 0 {
			v.admissions[p] = admission{err: v.producerError(kerr.TypedErrorForCode(code))}
		}
	}
}

// queryCoordinator returns the coordinator's result for each unverified partition, or nil if the coordinator cannot be
// reached. It follows a failover of the coordinator, and waits for the end of the previous transaction, because a producer
// would back off for longer.
func (s *Server) queryCoordinator(ctx context.Context, v *verification) (results []kmsg.AddPartitionsToTxnResponseTransactionTopic) {
	x := kmsg.AddPartitionsToTxnRequestTransaction{TransactionalID: v.id, ProducerID: v.producer.ID, ProducerEpoch: v.producer.Epoch, VerifyOnly: !v.adds}
	for name, partitions := range txn.ByTopic(v.unverified) {
		x.Topics = append(x.Topics, kmsg.AddPartitionsToTxnRequestTransactionTopic{Topic: name, Partitions: partitions})
	}
	var failingSince time.Time
	_ = backoff.Retry(ctx, backoff.Exponential(rerouteBackoffMin, rerouteBackoffMax), func() bool { // ends with ctx
		var moving bool
		results, moving = s.queryCoordinatorOnce(ctx, &x)
		var limit time.Duration
		switch {
		case moving && s.Replicas.FastFailover():
			limit = replica.FailoverWait
		case v.adds && firstCode(results) == kerr.ConcurrentTransactions.Code && !s.Config().IsSet("add.partitions.to.txn.retry.backoff.max.ms"):
			limit = previousTransactionWait
		default:
			return true
		}
		failingSince = cmp.Or(failingSince, time.Now())
		return time.Since(failingSince) > limit
	})
	return results
}

// previousTransactionWait is how long a Produce request waits for the markers of its producer's previous transaction. They
// take several round trips between brokers, and franz-go waits five seconds after CONCURRENT_TRANSACTIONS. The coordinator
// itself waits only briefly, because other verifications share its response.
const previousTransactionWait = 2 * time.Second

// Retries of a verification back off exponentially between these limits.
const (
	rerouteBackoffMin = 2 * time.Millisecond
	rerouteBackoffMax = 20 * time.Millisecond
)

// queryCoordinatorOnce makes one attempt. moving reports that the broker named by the metadata is unreachable or is not the
// coordinator, as during a failover.
func (s *Server) queryCoordinatorOnce(ctx context.Context, x *kmsg.AddPartitionsToTxnRequestTransaction) (results []kmsg.AddPartitionsToTxnResponseTransactionTopic, moving bool) {
	img := s.Metadata()
	shard, err := shardOf(img, topic.TransactionState, x.TransactionalID)
	if err != nil {
		return nil, false
	}
	leader, _ := leaderIn(img, shard)
	if leader == s.NodeID {
		results = s.addToOne(ctx, &Request{Version: rpc.AddPartitionsVersion}, x).Topics
	} else if results, err = s.Peers.AddPartitionsToTxn(ctx, leader, *x); err != nil {
		s.Logger.Debug("transaction verification request to the coordinator failed", "id", x.TransactionalID, "broker", leader, "err", err)
		return nil, leader >= 0
	}
	return results, firstCode(results) == kerr.NotCoordinator.Code
}

// firstCode returns the error code of the first partition, or 0 if there is none.
func firstCode(results []kmsg.AddPartitionsToTxnResponseTransactionTopic) int16 {
	if len(results) == 0 || len(results[0].Partitions) == 0 {
		return 0
	}
	return results[0].Partitions[0].ErrorCode
}

// producerError translates the coordinator's error into the one that the producer receives.
func (v *verification) producerError(coordinatorErr *kerr.Error) error {
	switch coordinatorErr {
	case kerr.ProducerFenced:
		return kerr.InvalidProducerEpoch
	case kerr.TransactionAbortable:
		if !v.knowsAbortable {
			return errcode.New(kerr.InvalidTxnState, txn.ErrNotAdded.Error())
		}
	case kerr.ConcurrentTransactions:
		if !v.adds {
			return v.retriable
		}
	case kerr.CoordinatorLoadInProgress, kerr.CoordinatorNotAvailable, kerr.NotCoordinator, kerr.UnknownTopicOrPartition, kerr.OperationNotAttempted:
		return v.retriable
	}
	return coordinatorErr
}

// errUnverified uses NOT_ENOUGH_REPLICAS, the only error code that every producer simply retries.
var errUnverified = errcode.New(kerr.NotEnoughReplicas, "the transaction coordinator cannot verify the partition at the moment; retry the request")

// verify authorizes and verifies the transactional batches of a validated request, and stores the results in
// p.admissions.
func (p *produceWork) verify(ctx context.Context, body []byte, w *wire.Response) error {
	d := wire.NewDecoder(body)
	v := verification{id: string(d.String(p.flexible)), adds: p.version >= 12, knowsAbortable: p.version >= 11, retriable: errUnverified}
	v.creator = creatorOf(p.r)
	d.Int16()
	d.Int32()
	for range d.ArrayLen(p.flexible, 2) {
		p.readTopic(&d)
		v.expected = d.ArrayLen(p.flexible, 5)
		for range v.expected {
			i, field := p.readSet(&d)
			p.collect(&v, i, field)
			if p.denied != nil {
				return nil
			}
		}
		if p.flexible {
			d.SkipTags()
		}
	}
	if len(v.unverified) > 0 {
		if err := w.Flush(); err != nil {
			return err
		}
	}
	p.s.verify(ctx, &v)
	p.admissions = v.admissions
	return nil
}

// collect authorizes a transactional batch, and adds its partition to a verification. The append reports any other error.
func (p *produceWork) collect(v *verification, i int32, field []byte) {
	head, _ := p.peek(field)
	b := record.Batch(head)
	if len(b) < record.HeaderSize || b.Magic() != 2 || !b.IsTransactional() {
		return
	}
	p.denied = p.s.require(p.r, acl.Write, acl.TransactionalID, v.id)
	if p.denied != nil {
		return
	}
	set, err := p.load(&p.topic, i, field)
	if err != nil {
		return
	}
	defer p.unload(set)
	if partition, err := p.admit(&p.topic, i, set); err == nil && formatOf(partition) == 2 {
		p.s.addToVerification(v, partition, record.Producer{ID: b.ProducerID(), Epoch: b.ProducerEpoch(), BaseSequence: b.BaseSequence()})
	}
}

// admission returns the verification result for a record set that admit has accepted.
func (p *produceWork) admission(partition *replica.Partition, set []byte) admission {
	if !p.transactional || !record.Batch(set).IsTransactional() {
		return admission{}
	}
	a, verified := p.admissions[partition.ID()]
	if !verified && formatOf(partition) == 2 { // the partition appeared after verify ran
		a.err = errUnverified
	}
	return a
}
