package quorum

import (
	"bytes"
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
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/memnet"
	"github.com/gregor-kafka/gregor/internal/testkit/metatest"
	"github.com/gregor-kafka/gregor/vfs"
)

// A linkedNode is a voter with a host on an in-memory network.
type linkedNode struct {
	*voterNode
	id      int32
	host    *memnet.Host
	options func(*Options)
}

// directoryOf is the id of a node's metadata directory.
func directoryOf(id int32) uuid.UUID { return uuid.UUID{15: byte(id)} }

// quickTuning makes elections take little virtual time.
var quickTuning = Tuning{FetchTimeout: 200 * time.Millisecond, ElectionTimeout: 200 * time.Millisecond}

// listenAt is the controller listener of every node.
const listenAt = ":9093"

// newLinked returns nodes that reach each other over a network.
func newLinked(t *testing.T, ids ...int32) (*cluster, map[int32]*linkedNode) {
	c := newCluster(t, ids...)
	c.network = new(memnet.Network)
	nodes := map[int32]*linkedNode{}
	for _, id := range ids {
		host := c.network.AddHost(nameOf(id))
		t.Cleanup(host.Kill)
		nodes[id] = &linkedNode{voterNode: c.nodes[id], id: id, host: host, options: func(*Options) {}}
	}
	return c, nodes
}

// nameOf is the host name of a node.
func nameOf(id int32) string { return fmt.Sprintf("node%d", id) }

func votersOf(ids []int32) (voters []Voter) {
	for _, id := range ids {
		voters = append(voters, Voter{ID: id, Address: nameOf(id) + listenAt})
	}
	return voters
}

// start opens the node's quorum and accepts connections.
func (n *linkedNode) start(c *cluster) {
	c.t.Helper()
	o := options(n.fs, n.dir)
	o.NodeID, o.SnapshotBytes = n.id, 4<<10
	o.Peers = &Peers{
		Voters: votersOf(c.ids), DirectoryID: directoryOf(n.id), Tuning: quickTuning,
		Dial: func(ctx context.Context, address string) (net.Conn, error) { return n.host.Dial(ctx, "tcp", address) },
	}
	n.options(&o)
	q, err := Open(o)
	if err != nil {
		c.t.Fatal(err)
	}
	n.q = q
	n.listen(c)
}

// listen accepts the connections of other voters.
func (n *linkedNode) listen(c *cluster) {
	c.t.Helper()
	ln, err := n.host.Listen(c.t.Context(), "tcp", listenAt)
	if err != nil {
		c.t.Fatal(err)
	}
	q := n.q
	go func() {
		for {
			nc, err := ln.Accept()
			if err != nil {
				return
			}
			go serveHello(q, nc)
		}
	}()
}

// serveHello handles the Hello on a new connection, as a controller listener does.
func serveHello(q *Quorum, nc net.Conn) {
	defer nc.Close()
	frame, err := readFrame(nc)
	if err != nil {
		return
	}
	const head = 2 + 2 + 4 // key, version, correlation
	client := int(binary.BigEndian.Uint16(frame[head:]))
	hello, err := ParseHello(frame[head+2+client:])
	clientID := string(frame[head+2:][:client])
	if err == nil {
		hello.Facts, err = RequestFacts(clientID)
	}
	if err == nil {
		err = q.CheckHello(hello)
	}
	response := AppendFacts(AppendHelloResponse(slices.Clone(frame[4:head]), err), clientID, q.Facts())
	nc.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(response))), response...))
	if err == nil {
		q.ServeVoter(context.Background(), nc)
	}
}

func readFrame(r io.Reader) ([]byte, error) {
	var size [4]byte
	if _, err := io.ReadFull(r, size[:]); err != nil {
		return nil, err
	}
	frame := make([]byte, binary.BigEndian.Uint32(size[:]))
	_, err := io.ReadFull(r, frame)
	return frame, err
}

