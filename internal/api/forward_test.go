package api

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/api/apitest"
	"github.com/gregor-kafka/gregor/internal/config/mode"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// A controllerLink is a fake connection to the active controller. It passes requests to a Server for controller
// listeners.
type controllerLink struct {
	t            *testing.T
	leads        atomic.Bool
	to           *Server // nil if no active controller is known
	requests     int
	lost         int // how many of the next responses to changes are lost
	last         kmsg.Request
	afterRequest func() // if set, it is called after each request
}

func (w *controllerLink) Leads() bool { return w.leads.Load() }

func (w *controllerLink) Forward(ctx context.Context, r *Request) ([]byte, error) {
	return rpc.Forwarder{ActiveController: w}.Forward(ctx, r)
}

// anonymousPrincipal is User:ANONYMOUS in the format of an Envelope request.
const anonymousPrincipal = "\x00\x00\x05User\x0aANONYMOUS\x00\x00"

func (w *controllerLink) Served() []kmsg.ApiVersionsResponseApiKey {
	if w.to == nil {
		return nil
	}
	return w.to.advertised()
}

func (w *controllerLink) Request(ctx context.Context, req kmsg.Request, max int16) (kmsg.Response, error) {
	if w.to == nil {
		return nil, rpc.ErrNoController
	}
	w.requests++
	w.last = req
	defer func() {
		if w.afterRequest != nil {
			w.afterRequest()
		}
	}()
	a := w.to.find(req.Key())
	if a == nil {
		return nil, net.ErrClosed
	}
	req.SetVersion(min(a.max, max))
	r := &Request{Caller: security.Caller{Principal: security.Anonymous}, Key: req.Key(), Version: req.GetVersion(), Listener: "CONTROLLER", Body: req.AppendTo(nil)}
	result := new(wire.Response)
	if err := w.to.Handle(ctx, r, result); err != nil {
		return nil, err
	}
	resp := req.ResponseKind()
	if err := resp.ReadFrom(result.Buf); err != nil {
		w.t.Errorf("response to %s: %v", kmsg.NameForKey(req.Key()), err)
	}
	return resp, nil
}

func (w *controllerLink) Change(ctx context.Context, req kmsg.Request, max int16) (kmsg.Response, error) {
	resp, err := w.Request(ctx, req, max)
	if err == nil && w.lost > 0 {
		w.lost--
		return nil, rpc.ErrOutcomeUnknown
	}
	return resp, err
}

// notLeading returns the link of a node that is not the active controller.
func notLeading() *controllerLink { return &controllerLink{} }

// controllersOf returns the Server for the controller listeners of the node whose broker is s.
func controllersOf(s *Server, active ActiveController) *Server {
	d := s.Deps
	d.Active, d.Brokers, d.Partitions = active, s.Controller.(BrokerController), s.Controller.(PartitionController)
	if active != nil {
		d.Mode = mode.Voter
	}
	return NewForControllers(d)
}

// twoNodes returns a broker that is the active controller, a second broker, and the link from the second to the first.
func twoNodes(t *testing.T) (leader, follower *Server, to *controllerLink) {
	leader = cluster(t)
	there := &controllerLink{}
	there.leads.Store(true)
	to = &controllerLink{t: t, to: controllersOf(leader, there)}
	d := leader.Deps
	d.Controller, d.Active = &inactiveController{}, to
	d.Mode = mode.Voter
	return leader, New(d), to
}

