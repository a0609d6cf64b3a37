// Command matrix compares gregor's authorization with that of a real Kafka. It tries the oldest and newest version of
// every API on existing and missing resources, and then random sets of ACLs.
//
//	matrix KAFKA GREGOR
//
// Each argument is the SASL/PLAIN address of a single node without topics. The super user admin and the user p must
// both have the password "secret".
package main

import (
	"context"
	"fmt"
	"log"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/api/apitest"
	"github.com/gregor-kafka/gregor/internal/net/peer"
)

type binding = kmsg.CreateACLsRequestCreation

// A side is one of the two brokers that are compared.
type side struct {
	admin, user *peer.Client
	versions    map[kmsg.Key][2]int16
	there       apitest.Subject
	marks       int
}

type sides [2]*side

func main() {
	if len(os.Args) != 3 {
		log.Fatal("expected two arguments: the addresses of Kafka and gregor")
	}
	both := sides{newSide(os.Args[1]), newSide(os.Args[2])}
	cells, wrong := map[kmsg.Key]int{}, map[kmsg.Key]int{}
	for _, name := range slices.Sorted(maps.Keys(principals())) {
		both.grant(principals()[name])
		for key := range kmsg.Key(kmsg.MaxKey + 1) {
			for _, d := range both.row(key) {
				cells[key]++
				if d != "" {
					wrong[key]++
					log.Printf("%s by %s, %s", key.Name(), name, d)
				}
			}
		}
	}
	total := 0
	for _, key := range slices.Sorted(maps.Keys(cells)) {
		total += cells[key]
		report(fmt.Sprintf("authorization of %s, %d cells", key.Name(), cells[key]), wrong[key])
	}
	reportCoverage(total, both.leftOut(cells))
	both.randomly()
	both.grant(nil)
}

// cellsMin is the minimum number of comparisons. It detects a matrix that has shrunk by accident.
const cellsMin = 3000

func reportCoverage(total int, leftOut []string) {
	if total < cellsMin || leftOut != nil {
		fmt.Printf("FAIL %d cells, want at least %d; Kafka APIs that were not compared: %v\n", total, cellsMin, leftOut)
	} else {
		fmt.Printf("ok   %d cells, covering every API\n", total)
	}
}

// leftOut returns the APIs that Kafka offers and that were not compared.
func (both sides) leftOut(cells map[kmsg.Key]int) (names []string) {
	for _, key := range slices.Sorted(maps.Keys(both[0].versions)) {
		if cells[key] == 0 {
			names = append(names, fmt.Sprintf("%s (%d)", key.Name(), key))
		}
	}
	return names
}

func report(what string, wrong int) {
	if wrong > 0 {
		fmt.Printf("FAIL %s: %d differ\n", what, wrong)
	} else {
		fmt.Println("ok  ", what)
	}
}

