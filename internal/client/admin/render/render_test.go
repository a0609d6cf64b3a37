package render

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

var (
	t0    = topic.Partition{Topic: "t"}
	noon  = time.Date(2001, 2, 3, 12, 0, 0, 0, time.UTC)
	group = &admin.Group{
		Group: "g", Type: "consumer", State: "Stable", Coordinator: 2, Assignor: "uniform",
		Members:    []admin.GroupMember{{ID: "m1", ClientID: "a\x1bb", Host: "/10.0.0.1", Assigned: map[string][]int32{"u": {2}, "t": {0, 1}}}},
		Partitions: []*admin.GroupPartition{{Topic: "t", Committed: 3, End: 5, Lag: 2, LagSeconds: admin.Unknown, Member: "m1"}},
	}
	denyACL = admin.ACL{
		Type: acl.Topic, Kind: acl.Prefixed, Name: "it's", Principal: "User:a", Host: "*", Operation: acl.Read, Permission: acl.Deny}
	quota = admin.Quota{Entity: map[string]*string{"user": nil, "client-id": new("app")}, Key: "producer_byte_rate", Value: 1e7}
	token = admin.Token{ID: "id", Owner: "User:a", Requester: "User:b", Renewers: []string{}, Issued: noon, Expires: noon, Latest: noon, HMAC: "[hidden]"}
)

