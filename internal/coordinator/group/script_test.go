package group

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
	"unicode"

	"github.com/cockroachdb/datadriven"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// TestScripts runs the scripts in testdata/scripts against a shard with a virtual clock and an in-memory log. Each
// command prints the records that it wrote and the responses that it caused, in order.
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata/scripts", func(t *testing.T, path string) {
		h := newHarness()
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			h.out.Reset()
			h.run(t, d)
			h.checkInvariants(t)
			if h.isQuiet {
				text := recordLines.ReplaceAllString(h.out.String(), "")
				h.out.Reset()
				h.out.WriteString(text)
			}
			if h.out.Len() == 0 {
				return "ok\n"
			}
			return h.out.String()
		})
	})
}

var recordLines = regexp.MustCompile(`(?m)^log .*\n`)

// A harness is a shard with an in-memory log and a virtual clock.
type harness struct {
	cfg    Config
	shard  *Shard
	img    *metadata.Image
	tasks  []coordinator.BackgroundTask // run by the next advance
	now    time.Time
	ids    int
	log    []coordinator.Replayed
	held   []coordinator.Write // not appended yet
	hold   bool
	failAs error // error for the next append
	out    strings.Builder

	configure   func(*Options) // may be nil
	isQuiet     bool           // scripts do not show the records
	hasRealIDs  bool           // member IDs end with a UUID instead of a counter
	incarnation byte           // the first byte of the IDs of new topics
}

func newHarness() *harness {
	h := &harness{cfg: DefaultConfig(), img: metadata.NewImage(""), now: time.UnixMilli(1_000_000)}
	h.restart()
	return h
}

// restart loads the shard from the log.
func (h *harness) restart() {
	options := Options{Config: h.cfg, Partitions: func() int32 { return 1 }, Metadata: func() *metadata.Image { return h.img }, Settings: defaultSettings}
	if h.configure != nil {
		h.configure(&options)
	}
	o := New(options).o
	o.topicCreated.Store(h.img.Offset)
	h.shard, h.tasks = o.newShard(h.newID), nil
	for _, r := range h.log {
		if err := h.shard.Replay(r); err != nil {
			h.printf("replay: %v", err)
		}
	}
	h.step(h.shard.Loaded)
}

func (h *harness) newID() string {
	h.ids++
	if h.hasRealIDs {
		return newID(rand.NewChaCha8([32]byte{byte(h.ids), byte(h.ids >> 8)}), h.now)
	}
	return strconv.Itoa(h.ids)
}

func (h *harness) printf(format string, args ...any) { fmt.Fprintf(&h.out, format+"\n", args...) }

// step runs f as a step and commits its writes, unless writes are on hold.
func (h *harness) step(f func(step *coordinator.Step)) {
	step := &coordinator.Step{Now: h.now, Shared: h.hold}
	f(step)
	if step.RetryExclusive {
		h.commit()
		step = &coordinator.Step{Now: h.now}
		f(step)
	}
	h.held, h.tasks = append(h.held, step.Writes...), append(h.tasks, step.Tasks...)
	if !step.Shared {
		h.commit()
	}
}

// commit appends the held writes one at a time, which is one of the ways the runtime may batch them.
func (h *harness) commit() {
	for len(h.held) > 0 {
		write, n := h.held[0], 1
		step := &coordinator.Step{Now: h.now}
		if h.failAs != nil {
			err := h.failAs
			h.failAs = nil
			h.printf("log fails: %v", err)
			n = coordinator.RollBack(h.held, 1)
			for _, write := range h.held[:n] {
				write.Done(step, -1, err)
			}
		} else {
			write.Done(step, h.append(write.Records, -1), nil)
		}
		h.held, h.tasks = append(h.held[n:], step.Writes...), append(h.tasks, step.Tasks...)
	}
}