func authenticate(address, user string) *peer.Client {
	c := peer.New(peer.Options{ClientID: "matrix", Timeout: time.Minute, Dial: func(ctx context.Context) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}})
	call(c, 1, &kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"})
	call(c, 1, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00" + user + "\x00secret")})
	return c
}

func call(c *peer.Client, version int16, req kmsg.Request) kmsg.Response {
	resp, err := c.Request(context.Background(), req, version)
	if err != nil {
		log.Fatalf("%T%+v: %v", req, req, err)
	}
	return resp
}

// retry repeats a request as the admin until wanted accepts the outline of the response.
func (s *side) retry(version int16, req kmsg.Request, wanted func(outline string) bool) kmsg.Response {
	for began := time.Now(); ; time.Sleep(5 * time.Millisecond) {
		resp := call(s.admin, version, req)
		if wanted(apitest.Outline(resp)) {
			return resp
		}
		if time.Since(began) > time.Minute {
			log.Fatalf("%T: %s", req, apitest.Outline(resp))
		}
	}
}

func succeeded(outline string) bool { return !strings.Contains(outline, "ErrorCode") }

func newSide(address string) *side {
	s := &side{admin: authenticate(address, "admin"), user: authenticate(address, "p"), versions: map[kmsg.Key][2]int16{}}
	for _, k := range call(s.admin, 0, kmsg.NewPtrApiVersionsRequest()).(*kmsg.ApiVersionsResponse).ApiKeys {
		s.versions[kmsg.Key(k.ApiKey)] = [2]int16{k.MinVersion, k.MaxVersion}
	}
	s.versions[kmsg.Produce] = [2]int16{3, s.versions[kmsg.Produce][1]} // Kafka advertises older versions but does not serve them
	for kind := range int8(2) {
		s.retry(3, &kmsg.FindCoordinatorRequest{CoordinatorKey: "there", CoordinatorType: kind}, succeeded)
	}
	s.retry(6, apitest.Requests(kmsg.FindCoordinator, 6, apitest.Subject{Name: "there"})[2], succeeded) // the share coordinator
	token := s.retry(3, &kmsg.CreateDelegationTokenRequest{OwnerPrincipalType: new("User"), OwnerPrincipalName: new("there")}, succeeded)
	s.there.HMAC = token.(*kmsg.CreateDelegationTokenResponse).HMAC
	s.restore()
	return s
}

// restore recreates the resources named "there" and deletes the other test topics.
func (s *side) restore() {
	const name = "there"
	call(s.admin, 5, &kmsg.DeleteTopicsRequest{TimeoutMillis: 60_000, TopicNames: []string{"there-new", "gone", "gone-new"}})
	call(s.admin, 5, &kmsg.CreateTopicsRequest{TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: 1, ReplicationFactor: 1}}})
	s.settle()
	found := s.retry(12, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new(name)}}}, succeeded)
	s.there.Name, s.there.TopicID = name, found.(*kmsg.MetadataResponse).Topics[0].TopicID
	s.retry(8, &kmsg.OffsetCommitRequest{Group: name, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{Topic: name, Partitions: make([]kmsg.OffsetCommitRequestTopicPartition, 1)}}}, succeeded)
	s.retry(1, &kmsg.ConsumerGroupHeartbeatRequest{Group: name + "-consumers", MemberID: "m", SubscribedTopicNames: []string{name}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}}, succeeded)
	s.retry(0, apitest.Requests(kmsg.AlterShareGroupOffsets, 0, s.there)[0], succeeded)
	s.retry(0, &kmsg.StreamsGroupHeartbeatRequest{
		Group: name + "-streams", MemberID: "m", ProcessID: new("p"), ActiveTasks: []kmsg.TaskIDs{}, StandbyTasks: []kmsg.TaskIDs{}, WarmupTasks: []kmsg.TaskIDs{},
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{SubtopologyID: "0", SourceTopics: []string{name}}}},
	}, succeeded)
	p := s.retry(2, &kmsg.InitProducerIDRequest{TransactionalID: new(name), TransactionTimeoutMillis: 900_000}, succeeded).(*kmsg.InitProducerIDResponse)
	s.retry(3, &kmsg.AddPartitionsToTxnRequest{
		TransactionalID: name, ProducerID: p.ProducerID, ProducerEpoch: p.ProducerEpoch, Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: name, Partitions: []int32{0}}},
	}, succeeded)
}

// settle waits until the broker has applied all of the controller's changes. It uses an ACL as the marker, because
// Kafka applies ACLs last.
func (s *side) settle() {
	s.marks++
	mark := allow(kmsg.ACLOperationRead, kmsg.ACLResourceTypeDelegationToken, fmt.Sprint(s.marks))
	s.retry(1, &kmsg.CreateACLsRequest{Creations: []binding{mark}}, succeeded)
	s.retry(1, &kmsg.DescribeACLsRequest{ResourceType: 1, ResourcePatternType: 1, ResourceName: &mark.ResourceName, Operation: 1, PermissionType: 1},
		func(outline string) bool { return outline != "" })
}

// grant replaces all ACLs with list.
func (both sides) grant(list []binding) {
	for _, s := range both {
		s.retry(1, &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1}}}, succeeded)
		s.retry(1, &kmsg.CreateACLsRequest{Creations: list}, succeeded)
		s.settle()
	}
}

// row returns, for each cell of an API, how the two responses differ, or "" if they match.
func (both sides) row(key kmsg.Key) (cells []string) {
	a, inKafka := both[0].versions[key]
	b, inGregor := both[1].versions[key]
	if !inKafka || !inGregor {
		return nil
	}
	for _, version := range slices.Compact([]int16{max(a[0], b[0]), min(a[1], b[1])}) {
		for variant := range apitest.Requests(key, version, apitest.Subject{}) {
			cells = append(cells, both.cell(key, version, variant, true), both.cell(key, version, variant, false))
		}
	}
	return cells
}

