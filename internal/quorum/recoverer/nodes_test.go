package recoverer

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/config/mode"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/quorum/recoveryplan"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/metatest"
)

const (
	million      = 1_000_000
	electionTime = 5 * time.Second
)

// The metadata logs of a cluster with the controllers 1 to 3 and the brokers 3 to 5. All but the first continue older.
var (
	emptyLog  = &metalog.Copy{Image: metadata.NewImage("c")}
	older     = logOf(1, 10, 1)
	halfway   = logOf(2, 18, 2, 2) // a prefix of newer
	newer     = logOf(2, 20, 2, 2)
	fork      = logOf(2, 15, 3, 3) // of another leader in the same epoch
	idleFork  = logOf(3, 12, 4)    // has only an election
	recovered = logOf(million, metadata.SkippedIDs+10, 5)
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func imageOf(records ...metadata.Record) *metadata.Image {
	img, _, err := metadata.NewImage("c").Apply(records, 0, 1)
	return must(img, err)
}

func voterOf(id int32) metalog.VoterInfo {
	return metalog.VoterInfo{
		NodeID: id, DirectoryID: uuid.UUID{9, byte(id)},
		Endpoints: []metadata.Endpoint{{Name: "CONTROLLER", Host: "controller", Port: uint16(id)}},
	}
}

// logOf returns a committed log with topic-1 and further topics. An epoch other than the first starts at offset 10.
func logOf(epoch int32, end int64, stamp uint32, topics ...int) *metalog.Copy {
	records := []metadata.Record{&metadata.FeatureLevelRecord{Name: metadata.MetadataVersion, FeatureLevel: int16(metadata.LevelCurrent)}}
	for id := int32(3); id <= 5; id++ {
		endpoints := []metadata.BrokerEndpoint{{Name: "CLIENTS", Host: "clients", Port: uint16(id)}, {Name: "BROKERS", Host: "broker", Port: uint16(id)}}
		records = append(records, &metadata.RegisterBrokerRecord{BrokerID: id, EndPoints: endpoints})
	}
	for _, n := range append(topics, 1) {
		records = append(records, metatest.TopicRecords(n)...)
	}
	c := &metalog.Copy{Image: imageOf(records...), Voters: []metalog.VoterInfo{voterOf(1), voterOf(2), voterOf(3)}}
	c.End, c.Ancestry = metalog.OffsetAndEpoch{Offset: end, Epoch: epoch}, metalog.Ancestry{{Epoch: 1, Stamp: 1}}
	if epoch > 1 {
		c.Ancestry = append(c.Ancestry, metalog.EpochStart{Epoch: epoch, Offset: 10, Stamp: stamp})
	}
	c.Committed = c.Ancestry.Point(c.End)
	return c
}

// A node is a Report with its metadata log. In a network, it is also the Host of an Agent.
type node struct {
	Report
	log *metalog.Copy

	network *network
	options metalog.Options
	agent   *Agent
	onPause func()                         // may be nil
	respond func(body string) (any, error) // replaces the Agent's response, unless it is nil or returns neither result
}

func broker(id int32, log *metalog.Copy) *node {
	return &node{log: log, Report: Report{
		Node:      recoveryplan.Node{ID: id, State: recoveryplan.Running, Leader: metalog.NoNode, Epoch: log.End.Epoch, EndOffset: log.End.Offset},
		ClusterID: "c", Log: log.Extent, UsedEpoch: log.End.Epoch, Voters: []int32{1, 2, 3},
	}}
}

func controller(id int32, log *metalog.Copy) *node {
	return broker(id, log).with(func(n *node) {
		n.Controller = true
		n.Self = voterOf(id)
		n.controllerAddress = n.Self.AddressFor("CONTROLLER")
	})
}

func (n *node) with(change func(*node)) *node {
	change(n)
	return n
}

func (n *node) follows(id int32) *node { return n.with(func(n *node) { n.Leader = id }) }
func (n *node) leads() *node           { return n.follows(n.ID) }
func (n *node) stopped() *node         { return n.with(func(n *node) { n.State = recoveryplan.Stopped }) }

func surveyOf(nodes ...*node) *survey {
	s, copies := new(survey), map[int32]*metalog.Copy{}
	for _, n := range nodes {
		s.reports, copies[n.ID] = append(s.reports, &n.Report), n.log
	}
	if s.hasController() {
		s.copies = copies
	}
	return s
}

// A network connects Agents in memory. A node's listeners are controller:ID and broker:ID.
type network struct {
	t     *testing.T
	nodes map[int32]*node

	mu     sync.Mutex
	events []string // the pauses and restarts
}

// run calls test in a bubble, with nodes that have their logs on disk.
func run(t *testing.T, name string, nodes []*node, test func(*testing.T, *network)) {
	t.Run(name, func(t *testing.T) {
		bubble.Test(t, func(t *testing.T) {
			w := &network{t: t, nodes: map[int32]*node{}}
			for _, n := range nodes {
				fsys, dir := metatest.MemDir(t)
				n.options = metalog.Options{FS: fsys, Dir: dir, NodeID: n.ID, ClusterID: "c", Mode: mode.Observer, Now: time.Now, Logger: slog.New(slog.DiscardHandler)}
				n.network, n.agent, w.nodes[n.ID] = w, NewAgent(n, Listeners{Broker: "BROKERS"}, electionTime), n
				if n.log != emptyLog {
					n.install(n.log)
				}
			}
			test(t, w)
		})
	})
}

func (n *node) install(log *metalog.Copy) {
	if err := metalog.Replace(n.options, must(log.Encode(0))); err != nil {
		n.network.t.Error(err)
	}
}

// storedSnapshot returns the snapshot of the node's Order.
func (n *node) storedSnapshot() *metalog.Copy {
	return must(metalog.DecodeCopy(must(ReadOrder(n.options)).Snapshot, "c"))
}

func (w *network) record(format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.events = append(w.events, fmt.Sprintf(format, args...))
}

func (w *network) wantEvents(want ...string) {
	w.t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	if !slices.Equal(w.events, want) {
		w.t.Errorf("got the events %q, want %q", w.events, want)
	}
}

func (n *node) Log() metalog.Options { return n.options }
func (n *node) Restart()             { n.network.record("restart %d", n.ID) }

func (n *node) Describe(r *Report) {
	r.Controller, r.State, r.Leader, r.SawNewerMetadata, r.Self = n.Controller, n.State, n.Leader, n.SawNewerMetadata, n.Self
}

func (n *node) Controllers() (addresses []string) { return controllerAddresses(n.Peers) }

func (n *node) PauseWrites(_ context.Context, d time.Duration) error {
	n.network.record("pause %d for %v", n.ID, d)
	if n.onPause != nil {
		n.onPause()
	}
	return nil
}

var errHangUp = errors.New("the node closes the connection")

func (n *node) Dial(ctx context.Context, p Peer) (net.Conn, error) {
	for _, to := range n.network.nodes {
		maybeClient := p.Address == fmt.Sprint("broker:", to.ID)
		if maybeClient || to.Controller && p.Address == to.Self.Address() {
			client, server := net.Pipe()
			go to.serve(ctx, server, maybeClient)
			return client, nil
		}
	}
	return nil, errors.New("connection refused")
}

func (n *node) serve(ctx context.Context, nc net.Conn, maybeClient bool) {
	defer nc.Close()
	var header [14]byte
	if _, err := io.ReadFull(nc, header[:]); err != nil {
		return
	}
	body := make([]byte, binary.BigEndian.Uint32(header[:])-10)
	_, err := io.ReadFull(nc, body)
	var result any
	if err == nil && n.respond != nil {
		result, err = n.respond(string(body))
	}
	if err == nil && result == nil {
		result, err = n.agent.Serve(ctx, int16(binary.BigEndian.Uint16(header[4:])), body, maybeClient)
	}
	if !errors.Is(err, errHangUp) {
		response := must(recoveryplan.AppendResponse(header[8:12], result, err))
		nc.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(response))), response...))
	}
}

// wantError requires an error that contains a text, or no error if the text is empty.
func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if (err == nil) != (text == "") || err != nil && !strings.Contains(err.Error(), text) {
		t.Errorf("got the error %v, want %q", err, text)
	}
}