func (h *harness) append(records []coordinator.Record, producerID int64) int64 {
	first := int64(len(h.log))
	for i, r := range records {
		r = coordinator.Record{Key: bytes.Clone(r.Key), Value: bytes.Clone(r.Value)}
		h.log = append(h.log, coordinator.Replayed{Record: r, Offset: first + int64(i), ProducerID: producerID})
		h.printf("log %s", describeRecord(r))
	}
	return first
}

// advance runs the pending background tasks, and then moves the clock forward by d, firing each timer at its deadline.
func (h *harness) advance(d time.Duration) {
	for ; len(h.tasks) > 0; h.tasks = h.tasks[1:] {
		h.tasks[0].Work(context.Background(), 0)
		h.step(h.tasks[0].Then)
	}
	end := h.now.Add(d)
	for {
		at, ok := h.shard.Deadline()
		if !ok || at.After(end) {
			break
		}
		h.now = at
		before := h.out.Len()
		h.step(h.shard.Tick)
		if h.out.Len() > before {
			h.printf("at %v", h.now.Sub(end.Add(-d)))
		}
	}
	h.now = end
}

// args reads the arguments of a command.
type args struct{ d *datadriven.TestData }

func (a args) str(key, otherwise string) string {
	for _, arg := range a.d.CmdArgs {
		if arg.Key == key {
			return strings.Join(arg.Vals, ",")
		}
	}
	return otherwise
}

func (a args) has(key string) bool {
	return slices.ContainsFunc(a.d.CmdArgs, func(c datadriven.CmdArg) bool { return c.Key == key })
}

func (a args) opt(key string) *string {
	if !a.has(key) {
		return nil
	}
	s := a.str(key, "")
	return &s
}

func (a args) num(key string, otherwise int) int {
	n, err := strconv.Atoi(a.str(key, strconv.Itoa(otherwise)))
	if err != nil {
		panic(err)
	}
	return n
}

func (a args) duration(key, otherwise string) time.Duration {
	d, err := time.ParseDuration(a.str(key, otherwise))
	if err != nil {
		panic(err)
	}
	return d
}

func (h *harness) run(t *testing.T, d *datadriven.TestData) {
	a := args{d}
	switch d.Cmd {
	case "config":
		h.cfg.InitialRebalanceDelay = a.duration("initial-delay", h.cfg.InitialRebalanceDelay.String())
		h.cfg.MaxSize = a.num("max-size", h.cfg.MaxSize)
		h.cfg.OffsetsRetention = a.duration("retention", h.cfg.OffsetsRetention.String())
		h.cfg.OffsetMetadataMax = a.num("metadata-max", h.cfg.OffsetMetadataMax)
		h.restart()
	case "quiet":
		h.isQuiet = true
	case "restart":
		h.held = nil
		h.restart()
	case "advance":
		by, err := time.ParseDuration(d.CmdArgs[0].Key)
		if err != nil {
			t.Fatal(err)
		}
		h.advance(by)
	case "hold":
		h.hold = true
	case "release":
		h.hold = false
		h.commit()
	case "fail-next":
		h.failAs = errors.New("disk failure")
	case "stop":
		h.shard.Stop(coordinator.ErrNotCoordinator)
	case "topic":
		h.grow(a.str("name", "t"), a.num("add", 0))
	case "consumer-heartbeat":
		h.consumerHeartbeat(a)
	case "explain":
		h.explain(a)
	case "join":
		h.join(a)
	case "sync":
		h.sync(a)
	case "heartbeat":
		h.step(func(step *coordinator.Step) {
			err := h.shard.Heartbeat(step, a.str("group", "g"), a.str("member", ""), a.opt("instance"), int32(a.num("generation", 0)))
			h.printf("heartbeat: %s", errName(err))
		})
	case "leave":
		h.leave(a)
	case "commit":
		h.commitOffsets(a)
	case "txn-commit": // an offset written inside a transaction
		h.pendingOffset(t, a)
	case "marker":
		h.shard.EndTransaction(int64(a.num("producer", 1)), a.has("commit"))
	case "fetch":
		h.fetch(a)
	case "list":
		for _, l := range h.shard.List() {
			h.printf("%s %s protocol=%q state=%s", l.Group, l.Type, l.ProtocolType, l.State)
		}
	case "describe":
		h.describe(a)
	case "delete":
		h.step(func(step *coordinator.Step) {
			h.shard.Delete(step, strings.Split(a.str("groups", "g"), ","), func(errs []error) { h.printf("delete: %s", errNames(errs)) })
		})
	case "delete-offsets":
		h.step(func(step *coordinator.Step) {
			h.shard.DeleteOffsets(step, a.str("group", "g"), parseTopics(a.str("offsets", "")), func(errs []error, err error) {
				h.printf("delete-offsets: %s %s", errName(err), errNames(errs))
			})
		})
	case "drop-topics":
		deleted := map[string]uuid.UUID{}
		for name := range strings.SplitSeq(a.str("topics", ""), ",") {
			deleted[name] = idOf(a.str("id", name))
		}
		h.step(func(step *coordinator.Step) { h.shard.DropTopics(step, deleted) })
	case "record": // a record written by another broker, built from a key type and key strings
		h.rawRecord(t, a)
	default:
		t.Fatalf("unknown command %s", d.Cmd)
	}
}

