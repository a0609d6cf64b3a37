package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/api/oversized"
)

const (
	targetPartitions = 1000
	burstBytesMax    = 1 << 30 // a burst of very long requests has fewer of them
	// exchangeTimeout is how long a connection waits for a response. abandonAfter is how long it stays open if it does
	// not read the response or does not finish its request.
	exchangeTimeout, abandonAfter = 20 * time.Second, 8 * time.Second
)

// A sweep sends oversized requests from many connections.
type sweep struct {
	*options
	addr    string
	target  oversized.Target
	apis    []kmsg.ApiVersionsResponseApiKey
	batches func() [][]byte

	sent int // bursts

	bytes                               atomic.Int64
	served, closed, timedOut, abandoned atomic.Int64
}

// newSweep creates a topic and a group whose descriptions are large, and queries the APIs that the broker supports.
func newSweep(ctx context.Context, o *options, addr string, client *kgo.Client) (*sweep, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	s := &sweep{options: o, addr: addr, target: oversized.Target{Topic: "target", Group: "target"}, batches: sync.OnceValue(compressedBatches)}
	admin := kadm.NewClient(client)
	created, err := admin.CreateTopic(ctx, targetPartitions, 1, nil, s.target.Topic)
	if err != nil {
		return nil, err
	}
	s.target.TopicID = created.ID
	var offsets kadm.Offsets
	for p := range int32(targetPartitions) {
		offsets.Add(kadm.Offset{Topic: s.target.Topic, Partition: p, At: 1, LeaderEpoch: -1, Metadata: strings.Repeat("m", 4000)})
		if p%100 == 99 { // a commit must fit in one batch
			if err := admin.CommitAllOffsets(ctx, s.target.Group, offsets); err != nil {
				return nil, err
			}
			offsets = nil
		}
	}
	versions, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	for _, api := range versions.ApiKeys {
		if o.only == "" || o.only == mixed || strings.EqualFold(o.only, kmsg.NameForKey(api.ApiKey)) {
			s.apis = append(s.apis, api)
		}
	}
	if len(s.apis) == 0 {
		return nil, fmt.Errorf("-only %s: the broker has no such API", o.only)
	}
	return s, nil
}

func (s *sweep) String() string {
	return fmt.Sprintf("%d bursts with %d MiB; %d requests served, %d closed by the broker, %d timed out, %d abandoned by the client",
		s.sent, s.bytes.Load()>>20, s.served.Load(), s.closed.Load(), s.timedOut.Load(), s.abandoned.Load())
}

// A job is one request to send.
type job struct {
	frame    []byte
	behavior behavior
}

type behavior int

const (
	readsResponse behavior = iota
	ignoresResponse
	omitsLastByte
)

// pickBehavior returns a misbehavior with probability 1/onceIn.
func pickBehavior(rng *rand.Rand, onceIn int) behavior {
	if rng.IntN(onceIn) > 0 {
		return readsResponse
	}
	return pick(rng, ignoresResponse, ignoresResponse, omitsLastByte)
}

// run sends bursts. In a burst, every connection sends the same request as soon as it is free, so the broker handles
// many requests of one kind at once, along with the stragglers of earlier bursts.
func (s *sweep) run(ctx context.Context) {
	jobs := make(chan job)
	var connections sync.WaitGroup
	defer connections.Wait()
	defer close(jobs)
	for range s.connections {
		connections.Go(func() {
			for j := range jobs {
				s.count(ctx, s.exchange(ctx, j))
			}
		})
	}
	for ; s.sent < s.bursts && ctx.Err() == nil; s.sent++ {
		rng := rand.New(rand.NewPCG(s.seed, uint64(s.sent)))
		name, frames := "the heaviest requests together", s.heaviest(rng)
		if frames == nil {
			frames = make([][]byte, 1)
			name, frames[0] = s.request(rng, s.apis[s.sent%len(s.apis)])
		}
		ofAll := pickBehavior(rng, 40)
		if s.verbose {
			fmt.Fprintf(os.Stderr, "%s burst %d: %s, behavior %d\n", time.Now().Format("15:04:05.000"), s.sent, name, ofAll)
		}
		for i, bytes := 0, 0; i < s.connections && bytes < burstBytesMax; i++ {
			frame := frames[i%len(frames)]
			bytes += len(frame)
			jobs <- job{frame, max(ofAll, pickBehavior(rng, 50))}
		}
	}
}

