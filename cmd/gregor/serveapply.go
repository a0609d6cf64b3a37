package main

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/manifest"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/problem"
)

const (
	applyBackoffFirst = 250 * time.Millisecond
	applyBackoffMax   = 10 * time.Second
)

// A startupFile is the file of gregor serve --apply. The node is not ready until it has been applied.
type startupFile struct {
	path   string // "" without the flag
	logger *slog.Logger
	logged string // the error of the last attempt

	contact atomic.Pointer[func() broker.Contact] // nil until a broker serves clients
	pending atomic.Pointer[problem.Problem]       // nil once the file is applied
}

// prepare checks the file, and adds it to the health of the process's brokers.
func (f *startupFile) prepare(process *broker.Process, logger *slog.Logger) error {
	if f.path == "" {
		return nil
	}
	if f.path == "-" {
		return usagef("--apply needs the name of a file, because it may read the file again")
	}
	if _, err := readManifest(f.path, nil); err != nil {
		return err
	}
	f.logger = logger
	f.pending.Store(new(problem.ApplyPending.New("applying "+f.path, "if this lasts, see the node's log")))
	process.Serving = func(contact func() broker.Contact) { f.contact.Store(&contact) }
	process.Pending = f.pending.Load
	return nil
}

// begin returns after one attempt to apply the file. If that fails, for example because other brokers are still starting,
// it repeats the attempt in the background until ctx ends. The node serves meanwhile, because a file that no longer fits
// the cluster must not cause an outage.
func (f *startupFile) begin(ctx context.Context) {
	if f.contact.Load() == nil || f.attempt(ctx) { // a dedicated controller has no contact
		return
	}
	go func() {
		delay := backoff.Exponential(applyBackoffFirst, applyBackoffMax)
		for delay.Wait(ctx) == nil {
			if f.attempt(ctx) {
				return
			}
		}
	}()
}

// attempt applies the file once, and publishes the result.
func (f *startupFile) attempt(ctx context.Context) (applied bool) {
	err := f.apply(ctx)
	if err == nil {
		f.pending.Store(nil)
		return true
	}
	// Health checks need no authentication, so the names of users and the cluster's messages stay in the log.
	f.pending.Store(new(problem.ApplyPending.New(f.path+" has not been applied", "the node's log has the cause; the node reads the file again until it succeeds")))
	if ctx.Err() == nil && err.Error() != f.logged {
		f.logged = err.Error()
		f.logger.Warn("cannot apply the file yet, so the node serves clients but is not ready", "file", f.path, "err", err)
	}
	return false
}

func (f *startupFile) apply(ctx context.Context) error {
	file, err := readManifest(f.path, nil)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, defaultTimeout)
	defer cancel()
	client, err := admin.Connect(ctx, f.brokers())
	if err != nil {
		return fmt.Errorf("%w\nthe node connects to its inter-broker listener, with the client properties file that GREGOR_COMMAND_CONFIG names", err)
	}
	defer client.Close()
	node := (*f.contact.Load())().Node
	plan, err := manifest.NewPlan(ctx, client, file, manifest.Options{KeepPartitions: true, KeepChangedPasswords: true, StartupOf: &node})
	if err != nil {
		return err
	}
	for _, sentence := range render.ForecastSentences(plan.Forecast) {
		f.logger.Warn(sentence, "file", f.path)
	}
	err = plan.Apply(ctx, admin.ReassignOptions{})
	for _, c := range plan.Changes {
		if c.Done {
			f.logger.Info("applied a change", "file", f.path, "action", c.Action, "kind", c.Kind, "name", c.Name, "detail", c.Detail)
		}
	}
	if err != nil {
		return err
	}
	f.logger.Info("applied the file", "file", f.path, "changes", len(plan.Changes))
	for _, warning := range plan.Warnings {
		f.logger.Warn(warning, "file", f.path)
	}
	return nil
}

// brokers returns how to reach the cluster. It ignores GREGOR_BROKER and profiles, which may name another one.
func (f *startupFile) brokers() admin.Brokers {
	contact := (*f.contact.Load())()
	return admin.Brokers{Addresses: []string{contact.Address}, Tunnel: contact.Tunnel, ConfigFile: os.Getenv("GREGOR_COMMAND_CONFIG")}
}
