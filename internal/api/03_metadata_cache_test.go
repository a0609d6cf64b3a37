package api

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"testing"
	"weak"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// changeImage applies records to the metadata of a server from imageServer.
func changeImage(t testing.TB, s *Server, records ...metadata.Record) {
	t.Helper()
	img, _, err := s.Metadata().Apply(records, s.Metadata().Offset+int64(len(records)), 1)
	if err != nil {
		t.Fatal(err)
	}
	s.Metadata = func() *metadata.Image { return img }
}

// metadataBytes returns the response to a request for the named topics, or for all if names is nil.
func metadataBytes(t *testing.T, s *Server, user, listener string, version int16, operations bool, names []string) []byte {
	t.Helper()
	req := &kmsg.MetadataRequest{Version: version, IncludeTopicAuthorizedOperations: operations}
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	r, w, resp := requestBy(user, req), new(wire.Response), &kmsg.MetadataResponse{Version: version}
	r.Listener = listener
	if s.Handle(t.Context(), r, w) != nil || resp.ReadFrom(w.Buf) != nil || !bytes.Equal(resp.AppendTo(nil), w.Buf) {
		t.Fatalf("version %d: kmsg does not reproduce the response %x", version, w.Buf)
	}
	return w.Buf
}

// After each kind of change, the cached listing equals the response to a request that names the visible topics, which
// is encoded without the cache.
func TestListingFollowsChanges(t *testing.T) {
	s := imageServer(t, "auto.create.topics.enable=false", threeBrokers()...)
	s.Authorizer = newAuthorizer(allowAnyone(acl.Read, acl.Topic, "alpha"), allowAnyone(acl.Write, acl.Topic, "gamma"))
	elected := metadata.NewPartitionChangeRecord()
	elected.TopicID, elected.PartitionID, elected.Leader, elected.ISR = uuid.UUID{15: 2}, 2, 2, []int32{2}
	for step, records := range [][]metadata.Record{
		nil,
		testTopic("gamma", 4, testPartition(3, 3, 1)),
		{&metadata.UnfenceBrokerRecord{ID: 2}},
		{elected},
		{&metadata.FenceBrokerRecord{ID: 2}}, // no partition changes, but it has an offline replica
		{testBroker(3, false, testListener)},
		{&metadata.RemoveTopicRecord{TopicID: uuid.UUID{15: 3}}},
		append([]metadata.Record{&metadata.RemoveTopicRecord{TopicID: uuid.UUID{15: 1}}}, testTopic("alpha", 5, testPartition(3, 3))...),
	} {
		changeImage(t, s, records...)
		all := s.Metadata().TopicNames()
		permitted := slices.DeleteFunc(slices.Clone(all), func(name string) bool { return name != "alpha" && name != "gamma" })
		for user, visible := range map[string][]string{"root": all, "alice": permitted} {
			for _, listener := range []string{testListener, "OTHER"} {
				for n := range int16(2 * 14) {
					version, operations := n/2, n%2 == 1
					got, want := metadataBytes(t, s, user, listener, version, operations, nil), metadataBytes(t, s, user, listener, version, operations, visible)
					if !bytes.Equal(got, want) {
						t.Fatalf("step %d, %s on %s, version %d, operations %v:\ngot  %x\nwant %x", step, user, listener, version, operations, got, want)
					}
				}
			}
		}
	}
}

func TestListingCountsErrors(t *testing.T) {
	s := imageServer(t, "", threeBrokers()...)
	requestMetadata(t, s, 12)
	requestMetadata(t, s, 12)
	if got := s.RequestStats()[0].Errors; len(got) != 2 || got["LEADER_NOT_AVAILABLE"] != 2 || got["LISTENER_NOT_FOUND"] != 2 {
		t.Errorf("errors %v, want two of each kind", got)
	}
}

func manyTopics(count int) (records []metadata.Record) {
	for i := range count {
		id, p := uuid.UUID{0: 1, 1: byte(i >> 8), 15: byte(i)}, testPartition(1, 1, 2, 3)
		p.TopicID, p.PartitionID = id, 0
		records = append(records, &metadata.TopicRecord{Name: fmt.Sprint("topic-", i), TopicID: id}, p)
	}
	return records
}

// Encoding a partition with an offline replica allocates, so the allocations show how many topics were encoded.
func TestListingEncodesOnlyChanges(t *testing.T) {
	s := imageServer(t, "", append(threeBrokers(), manyTopics(1000)...)...)
	r, w := requestBy("root", &kmsg.MetadataRequest{Version: 12}), new(wire.Response)
	request := func() {
		if w.Buf = w.Buf[:0]; s.Handle(t.Context(), r, w) != nil || len(w.Buf) < 50_000 {
			t.Fatalf("response of %d bytes", len(w.Buf))
		}
	}
	if n := testing.AllocsPerRun(3, request); n > 30 {
		t.Errorf("%v allocations for an unchanged listing", n)
	}
	id := byte(10)
	if n := testing.AllocsPerRun(3, func() {
		id++
		changeImage(t, s, testTopic(fmt.Sprint("new", id), id, testPartition(1, 1))...)
		request()
	}); n > 150 {
		t.Errorf("%v allocations to create one topic and list 1,000", n)
	}
}

func TestListingsStayWithinLimit(t *testing.T) {
	s := imageServer(t, "", append(threeBrokers(), manyTopics(100)...)...)
	const limit = 30_000
	s.requestMemoryMax.Store(limit * listingsShare)
	for version := range int16(14) {
		requestMetadata(t, s, version)
		var used int64
		for _, l := range s.listings.listings {
			used += l.memory()
		}
		if used == 0 || used > limit {
			t.Errorf("version %d: the listings use %d bytes, want some and at most %d", version, used, limit)
		}
	}
}

// A program that embeds brokers gets the memory of a closed one back before its listings expire.
func TestListingsDoNotKeepTheServer(t *testing.T) {
	s := imageServer(t, "", append(threeBrokers(), manyTopics(1)...)...)
	requestMetadata(t, s, 12)
	if len(s.listings.listings) == 0 {
		t.Fatal("the request has left no listing")
	}
	server := weak.Make(s)
	for range 3 { // a sync.Pool keeps its items for two collections
		runtime.GC()
	}
	if server.Value() != nil {
		t.Error("the server is still in memory")
	}
}

func BenchmarkMetadataOfAllTopics(b *testing.B) {
	img, _, err := metadata.NewImage("").Apply(append(threeBrokers(), manyTopics(10_000)...), 1, 1)
	if err != nil {
		b.Fatal(err)
	}
	m := metadataBuilder{server: &Server{}, img: img, version: 12, listener: testListener}
	l := m.listTopics(nil)
	b.Run("encode", func(b *testing.B) {
		for b.Loop() {
			m.listTopics(nil)
		}
	})
	b.Run("update", func(b *testing.B) {
		for b.Loop() {
			m.listTopics(l)
		}
	})
	b.Run("copy", func(b *testing.B) {
		for buf := []byte(nil); b.Loop(); {
			buf = m.appendVisible(buf[:0], &visibleTopics{listing: l}, new(partitionErrors))
		}
	})
}