func (h *harness) join(a args) {
	as := a.str("as", "join")
	r := &JoinRequest{
		Group: a.str("group", "g"), MemberID: a.str("member", ""), InstanceID: a.opt("instance"),
		ClientID: a.str("client", "c"), ClientHost: "/127.0.0.1",
		SessionTimeout: a.duration("session", "10s"), RebalanceTimeout: a.duration("rebalance", "60s"),
		ProtocolType: a.str("type", "consumer"),
		NeedKnownID:  a.has("v4"), CanSkipAssignment: a.has("v9"),
	}
	for p := range strings.SplitSeq(a.str("protocols", "range:t"), ",") {
		name, topics, _ := strings.Cut(p, ":")
		if name != "" {
			r.Protocols = append(r.Protocols, Protocol{Name: name, Metadata: withOwned(subscriptionTo(topics), a.str("owned", ""))})
		}
	}
	h.step(func(step *coordinator.Step) {
		h.shard.Join(step, r, func(resp *JoinResponse) {
			if resp.Err != nil {
				h.printf("%s: %s member=%q", as, errName(resp.Err), resp.MemberID)
				return
			}
			var members []string
			for _, m := range resp.Members {
				members = append(members, m.ID)
			}
			skip := ""
			if resp.SkipAssignment {
				skip = " skip-assignment"
			}
			h.printf("%s: generation=%d protocol=%s leader=%s member=%s members=%v%s",
				as, resp.Generation, resp.Protocol, resp.Leader, resp.MemberID, members, skip)
		})
	})
}

// subscriptionTo returns the metadata of a consumer that subscribes to topics, separated by "+". For "garbage", it
// returns invalid metadata.
func subscriptionTo(topics string) []byte {
	if topics == "garbage" {
		return []byte{0, 0, 0x7f, 0xff, 0xff, 0xff}
	}
	m := kmsg.NewConsumerMemberMetadata()
	m.Version, m.Topics = 1, strings.Split(topics, "+")
	return m.AppendTo(nil)
}

// withOwned adds owned partitions, such as "t-0,t-1", to a subscription.
func withOwned(subscription []byte, owned string) []byte {
	var m kmsg.ConsumerMemberMetadata
	if owned == "" || m.ReadFrom(subscription) != nil {
		return subscription
	}
	for _, t := range parseTopics(owned) {
		m.OwnedPartitions = append(m.OwnedPartitions, kmsg.ConsumerMemberMetadataOwnedPartition{Topic: t.Topic, Partitions: t.Partitions})
	}
	return m.AppendTo(nil)
}

