package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/peer"
)

// lifetime is the listener's connections.max.reauth.ms.
const lifetime = 2 * time.Second

// watch proxies connections that authenticate with PLAIN, and prints the client ID and one word for each event:
//
//	used     a connection that has carried a Produce or Fetch outlived its first session (this excludes
//	         connections that a client opens only to leave)
//	renewed  such a connection re-authenticated
//	late     the broker disconnected at a non-SASL request after the session expired, as it must
//	cut      the broker disconnected at any other request
func watch(address, broker string) {
	for l := must(net.Listen("tcp", address)); ; {
		go relay(must(l.Accept()), must(net.Dial("tcp", broker)))
	}
}

type request struct {
	key    kmsg.Key
	client string
	at     time.Time
}

func relay(client, broker net.Conn) {
	defer client.Close()
	defer broker.Close()
	requests := make(chan request, recordCount)
	go func() {
		defer close(requests)
		for f := readFrame(client); f != nil; f = readFrame(client) {
			requests <- request{kmsg.Key(binary.BigEndian.Uint16(f[4:])), string(f[14:][:binary.BigEndian.Uint16(f[12:])]), time.Now()}
			broker.Write(f)
		}
	}()
	var used, kept bool
	var began time.Time
	for r := range requests {
		response := readFrame(broker)
		switch {
		case response == nil && r.key != kmsg.SASLHandshake && r.key != kmsg.SASLAuthenticate && time.Since(began) >= lifetime:
			fmt.Println(r.client, "late")
			return
		case response == nil:
			fmt.Println(r.client, "cut")
			return
		case r.key == kmsg.SASLAuthenticate:
			began = r.at
			if used && !kept {
				kept = true
				fmt.Println(r.client, "used")
			}
			if used {
				fmt.Println(r.client, "renewed")
			}
		case r.key <= kmsg.Fetch:
			used = true
		}
		client.Write(response)
	}
}

// readFrame returns the next frame, including its size, or nil at the end of the stream.
func readFrame(r io.Reader) []byte {
	f := make([]byte, 4)
	if _, err := io.ReadFull(r, f); err != nil {
		return nil
	}
	f = append(f, make([]byte, binary.BigEndian.Uint32(f))...)
	if _, err := io.ReadFull(r, f[4:]); err != nil {
		return nil
	}
	return f
}

// misbehave authenticates as alice, lets the session expire, breaks the rule named by how, and returns the broker's
// reaction.
func misbehave(broker, how string) string {
	ctx, conn := context.Background(), must(net.Dial("tcp", broker))
	c := peer.New(peer.Options{ClientID: how, Timeout: time.Minute, Dial: func(context.Context) (net.Conn, error) { return conn, nil }})
	logIn := func(mechanism, token string) string {
		must(c.Request(ctx, &kmsg.SASLHandshakeRequest{Mechanism: mechanism}, 1))
		resp, err := c.Request(ctx, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte(token)}, 1)
		if err != nil {
			return err.Error()
		}
		r := resp.(*kmsg.SASLAuthenticateResponse)
		if r.ErrorCode == 0 {
			return fmt.Sprint("a session of ", r.SessionLifetimeMillis, " ms")
		}
		return fmt.Sprint(r.ErrorCode, " ", *r.ErrorMessage)
	}
	first := logIn("PLAIN", "\x00alice\x00secret") + ", then "
	time.Sleep(lifetime + lifetime/10)
	switch how {
	case "principal":
		return first + logIn("PLAIN", "\x00admin\x00secret")
	case "mechanism":
		return first + logIn("SCRAM-SHA-256", "n,,n=alice,r=nonce")
	}
	must(conn.Write(new(kmsg.RequestFormatter).AppendRequest(nil, &kmsg.MetadataRequest{Version: 1}, 0)))
	conn.SetDeadline(time.Now().Add(time.Minute))
	_, err := conn.Read(make([]byte, 1))
	return fmt.Sprint(first, err)
}
