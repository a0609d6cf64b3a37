package broker

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
)

// A probeShareSession is the share session of member a of group g, on partition t-0.
type probeShareSession struct {
	*probeRun
	epoch int32
}

// openShareSession joins the group and fetches once, which fixes the group's start offset.
func openShareSession(l *probeRun) (*probeShareSession, *kmsg.ShareFetchResponse) {
	l.shareGroupBeat("a", 0)
	s := &probeShareSession{probeRun: l}
	return s, s.fetch()
}

// fetch sends a ShareFetch. With an acknowledgement type, it acknowledges offset 0.
func (s *probeShareSession) fetch(ack ...int8) *kmsg.ShareFetchResponse {
	p := kmsg.ShareFetchRequestTopicPartition{}
	if len(ack) > 0 {
		p.AcknowledgementBatches = []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{{AcknowledgeTypes: ack}}
	}
	req := &kmsg.ShareFetchRequest{
		GroupID: new("g"), MemberID: new("a"), ShareSessionEpoch: s.epoch, IsRenewAck: len(ack) > 0 && ack[0] == probeRenew,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: s.quorum.Image().Topic("t").ID, Partitions: []kmsg.ShareFetchRequestTopicPartition{p}}},
	}
	if !req.IsRenewAck {
		req.MaxWaitMillis, req.MinBytes, req.MaxBytes, req.MaxRecords, req.BatchSize = 500, 1, 1<<20, 1000, 1000
	}
	s.epoch++
	resp := call[*kmsg.ShareFetchResponse](s.wire(), 2, req)
	s.Must(kerr.ErrorForCode(resp.ErrorCode))
	return resp
}

const probeRelease, probeRenew = 2, 4 // acknowledgement types

// shareOutcome describes the acquired records and the errors of acknowledgements in a response.
func shareOutcome(resp *kmsg.ShareFetchResponse) (text string) {
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			text += fmt.Sprint(p.AcquiredRecords, p.AcknowledgeErrorCode)
		}
	}
	return text
}

func shareDeliveryProbes() map[string]*probe {
	static := []string{"share.coordinator.state.topic.num.partitions=1", "transaction.partition.verification.enable=false"}
	after := func(count int, acks ...int8) func(*probeRun) any {
		return func(l *probeRun) any {
			s, _ := openShareSession(l)
			l.write(count, 1)
			resp := s.fetch()
			for _, ack := range acks {
				resp = s.fetch(ack)
			}
			return shareOutcome(resp)
		}
	}
	return map[string]*probe{
		"share.delivery.count.limit":       {value: "2", static: static, scenario: after(1, probeRelease, probeRelease)},
		"share.partition.max.record.locks": {value: "100", static: static, scenario: after(110)},
		"share.renew.acknowledge.enable":   {value: "false", static: static, scenario: after(1, probeRenew)},
		"share.record.lock.duration.ms": {value: "20000", static: static, scenario: func(l *probeRun) any {
			_, resp := openShareSession(l)
			return resp.AcquisitionLockTimeoutMillis
		}},
		"share.auto.offset.reset": {value: "earliest", static: static, scenario: func(l *probeRun) any {
			l.write(1, 1)
			_, resp := openShareSession(l)
			return shareOutcome(resp)
		}},
		"share.isolation.level": {value: "read_committed", static: static, scenario: func(l *probeRun) any {
			s, _ := openShareSession(l)
			req := produceRequest("t", -1, logtest.Values(l.T, record.BuilderOptions{Producer: &record.Producer{ID: 7}, Transactional: true}, "v"))
			req.TransactionID = new("open")
			l.Must(kerr.ErrorForCode(call[*kmsg.ProduceResponse](l.wire(), 9, req).Topics[0].Partitions[0].ErrorCode))
			return shareOutcome(s.fetch())
		}},
	}
}