func (both sides) cell(key kmsg.Key, version int16, variant int, exists bool) string {
	var got [2]string
	for i, s := range both {
		of := s.there
		if !exists {
			of = apitest.Subject{Name: "gone", TopicID: [16]byte{7}, HMAC: []byte("gone")}
		}
		if key == kmsg.ShareAcknowledge { // needs a share session
			call(s.admin, 1, apitest.Requests(kmsg.ShareFetch, 1, of)[0])
		}
		got[i] = s.try(apitest.Requests(key, version, of)[variant])
	}
	if intended(key, got[0]) == got[1] || differsWhenAllowed(key, variant) && !denied.MatchString(got[0]+" "+got[1]) {
		return ""
	}
	return fmt.Sprintf("version %d, variant %d, exists %t\n kafka:  %s\n gregor: %s", version, variant, exists, got[0], got[1])
}

// intended returns the outline that gregor must have where Kafka has the given one (docs/compatibility.md).
func intended(key kmsg.Key, outline string) string {
	heartbeats := []kmsg.Key{kmsg.ConsumerGroupHeartbeat, kmsg.ShareGroupHeartbeat, kmsg.StreamsGroupHeartbeat}
	switch {
	case slices.Contains(heartbeats, key) && outline == "ErrorCode=69": // a member of a group that is gone must join again
		return "ErrorCode=25"
	case (key == kmsg.ShareFetch || key == kmsg.ShareAcknowledge) && outline == "ErrorCode=-1": // Kafka's authorizer fails on an unknown topic ID
		return "Topics[id Partitions[ErrorCode=100]]"
	case key == kmsg.AlterShareGroupOffsets: // Kafka reveals the ID of a topic that it denies
		return strings.Replace(outline, " id Partitions[ErrorCode=29]", " Partitions[ErrorCode=29]", 1)
	}
	return outline
}

var denied = regexp.MustCompile(`ErrorCode=(29|30|31|53)\b`)

// differsWhenAllowed reports whether the responses to a request differ intentionally, so that they are compared only if
// one side denies it (docs/compatibility.md).
func differsWhenAllowed(key kmsg.Key, variant int) bool {
	return slices.Contains([]kmsg.Key{kmsg.DescribeQuorum, kmsg.UpdateFeatures, kmsg.AddRaftVoter, kmsg.RemoveRaftVoter}, key) ||
		key == kmsg.Fetch && variant == 1 || (key == kmsg.DescribeConfigs || key == kmsg.AlterConfigs) && variant == 2
}

// try sends a request as the user, undoes its effects, and returns the outline of the response.
func (s *side) try(req kmsg.Request) string {
	resp := call(s.user, req.GetVersion(), req)
	got := apitest.Outline(resp)
	for began := time.Now(); got == "ErrorCode=51" && time.Since(began) < time.Minute; time.Sleep(5 * time.Millisecond) { // CONCURRENT_TRANSACTIONS
		got = apitest.Outline(call(s.user, req.GetVersion(), req))
	}
	switch kmsg.Key(req.Key()) {
	case kmsg.Metadata:
		if m := req.(*kmsg.MetadataRequest); m.Topics == nil || m.Version >= 4 && !m.AllowAutoTopicCreation || strings.Contains(got, "ErrorCode=29") {
			break
		}
		for began := time.Now(); !succeeded(got) && time.Since(began) < 10*time.Second; time.Sleep(5 * time.Millisecond) { // Kafka creates the topic after it responds
			got = apitest.Outline(call(s.user, req.GetVersion(), req))
		}
		s.restore()
	case kmsg.CreateDelegationToken:
		if succeeded(got) {
			s.settle()
			got += ", expired: " + apitest.Outline(call(s.user, 2, &kmsg.ExpireDelegationTokenRequest{HMAC: resp.(*kmsg.CreateDelegationTokenResponse).HMAC, ExpiryPeriodMillis: -1}))
			s.settle()
		}
	case kmsg.DeleteTopics, kmsg.DeleteGroups, kmsg.OffsetDelete, kmsg.InitProducerID, kmsg.CreateACLs, kmsg.DeleteACLs, kmsg.DeleteShareGroupOffsets:
		if succeeded(got) {
			s.restore()
		}
	}
	return got
}

