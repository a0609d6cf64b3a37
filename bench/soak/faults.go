//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// oversubscribe runs busy loops that compete with the nodes for the same CPUs, at the same priority.
func oversubscribe(ctx context.Context, c *cluster, _ *load) (_ string, err error) {
	var busy []*exec.Cmd
	for len(busy) < *loops*runtime.NumCPU() && err == nil {
		var cmd *exec.Cmd
		if cmd, err = c.nodes[0].host.start(os.Stderr, "sh", "-c", "while :; do :; done"); err == nil {
			busy = append(busy, cmd)
		}
	}
	began := time.Now()
	if err == nil {
		<-ctx.Done()
	}
	for _, cmd := range busy {
		cmd.Process.Kill()
	}
	lasted := time.Since(began)
	var shares []float64
	for _, cmd := range busy {
		cmd.Wait()
		shares = append(shares, 100*float64(cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime())/float64(lasted))
	}
	if err != nil {
		return "", err
	}
	least, most := slices.Min(shares), slices.Max(shares)
	observed := fmt.Sprintf("%d busy loops on %d CPUs each got between %.1f%% and %.1f%% of a CPU", len(busy), runtime.NumCPU(), least, most)
	if least < most/4 || most > 150/float64(*loops) { // a loop ended early, or did not have to wait for a CPU
		return "", errors.New(observed)
	}
	return observed, nil
}

// pauseNodes stops and continues each node, with 1 to 10 seconds between its pauses. A node waits for the end of another
// node's pause, unless -pause.overlap is set. The pauses are logged next to the nodes' logs.
func pauseNodes(ctx context.Context, c *cluster, _ *load) (string, error) {
	f, err := os.Create(filepath.Join(c.dir, "pauses.log"))
	if err != nil {
		return "", err
	}
	defer f.Close()
	logger, atOnce := slog.New(slog.NewTextHandler(f, nil)), 1
	if *overlap {
		atOnce = len(c.nodes)
	}
	counts, errs, paused := make([]int, len(c.nodes)), make([]error, len(c.nodes)), make(chan struct{}, atOnce)
	var all sync.WaitGroup
	for i, n := range c.nodes {
		all.Go(func() {
			random := rand.New(rand.NewPCG(*seed, uint64(i)))
			for errs[i] == nil && backoff.Sleep(ctx, time.Second+time.Duration(random.Int64N(int64(9*time.Second)))) == nil {
				paused <- struct{}{}
				began := time.Now()
				errs[i] = pauseOnce(n)
				logger.Info("pause has ended", "node", n.id, "lasted", time.Since(began))
				<-paused
				counts[i]++
			}
		})
	}
	all.Wait()
	observed := fmt.Sprintf("the three nodes were seen stopped in %v pauses of %v", counts, *pause)
	if slices.Contains(counts, 0) {
		errs = append(errs, errors.New(observed))
	}
	return observed, errors.Join(errs...)
}

func pauseOnce(n *node) error {
	if err := n.process.Process.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	time.Sleep(*pause)
	state, err := processState(n.process)
	if err == nil && state != "T" {
		err = fmt.Errorf("node %d was in state %s after SIGSTOP", n.id, state)
	}
	return errors.Join(err, n.process.Process.Signal(syscall.SIGCONT))
}