// kill ends a node as SIGKILL does.
func (n *linkedNode) kill(c *cluster) {
	c.t.Helper()
	n.host.Kill()
	n.q.link.Close() // or Close would connect again and transfer the leadership
	disk := n.fs.Kill()
	_ = n.q.Close() // it can no longer reach other nodes
	n.q, n.voterNode.fs = nil, disk
}

// Three voters replicate entries and snapshots over connections, elect leaders, and bring restarted voters up to date.
func TestVotersOverConnections(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, nodes := newLinked(t, 1, 2, 3)
		defer c.stop()
		for _, n := range nodes {
			n.start(c)
		}
		first := c.leader()
		c.createTopics(first, 0, 20)
		c.awaitSame(first)

		follower := c.ids[first%3]
		nodes[follower].kill(c)
		mustPropose(t, c.nodes[first].q, &metadata.RemoveTopicRecord{TopicID: metatest.TopicID(19)})
		c.createTopics(first, 20, 700) // more entries than the log keeps before a snapshot
		c.await("the log before the snapshot is removed", func() bool { return c.nodes[first].q.log.StartOffset() > 60 })
		nodes[follower].start(c)
		c.leader()
		c.awaitSame(first)

		nodes[first].kill(c)
		second := c.leader()
		c.createTopics(second, 700, 705)
		nodes[first].start(c)
		c.leader()
		c.awaitSame(second)
	})
}

// The voters reconnect to a listener that was down and has returned.
func TestLinkReconnects(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, nodes := newLinked(t, 1, 2, 3)
		defer c.stop()
		for _, n := range nodes {
			n.start(c)
		}
		leader := c.leader()
		for round := range 3 {
			follower := nodes[c.ids[leader%3]]
			follower.host.Kill()
			mustPropose(t, c.nodes[leader].q, metatest.TopicRecords(round)...)
			follower.listen(c)
			c.leader()
			c.awaitSame(leader)
		}
	})
}

// A voter that was offline for a long time catches up as soon as it returns, without waiting for raft's backoff.
func TestVoterAfterLongOutage(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, nodes := newLinked(t, 1, 2, 3)
		defer c.stop()
		for _, n := range nodes {
			n.start(c)
		}
		first := c.leader()
		offline := nodes[c.ids[first%3]]
		for _, unreachable := range []bool{false, true} { // a killed process, then an unreachable node
			if unreachable {
				offline.host.Kill()
			} else {
				offline.kill(c)
			}
			c.createTopics(first, 0, 3)
			time.Sleep(time.Minute)
			back := time.Now()
			if unreachable {
				offline.listen(c)
			} else {
				offline.start(c)
			}
			leader := c.leader()
			c.awaitSame(leader)
			if took := time.Since(back); took > time.Second {
				t.Errorf("unreachable=%v: the voter caught up after %v", unreachable, took)
			}
			first = leader
			mustPropose(t, c.nodes[first].q, &metadata.RemoveTopicRecord{TopicID: metatest.TopicID(2)})
		}
	})
}

// A leader that shuts down has a successor within the election timeout. A leader without a possible successor still
// shuts down.
func TestLeadershipIsHandedOver(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, nodes := newLinked(t, 1, 2, 3)
		defer c.stop()
		for _, n := range nodes {
			n.start(c)
		}
		first := c.leader()
		c.createTopics(first, 0, 3)
		began := time.Now()
		mustClose(t, nodes[first].q)
		nodes[first].q = nil
		nodes[first].host.Kill()
		second := c.leader()
		if took := time.Since(began); took > 150*time.Millisecond { // the election timeout is 200 ms
			t.Errorf("the next leader is known after %v", took)
		}
		mustPropose(t, nodes[second].q, &metadata.RemoveTopicRecord{TopicID: metatest.TopicID(2)})
		third := c.ids[0]
		for third == first || third == second {
			third++
		}
		nodes[third].kill(c)
		mustClose(t, nodes[second].q)
		nodes[second].q = nil
	})
}

