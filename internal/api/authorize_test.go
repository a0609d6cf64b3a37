package api

import (
	"errors"
	"log/slog"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/api/apitest"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
	"github.com/gregor-kafka/gregor/vfs"
)

func newAuthorizer(list ...acl.Binding) *acl.Authorizer {
	z := acl.New(acl.Options{SuperUsers: []security.Principal{"User:root"}, Logger: slog.New(slog.DiscardHandler), Loaded: func() bool { return true }})
	z.Update(nil, list)
	return z
}

func allowAnyone(op acl.Operation, on acl.ResourceType, name string) acl.Binding {
	return acl.Binding{Type: on, Kind: acl.Literal, Name: name, Principal: acl.WildcardPrincipal, Host: "*", Operation: op, Permission: acl.Allow}
}

func requestBy(user string, req kmsg.Request) *Request {
	return &Request{
		Key: req.Key(), Version: req.GetVersion(), Body: req.AppendTo(nil), Listener: testListener,
		Caller: security.Caller{Principal: security.User(user), Addr: netip.MustParseAddr("10.0.0.1")},
	}
}

func responseTo(t *testing.T, s *Server, user string, req kmsg.Request) kmsg.Response {
	t.Helper()
	w, resp := new(wire.Response), req.ResponseKind()
	if err := errors.Join(s.Handle(t.Context(), requestBy(user, req), w), resp.ReadFrom(w.Buf)); err != nil {
		t.Fatalf("%T version %d: %v", req, req.GetVersion(), err)
	}
	return resp
}

// On both kinds of listener, every version of every API rejects a caller without permissions or returns an empty list.
// (Redpanda's CVE-2023-50976.)
func TestNobodyMayDoAnything(t *testing.T) {
	open := []kmsg.Key{kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate, kmsg.GetTelemetrySubscriptions, kmsg.PushTelemetry}
	lists := []kmsg.Key{kmsg.Metadata, kmsg.ListGroups, kmsg.ListTransactions, kmsg.DescribeTopicPartitions, kmsg.DescribeCluster, kmsg.DescribeLogDirs}
	denied, s := regexp.MustCompile(`ErrorCode=(29|30|31|53|64)\b`), cluster(t)
	of := apitest.Subject{Name: "t", TopicID: createTopic(t, s, newTestTopic("t", 1), 0).TopicID}
	responseTo(t, s, "root", &kmsg.FindCoordinatorRequest{})
	responseTo(t, s, "root", apitest.Requests(kmsg.OffsetCommit, 0, of)[0])
	d := s.Deps
	d.Authorizer = newAuthorizer()
	for _, s := range []*Server{New(d), NewForControllers(d)} {
		for key, a := range s.apis {
			if a == nil || slices.Contains(open, kmsg.Key(key)) {
				continue
			}
			for version := a.min; version <= a.max; version++ {
				for _, req := range apitest.Requests(kmsg.Key(key), version, of) {
					got := apitest.Outline(responseTo(t, s, "nobody", req))
					if empty := got == "" || got == "Brokers[]"; !denied.MatchString(got) && !(empty && slices.Contains(lists, kmsg.Key(key))) {
						t.Errorf("%T version %d: got %q", req, version, got)
					}
				}
			}
		}
	}
}

func TestPartialAuthorization(t *testing.T) {
	d := cluster(t).Deps
	d.Authorizer = newAuthorizer(allowAnyone(acl.Create, acl.Topic, "b"))
	req := &kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{newTestTopic("a", 1), newTestTopic("b", 1), newTestTopic("c", 1)}}
	got, want := apitest.Outline(responseTo(t, New(d), "p", req)), "Topics[Topic=a ErrorCode=29; Topic=b id ConfigErrorCode=29; Topic=c ErrorCode=29]"
	if names := d.Metadata().TopicNames(); got != want || !slices.Equal(names, []string{"b"}) {
		t.Errorf("got %s and topics %v", got, names)
	}
}

// A forwarded request is authorized with the client's principal and address, not the broker's.
func TestEnvelopeHasTheCaller(t *testing.T) {
	d, right := cluster(t).Deps, allowAnyone(acl.Describe, acl.Cluster, acl.ClusterName)
	right.Principal, right.Host = "User:a:b", "10.0.0.2"
	d.Authorizer = newAuthorizer(right)
	f := func(user string, host byte, want error) {
		t.Helper()
		inner, resp := requestBy(user, new(kmsg.ListPartitionReassignmentsRequest)), new(kmsg.ListPartitionReassignmentsResponse)
		principal := append(kbin.AppendCompactString([]byte("\x00\x00\x05User"), user), 0, 0)
		req := &kmsg.EnvelopeRequest{RequestData: wire.AppendRequest(nil, inner), RequestPrincipal: principal, ClientHostAddress: []byte{10, 0, 0, host}}
		body, err := wire.ParseResponse(responseTo(t, NewForControllers(d), "root", req).(*kmsg.EnvelopeResponse).ResponseData, inner)
		if err := errors.Join(err, resp.ReadFrom(body)); err != nil || resp.ErrorCode != errcode.Of(want) {
			t.Errorf("%s from %d: got %d, %v", user, host, resp.ErrorCode, err)
		}
	}
	f("a:b", 2, nil)
	f("a:b", 1, kerr.ClusterAuthorizationFailed)
	f("a", 2, kerr.ClusterAuthorizationFailed)
}