// A controller request can be sent to any broker, and the client gets the controller's response.
func TestForward(t *testing.T) {
	leader, follower, to := twoNodes(t)
	created := createTopic(t, follower, newTestTopic("orders", 3, "retention.ms", "1000"), 0)
	if created.NumPartitions != 3 || len(leader.Metadata().Topic("orders").Partitions) != 3 {
		t.Errorf("created %+v", created)
	}
	createTopic(t, follower, newTestTopic("orders", 3), kerr.TopicAlreadyExists.Code)
	if to.requests != 2 {
		t.Errorf("the controller was called %d times, want 2", to.requests)
	}
	if e := to.last.(*kmsg.EnvelopeRequest); string(e.RequestPrincipal) != anonymousPrincipal {
		t.Errorf("the principal is %q", e.RequestPrincipal)
	}
	for version := range int16(8) { // with and without tags in the header
		if version < 2 {
			continue
		}
		req := kmsg.NewPtrCreateTopicsRequest()
		req.Topics = []kmsg.CreateTopicsRequestTopic{newTestTopic("orders", 3)}
		if got := roundTrip[kmsg.CreateTopicsResponse](t, follower, version, req).Topics[0].ErrorCode; got != kerr.TopicAlreadyExists.Code {
			t.Errorf("version %d: error %d", version, got)
		}
	}
	requested := to.requests
	roundTrip[kmsg.MetadataResponse](t, follower, 12, kmsg.NewPtrMetadataRequest())
	if to.requests != requested {
		t.Error("Metadata was forwarded")
	}
}

// A broker does not advertise versions of forwarded APIs that the controller does not support.
func TestForwardedVersionsIntersectWithController(t *testing.T) {
	_, follower, to := twoNodes(t)
	older := to.to
	older.apis[kmsg.AlterPartitionAssignments].max, older.apis[kmsg.CreateTopics].min = 0, 2
	older.apis[kmsg.UnregisterController], older.apis[kmsg.ElectLeaders].min = nil, 3
	f := func(key kmsg.Key, want ...int16) {
		t.Helper()
		var got []int16
		for _, k := range roundTrip[kmsg.ApiVersionsResponse](t, follower, 0, kmsg.NewPtrApiVersionsRequest()).ApiKeys {
			if k.ApiKey == key.Int16() {
				got = []int16{k.MinVersion, k.MaxVersion}
			}
		}
		if !cmp.Equal(got, want) {
			t.Errorf("%s: got versions %v, want %v", key.Name(), got, want)
		}
	}
	f(kmsg.AlterPartitionAssignments, 0, 0)
	f(kmsg.CreateTopics, 2, 7)
	f(kmsg.UnregisterController)
	f(kmsg.ElectLeaders)
	f(kmsg.Fetch, 0, 18) // not forwarded
	to.leads.Store(true)
	f(kmsg.AlterPartitionAssignments, 0, 1)
	to.leads.Store(false)
	to.to = nil
	f(kmsg.AlterPartitionAssignments, 0, 1)
}

// If no controller is found within forwardMax, this node rejects the request. If this node becomes the controller
// during the search, it serves the request itself.
func TestForwardFindsNoController(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := imageServer(t, "", configuredCluster()...)
		here := &inactiveController{}
		to := &controllerLink{t: t}
		d := s.Deps
		d.Controller, d.Active = here, to
		d.Mode = mode.Voter
		s = New(d)
		req := kmsg.NewPtrCreateTopicsRequest()
		req.Topics = []kmsg.CreateTopicsRequestTopic{newTestTopic("new", 1)}
		began := time.Now()
		if got := roundTrip[kmsg.CreateTopicsResponse](t, s, 7, req).Topics[0].ErrorCode; got != kerr.NotController.Code || here.calls != 1 {
			t.Errorf("error %d, and the local controller was called %d times", got, here.calls)
		}
		if waited := time.Since(began); waited < forwardMax || waited > forwardMax+time.Second {
			t.Errorf("the search for the controller took %v", waited)
		}
		go func() {
			time.Sleep(time.Second)
			to.leads.Store(true)
		}()
		began = time.Now()
		decides, deletion := &deletingController{}, kmsg.NewPtrDeleteTopicsRequest()
		d.Controller, deletion.Topics = decides, []kmsg.DeleteTopicsRequestTopic{{Topic: new("orders")}}
		roundTrip[kmsg.DeleteTopicsResponse](t, New(d), 6, deletion)
		if decides.deleted != 1 || time.Since(began) > 2*time.Second {
			t.Errorf("after %v the local controller has deleted %d topics", time.Since(began), decides.deleted)
		}
	})
}

