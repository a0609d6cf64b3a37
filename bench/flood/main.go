//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"maps"
	"os"
	"os/signal"
	"slices"
	"strings"
	"time"
)

type options struct {
	gregor          string
	limitMiB, nodes int
	scale           float64
	duration        time.Duration
	keep            bool
}

func main() {
	var o options
	names := slices.Sorted(maps.Keys(kinds))
	flag.StringVar(&o.gregor, "gregor", "gregor", "path of the gregor binary")
	flag.IntVar(&o.limitMiB, "limit", 64, "each node's memory in MiB")
	flag.IntVar(&o.nodes, "nodes", 1, "number of nodes")
	flag.Float64Var(&o.scale, "scale", 10, "how much state to ask for, as a multiple of what killed a broker without limits")
	flag.DurationVar(&o.duration, "time", 10*time.Minute, "time limit for the flood of one kind")
	flag.BoolVar(&o.keep, "keep", false, "keep the nodes' directories and logs")
	chosen := flag.String("kinds", strings.Join(names, ","), "kinds of state, separated by commas")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	var failed []string
	for name := range strings.SplitSeq(*chosen, ",") {
		k, known := kinds[name]
		if !known {
			log.Fatalf("unknown kind %q; want some of %s", name, strings.Join(names, ","))
		}
		fmt.Printf("%s, %d x %d MiB\n", name, o.nodes, o.limitMiB)
		if err := o.run(ctx, k); err != nil {
			fmt.Printf("  FAILED: %v\n", err)
			failed = append(failed, name)
		}
	}
	stop()
	if failed != nil {
		log.Fatalf("failed: %s", strings.Join(failed, ", "))
	}
}

// run floods a new cluster with one kind of state.
func (o *options) run(ctx context.Context, k kind) (err error) {
	c, err := newCluster(o, k.settings)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.remove()) }()
	if err := c.start(ctx); err != nil {
		return err
	}
	w, err := startWitness(ctx, c.addresses())
	if err != nil {
		return fmt.Errorf("starting the witness: %w", err)
	}
	defer w.close()

	f := &flood{kind: k, cluster: c, target: int64(o.scale * float64(k.deadly(o.limitMiB)))}
	err = f.run(ctx, o.duration)
	fmt.Printf("  %v\n  peak %d MiB\n", f, c.peakMiB())
	if err := cmp.Or(c.checkAlive(), err); err != nil {
		return err
	}
	if err := w.awaitProgress(ctx, c.checkAlive); err != nil {
		return err
	}
	fmt.Printf("  longest pause of the witness: %v\n", w.longestPause().Round(time.Millisecond))

	c.kill()
	began := time.Now()
	if err := c.start(ctx); err != nil {
		return fmt.Errorf("after kill -9: %w", err)
	}
	if err := w.awaitProgress(ctx, c.checkAlive); err != nil {
		return fmt.Errorf("after kill -9: %w", err)
	}
	fmt.Printf("  after kill -9: served again after %v, peak %d MiB\n", time.Since(began).Round(100*time.Millisecond), c.peakMiB())
	return nil
}