func TestReadersAndWriters(t *testing.T) {
	n, read := startNode(t, vfs.NewMem(), "data"), allowAnyone(acl.Read, acl.Topic, "t")
	n.Authorizer = newAuthorizer(read, allowAnyone(acl.Write, acl.Topic, "t"))
	f := func(version int16, req kmsg.Request, want string) kmsg.Response {
		t.Helper()
		req.SetVersion(version)
		resp := responseTo(t, n.Server, "p", req)
		if got := apitest.Outline(resp); !strings.Contains(got, "Partitions["+want) {
			t.Errorf("%T version %d: got %s, want %s", req, version, got, want)
		}
		return resp
	}
	for version := range int16(19) { // CVE-2018-1288
		f(version, apitest.Requests(kmsg.Fetch, version, apitest.Subject{Name: "t", TopicID: testTopicID})[1], "ErrorCode=29]")
	}

	// CVE-2018-17196: a transactional batch is authorized even if it follows another batch.
	plain := logtest.Values(t, record.BuilderOptions{}, "v")
	transactional := logtest.Values(t, record.BuilderOptions{Producer: &record.Producer{ID: 1}, Transactional: true}, "v")
	both := produceRequest(1, 0, plain, transactional)
	both.TransactionID = new("x")
	f(9, both, "ErrorCode=53]")
	f(2, produceRequest(1, 0, slices.Concat(plain, transactional)), "ErrorCode")
	f(9, produceRequest(1, 0, plain), "]")

	// A fetch session does not bypass a permission that has been revoked.
	req := fetchRequest(0, 0)
	req.SessionEpoch = 0
	req.SessionID = f(13, req, "]").(*kmsg.FetchResponse).SessionID
	req.SessionEpoch, req.Topics = 1, nil
	n.Authorizer.Update([]acl.Binding{read}, nil)
	f(13, req, "ErrorCode=29]")
}

func FuzzACLs(f *testing.F) {
	keys := []kmsg.Key{kmsg.DescribeACLs, kmsg.CreateACLs, kmsg.DeleteACLs}
	for i := range uint8(12) {
		f.Add(i, apitest.Requests(keys[i%3], int16(i%4), apitest.Subject{Name: "t"})[0].AppendTo(nil))
	}
	f.Fuzz(func(t *testing.T, which uint8, body []byte) {
		req := keys[which%3].Request()
		req.SetVersion(int16(which % 4))
		if req.ReadFrom(body) != nil {
			return
		}
		d := cluster(t).Deps
		d.Authorizer = newAuthorizer()
		s := New(d)
		responseTo(t, s, "root", apitest.Requests(kmsg.CreateACLs, 3, apitest.Subject{Name: "t"})[0])
		responseTo(t, s, "root", req)
		for r := range d.Metadata().ACLs() {
			d.Authorizer.Update(nil, []acl.Binding{controller.BindingOf(r)})
		}
		responseTo(t, s, "nobody", req)
	})
}

// A replica's lookups see uncommitted and hidden records. Without ClusterAction, a caller gets only the log end offset.
func TestListOffsetsAsReplica(t *testing.T) {
	n := startNode(t, vfs.NewMem(), "data")
	f := func(allowed acl.Binding, replicaID int32, timestamp int64, want *kerr.Error) {
		t.Helper()
		n.Authorizer = newAuthorizer(allowed)
		partitions := []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: timestamp}}
		req := &kmsg.ListOffsetsRequest{
			Version: 7, ReplicaID: replicaID, Topics: []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: partitions}},
		}
		resp := responseTo(t, n.Server, "p", req).(*kmsg.ListOffsetsResponse)
		if got := kerr.TypedErrorForCode(resp.Topics[0].Partitions[0].ErrorCode); got != want {
			t.Errorf("%v, replica %d, timestamp %d: got %v, want %v", allowed, replicaID, timestamp, got, want)
		}
	}
	describe := allowAnyone(acl.Describe, acl.Topic, "t")
	clusterAction := allowAnyone(acl.ClusterAction, acl.Cluster, acl.ClusterName)
	for _, timestamp := range []int64{0, commitlog.Earliest, commitlog.MaxTimestamp} {
		f(describe, consumerReplica, timestamp, nil)
		f(clusterAction, consumerReplica, timestamp, kerr.TopicAuthorizationFailed)
		for _, replicaID := range []int32{2, debugReplica, -3} {
			f(describe, replicaID, timestamp, kerr.TopicAuthorizationFailed)
			f(clusterAction, replicaID, timestamp, nil)
		}
	}
	f(describe, debugReplica, commitlog.Latest, nil)
	f(allowAnyone(acl.Describe, acl.Topic, "other"), debugReplica, commitlog.Latest, kerr.TopicAuthorizationFailed)
}

// A null list requests all users, so its rejection has no entry to carry the error.
func TestKAFKA21784(t *testing.T) {
	n := startNode(t, vfs.NewMem(), "data")
	n.Authorizer = newAuthorizer()
	resp := responseTo(t, n.Server, "p", &kmsg.DescribeUserSCRAMCredentialsRequest{})
	if got := resp.(*kmsg.DescribeUserSCRAMCredentialsResponse); got.ErrorCode != kerr.ClusterAuthorizationFailed.Code {
		t.Errorf("got %+v", got)
	}
}
