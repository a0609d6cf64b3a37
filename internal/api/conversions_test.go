package api

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/memlimit"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
)

// With very little conversion memory, many concurrent old clients take turns, all get their records, and release the
// memory.
func TestConversionsShareMemory(t *testing.T) {
	n := oldLog(t, 2)
	n.conversions = &conversions{turns: make(chan struct{}, 1), ready: memlimit.NewBudget(1000), sending: memlimit.NewBudget(100)}
	producer := n.client()
	var want []string
	for i := range 30 {
		codec := oldCodecs[i%len(oldCodecs)]
		var of []string
		for j := range 50 {
			of = append(of, fmt.Sprintf("%d-%d:%s", i, j, strings.Repeat("x", i*10)))
		}
		producer.produce(9, 1, 0, logtest.Values(t, record.BuilderOptions{Codec: codec}, of...))
		want = append(want, of...)
	}
	var clients sync.WaitGroup
	for i := range 20 {
		c := n.client()
		maxBytes := []int32{20 << 10, 50 << 20}[i%2]
		clients.Go(func() {
			if got := c.consume(int16(i%4), 0, maxBytes); !slices.Equal(got, want) {
				t.Errorf("client %d: got %d records, want %d", i, len(got), len(want))
			}
		})
	}
	clients.Wait()
	for used := int64(1); used > 0; used, _ = n.ConversionBytes() { // wait until the last response has released its memory
	}
}

// A client that stops reading loses its share of memory when other responses wait for it, and not before.
func TestSlowClientGivesUpItsShare(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		budget := memlimit.NewBudget(100)
		slow := sendShare{budget: budget}
		if err := slow.acquire(t.Context(), 60); err != nil {
			t.Fatal(err)
		}
		broker, client := net.Pipe()
		defer client.Close()
		written := make(chan error)
		go func() {
			defer broker.Close()
			_, err := slow.write(broker, make([]byte, 1000))
			slow.release()
			written <- err
		}()
		time.Sleep(10 * sendingMax)
		synctest.Wait()
		if budget.InUse() != 60 {
			t.Fatal("the share was given up although no other response was waiting")
		}
		waiting := sendShare{budget: budget}
		began := time.Now()
		if err := waiting.acquire(t.Context(), 60); err != nil {
			t.Fatal(err)
		}
		if err := <-written; !errors.Is(err, errSlowClient) {
			t.Errorf("the slow client's write returned %v", err)
		}
		if waited := time.Since(began); waited > 2*sendingCheckInterval {
			t.Errorf("the other response waited for %v", waited)
		}
		waiting.release()
		if budget.InUse() != 0 {
			t.Errorf("%d bytes are held", budget.InUse())
		}
	})
}

// A client that keeps reading its response keeps its share.
func TestSteadyClientKeepsItsShare(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		held := sendShare{budget: memlimit.NewBudget(100)}
		if err := held.acquire(t.Context(), 60); err != nil {
			t.Fatal(err)
		}
		broker, client := net.Pipe()
		go func() {
			buf := make([]byte, 100)
			for range 10 {
				time.Sleep(sendingCheckInterval * 3)
				if _, err := io.ReadFull(client, buf); err != nil {
					t.Error(err)
				}
			}
		}()
		if n, err := held.write(broker, make([]byte, 1000)); n != 1000 || err != nil {
			t.Errorf("wrote %d bytes, %v", n, err)
		}
	})
}

// A client on a TLS listener may pause while it reads converted records.
func TestPausingTLSClientKeepsItsShare(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
		certificate, err := x509.CreateCertificate(nil, &x509.Certificate{SerialNumber: big.NewInt(1)}, new(x509.Certificate), key.Public(), key)
		if err != nil {
			t.Fatal(err)
		}
		brokerSocket, clientSocket := net.Pipe()
		defer brokerSocket.Close()
		broker := tls.Server(brokerSocket, &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: key}}})
		client := tls.Client(clientSocket, &tls.Config{InsecureSkipVerify: true})
		received := make(chan error, 1)
		go func() {
			err := client.Handshake()
			time.Sleep(3 * sendingMax)
			_, readErr := io.ReadFull(client, make([]byte, 1000))
			received <- errors.Join(err, readErr)
		}()
		held := sendShare{budget: memlimit.NewBudget(100)}
		if err := held.acquire(t.Context(), 60); err != nil {
			t.Fatal(err)
		}
		if n, err := held.write(broker, make([]byte, 1000)); n != 1000 || err != nil {
			t.Fatalf("wrote %d bytes, %v; want 1000", n, err)
		}
		if err := <-received; err != nil {
			t.Error(err)
		}
	})
}

func TestTooLong(t *testing.T) {
	f := func(held time.Duration, contended, want bool) {
		t.Helper()
		if got := tooLong(held, contended); got != want {
			t.Errorf("held for %v, contended %v: got %v", held, contended, got)
		}
	}
	f(0, true, false)
	f(sendingMax-1, true, false)
	f(sendingMax, true, true)
	f(time.Hour, false, false)
}

// A request that waits for a conversion slot or for memory returns when its connection is closed.
func TestConversionsEndWithTheirConnection(t *testing.T) {
	c := newConversions()
	c.setMemory(DefaultConversionMemory)
	for range cap(c.turns) {
		c.turns <- struct{}{}
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := c.inTurn(ctx, func() error { return nil }); !errors.Is(err, context.Canceled) {
		t.Errorf("turn: got %v", err)
	}
	all := sendShare{budget: c.sending}
	if err := all.acquire(t.Context(), c.sending.Size()); err != nil {
		t.Fatal(err)
	}
	other := sendShare{budget: c.sending}
	if err := other.acquire(ctx, 1); !errors.Is(err, context.Canceled) {
		t.Errorf("share: got %v", err)
	}
	all.release()
	if c.sending.InUse() != 0 {
		t.Errorf("%d bytes are held", c.sending.InUse())
	}
}
