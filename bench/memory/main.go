package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"sync"
	"time"
)

type options struct {
	gregor, only        string
	limitMiB            int
	connections, bursts int
	duration, patience  time.Duration
	seed                uint64
	verbose             bool
}

func main() {
	var o options
	flag.StringVar(&o.gregor, "gregor", "gregor", "path of the gregor binary")
	flag.IntVar(&o.limitMiB, "limit", 512, "the broker's memory in MiB")
	flag.IntVar(&o.connections, "connections", 50, "connections that send oversized requests")
	flag.IntVar(&o.bursts, "bursts", 620, "different requests, each of which is sent on all connections")
	flag.DurationVar(&o.duration, "time", 15*time.Minute, "time limit for sending the bursts")
	flag.DurationVar(&o.patience, "patience", 10*time.Second, "time limit for one round of the well-behaved client")
	flag.Uint64Var(&o.seed, "seed", 1, "the seed of the requests")
	flag.StringVar(&o.only, "only", "", "send only requests of this API, such as OffsetFetch; or \"mixed\" for the heaviest requests together")
	flag.BoolVar(&o.verbose, "v", false, "print each request and the broker's log")
	flag.Parse()
	if err := o.run(); err != nil {
		log.Fatal(err)
	}
}

func (o *options) run() error {
	b, err := o.startBroker()
	if err != nil {
		return err
	}
	defer b.remove()
	ctx, stop := context.WithCancelCause(context.Background())
	defer stop(nil)
	good, err := newGoodClient(ctx, b.addr)
	if err != nil {
		return fmt.Errorf("setting up: %w", err)
	}
	defer good.Close()
	s, err := newSweep(ctx, o, b.addr, good.Client)
	if err != nil {
		return fmt.Errorf("setting up: %w", err)
	}

	began := time.Now()
	defer time.AfterFunc(o.duration, func() { stop(nil) }).Stop()
	var all sync.WaitGroup
	all.Go(func() { stop(b.watch(ctx, o.limitMiB)) })
	all.Go(func() { stop(good.run(ctx, o.patience)) })
	s.run(ctx)
	stop(nil)
	all.Wait()

	peak, err := b.peakMiB()
	fmt.Printf("seed %d, %d connections, %v: %v\n", o.seed, o.connections, time.Since(began).Round(time.Second), s)
	fmt.Printf("well-behaved client: %v\n", good)
	fmt.Printf("peak resident memory: %d MiB of %d\n", peak, o.limitMiB)
	if cause := context.Cause(ctx); !errors.Is(cause, context.Canceled) {
		return cause
	}
	return errors.Join(err, b.check(o.limitMiB))
}