// wantText compares output with lines.
func wantText(t *testing.T, got string, lines ...string) {
	t.Helper()
	if want := strings.Join(append(lines, ""), "\n"); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestTopicsText(t *testing.T) {
	wantText(t, TopicNames(nil))
	wantText(t, TopicNames([]string{"a", "b"}), "a", "b")
	wantText(t, CreatedTopics([]admin.CreatedTopic{{Topic: "a", Partitions: 3}, {Topic: "b", Partitions: admin.Unknown}, {Topic: "c", Existed: true}}),
		"created a with 3 partitions", "created b", "c already exists")
	wantText(t, DeletedTopics([]string{"a"}), "deleted a")
	wantText(t, TopicSummaries([]admin.TopicSummary{
		{Name: "a", Partitions: 1, ReplicationFactor: 2, Size: 1024, DiskSize: 2048}, {Name: "b", Partitions: 3, Size: -1, DiskSize: -1, Offline: 1, UnderReplicated: 2},
	}),
		"TOPIC  PARTITIONS  REPLICAS  SIZE     ON DISK  STATUS",
		"a      1           2         1.0 KiB  2.0 KiB  ok",
		"b      3           0         ?        ?        1 offline, 2 under-replicated")
	wantText(t, Topics([]admin.Topic{{Name: "t", ID: "ID", PartitionCount: 2, ReplicationFactor: 2, Configs: map[string]string{"b": "2", "a": "1"}, Partitions: []admin.Partition{
		{Leader: 1, LeaderEpoch: 4, Replicas: []int32{1, 2}, ISR: []int32{1}, End: 9, Size: 7, Status: admin.StatusUnderReplicated},
		{Partition: 1, Leader: -1, Replicas: []int32{2, 3}, Start: admin.Unknown, End: admin.Unknown, Size: admin.Unknown, Status: admin.StatusOffline},
	}}}),
		"t  id ID, 2 partitions, replication factor 2, a=1 b=2",
		"  PARTITION  LEADER  EPOCH  REPLICAS  ISR  START  END  SIZE  STATUS",
		"  0          1       4      [1 2]     [1]  0      9    7 B   under-replicated",
		"  1          -1      0      [2 3]     []   ?      ?    ?     offline")
	wantText(t, CorruptRange(records.CorruptRange{Topic: "t", Partition: 1, First: 2, Last: 3}), "damage: topic t partition 1: offsets 2-3 cannot be read: CORRUPT_MESSAGE")
}

func TestClusterText(t *testing.T) {
	problems := []admin.Problem{{Code: "a", Message: "first", Detail: "EOF"}, {Code: "b", Cause: "second", CausedBy: "a"}}
	wantText(t, Cluster(&admin.Cluster{ID: "c", Partitions: 6, Problems: problems, Nodes: []admin.Node{
		{ID: 1, Address: "a:9092", Rack: "r", Quorum: admin.ActiveController, Replicas: 6, InSync: 5, Leaders: 4}, {ID: 2},
	}}),
		"cluster c, 6 partitions",
		"  NODE  SERVES AT  RACK  QUORUM      REPLICAS  IN SYNC  LEADS",
		"  1     a:9092     r     controller  6         5        4",
		"  2     -          -     -           0         0        0",
		"first [a]", "  detail: EOF", "  second [b]")
	wantText(t, Health(&admin.Health{Brokers: 4, Voters: 3, Partitions: 6, Warnings: []string{"risky"}}),
		"healthy: 4 brokers, 3 voters, 6 partitions with all replicas in sync", "warning: risky")
	wantText(t, Health(&admin.Health{Problems: problems, Warnings: []string{"risky"}}), "first [a]", "  detail: EOF", "  second [b]", "warning: risky")
	wantText(t, AddedVoter(&admin.VoterChange{Node: 4, Voters: 5}), "node 4 is one of 5 voters")
	wantText(t, RemovedVoter(&admin.VoterChange{Node: 4, Voters: 2}), "node 4 is no longer a voter; voters left: 2")
}

func TestReassignmentText(t *testing.T) {
	plan := &admin.ReassignmentPlan{}
	wantText(t, ReassignmentPlan(plan), "nothing to move")
	plan.Moves = []admin.Move{{Partition: t0, From: []int32{1, 2}, To: []int32{3, 1}}}
	wantText(t, ReassignmentPlan(plan), "  PARTITION  FROM   TO", "  t-0        [1 2]  [3 1]", "1 partition changes, 1 replica is copied")
	plan.Moves[0].To = []int32{1}
	if got := ReassignmentPlan(plan); !strings.Contains(got, "0 replicas are copied\ninternal topics lose replicas") {
		t.Errorf("a plan that drops a replica has no warning:\n%s", got)
	}
	wantText(t, ReassignProgress(admin.ReassignProgress{Elapsed: 5100 * time.Millisecond, Remaining: 3}), "5s: 3 partitions are being moved")
}

func TestGroupsText(t *testing.T) {
	wantText(t, Groups([]admin.Group{*group}), "GROUP  TYPE      STATE   COORDINATOR", "g      consumer  Stable  2")
	wantText(t, Group(group),
		"group g: consumer, Stable, coordinator 2, assignor uniform",
		"",
		"TOPIC  PARTITION  COMMITTED  END  LAG  SECONDS  MEMBER",
		"t      0          3          5    2    -        m1",
		"",
		"MEMBER  INSTANCE  CLIENT  HOST      ASSIGNED",
		"m1      -         a\\x1bb  10.0.0.1  t:[0 1] u:[2]")
	wantText(t, Group(&admin.Group{Group: "g", Type: "classic", State: "Empty"}),
		"group g: classic, Empty, coordinator 0, assignor -", "", "TOPIC  PARTITION  COMMITTED  END  LAG  SECONDS  MEMBER")
	wantText(t, OffsetChanges([]admin.OffsetChange{{Topic: "t", From: admin.Unknown, To: 7}}), "TOPIC  PARTITION  FROM  TO", "t      0          -     7")
	wantText(t, DeletedGroups([]string{"g"}), "deleted group g")
	wantText(t, DeletedOffsets([]topic.Partition{t0}), "deleted the offset of t-0")
}

func TestTransactionsText(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		past := time.Now().Add(-90 * time.Second)
		wantText(t, Transactions([]admin.Transaction{
			{ID: "x", State: "Ongoing", ProducerID: 7, ProducerEpoch: 1, Coordinator: 2, TimeoutMs: 60_000, Started: past, Partitions: map[string][]int32{"t": {0, 1}}},
			{ID: "y", State: "Empty", TimeoutMs: 500},
		}),
			"ID   STATE    PRODUCER  EPOCH  COORDINATOR  TIMEOUT  OPEN FOR  PARTITIONS",
			`"x"  Ongoing  7         1      2            1m0s     1m30s     t[0 1]`,
			`"y"  Empty    0         0      0            500ms    -         -`)
		h := admin.HangingTransaction{Partition: t0, FirstOffset: 5, ProducerID: 7, ProducerEpoch: 1, TransactionalID: "x", LastWrite: past}
		wantText(t, HangingTransactions(nil), "no hanging transactions")
		wantText(t, HangingTransactions([]admin.HangingTransaction{h}),
			`t-0: open from offset 5, by producer 7 epoch 1 (transactional id "x"), last written 1m30s ago`, "  gregor transactions abort t-0 5")
		wantText(t, AbortedTransaction(&h), "t-0: the transaction of producer 7 is aborted")
	})
}

