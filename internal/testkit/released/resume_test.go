package released

import (
	"encoding/base64"
	"errors"
	"maps"
	"net/http"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// resume continues the work of the release's clients. That verifies the stored state that no request describes.
func (c *Client) resume() {
	c.resumeProducer()
	c.resumeClassicGroup()
	if c.set.Format >= 2 {
		c.resumeTransaction()
		c.resumeConsumerGroup()
		c.authenticate()
	}
	if c.set.Format >= 3 {
		c.resumeShareGroup()
		c.resumeStreamsGroup()
	}
	if c.set.Format >= 4 {
		c.resumeSerializers()
		c.resumeMirrors()
		c.undelete()
	}
	c.appendEverywhere()
	c.createTopic("new", 1)
	c.commit("simple", "new", 0, 0)
}

// appendEverywhere writes to each partition except those of mirrors, and requires the record at the previous log end.
func (c *Client) appendEverywhere() {
	for _, t := range call[*kmsg.MetadataResponse](c, &kmsg.MetadataRequest{}).Topics {
		if strings.HasPrefix(*t.Topic, "_") || strings.HasPrefix(*t.Topic, copyPrefix) {
			continue
		}
		for _, p := range t.Partitions {
			end := c.listOffset(*t.Topic, p.Partition, latest, uncommitted)
			if *t.Topic == GapTopic && end == GapStart {
				end = tailGapEnd // the lost offsets are not assigned again; see endBeforeGap
			}
			r := &kgo.Record{Topic: *t.Topic, Partition: p.Partition, Key: []byte("appended"), Value: []byte(validValue)}
			c.produce(c.kafka, r)
			if r.Offset != end && c.withoutMargins(r.Offset) != end {
				c.fail.Fatalf("%s-%d: got offset %d for a new record, want %d", r.Topic, r.Partition, r.Offset, end)
			}
		}
	}
}

// resumeProducer retries the idempotent producer's last batch, which must not be written again, and sends the next one.
func (c *Client) resumeProducer() {
	producer := c.producers(idempotentTopic, 0)[0].ProducerID
	for _, sequence := range []int32{idempotentBatches - 1, idempotentBatches} {
		if offset := c.produceSequence(producer, sequence); c.withoutMargins(offset) != int64(sequence) {
			c.fail.Fatalf("got offset %d for sequence %d", offset, sequence)
		}
	}
	if fresh := call[*kmsg.InitProducerIDResponse](c, kmsg.NewPtrInitProducerIDRequest()).ProducerID; fresh <= producer {
		c.fail.Fatalf("got the producer ID %d, although the release has used %d", fresh, producer)
	}
}

// resumeTransaction commits the open transaction, which makes its records and its group offset visible.
func (c *Client) resumeTransaction() {
	t := c.describeTransaction(openTransaction)
	call[*kmsg.EndTxnResponse](c, &kmsg.EndTxnRequest{TransactionalID: openTransaction, ProducerID: t.ProducerID, ProducerEpoch: t.ProducerEpoch, Commit: true})
	c.awaitMarkers(openTransaction)
	c.transact("aborted", kgo.TryAbort, ledgerTopic, 0)
	records, _ := c.read(ledgerTopic, 0, committed)
	visible := 0
	for _, r := range records {
		if !r.Attrs.IsControl() {
			visible++
		}
	}
	if want := 5 * 2; visible != want {
		c.fail.Fatalf("got %d committed records, want %d", visible, want)
	}
	offsets, err := c.admin.FetchOffsets(c.ctx, pendingGroup)
	c.must(err)
	if o, _ := offsets.Lookup(codecsTopic, 0); o.At != 7 {
		c.fail.Fatalf("got the offset %+v from the transaction, want 7", o)
	}
}

func (c *Client) resumeClassicGroup() {
	m := c.describeClassic(classicGroup).Members[0]
	call[*kmsg.HeartbeatResponse](c, &kmsg.HeartbeatRequest{Group: classicGroup, Generation: 1, MemberID: m.MemberID, InstanceID: m.InstanceID})
}

func (c *Client) resumeConsumerGroup() {
	callCoordinator[*kmsg.ConsumerGroupHeartbeatResponse](c, consumerGroup, &kmsg.ConsumerGroupHeartbeatRequest{
		Group: consumerGroup, MemberID: memberID, MemberEpoch: c.describeConsumer(consumerGroup).Members[0].MemberEpoch, RebalanceTimeoutMillis: -1,
	})
}

func (c *Client) resumeStreamsGroup() {
	callCoordinator[*kmsg.StreamsGroupHeartbeatResponse](c, streamsGroup, &kmsg.StreamsGroupHeartbeatRequest{
		Group: streamsGroup, MemberID: memberID, MemberEpoch: c.describeStreams(streamsGroup).Members[0].MemberEpoch, RebalanceTimeoutMillis: -1,
	})
}

func (c *Client) resumeShareGroup() {
	if got, want := c.acquire(), (map[int64]int16{3: 2, 7: 2, 8: 2, 9: 2}); !maps.Equal(got, want) {
		c.fail.Fatalf("got the delivery counts %v, want %v", got, want)
	}
	c.acknowledge(kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{FirstOffset: 3, LastOffset: 3, AcknowledgeTypes: []int8{accept}})
}

// authenticate verifies that the stored passwords, the token and the ACLs are in effect.
func (c *Client) authenticate() {
	token := c.tokens()[0]
	asToken := scram.Auth{User: token.TokenID, Pass: base64.StdEncoding.EncodeToString(token.HMAC), IsToken: true}.AsSha512Mechanism()
	c.wantAccess(asToken, codecsTopic, nil)
	c.wantUsers()
}

func (c *Client) wantUsers() {
	alice := scram.Auth{User: user, Pass: password}.AsSha256Mechanism()
	c.wantAccess(alice, codecsTopic, nil)
	c.wantAccess(alice, CorruptTopic, kerr.TopicAuthorizationFailed)
	c.wantAccess(alice, "trimmed", kerr.TopicAuthorizationFailed)
	c.wantAccess(scram.Auth{User: "bob", Pass: password}.AsSha512Mechanism(), "trimmed", nil)
	c.wantAccess(scram.Auth{User: "removed", Pass: password}.AsSha256Mechanism(), codecsTopic, kerr.SaslAuthenticationFailed)
}

func (c *Client) wantAccess(mechanism sasl.Mechanism, topic string, want error) {
	resp, err := c.requestAs(mechanism, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}})
	if err == nil {
		err = errorIn(resp)
	}
	if !errors.Is(err, want) {
		c.fail.Fatalf("describing %s with %s: got %v, want %v", topic, mechanism.Name(), err, want)
	}
}