// assignmentOf encodes partitions, such as "t-0,t-1" or "t-0+user data", as a consumer's assignment. It leaves any other
// text as it is.
func assignmentOf(text string) []byte {
	if !strings.Contains(text, "-") {
		return []byte(text)
	}
	text, userData, _ := strings.Cut(text, "+")
	a := kmsg.ConsumerMemberAssignment{UserData: []byte(userData)}
	for _, t := range parseTopics(text) {
		a.Topics = append(a.Topics, kmsg.ConsumerMemberAssignmentTopic{Topic: t.Topic, Partitions: t.Partitions})
	}
	return a.AppendTo(nil)
}

func (h *harness) sync(a args) {
	as := a.str("as", "sync")
	r := &SyncRequest{
		Group: a.str("group", "g"), MemberID: a.str("member", ""), InstanceID: a.opt("instance"),
		Generation: int32(a.num("generation", 1)), ProtocolType: a.opt("type"), Protocol: a.opt("protocol"),
		Assignments: make(map[string][]byte),
	}
	for line := range strings.FieldsSeq(a.d.Input) {
		id, assignment, _ := strings.Cut(line, "=")
		r.Assignments[id] = assignmentOf(assignment)
	}
	h.step(func(step *coordinator.Step) {
		h.shard.Sync(step, r, func(resp *SyncResponse) {
			if resp.Err != nil {
				h.printf("%s: %s", as, errName(resp.Err))
				return
			}
			h.printf("%s: protocol=%s assignment=%q", as, resp.Protocol, readable(resp.Assignment))
		})
	})
}

func (h *harness) leave(a args) {
	var leaving []LeavingMember
	if a.has("member") || !a.has("instance") {
		for id := range strings.SplitSeq(a.str("member", ""), ",") {
			leaving = append(leaving, LeavingMember{id, a.opt("instance"), ""})
		}
	} else {
		leaving = append(leaving, LeavingMember{"", a.opt("instance"), ""})
	}
	h.step(func(step *coordinator.Step) {
		h.shard.Leave(step, a.str("group", "g"), leaving, func(errs []error, _ error) { h.printf("leave: %s", errNames(errs)) })
	})
}

// parseCommit parses topic-partition=offset/metadata.
func parseCommit(s string) CommitOffset {
	name, value, _ := strings.Cut(s, "=")
	topic, partition, _ := strings.Cut(name, "-")
	number, metadata, _ := strings.Cut(value, "/")
	p, _ := strconv.Atoi(partition)
	o, _ := strconv.Atoi(number)
	return CommitOffset{Topic: topic, TopicID: idOf(topic), Partition: int32(p), Offset: int64(o), LeaderEpoch: 7, Metadata: metadata}
}

func parseTopics(s string) []TopicPartitions {
	var list []TopicPartitions
	for name := range strings.SplitSeq(s, ",") {
		c := parseCommit(name)
		list = append(list, TopicPartitions{Topic: c.Topic, Partitions: []int32{c.Partition}})
	}
	return list
}

func (h *harness) commitOffsets(a args) {
	r := &CommitRequest{
		Group: a.str("group", "g"), MemberID: a.str("member", ""), InstanceID: a.opt("instance"),
		Generation: int32(a.num("generation", -1)), RetentionMs: a.duration("retention", "-1ms").Milliseconds(), KnowsEpochs: a.has("v9"),
	}
	for s := range strings.SplitSeq(a.str("offsets", ""), ",") {
		r.Offsets = append(r.Offsets, parseCommit(s))
	}
	h.step(func(step *coordinator.Step) {
		h.shard.Commit(step, r, func(errs []error, err error) { h.printf("commit: %s %s", errName(err), errNames(errs)) })
	})
}

func (h *harness) pendingOffset(t *testing.T, a args) {
	producer := int64(a.num("producer", 1))
	c := parseCommit(a.str("offsets", ""))
	r := offsetRecord(a.str("group", "g"), c.Topic, c.Partition, new(c.value(h.now.UnixMilli(), -1)))
	h.append([]coordinator.Record{r}, producer)
	if err := h.shard.Replay(h.log[len(h.log)-1]); err != nil {
		t.Fatal(err)
	}
}

