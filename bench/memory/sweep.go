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
	// exchangeTimeout is how long a connection of the sweep waits for a response, and abandonAfter how long it stays
	// when it does not read the response or does not finish its request.
	exchangeTimeout, abandonAfter = 20 * time.Second, 8 * time.Second
)

// A sweep sends oversized requests from many connections.
type sweep struct {
	*options
	addr    string
	target  oversized.Target
	apis    []kmsg.ApiVersionsResponseApiKey
	batches func() [][]byte

	building sync.Mutex // the structs of one request at a time are enough for this process

	next, bytes                         atomic.Int64
	served, closed, timedOut, abandoned atomic.Int64
}

// newSweep creates a topic and a group that are large to describe, and finds out which APIs the broker has.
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
		if o.only == "" || strings.EqualFold(o.only, kmsg.NameForKey(api.ApiKey)) {
			s.apis = append(s.apis, api)
		}
	}
	if len(s.apis) == 0 {
		return nil, fmt.Errorf("-only %s: the broker has no such API", o.only)
	}
	return s, nil
}

func (s *sweep) String() string {
	return fmt.Sprintf("%d MiB sent to %d APIs; %d requests served, %d closed by the broker, %d timed out, %d abandoned by the client",
		s.bytes.Load()>>20, len(s.apis), s.served.Load(), s.closed.Load(), s.timedOut.Load(), s.abandoned.Load())
}

func (s *sweep) run(ctx context.Context) {
	var connections sync.WaitGroup
	for range s.connections {
		connections.Go(func() {
			for n := s.next.Add(1); n <= int64(s.requests) && ctx.Err() == nil; n = s.next.Add(1) {
				rng := rand.New(rand.NewPCG(s.seed, uint64(n)))
				name, frame := s.request(ctx, rng, s.apis[int(n)%len(s.apis)])
				if s.verbose {
					fmt.Fprintf(os.Stderr, "%s request %d: %s, %d bytes\n", time.Now().Format("15:04:05.000"), n, name, len(frame))
				}
				s.count(ctx, s.exchange(ctx, rng, frame))
			}
		})
	}
	connections.Wait()
}

// request builds a request of an API. One in sixteen is a highly compressed batch or a search through those instead.
func (s *sweep) request(ctx context.Context, rng *rand.Rand, api kmsg.ApiVersionsResponseApiKey) (name string, frame []byte) {
	s.building.Lock()
	defer s.building.Unlock()
	if ctx.Err() != nil {
		return "none", nil
	}
	var req kmsg.Request
	if (s.only == "" || api.ApiKey == int16(kmsg.Produce)) && rng.IntN(16) == 0 {
		req = compressedRequest(rng, s.target.Topic, s.batches())
		name = kmsg.NameForKey(req.Key()) + " of compressed batches"
	} else {
		version := api.MaxVersion
		if rng.IntN(2) == 0 {
			version -= int16(rng.IntN(int(api.MaxVersion-api.MinVersion) + 1))
		}
		shapes := oversized.Shapes(api.ApiKey, version)
		shape := shapes[rng.IntN(len(shapes))]
		entries := pick(rng, 1000, 10_000, 10_000, 30_000, 100_000, 180_000, 400_000)
		length := pick(rng, 30_000, 1<<20, 1<<20, 4<<20, 15<<20, 40<<20, 99<<20) + rng.IntN(3)
		if shape.Many != "" && shape.Long != "" {
			entries, length = min(entries, pick(rng, 1000, 100_000)), pick(rng, 250, 30_000)
		}
		req, name = shape.Build(s.target, entries, length), fmt.Sprintf("%v entries=%d length=%d", shape, entries, length)
	}
	return name, kmsg.NewRequestFormatter(kmsg.FormatterClientID("sweep")).AppendRequest(nil, req, 1)
}

func pick[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

var errAbandoned = errors.New("abandoned")

// exchange sends a request on a new connection. Now and then it leaves out the last byte, or does not read the response.
func (s *sweep) exchange(ctx context.Context, rng *rand.Rand, frame []byte) error {
	c, err := new(net.Dialer).DialContext(ctx, "tcp", s.addr)
	if err != nil {
		return err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	c.SetDeadline(time.Now().Add(exchangeTimeout))
	behavior := rng.IntN(30)
	if behavior == 0 {
		frame = frame[:len(frame)-1]
	}
	n, err := c.Write(frame)
	if s.bytes.Add(int64(n)); err != nil {
		return err
	}
	if behavior <= 2 {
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