func TestSecurityText(t *testing.T) {
	wantText(t, ACLs([]admin.ACL{denyACL}),
		"PERMISSION  PRINCIPAL  HOST  OPERATION  TYPE   PATTERN   NAME",
		"Deny        User:a     *     Read       Topic  Prefixed  it's")
	onCluster := denyACL
	onCluster.Pattern, onCluster.Permission = acl.Pattern{Type: acl.Cluster, Kind: acl.Literal, Name: acl.ClusterName}, acl.Allow
	const add = `kafka-acls.sh --bootstrap-server "$BROKER" --add `
	wantText(t, ACLCommands([]admin.ACL{denyACL, onCluster}),
		add+`--deny-principal='User:a' --deny-host='*' --operation Read --resource-pattern-type Prefixed --topic='it'\''s'`,
		add+`--allow-principal='User:a' --allow-host='*' --operation Read --resource-pattern-type Literal --cluster`)
	wantText(t, AddedACLs([]admin.ACL{denyACL})+RemovedACLs([]admin.ACL{denyACL}), "added: "+denyACL.String(), "removed: "+denyACL.String())
	wantText(t, ACLDecisions([]*admin.ACLDecision{{Operation: "Read", Why: "allowed: by this"}}), "Read is allowed: by this")

	users := []admin.Credential{{User: "a", Mechanism: "SCRAM-SHA-256", Iterations: 4096}}
	wantText(t, Users(users), "USER  MECHANISM      ITERATIONS", "a     SCRAM-SHA-256  4096")
	wantText(t, SetCredentials(users)+RemovedCredentials(users), `set SCRAM-SHA-256 of "a"`, `removed SCRAM-SHA-256 of "a"`)
	wantText(t, Tokens([]admin.Token{token}),
		"ID  OWNER   REQUESTER  RENEWERS  EXPIRES               LATEST                HMAC",
		"id  User:a  User:b     -         2001-02-03T12:00:00Z  2001-02-03T12:00:00Z  [hidden]")
	wantText(t, Quotas([]admin.Quota{quota}), "USER  CLIENT-ID  IP  QUOTA               VALUE", "*     app        -   producer_byte_rate  10000000")
}

// These fields are the stable output of --json.
func TestJSON(t *testing.T) {
	f := func(result any, want string) {
		t.Helper()
		var out, got bytes.Buffer
		if err := Write(&out, JSON, result, nil); err != nil {
			t.Fatal(err)
		}
		if err := json.Compact(&got, out.Bytes()); err != nil || got.String() != want {
			t.Errorf("got  %s (%v)\nwant %s", &got, err, want)
		}
	}
	f([]admin.Group(nil), `[]`)
	f([]admin.Group{{Group: "g", Type: "classic", State: "Empty", Coordinator: 1}}, `[{"group":"g","type":"classic","state":"Empty","coordinator":1}]`)
	f(group, `{"group":"g","type":"consumer","state":"Stable","coordinator":2,"assignor":"uniform",`+
		`"members":[{"id":"m1","instance":null,"clientId":"a\u001bb","host":"/10.0.0.1","assigned":{"t":[0,1],"u":[2]}}],`+
		`"partitions":[{"topic":"t","partition":0,"committed":3,"start":0,"end":5,"lag":2,"lagSeconds":-1,"member":"m1"}]}`)
	f(admin.OffsetChange{Topic: "t", From: -1, To: 7}, `{"topic":"t","partition":0,"from":-1,"to":7}`)
	f(denyACL, `{"host":"*","name":"it's","operation":"Read","pattern":"Prefixed","permission":"Deny","principal":"User:a","type":"Topic"}`)
	f(admin.ACLDecision{Allowed: true, Operation: "Read", Why: "w"}, `{"allowed":true,"operation":"Read","why":"w"}`)
	f(admin.Credential{User: "a", Mechanism: "m", Iterations: 4096}, `{"user":"a","mechanism":"m","iterations":4096}`)
	f(quota, `{"entity":{"client-id":"app","user":null},"key":"producer_byte_rate","value":10000000}`)
	f(token, `{"id":"id","owner":"User:a","requester":"User:b","renewers":[],"issued":"2001-02-03T12:00:00Z",`+
		`"expires":"2001-02-03T12:00:00Z","latest":"2001-02-03T12:00:00Z","hmac":"[hidden]"}`)
}

func TestProgress(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var out strings.Builder
		p := StartProgress("produced", &out)
		p.Add(1024)
		time.Sleep(800 * time.Millisecond)
		p.Add(1024)
		p.Stop()
		wantText(t, out.String(), "\rproduced 1 records, 1.0 KiB, 2 records/s, 2.0 KiB/s   \rproduced 2 records, 2.0 KiB, 2 records/s, 2.5 KiB/s   ")

		out.Reset()
		StartProgress("produced", &out).Stop()
		if out.String() != ClearLine {
			t.Errorf("without records: got %q, want the line cleared", &out)
		}
	})
}