func allow(op kmsg.ACLOperation, on kmsg.ACLResourceType, name string) binding {
	return binding{
		ResourceType: on, ResourceName: name, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral, Principal: "User:p", Host: "*",
		Operation: op, PermissionType: kmsg.ACLPermissionTypeAllow,
	}
}

// principals returns the sets of ACLs that the user p is given in turn.
func principals() map[string][]binding {
	const all = kmsg.ACLOperationAll
	named := func(op kmsg.ACLOperation, change func(*binding)) (list []binding) {
		for _, on := range []kmsg.ACLResourceType{kmsg.ACLResourceTypeTopic, kmsg.ACLResourceTypeGroup, kmsg.ACLResourceTypeTransactionalId, kmsg.ACLResourceTypeUser} {
			list = append(list, allow(op, on, "*"))
			change(&list[len(list)-1])
		}
		return list
	}
	plain, deny := func(*binding) {}, func(b *binding) { b.PermissionType = kmsg.ACLPermissionTypeDeny }
	everything := named(all, plain)
	sets := map[string][]binding{
		"no ACLs": nil, "topics only": everything[:1], "groups only": everything[1:2], "all but topics": everything[1:],
		"all but Describe": append(named(kmsg.ACLOperationDescribe, deny), everything...),
		"all but Read":     append(named(kmsg.ACLOperationRead, deny), everything...),
		"a prefix":         named(all, func(b *binding) { b.ResourceName, b.ResourcePatternType = "th", kmsg.ACLResourcePatternTypePrefixed }),
		"any local user":   named(all, func(b *binding) { b.Principal, b.Host = "User:*", "127.0.0.0/8" }),
		"CREATE_TOKENS":    {allow(kmsg.ACLOperationCreateTokens, kmsg.ACLResourceTypeUser, "User:there")},
		"DESCRIBE_TOKENS":  {allow(kmsg.ACLOperationDescribeTokens, kmsg.ACLResourceTypeUser, "User:there")},
		"tokens only":      {allow(kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeDelegationToken, "*")},
		"another host":     named(all, func(b *binding) { b.Host = "10.0.0.1" }),
	}
	for op := kmsg.ACLOperationRead; op <= kmsg.ACLOperationIdempotentWrite; op++ {
		sets[op.String()], sets[op.String()+" of the cluster"] = named(op, plain), []binding{allow(op, kmsg.ACLResourceTypeCluster, "kafka-cluster")}
	}
	return sets
}

// randomly compares what random ACLs allow on topics that do not exist.
func (both sides) randomly() {
	rng, names, sent, wrong := rand.New(rand.NewPCG(1, 1)), []string{"a", "ab", "abc", "b", "ba", "*"}, 0, 0
	pick := func(of ...string) string { return of[rng.IntN(len(of))] }
	for range 80 {
		list := make([]binding, rng.IntN(24))
		for i := range list {
			list[i] = binding{
				ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: pick(names...), ResourcePatternType: kmsg.ACLResourcePatternType(3 + rng.IntN(2)),
				Principal: pick("User:p", "User:p", "User:*", "User:q", "Group:p"), Host: pick("*", "*", "127.0.0.1", "127.0.0.9/24", "10.0.0.0/8", "localhost"),
				Operation: kmsg.ACLOperation(max(2, rng.IntN(12))), PermissionType: kmsg.ACLPermissionType(min(3, 2+rng.IntN(4))),
			}
		}
		both.grant(list)
		requests := []kmsg.Request{&kmsg.InitProducerIDRequest{}}
		for _, name := range names[:5] {
			for key, version := range map[kmsg.Key]int16{kmsg.DescribeTopicPartitions: 0, kmsg.Produce: 9, kmsg.Fetch: 12, kmsg.DeleteRecords: 2, kmsg.DescribeConfigs: 4} {
				requests = append(requests, apitest.Requests(key, version, apitest.Subject{Name: name})[0])
			}
		}
		for _, q := range requests {
			want, got := apitest.Outline(call(both[0].user, q.GetVersion(), q)), apitest.Outline(call(both[1].user, q.GetVersion(), q))
			sent++
			if got != want {
				wrong++
				log.Printf("%T under %v\n kafka:  %s\n gregor: %s", q, list, want, got)
			}
		}
	}
	report(fmt.Sprintf("%d requests under random ACLs", sent), wrong)
}