func (h *harness) rawRecord(t *testing.T, a args) {
	key := []byte{0, byte(a.num("type", 0))}
	for s := range strings.SplitSeq(a.str("key", ""), ",") {
		key = append(key, 0, byte(len(s)))
		key = append(key, s...)
	}
	r := coordinator.Record{Key: key, Value: make([]byte, 15)}
	if a.has("tombstone") {
		r.Value = nil
	}
	h.append([]coordinator.Record{r}, -1)
	if err := h.shard.Replay(h.log[len(h.log)-1]); err != nil {
		t.Fatal(err)
	}
}

func (h *harness) fetch(a args) {
	r := &FetchRequest{Group: a.str("group", "g"), RequireStable: a.has("stable")}
	if a.has("offsets") {
		r.Topics = parseTopics(a.str("offsets", ""))
	}
	for _, topic := range h.shard.Fetch(r).Topics {
		for _, o := range topic.Offsets {
			h.printf("%s-%d offset=%d epoch=%d metadata=%q %s", topic.Topic, o.Partition, o.Offset, o.LeaderEpoch, o.Metadata, errName(o.Err))
		}
	}
}

func (h *harness) describe(a args) {
	d := h.shard.Describe(a.str("group", "g"))
	h.printf("%s state=%s type=%q protocol=%q %s", d.Group, d.State, d.ProtocolType, d.Protocol, errName(d.Err))
	for _, m := range d.Members {
		h.printf("  %s instance=%s client=%s metadata=%dB assignment=%q", m.ID, orBlank(m.InstanceID), m.ClientID, len(m.Metadata), m.Assignment)
	}
}

// readable formats a consumer assignment as text. It returns any other assignment unchanged.
func readable(b []byte) string {
	var a kmsg.ConsumerMemberAssignment
	if a.ReadFrom(b) != nil {
		return string(b)
	}
	return fmt.Sprint(a.Topics)
}

func errName(err error) string {
	if err == nil {
		return "NONE"
	}
	for rejection, name := range errNameOf {
		if errors.Is(err, rejection) {
			return name
		}
	}
	return err.Error()
}

// errNameOf maps errors to the names of Kafka's error codes.
var errNameOf = map[error]string{
	ErrUnknownMemberID:            "UNKNOWN_MEMBER_ID",
	ErrFencedInstanceID:           "FENCED_INSTANCE_ID",
	ErrRebalanceInProgress:        "REBALANCE_IN_PROGRESS",
	ErrIllegalGeneration:          "ILLEGAL_GENERATION",
	ErrInconsistentGroupProtocol:  "INCONSISTENT_GROUP_PROTOCOL",
	ErrMemberIDRequired:           "MEMBER_ID_REQUIRED",
	ErrGroupMaxSizeReached:        "GROUP_MAX_SIZE_REACHED",
	ErrInvalidSessionTimeout:      "INVALID_SESSION_TIMEOUT",
	ErrInvalidGroupID:             "INVALID_GROUP_ID",
	ErrGroupIDNotFound:            "GROUP_ID_NOT_FOUND",
	ErrNonEmptyGroup:              "NON_EMPTY_GROUP",
	ErrGroupSubscribedToTopic:     "GROUP_SUBSCRIBED_TO_TOPIC",
	ErrUnstableOffsetCommit:       "UNSTABLE_OFFSET_COMMIT",
	ErrOffsetMetadataTooLarge:     "OFFSET_METADATA_TOO_LARGE",
	ErrCoordinatorNotAvailable:    "COORDINATOR_NOT_AVAILABLE",
	coordinator.ErrLoading:        "COORDINATOR_LOAD_IN_PROGRESS",
	coordinator.ErrNotCoordinator: "NOT_COORDINATOR",
}

func errNames(errs []error) string {
	names := make([]string, len(errs))
	for i, err := range errs {
		names[i] = errName(err)
	}
	return "[" + strings.Join(names, " ") + "]"
}

