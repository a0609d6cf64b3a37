package api

import (
	"context"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

const (
	testNode     = 1
	testListener = "PLAINTEXT"
)

// roundTrip encodes a request, passes it to Handle and decodes the response.
func roundTrip[A any, PA interface {
	*A
	kmsg.Response
}](t *testing.T, s *Server, version int16, req kmsg.Request) PA {
	t.Helper()
	req.SetVersion(version)
	r := &Request{Caller: security.Caller{Principal: security.Anonymous}, Key: req.Key(), Version: version, Listener: testListener, Body: req.AppendTo(nil)}
	w := new(wire.Response)
	if err := s.Handle(context.Background(), r, w); err != nil {
		t.Fatal(err)
	}
	result := PA(new(A))
	result.SetVersion(version)
	if err := result.ReadFrom(w.Buf); err != nil {
		t.Fatalf("response to %s version %d: %v", kmsg.NameForKey(req.Key()), version, err)
	}
	return result
}

// imageServer returns a server with the given server.properties and a fixed metadata image built from records.
func imageServer(t *testing.T, properties string, records ...metadata.Record) *Server {
	t.Helper()
	c, _, err := config.Parse(strings.NewReader(properties), "server.properties", nil)
	if err != nil {
		t.Fatal(err)
	}
	img, _, err := metadata.NewImage("test-cluster").Apply(records, int64(len(records)), 1)
	if err != nil {
		t.Fatal(err)
	}
	return New(Deps{
		NodeID: testNode, ClusterID: img.ClusterID,
		Config:   func() *config.Broker { return c },
		Metadata: func() *metadata.Image { return img },
	})
}

func testBroker(id int32, fenced bool, listeners ...string) metadata.Record {
	r := metadata.NewRegisterBrokerRecord()
	r.BrokerID, r.Fenced = id, fenced
	for _, name := range listeners {
		r.EndPoints = append(r.EndPoints, metadata.BrokerEndpoint{Name: name, Host: "host" + name, Port: uint16(9000 + id)})
	}
	return r
}

func testTopic(name string, id byte, partitions ...*metadata.PartitionRecord) []metadata.Record {
	t := metadata.NewTopicRecord()
	t.Name, t.TopicID = name, uuid.UUID{15: id}
	records := []metadata.Record{t}
	for i, p := range partitions {
		p.PartitionID, p.TopicID = int32(i), t.TopicID
		records = append(records, p)
	}
	return records
}

func testPartition(leader int32, replicas ...int32) *metadata.PartitionRecord {
	p := metadata.NewPartitionRecord()
	p.Leader, p.LeaderEpoch, p.PartitionEpoch = leader, 3, 4
	p.Replicas, p.ISR = replicas, replicas
	p.Directories = make([]uuid.UUID, len(replicas))
	return p
}

func testConfig(kind int8, resource, key, value string) metadata.Record {
	c := metadata.NewConfigRecord()
	c.ResourceType, c.ResourceName, c.Name, c.Value = kind, resource, key, &value
	return c
}