// mixed is the value of -only that sends only bursts of the heaviest requests.
const mixed = "mixed"

// heaviest returns, for one burst in fifty, requests that together exhaust every budget of the broker. Otherwise it returns nil.
func (s *sweep) heaviest(rng *rand.Rand) [][]byte {
	if s.only != mixed && (s.only != "" || rng.IntN(50) > 0) {
		return nil
	}
	build := func(key kmsg.Key, version int16, many, long string, size int) []byte {
		return oversized.Shape{Key: int16(key), Version: version, Fill: oversized.Distinct, Many: many, Long: long}.Frame(formatter, s.target, size, size)
	}
	return [][]byte{
		build(kmsg.Produce, 9, "", ".Topics.Partitions.Records", 99<<20),
		build(kmsg.DescribeGroups, 6, ".Groups", "", 180_000),
		build(kmsg.DescribeGroups, 6, "", ".Groups", 15<<20),
		build(kmsg.JoinGroup, 3, "", ".Protocols.Metadata", 8<<20),
		build(kmsg.OffsetFetch, 7, "", "", 0),
		frameOf(compressedRequest(rng, s.target.Topic, s.batches())),
		frameOf(compressedRequest(rng, s.target.Topic, s.batches())),
	}
}

var formatter = kmsg.NewRequestFormatter(kmsg.FormatterClientID("sweep"))

func frameOf(req kmsg.Request) []byte { return formatter.AppendRequest(nil, req, 1) }

// request builds an oversized request for an API. One request in sixteen, and every other Produce request, uses highly
// compressed batches instead.
func (s *sweep) request(rng *rand.Rand, api kmsg.ApiVersionsResponseApiKey) (name string, frame []byte) {
	if s.only == "" && rng.IntN(16) == 0 || api.ApiKey == int16(kmsg.Produce) && rng.IntN(2) == 0 {
		req := compressedRequest(rng, s.target.Topic, s.batches())
		return kmsg.NameForKey(req.Key()) + " of compressed batches", frameOf(req)
	}
	version := api.MaxVersion
	if rng.IntN(2) == 0 {
		version -= int16(rng.IntN(int(api.MaxVersion-api.MinVersion) + 1))
	}
	shape := pick(rng, oversized.Shapes(api.ApiKey, version)...)
	entries := pick(rng, 1000, 10_000, 10_000, 30_000, 100_000, 180_000, 400_000)
	length := pick(rng, 30_000, 1<<20, 1<<20, 4<<20, 15<<20, 40<<20, 99<<20) + rng.IntN(3)
	if shape.Many != "" && shape.Long != "" {
		entries, length = min(entries, pick(rng, 1000, 100_000)), pick(rng, 250, 30_000)
	}
	return fmt.Sprintf("%v entries=%d length=%d", shape, entries, length), shape.Frame(formatter, s.target, entries, length)
}

func pick[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

var errAbandoned = errors.New("abandoned")

// exchange sends a request on a new connection.
func (s *sweep) exchange(ctx context.Context, j job) error {
	c, err := new(net.Dialer).DialContext(ctx, "tcp", s.addr)
	if err != nil {
		return err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	c.SetDeadline(time.Now().Add(exchangeTimeout))
	if j.behavior == omitsLastByte {
		j.frame = j.frame[:len(j.frame)-1]
	}
	n, err := c.Write(j.frame)
	s.bytes.Add(int64(n))
	if err != nil {
		return err
	}
	if j.behavior != readsResponse {
		select {
		case <-time.After(abandonAfter):
		case <-ctx.Done():
		}
		return errAbandoned
	}
	var size uint32
	if err := binary.Read(c, binary.BigEndian, &size); err != nil {
		return err
	}
	_, err = io.CopyN(io.Discard, c, int64(size))
	return err
}

func (s *sweep) count(ctx context.Context, err error) {
	switch {
	case err == nil:
		s.served.Add(1)
	case err == errAbandoned || ctx.Err() != nil:
		s.abandoned.Add(1)
	case errors.Is(err, os.ErrDeadlineExceeded):
		s.timedOut.Add(1)
	default:
		s.closed.Add(1)
	}
}