// CheckHello rejects, with a reason, a node of another cluster, a reformatted disk, and a second node with the same id.
func TestCheckHello(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, nodes := newLinked(t, 1, 2, 3)
		defer c.stop()
		for _, n := range nodes {
			n.start(c)
		}
		leader := c.leader()
		q := c.nodes[leader].q
		good := Hello{ClusterID: q.opts.ClusterID, From: Identity{NodeID: leader%3 + 1}, To: q.identity(), Facts: q.Facts()}
		f := func(want string, change func(*Hello)) {
			t.Helper()
			h := good
			change(&h)
			err := q.CheckHello(h)
			if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
				t.Errorf("%+v: %v, want %q", h, err, want)
			}
		}
		f("", func(*Hello) {})
		f("", func(h *Hello) { h.To.DirectoryID = uuid.Zero })
		f("to cluster \"elsewhere\"", func(h *Hello) { h.ClusterID = "elsewhere" })
		f("expected node 9", func(h *Hello) { h.To.NodeID = 9 })
		f("expected node", func(h *Hello) { h.To.DirectoryID = directoryOf(9) })
		f("two nodes have node.id", func(h *Hello) { h.From = q.identity() })
	})
}

// A lockedLog collects a node's log output and can be read while the node runs.
type lockedLog struct {
	mu   sync.Mutex
	text bytes.Buffer
}

// Write implements io.Writer.
func (l *lockedLog) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *lockedLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// A rejected voter logs the rejection once, and not at each of raft's attempts.
func TestRejectionIsLoggedOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, nodes := newLinked(t, 1, 2, 3)
		defer c.stop()
		var log lockedLog
		nodes[3].options = func(o *Options) {
			o.ClusterID = "elsewhere"
			o.Logger = slog.New(slog.NewTextHandler(&log, nil))
		}
		for _, n := range nodes {
			n.start(c)
		}
		c.await("a leader of the other two", func() bool {
			a := nodes[1].q.Leader().ID
			b := nodes[2].q.Leader().ID
			return a == b && a != metalog.NoNode
		})
		time.Sleep(time.Minute)
		if n := strings.Count(log.String(), "rejected this controller's connection"); n != 2 {
			t.Errorf("%d rejections logged in a minute, want one for each other voter:\n%s", n, log.String())
		}
		if lines := strings.Count(log.String(), "\n"); lines > 12 {
			t.Errorf("%d lines in a minute:\n%s", lines, log.String())
		}
		if id := nodes[3].q.Leader().ID; id != metalog.NoNode {
			t.Errorf("the node of another cluster follows %d", id)
		}
	})
}

// Close interrupts a dial that hangs, and closes the connections that raft has not accepted.
func TestLinkCloses(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l := newLink(1, func(ctx context.Context, _ int32) (net.Conn, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		})
		dialed := make(chan error)
		go func() {
			_, err := l.Dial(metalog.AddressOf(2), time.Hour)
			dialed <- err
		}()
		near, far := net.Pipe()
		served := make(chan struct{})
		go func() {
			l.serve(t.Context(), far)
			close(served)
		}()
		synctest.Wait()
		if err := errors.Join(l.Close(), l.Close()); err != nil {
			t.Error(err)
		}
		if err := <-dialed; !errors.Is(err, context.Canceled) {
			t.Errorf("a dial of a closed link: %v", err)
		}
		<-served
		if _, err := near.Read(make([]byte, 1)); err != io.EOF {
			t.Errorf("a connection of a closed link: %v", err)
		}
		if _, err := l.Accept(); err != io.EOF {
			t.Errorf("Accept of a closed link: %v", err)
		}
		l.serve(t.Context(), far) // returns at once
	})
}