// After a former controller returns NOT_CONTROLLER, the broker forwards the request to the new one.
func TestForwardFollowsTheController(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := imageServer(t, "", configuredCluster()...)
		deposed := s.Deps
		deposed.Controller, deposed.Active = &inactiveController{}, notLeading()
		deposed.Mode = mode.Voter
		to := &controllerLink{t: t, to: NewForControllers(deposed)}
		decides := &deletingController{}
		active := s.Deps
		active.Controller = decides
		to.afterRequest = func() { to.to = NewForControllers(active) }
		d := s.Deps
		d.Controller, d.Active = &inactiveController{}, to
		d.Mode = mode.Voter
		req := kmsg.NewPtrDeleteTopicsRequest()
		req.Topics = []kmsg.DeleteTopicsRequestTopic{{Topic: new("orders")}}
		if got := roundTrip[kmsg.DeleteTopicsResponse](t, New(d), 6, req).Topics[0]; got.ErrorCode != 0 || to.requests != 2 || decides.deleted != 1 {
			t.Errorf("%+v after %d requests, %d topics were deleted", got, to.requests, decides.deleted)
		}
	})
}

// After a lost response, a query is forwarded again. A change is not, and its client gets REQUEST_TIMED_OUT.
func TestForwardedChangeIsNotRepeated(t *testing.T) {
	_, follower, to := twoNodes(t)
	for _, a := range follower.apis {
		if a == nil || a.route != forwarded || a.tokenAPI { // those need an authenticated client
			continue
		}
		for version := a.min; version <= a.max; version++ {
			req := apitest.Requests(a.key, version, apitest.Subject{Name: "missing"})[0]
			to.requests, to.lost = 0, 1
			r := &Request{Caller: security.Caller{Principal: security.Anonymous}, Key: req.Key(), Version: version, Body: req.AppendTo(nil)}
			w, resp := new(wire.Response), req.ResponseKind()
			if err := follower.Handle(t.Context(), r, w); err != nil || resp.ReadFrom(w.Buf) != nil {
				t.Fatalf("%s version %d: no response: %v", a.key.Name(), version, err)
			}
			timedOut, wantRequests := a.codes.contains(structOf(resp), kerr.RequestTimedOut.Code), 2
			if a.changesMetadata() {
				wantRequests = 1
			}
			if to.requests != wantRequests || timedOut != a.changesMetadata() {
				t.Errorf("%s version %d was forwarded %d times, with the response %+v", a.key.Name(), version, to.requests, resp)
			}
		}
	}
}

// A deletingController counts the topics that it is told to delete.
type deletingController struct {
	inactiveController
	deleted int
}

func (d *deletingController) DeleteTopics(_ context.Context, topics []controller.TopicRef) ([]controller.DeletedTopic, error) {
	d.deleted += len(topics)
	return make([]controller.DeletedTopic, len(topics)), nil
}