func describeRecord(r coordinator.Record) string {
	k, _ := parseKeyType(r.Key)
	switch k {
	case keyOffset:
		var key kmsg.OffsetCommitKey
		_ = key.ReadFrom(r.Key)
		if r.Value == nil {
			return fmt.Sprintf("offset %s %s-%d tombstone", key.Group, key.Topic, key.Partition)
		}
		var v kmsg.OffsetCommitValue
		_ = v.ReadFrom(r.Value)
		return fmt.Sprintf("offset %s %s-%d = %d (version %d)", key.Group, key.Topic, key.Partition, v.Offset, v.Version)
	case keyGroup:
		var key kmsg.GroupMetadataKey
		_ = key.ReadFrom(r.Key)
		if r.Value == nil {
			return fmt.Sprintf("group %s tombstone", key.Group)
		}
		var v kmsg.GroupMetadataValue
		_ = v.ReadFrom(r.Value)
		var members []string
		for _, m := range v.Members {
			members = append(members, fmt.Sprintf("%s=%s", m.MemberID, readable(m.Assignment)))
		}
		return fmt.Sprintf("group %s generation=%d type=%q protocol=%s leader=%s members=%v",
			key.Group, v.Generation, v.ProtocolType, orBlank(v.Protocol), orBlank(v.Leader), members)
	}
	text := fmt.Sprint("type ", k, " ", strings.FieldsFunc(string(r.Key[2:]), unicode.IsControl))
	if r.Value == nil {
		text += " tombstone"
	}
	return text
}

// testingT is what *testing.T and *rapid.T share.
type testingT interface {
	Helper()
	Errorf(format string, args ...any)
}

// checkInvariants checks for states that no sequence of requests may lead to.
func (h *harness) checkInvariants(t testingT) {
	t.Helper()
	h.checkTopicIndex(t)
	h.checkFootprints(t)
	for id, g := range h.shard.groups {
		if g.id != id || len(g.byID) != len(g.members) {
			t.Errorf("group %q: %d members, %d by id", id, len(g.members), len(g.byID))
		}
		if (g.leader == "") != (len(g.members) == 0) || g.leader != "" && g.byID[g.leader] == nil {
			t.Errorf("group %q: leader %q of %d members", id, g.leader, len(g.members))
		}
		if g.state == Empty && len(g.members) > 0 {
			t.Errorf("group %q is Empty with %d members", id, len(g.members))
		}
		static := 0
		for _, m := range g.members {
			if m.isStatic() {
				static++
				if g.static[*m.instanceID] != m {
					t.Errorf("group %q: instance %q is not indexed", id, *m.instanceID)
				}
			}
			if m.join != nil && g.state != PreparingRebalance {
				t.Errorf("group %q: %q has a waiting JoinGroup in state %v", id, m.id, g.state)
			}
			if m.sync != nil && g.state != CompletingRebalance {
				t.Errorf("group %q: %q has a waiting SyncGroup in state %v", id, m.id, g.state)
			}
		}
		if static != len(g.static) {
			t.Errorf("group %q: %d static members, %d instances", id, static, len(g.static))
		}
		pending := 0
		for _, txn := range h.shard.transactions {
			for _, partitions := range txn[id] {
				pending += len(partitions)
			}
		}
		if pending != g.pending {
			t.Errorf("group %q counts %d pending offsets, has %d", id, g.pending, pending)
		}
	}
	for producer, txn := range h.shard.transactions {
		if len(txn) == 0 {
			t.Errorf("producer %d has a transaction without groups", producer)
		}
		for id, offsets := range txn {
			if len(offsets) == 0 {
				t.Errorf("producer %d has an empty set of pending offsets for group %q", producer, id)
			}
			if h.shard.groups[id] == nil {
				t.Errorf("producer %d has pending offsets of group %q, which does not exist", producer, id)
			}
		}
	}
}