func TestParseHello(t *testing.T) {
	want := Hello{ClusterID: "abc", From: Identity{NodeID: 1, DirectoryID: directoryOf(1)}, To: Identity{NodeID: 2, DirectoryID: directoryOf(2)}}
	body := want.appendTo(nil)
	if got, err := ParseHello(body); err != nil || got != want {
		t.Errorf("%+v, %v", got, err)
	}
	for n := range body {
		if _, err := ParseHello(body[:n]); !errors.Is(err, errHello) {
			t.Errorf("%d of %d bytes: %v", n, len(body), err)
		}
	}
	if _, err := ParseHello(append(body, 0)); !errors.Is(err, errHello) {
		t.Errorf("a byte too many: %v", err)
	}
	long := Hello{ClusterID: strings.Repeat("x", 5000)}
	if got, err := ParseHello(long.appendTo(nil)); err != nil || len(got.ClusterID) != helloMax {
		t.Errorf("a long cluster id: %d, %v", len(got.ClusterID), err)
	}
}

func FuzzParseHello(f *testing.F) {
	f.Add(Hello{ClusterID: "abc"}.appendTo(nil))
	f.Add([]byte{0xff, 0xff})
	f.Add(append([]byte{0, 0}, bytes.Repeat([]byte{1}, helloTail)...))
	f.Fuzz(func(t *testing.T, body []byte) {
		h, err := ParseHello(body)
		if err != nil {
			return
		}
		want := slices.Clone(body)
		clear(want[len(want)-helloPadding:])
		if !bytes.Equal(h.appendTo(nil), want) {
			t.Errorf("%x is read as %+v", body, h)
		}
	})
}

// An invalid response fails the handshake, and allocates no more than a valid one may.
func TestExchange(t *testing.T) {
	f := func(response []byte, want string) {
		t.Helper()
		near, far := net.Pipe()
		defer near.Close()
		go func() {
			defer far.Close()
			if _, err := readFrame(far); err == nil {
				far.Write(response)
			}
		}()
		_, err := exchange(near, Hello{})
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%x: %v, want %q", response, err, want)
		}
	}
	f([]byte{0, 0, 0, 6, 0, 0, 0, 1, 0, 0}, "")
	f([]byte{0, 0, 0, 8, 0, 0, 0, 1, 0, 2, 'n', 'o'}, "rejected the connection: no")
	f([]byte{0, 0, 0, 8, 0, 0, 0, 1, 0, 2, 'n'}, "unexpected EOF")
	f([]byte{0, 0, 0, 6, 0, 0, 0, 2, 0, 0}, "an invalid response")
	f([]byte{0, 0, 0, 7, 0, 0, 0, 1, 0, 0}, "an invalid response")
	f([]byte{0, 0, 0xff, 6, 0, 0, 0, 1, 0xff, 0}, "an invalid response")
	f([]byte("HTTP/1.1 400 Bad Request"), "an invalid response")
	f(nil, "EOF")
}

// A voter whose disk fails stops sending and reports the failure. The other voters continue.
func TestVoterWithAFailedDisk(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, nodes := newLinked(t, 1, 2, 3)
		defer c.stop()
		failed := make(chan error, 3)
		for _, n := range nodes {
			n.options = func(o *Options) { o.OnFailure = func(err error) { failed <- err } }
			n.start(c)
		}
		leader := c.leader()
		broken := nodes[c.ids[leader%3]]
		broken.fs.SetHook(func(op vfs.Op) error {
			if op.Kind.Changes() {
				return syscall.EIO
			}
			return nil
		})
		nodes[leader].kill(c) // the next election needs a new epoch, which the broken voter cannot write
		if err := <-failed; !errors.Is(err, syscall.EIO) {
			t.Errorf("the broken voter ended with %v", err)
		}
		if err := broken.q.Close(); err != nil && !errors.Is(err, syscall.EIO) {
			t.Error(err)
		}
		broken.q = nil
		nodes[leader].start(c)
		c.createTopics(c.leader(), 0, 3)
	})
}
