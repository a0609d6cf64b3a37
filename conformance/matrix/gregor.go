package main

import (
	"context"
	"log"
	"log/slog"
	"net"

	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/peer"
	"github.com/gregor-kafka/gregor/internal/security"
	"github.com/gregor-kafka/gregor/internal/wire"
	"github.com/gregor-kafka/gregor/vfs"
)

// startGregor starts one in this process. It has no SASL yet (issue 13), so each user gets a listener whose requests are that user's.
func startGregor(keys []string) (as func(user string) *peer.Client) {
	c, _, err := config.Parse(nil, "", append(keys, "listeners=PLAINTEXT://127.0.0.1:0", "log.dirs=/data"))
	must(err)
	silent := slog.New(slog.DiscardHandler)
	b, err := broker.Start(context.Background(), broker.Options{Config: c, Logger: silent, World: broker.World{FS: vfs.NewMem()}})
	must(err)
	return func(user string) *peer.Client {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		must(err)
		wire.NewServer(wire.Config{Handler: loggedIn{b.API(), user}, MaxRequestSize: 1 << 20, Logger: silent}).Serve("PLAINTEXT", l)
		return connect(l.Addr().String())
	}
}

type loggedIn struct {
	wire.Handler
	user string
}

func (l loggedIn) Handle(ctx context.Context, r *wire.Request, w *wire.Response) error {
	r.Caller.Principal = security.User(l.user)
	return l.Handler.Handle(ctx, r, w)
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