// An envelope is rejected unless it contains a supported version of a forwarded API.
func TestEnvelope(t *testing.T) {
	s := imageServer(t, "", configuredCluster()...)
	f := func(name string, active ActiveController, data []byte, want int16) {
		t.Helper()
		d := s.Deps
		d.Active, d.Controller = active, &deletingController{}
		if active != nil {
			d.Mode = mode.Voter
		}
		req := &kmsg.EnvelopeRequest{RequestPrincipal: []byte(anonymousPrincipal)}
		req.RequestData = data
		if got := roundTrip[kmsg.EnvelopeResponse](t, NewForControllers(d), 0, req); got.ErrorCode != want || (len(got.ResponseData) > 0) != (want == 0) {
			t.Errorf("%s: error %d, want %d, with %d bytes", name, got.ErrorCode, want, len(got.ResponseData))
		}
	}
	inner := func(key kmsg.Key, version int16, body string) []byte {
		return wire.AppendRequest(nil, &Request{Key: int16(key), Version: version, Body: []byte(body)})
	}
	deletion := inner(kmsg.DeleteTopics, 3, "\x00\x00\x00\x00\x00\x00\x00\x00")
	f("a deletion", nil, deletion, 0)
	f("the oldest version", nil, inner(kmsg.DeleteTopics, 0, "\x00\x00\x00\x00\x00\x00\x00\x00"), 0)
	f("another node is the active controller", notLeading(), deletion, kerr.NotController.Code)
	f("nothing", nil, nil, kerr.InvalidRequest.Code)
	f("an API that is not forwarded", nil, inner(kmsg.ApiVersions, 0, ""), kerr.InvalidRequest.Code)
	f("an envelope in an envelope", nil, inner(kmsg.Envelope, 0, ""), kerr.InvalidRequest.Code)
	f("an unknown key", nil, inner(31000, 0, ""), kerr.InvalidRequest.Code)
	f("a future version", nil, inner(kmsg.DeleteTopics, 99, ""), kerr.UnsupportedVersion.Code)

	req := &kmsg.EnvelopeRequest{RequestPrincipal: []byte(anonymousPrincipal)}
	req.RequestData = inner(kmsg.DeleteTopics, 3, "\xff")
	r := &Request{Key: req.Key(), Body: req.AppendTo(nil)}
	d := s.Deps
	if err := NewForControllers(d).Handle(t.Context(), r, new(wire.Response)); !errors.Is(err, errMalformed) {
		t.Errorf("a truncated body: %v", err)
	}
}

// A broker registers with the controller on another node, and uses it to allocate producer IDs and create topics.
func TestClusterController(t *testing.T) {
	leader, follower, to := twoNodes(t)
	c := &rpc.ClusterController{Active: to, ClusterID: leader.ClusterID, BrokerEpoch: func() int64 { return 0 }}
	self := leader.Metadata().Broker(leader.NodeID)
	epoch, err := c.RegisterBroker(t.Context(), controller.Registration{
		Features: metadata.BrokerFeatures(),
		ID:       7, IncarnationID: self.IncarnationID, Endpoints: self.Endpoints, LogDirs: nil, PreviousEpoch: -1,
	})
	if controller.KindOf(err) != controller.InvalidRegistration {
		t.Errorf("no directory: epoch %d, %v", epoch, err)
	}
	dirs := []uuid.UUID{{1: 7}}
	rack := "r1"
	epoch, err = c.RegisterBroker(t.Context(), controller.Registration{
		Features: metadata.BrokerFeatures(),
		ID:       7, IncarnationID: self.IncarnationID, Endpoints: self.Endpoints, LogDirs: dirs, Rack: &rack, PreviousEpoch: -1,
	})
	if got := leader.Metadata().Broker(7); err != nil || got == nil || got.Epoch != epoch || *got.Rack != rack || got.LogDirs[0] != dirs[0] {
		t.Errorf("epoch %d, %v: %+v", epoch, err, got)
	}
	a, err := c.Heartbeat(t.Context(), controller.Heartbeat{Broker: 7, BrokerEpoch: epoch, MetadataOffset: epoch, CordonedDirs: dirs})
	if want := (controller.HeartbeatResponse{CaughtUp: true}); err != nil || !cmp.Equal(a, want) {
		t.Errorf("heartbeat: %+v, %v", a, err)
	}
	if _, err := c.Heartbeat(t.Context(), controller.Heartbeat{Broker: 7, BrokerEpoch: epoch - 1}); controller.KindOf(err) != controller.StaleBrokerEpoch {
		t.Errorf("heartbeat with a stale broker epoch: %v", err)
	}
	first, count, err := c.AllocateProducerIDs(t.Context(), 7, epoch)
	if err != nil || count != 1000 {
		t.Errorf("ids %d+%d, %v", first, count, err)
	}
	if _, _, err := c.AllocateProducerIDs(t.Context(), 7, epoch-1); controller.KindOf(err) != controller.StaleBrokerEpoch {
		t.Errorf("an old epoch: %v", err)
	}
	there := NewTopic(follower.Config(), follower.Metadata(), "made")
	there.Assignments = []controller.Assignment{{Brokers: []int32{7}}} // the running broker would correct the directory assignment below
	created, err := c.CreateTopics(t.Context(), []controller.NewTopic{there, {Name: "bad name", Partitions: 1, ReplicationFactor: 1}}, false)
	if err != nil || len(created) != 2 || created[0].Err != nil || controller.KindOf(created[1].Err) != controller.InvalidTopic {
		t.Errorf("%+v, %v", created, err)
	}
	made := leader.Metadata().Topic("made")
	at := made.Partitions[0].Replicas[0]
	list := []controller.DirectoryAssignment{{TopicID: made.ID, Partition: 0, Directory: uuid.UUID{9: 9}}}
	list = append(list, controller.DirectoryAssignment{TopicID: made.ID, Partition: 9}, controller.DirectoryAssignment{TopicID: uuid.UUID{7: 7}})
	brokerEpoch := leader.Metadata().Broker(at).Epoch
	results, err := c.AssignDirectories(t.Context(), at, brokerEpoch, list)
	if err != nil || results[0] != nil || controller.KindOf(results[1]) != controller.UnknownTopicOrPartition || controller.KindOf(results[2]) != controller.UnknownTopicID {
		t.Errorf("%v, %v", results, err)
	}
	if _, err := c.AssignDirectories(t.Context(), at, brokerEpoch-1, list); controller.KindOf(err) != controller.StaleBrokerEpoch {
		t.Errorf("assignment with a stale broker epoch: %v", err)
	}
	if got, _ := leader.Metadata().Topic("made").Partitions[0].Directory(at); got != list[0].Directory {
		t.Errorf("the replica is in %v", got)
	}
	c.ClusterID = "elsewhere"
	if _, err := c.RegisterBroker(t.Context(), controller.Registration{}); err == nil || !strings.Contains(err.Error(), "cluster") {
		t.Errorf("a broker of another cluster: %v", err)
	}
}