func (c *Client) wantRejected(topic string, want error) {
	kafka := c.open()
	defer kafka.Close()
	err := kafka.ProduceSync(c.ctx, &kgo.Record{Topic: topic, Value: []byte(validValue[:6])}).FirstErr()
	if !errors.Is(err, want) {
		c.fail.Fatalf("producing to %s: got %v, want %v", topic, err, want)
	}
}

// resumeSerializers registers the stored schemas again, which must add no version. The stored rules apply, and no ID is reused.
func (c *Client) resumeSerializers() {
	end := c.listOffset(schemasTopic, 0, latest, uncommitted)
	for _, s := range liveSchemas() {
		c.registry("POST", "/subjects/"+s.Subject, s, http.StatusOK)
		c.register(s)
	}
	if now := c.listOffset(schemasTopic, 0, latest, uncommitted); now != end {
		c.fail.Fatalf("registering the stored schemas again has added %d records", now-end)
	}
	fresh := schema{Subject: "new", Text: `"float"`}
	c.registry("POST", "/subjects/order-avro/versions", fresh, http.StatusConflict)
	c.registry("POST", "/subjects/frozen/versions", fresh, http.StatusUnprocessableEntity)
	c.registry("DELETE", "/subjects/money-json", nil, http.StatusUnprocessableEntity)
	fresh = c.register(fresh)
	if fresh.ID <= highestSchemaID {
		c.fail.Fatalf("got the schema ID %d, although the release has used %d", fresh.ID, highestSchemaID)
	}
	c.wantRejected(validatedTopic, kerr.InvalidRecord)
}

// resumeMirrors verifies that each mirror acts as its state says, and takes it to its next state.
func (c *Client) resumeMirrors() {
	source := c.source()
	defer source.Close()
	c.produceEach(c.kafka, copyPrefix+"promoted", 0, 1)
	c.produceEach(c.kafka, copyPrefix+"failed-over", 0, 1)
	c.wantRejected(copyPrefix+"failed", kerr.PolicyViolation)

	_, err := c.operator().Promote(c.ctx, mirroring.Drill, "recovered", "", nil)
	c.must(err)
	c.produceEach(c.kafka, copyPrefix+"recovered", 0, 2)
	_, err = c.operator().EndDrill(c.ctx, "recovered", true, nil)
	c.must(err)
	c.must(c.operator().PauseMirror(c.ctx, "paused", false))

	for _, name := range []string{"running", "paused", "recovered"} {
		c.wantRejected(copyPrefix+name, kerr.PolicyViolation)
		source.produceEach(source.kafka, copyPrefix+name, 0, 1)
		c.awaitCopy(source, name)
		v, err := c.operator().VerifyMirror(c.ctx, name, "", nil)
		if err != nil || !v.Equal() {
			c.fail.Fatalf("verifying the mirror %s: got %+v and %v", name, v, err)
		}
	}
	source.commit(followerGroup, copyPrefix+"recovered", 0, 4)
	c.awaitCommit(followerGroup, copyPrefix+"recovered", 4)
}

// undelete brings back a topic that the release has deleted, with its records and group offsets.
func (c *Client) undelete() {
	t, err := c.operator().FindDeletedTopic(c.ctx, deletedTopic, uuid.UUID{})
	c.must(err)
	_, err = c.operator().UndeleteTopic(c.ctx, t, admin.UndeleteOptions{As: deletedTopic})
	c.must(err)
	records, _ := c.read(deletedTopic, 0, committed)
	if len(records) != 3 {
		c.fail.Fatalf("got %d undeleted records, want 3", len(records))
	}
	c.awaitCommit(deletedTopicGroup, deletedTopic, 2)
}