// A brokerRecorder records the last heartbeat and the last directory assignments that it received.
type brokerRecorder struct {
	BrokerController
	heartbeat   controller.Heartbeat
	assignments []controller.DirectoryAssignment
}

func (r *brokerRecorder) Heartbeat(_ context.Context, h controller.Heartbeat) (controller.HeartbeatResponse, error) {
	r.heartbeat = h
	return controller.HeartbeatResponse{}, nil
}

func (r *brokerRecorder) AssignDirectories(_ context.Context, _ int32, _ int64, list []controller.DirectoryAssignment) ([]error, error) {
	r.assignments = list
	return make([]error, len(list)), nil
}

// Heartbeats and directory assignments reach the controller unchanged.
func TestBrokerRequests(t *testing.T) {
	received, d := &brokerRecorder{}, imageServer(t, "").Deps
	d.Brokers = received
	c := &rpc.ClusterController{Active: &controllerLink{t: t, to: NewForControllers(d)}}
	ids := []uuid.UUID{{0: 1}, {0: 2}}
	for _, h := range []controller.Heartbeat{
		{}, {Broker: 3, BrokerEpoch: 7, MetadataOffset: 9, WantFence: true}, {WantShutdown: true, OfflineDirs: ids},
		{CordonedDirs: []uuid.UUID{}}, {CordonedDirs: ids[:1]}, {Unwritable: true}, {StalledDirs: ids},
	} {
		if _, err := c.Heartbeat(t.Context(), h); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(h, received.heartbeat); diff != "" {
			t.Errorf("-want +got\n%s", diff)
		}
	}
	list := []controller.DirectoryAssignment{
		{TopicID: ids[0], Partition: 0, Directory: ids[1]}, {TopicID: ids[0], Partition: 1, Directory: ids[1]},
		{TopicID: ids[1], Partition: 0, Directory: ids[1]}, {TopicID: ids[0], Partition: 2, Directory: ids[0]},
	}
	if _, err := c.AssignDirectories(t.Context(), 1, 2, list); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(list, received.assignments); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
}
